/** The backlog limit of a session, with a real relay and a real link in virtual time. */
import { test } from 'tap';
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Asker } from '../../../../src/services/system/application/snapshot-reader.js';
import { CallerLink } from '../../../../src/services/system/cluster/calls/caller-link.js';
import { Relay } from '../../../../src/services/system/cluster/calls/relay.js';
import { decodeFrame } from '../../../../src/services/system/cluster/calls/stream.js';
import { CALLER_CELLS } from '../../../../src/services/system/messaging/caller-table.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

const TICK_MS = 250;
/** An answer stays in the backlog for several ticks. */
const LATENCY_MS = 2 * TICK_MS;
const BACKLOG_BYTES_MAX = 1_000;
const LARGE = { type: 'read', state: new Uint8Array(5 * BACKLOG_BYTES_MAX) } as const;
const ignore = (): void => {};

/** The result has the relay's askers of one subscription, and the counts of the caller's end. */
function subscribe() {
  let lastRandom = 0;
  const loop: ManualLoop = Object.assign(new ManualLoop(), { random: () => ++lastRandom });
  const askers: Asker[] = [];
  const counts = { answers: 0, cancels: 0 };
  const relay = new Relay({
    loop,
    target: {
      callerCells: new Float64Array(CALLER_CELLS),
      outline: () => '',
      call: ignore,
      command: ignore,
      health: () => ({}),
      ask: (_driver, _question, asker) => {
        askers.push(asker);
        return () => void counts.cancels++;
      },
    },
    callerStore: { ids: [], save: (_ids, done) => loop.soon(done) },
    active: undefined,
    confirm: ignore,
    afterCommit: (done) => done(),
    transmit: (_route, frame) => {
      loop.after(LATENCY_MS, () => link.receive(decodeFrame(concatenate(frame))));
    },
  });
  const link: CallerLink = new CallerLink({
    loop,
    listener: { onAdmitted: ignore, onRefused: ignore, onSession: ignore, onMessage: ignore },
    transmit: (frame) => {
      const route = { server: '', connection: 1 };
      loop.after(LATENCY_MS, () => relay.receiveFromCaller(route, concatenate(frame)));
    },
  });
  relay.callerBacklogBytesMax = () => BACKLOG_BYTES_MAX;
  loop.every(TICK_MS, () => relay.tick());
  link.onRoute();
  const asker = { answer: () => void counts.answers++, fail: ignore };
  link.ask('till', { type: 'watch', name: 'till' }, asker);
  loop.advance(5_000);
  return { loop, askers, counts };
}

test('a session delivers a burst of answers that exceeds its backlog limit', async (t) => {
  const { loop, askers, counts } = subscribe();
  askers[0]?.answer(LARGE);
  loop.advance(5_000);
  t.same(counts, { answers: 1, cancels: 0 });
});

test('a session ends if its backlog keeps growing, and the next one subscribes again', async (t) => {
  const { loop, askers, counts } = subscribe();
  for (let tick = 0; tick < 3; tick++) {
    askers[0]?.answer(LARGE);
    loop.advance(TICK_MS);
  }
  t.equal(counts.cancels, 1);
  loop.advance(5_000);
  t.equal(askers.length, 2);
});
