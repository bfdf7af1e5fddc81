import { HAS_REPEATS, HAS_SAMPLE } from '../repeats.js';
import { runOneSeed } from './one-seed.js';

/** Each of these repeats another test with a different network, or fewer clerks or groups. */
const VARIANTS = /^(JoinBasic|OneConcurrentClerk.*|Many.*Reliable|.*RecoveryReliable.*|.*NoClerk)$/;

runOneSeed(({ lab, part, name }) => {
  const isInSuite = VARIANTS.test(name) ? HAS_REPEATS : HAS_SAMPLE;
  return lab.startsWith('shard') && part.startsWith('2025') && isInSuite;
});
