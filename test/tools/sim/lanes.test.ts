import { test } from 'tap';
import { PLAIN_LINK } from '../../../src/runtime/router/link-settings.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';

/** Sends 0 … 199 in turn over two lanes of a link that keeps its order; returns what comes. */
function travelled(isSplit: boolean): number[] {
  const delay = { kind: 'uniform', minMicros: 0, maxMicros: 5_000 } as const;
  const sim = new Simulation({ seed: 3, link: { ...PLAIN_LINK, delay } });
  if (isSplit) sim.splitLinks((_, __, kind) => (kind === 'raftVote' ? 1 : 0));
  const got: number[] = [];
  sim.endpoint('b', (input) => {
    if (input.type === 'message') got.push(input.envelope.payload[0] as number);
  });
  const a = sim.endpoint('a', () => {});
  for (let n = 0; n < 200; n++) {
    const kind = n % 2 === 0 ? 'raftVote' : 'custom';
    sim.after(n * 100, () => a.send({ to: 'b', kind, payload: Uint8Array.of(n) }));
  }
  sim.runFor(1_000_000);
  return got;
}

test('simulator: messages stay in order within a lane, but not across lanes', (t) => {
  const inOrder = Array.from({ length: 200 }, (_, n) => n);
  t.same(travelled(false), inOrder, 'a link without lanes keeps its order');
  const split = travelled(true);
  t.not(split.join(), inOrder.join());
  for (const rest of [0, 1]) {
    const lane = (n: number): boolean => n % 2 === rest;
    t.same(split.filter(lane), inOrder.filter(lane));
  }
  t.end();
});
