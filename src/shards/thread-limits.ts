/** Memory limits for the threads of a sharded store. */

/**
 * Limits the young generation. Most allocations are short-lived, and the Redis server's keys are
 * off the heap. V8's default would cost 48 MB per thread for little gain.
 */
export const LIMITS_OF_THREADS = { maxYoungGenerationSizeMb: 12 } as const;
