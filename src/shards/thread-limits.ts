/** Memory limits for the threads of a sharded store. */

/**
 * Most allocations are short-lived, and the Redis server's keys are off the heap. The default young
 * generation of 48 MB would cost every thread that memory for little gain.
 */
export const LIMITS_OF_THREADS = { maxYoungGenerationSizeMb: 12 } as const;
