/** Picks random replica options for a run of a replicated store. */
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';

const MILLI = 1000;
/** The Unix time, in 2023, at which the actors' clocks start. */
export const EPOCH_MICROS = 1_700_000_000_000_000;

/** `hasDeposedLeaders` disables check quorum, so a partitioned leader does not step down. */
export function drawRaftOptions(random: Prng, hasDeposedLeaders: boolean): RaftOptions {
  const electionMillis = random.pick([100, 150, 300, 1000] as const);
  const electionMinMicros = (hasDeposedLeaders ? 100 : electionMillis) * MILLI;
  const checkQuorum = random.bernoulli(9, 10) && !hasDeposedLeaders;
  return {
    ...DEFAULT_OPTIONS,
    electionMinMicros,
    electionMaxMicros: electionMinMicros * 2,
    heartbeatMicros: Math.floor(electionMinMicros / random.uniform(3, 8)),
    preVote: checkQuorum && random.bernoulli(9, 10),
    checkQuorum,
    leaseReads: checkQuorum && random.bernoulli(1, 4),
    clockDriftPpm: 50_000,
    windowEntries: random.pick([1, 16, 65_536] as const),
    appendBytesMax: random.pick([200, 1 << 20] as const),
    uncommittedBytesMax: random.pick([2000, 64 << 20] as const),
    keepEntries: random.pick([0, 0, 5] as const),
  };
}
