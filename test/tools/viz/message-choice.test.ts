import assert from 'node:assert/strict';
import { type Test, test } from 'tap';
import { replayTrace } from '../../../src/tools/sim-api/index.js';
import { nextMessage, seekInFlight } from '../../../src/tools/viz/model/message-choice.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { toHash } from '../../../src/tools/viz/model/run-hash.js';
import { fromHash } from '../../../src/tools/viz/model/share.js';
import { lab, timeOut } from '../../../src/tools/viz/stories/phrases.js';

const SECOND = 1_000_000;

function atFirstMessage() {
  const player = new Player(lab(3));
  player.act(timeOut('n1'));
  const flight = nextMessage(player);
  assert(flight?.arrivesAt);
  return { player, flight, message: flight.message, dueAt: flight.arrivesAt };
}

function checkReplays(t: Test, { setup, session, header, recording }: Player): void {
  const { events } = recording;
  const shared = fromHash(toHash({ setup, driven: session.driven }));
  t.same(new Player(setup, shared?.driven).recording.events, events, 'from a link');
  t.equal(replayTrace({ header, events }).type, 'same', 'from a trace');
}

test('a dropped message disappears at once, and no other message is lost', async (t) => {
  const { player, flight, message } = atFirstMessage();
  player.act({ type: 'dropMessage', message });
  t.notOk(player.flightsShown(10).includes(flight));
  player.stepBack();
  t.ok(player.flightsShown(10).includes(flight), 'it is in flight one event earlier');
  player.advance(SECOND);
  t.same(
    player.recording.flights.all.filter(({ end }) => end === 'loss'),
    [flight],
  );
  checkReplays(t, player);
});

test('the delays of a message add up, and later messages overtake it', async (t) => {
  const { player, flight, message, dueAt } = atFirstMessage();
  const { recording } = player;
  player.act({ type: 'delayMessage', message, micros: SECOND });
  player.advance(SECOND / 2);
  t.ok(player.flightsShown(10).includes(flight));
  t.equal(recording.flights.lastBetween(flight.from, flight.to, player.position)?.end, 'delivered');
  player.act({ type: 'delayMessage', message, micros: SECOND });
  player.advance(2 * SECOND);
  t.match(flight, { end: 'delivered', arrivesAt: dueAt + 2 * SECOND });
  t.equal(recording.timeOf(flight.endPosition), flight.arrivesAt);
  checkReplays(t, player);
});

test('dropping a delivered message branches from its send, and discards its delay', async (t) => {
  const { player, flight, message, dueAt } = atFirstMessage();
  player.act({ type: 'delayMessage', message, micros: SECOND });
  player.advance(2 * SECOND);
  seekInFlight(player, flight);
  player.act({ type: 'dropMessage', message });
  player.advance(SECOND);
  t.match(flight, { end: 'loss', arrivesAt: dueAt });
  checkReplays(t, player);
});

test('an unsent message and a negative delay are refused, and leave no event', async (t) => {
  const { player, message } = atFirstMessage();
  const { length } = player.recording;
  t.throws(() => player.act({ type: 'dropMessage', message: 99 }), /has not been sent/);
  t.throws(() => player.act({ type: 'delayMessage', message, micros: -1 }), /whole number/);
  t.equal(player.recording.length, length);
});
