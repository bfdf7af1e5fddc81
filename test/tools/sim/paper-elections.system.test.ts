/**
 * The experiment of the Raft paper's Figure 16, in virtual time and without failure hints. Five
 * nodes lose their leader, and two of the four survivors have logs that are too short to win.
 */
import { t as file, test } from 'tap';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../machines/raft/state.js';
import { ElectionTrial } from '../../../src/tools/scenarios/raft/election-trial.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';
import { PAPER_NODES, PAPER_RANGES } from '../../../src/tools/viz/model/paper-elections.js';

file.setTimeout(0);

const TRIALS = 41;
const LIMIT_MICROS = 60_000_000;

/** Returns the milliseconds from the leader's failure until all survivors follow a new leader. */
function trial(seed: number, options: RaftOptions): number {
  const sim = new Simulation({ seed });
  const network = { delay: { kind: 'none' }, dropPpm: 0 } as const;
  const run = new ElectionTrial(sim, {
    nodes: PAPER_NODES,
    options,
    ...network,
    hasShortLogs: true,
  });
  sim.runUntil(() => run.isOver, LIMIT_MICROS);
  const { failedAt = 0, electedAt } = run;
  if (electedAt === undefined) throw new Error(`no leader with seed ${seed}`);
  return (electedAt - failedAt) / 1000;
}

test('raft: staggered elections beat the results of the paper at every timeout range', (t) => {
  for (const { minMs, maxMs, paper } of PAPER_RANGES) {
    const options = {
      ...DEFAULT_OPTIONS,
      ...{ preVote: false, checkQuorum: false, failureHints: false },
      electionMinMicros: 1000 * minMs,
      electionMaxMicros: 1000 * maxMs,
      heartbeatMicros: 500 * minMs,
    };
    const times = Array.from({ length: TRIALS }, (_, seed) => trial(seed, options));
    const median = times.sort((a, b) => a - b)[TRIALS >> 1] as number;
    const mean = times.reduce((sum, it) => sum + it) / TRIALS;
    const results = `median ${median.toFixed(0)}, mean ${mean.toFixed(0)}`;
    t.ok(median < paper.median && mean < paper.mean, `${minMs}–${maxMs} ms: ${results}`);
  }
  t.end();
});
