/** Tunes V8 for a server. Only `conclave serve` does that, because the flags affect all threads. */
import { setFlagsFromString } from 'node:v8';

/**
 * A commit runs about a thousand functions once each. V8 would leave them unoptimized for thousands
 * of commits, and then spend seconds of CPU time on a second optimization that gains them little.
 * These flags start the first compiler sooner, and keep the second for the hottest functions.
 */
const FLAGS = [
  '--invocation-count-for-maglev=100',
  '--minimum-invocations-after-ic-update=100',
  '--invocation-count-for-turbofan=30000',
];

/**
 * Call this before the server starts its threads, or the flags gain little. After a change of
 * flags, V8 rejects the precompiled modules of Node.js, so those threads start more slowly.
 */
export function tuneCompilers(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
}
