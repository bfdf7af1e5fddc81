import { test } from 'tap';
import { GoPauses } from '../../../../src/tools/labs/go-raft/go-pauses.js';
import type { Simulation } from '../../../../src/tools/sim/index.js';

const ROUNDS = Array.from({ length: 400 }, (_, seed) => seed);

/** Requests one pause. `timers` has the callbacks that would end it. */
function requestIn(seed: number, line = 7, ordinal = 0) {
  const timers: unknown[] = [];
  const sim = { allowsFault: () => true, after: (_: number, run: unknown) => timers.push(run) };
  const pauses = new GoPauses(sim as unknown as Simulation);
  pauses.beginRound('r1', seed);
  const isPaused = pauses.request('s0', `before Lock at raft.go:${line} in f`, ordinal, () => {});
  return { pauses, timers, isPaused };
}

test('a site keeps its pauses when it moves to another line', async (t) => {
  const rounds = (line: number, ordinal: number) =>
    ROUNDS.filter((seed) => requestIn(seed, line, ordinal).isPaused);
  t.same(rounds(8, 0), rounds(7, 0));
  t.notSame(rounds(7, 1), rounds(7, 0));
});

test('each kind of change ends some pauses, but only on its own server', async (t) => {
  for (const change of ['message', 'save', 'snapshot', 'term'] as const) {
    const endsOn = (server: string) =>
      ROUNDS.some((seed) => {
        const { pauses, timers } = requestIn(seed);
        pauses.changeCounter(server)(change);
        return timers.length > 1;
      });
    t.same([endsOn('s0'), endsOn('s1')], [true, false], change);
  }
});
