import { HAS_REPEATS, HAS_SAMPLE } from '../repeats.js';
import { runOneSeed } from './one-seed.js';

/** These have a subset of the faults of the two tests whose names end in `Linearizable`. */
const VARIANTS = /^(ManyPartitions|Persist|SnapshotRecover|SnapshotUnreliable)(?!.*Linearizable)/;

runOneSeed(({ lab, part, name }) => {
  const isInSuite = VARIANTS.test(name) ? HAS_REPEATS : HAS_SAMPLE;
  return !/^(raft|shard)/.test(lab) && part.startsWith('2025') && isInSuite;
});
