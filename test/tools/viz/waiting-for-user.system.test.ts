/** A system that is played by hand waits for its user: at long waits, and at a stub's `choose`. */
import { test } from 'tap';
import { createMachine, fromPromise, sendTo, setup } from 'xstate';
import { defineSystem } from '../../../src/services/system/define.js';
import { member } from '../../../src/services/system/messaging/peers.js';
import type { SimAction } from '../../../src/tools/sim/index.js';
import { nextTimersText, timeOutText } from '../../../src/tools/viz/model/next-timers.js';
import { Pacing } from '../../../src/tools/viz/model/pacing.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { receiverOf } from '../../../src/tools/viz/model/receivers.js';
import { repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { loadSystem, SYSTEM } from '../../../src/tools/viz/model/scenarios.js';
import { readerOf, type SystemReader } from '../../../src/tools/viz/model/system-reader.js';
import { ask, play, SECOND, send, stateOf } from './played-system.js';

// Own process: `loadSystem` cannot be undone.

/** `checkMs` delays the payment's stub, as an edit of the module might. */
function shop(checkMs = 1) {
  const order = setup({ actors: { charge: fromPromise(async () => 'paid') } }).createMachine({
    initial: 'open',
    states: {
      open: { after: { 5000: 'late' }, on: { add: {}, pay: 'checking' } },
      late: { after: { 900000: 'expired' } },
      checking: { after: { [checkMs]: 'charging' } },
      charging: {
        invoke: {
          src: 'charge',
          onDone: [{ guard: ({ event }) => event.output === 'paid', target: 'paid' }, 'declined'],
        },
      },
      paid: {},
      declined: {},
      expired: {},
    },
  });
  const feeder = createMachine({
    on: { feed: { actions: sendTo(member('order', 'Z'), { type: 'add' }) } },
  });
  return defineSystem({
    actors: { feeder: { machine: feeder, persist: true } },
    families: { order: { machine: order, persist: true, membersMax: 4 } },
    requests: { order: { keys: ['A'], events: [{ send: 'pay', times: 1 }] } },
    stubs: {
      charge: ({ choose }) => {
        const result = choose(['paid', 'declined']);
        choose(['fast', 'too slow']);
        return result;
      },
    },
  });
}

const reader = (player: Player) => readerOf(player, () => {}) as SystemReader;
const valueAt = (player: Player, key: string) => Object(reader(player).read('order', key)).value;
/** Returns false if playback pauses. */
const playsOn = (pacing: Pacing, player: Player) => pacing.advance(player, 600_000, () => false);

test('with requests, Play passes one wait, and Replay ends where the user was', async (t) => {
  const player = play(shop());
  const pacing = new Pacing();
  const seen: unknown[] = [];
  const resume = () => seen.push([playsOn(pacing, player), valueAt(player, 'A')]);
  send(player, 'order', 'add', '', 'A');
  resume();
  pacing.passWait(player);
  resume();
  const { position, time } = player;
  pacing.replay(player);
  t.ok(player.position < position);
  resume();
  t.same([player.position, player.time], [position, time]);
  resume();
  pacing.passWait(player);
  resume();
  const late = [false, 'late'];
  t.same(seen, [[false, 'open'], late, late, late, [true, 'expired']]);
});

test('a protocol plays through its timeouts, unless an action or a deadline stops it', async (t) => {
  const states = {
    first: { after: { 2000: 'second' }, on: { poke: {} } },
    second: { after: { 3000: 'third' } },
    third: { after: { 900000: 'expired' } },
    expired: {},
  };
  const machine = createMachine({ initial: 'first', states });
  const stopsAfter = (action?: SimAction) => {
    const player = play(defineSystem({ actors: { a: { machine } } }));
    const pacing = new Pacing();
    if (action !== undefined) {
      player.act(action);
      pacing.followAction();
    }
    const stops: unknown[] = [];
    for (; !playsOn(pacing, player); pacing.passWait(player))
      stops.push(stateOf(player, 'a').value);
    return stops;
  };
  t.same(stopsAfter(), ['third']);
  t.same(stopsAfter({ type: 'heal' }), ['first', 'third']);
  const request = { type: 'send', actor: 'a', event: 'poke', fields: '' };
  t.same(stopsAfter({ type: 'ask', request }), ['first', 'second', 'third']);
});

test('the timers that "time out" and Play fire are named beforehand', async (t) => {
  const player = play(shop());
  for (const key of ['A', 'B']) send(player, 'order', 'add', '', key);
  player.advance(2 * SECOND);
  send(player, 'order', 'add', '', 'C');
  t.equal(timeOutText(player, 'order'), '“time out” fires “after 5s” of order#A and order#B.');
  t.equal(timeOutText(player, 'feeder'), undefined);
  t.equal(nextTimersText(player, ['order'], 0), undefined, 'another timer comes first');
  ask(player, { type: 'timeout', actor: 'order' });
  playsOn(new Pacing(), player);
  t.same(
    ['A', 'B', 'C'].map((key) => valueAt(player, key)),
    ['late', 'late', 'open'],
  );
});

test('the user picks each option of choose, and a link and an edit keep the picks', async (t) => {
  for (const [option, outcome] of ['paid', 'declined'].entries()) {
    const player = play(shop());
    send(player, 'order', 'pay', '', 'A');
    t.match(player.question, { caller: 'order#A', stub: 'charge', options: ['paid', 'declined'] });
    t.notMatch(JSON.stringify(player.recording.events), /chooses/, 'the stub has not run');
    t.notOk(player.stepForward());
    ask(player, { type: 'choose', option });
    t.match(player.question, { options: ['fast', 'too slow'], earlier: [outcome] });
    ask(player, { type: 'choose', option: 1 });
    t.same([player.question, valueAt(player, 'A')], [undefined, outcome]);
    const linked = new Player(player.setup, player.session.driven);
    t.same(linked.recording.events, player.recording.events);
    const edited = play(shop(20));
    t.equal(rerun(edited, repeatableRun(player)), 0);
    t.equal(valueAt(edited, 'A'), outcome);
  }
});

test('a reload does not repeat the answer to a call that a kill has cancelled', async (t) => {
  const player = play(shop());
  send(player, 'order', 'pay', '', 'A');
  ask(player, { type: 'choose', option: 1 });
  for (const type of ['kill', 'restart'] as const) {
    player.act({ type, actor: 'order' });
    player.advance(SECOND);
  }
  for (const option of [0, 0]) ask(player, { type: 'choose', option });
  const reloaded = play(shop());
  rerun(reloaded, repeatableRun(player));
  t.same([valueAt(player, 'A'), valueAt(reloaded, 'A')], ['paid', 'paid']);
  t.same(new Player(player.setup, player.session.driven).recording.events, player.recording.events);
});

test('an event continues a run that has finished, and is refused after a violation', async (t) => {
  loadSystem('app.ts', shop());
  const player = new Player({ scenario: SYSTEM.search, seed: '1', isCalm: false });
  player.jumpForward('violation');
  player.toEnd();
  t.match(player.endReason, /has finished/);
  send(player, 'order', 'add', '', 'B');
  t.same([player.isOver, valueAt(player, 'B')], [false, 'open']);
  const reloaded = new Player(player.setup);
  rerun(reloaded, repeatableRun(player));
  t.equal(valueAt(reloaded, 'B'), 'open');

  const broken = play({
    ...shop(),
    invariant: (_, tools) => Object(tools).families.order.size === 0,
  });
  send(broken, 'order', 'add', '', 'A');
  t.throws(() => send(broken, 'order', 'add', '', 'A'), /stopped at a violation/);
});

test('a card counts held messages and dead letters, and only requests are offered', async (t) => {
  const player = play(shop());
  const listed = (actor: string) => receiverOf(player, reader(player), actor, undefined).listed;
  t.same([listed('order'), listed('feeder')], [['pay'], []]);
  for (const key of 'ABCD') send(player, 'order', 'add', '', key);
  player.act({ type: 'pause', actor: 'order' });
  send(player, 'order', 'add', '', 'A');
  send(player, 'feeder', 'feed');
  t.same(reader(player).backlogOf('order'), { held: 2, deadLetters: 0 });
  player.act({ type: 'resume', actor: 'order' });
  player.advance(SECOND);
  t.same(reader(player).backlogOf('order'), { held: 0, deadLetters: 1 });
});
