/** A latency histogram in an array of numbers, which may be memory that threads share. */

/** The upper bounds of the buckets, in seconds. One more bucket takes all larger values. */
export const BOUNDS: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** The index of the sum of all values. The bucket counts come before it. */
export const SUM = BOUNDS.length + 1;
export const HISTOGRAM_LENGTH = SUM + 1;

/** Records `count` values of `seconds`. It allocates nothing. */
export function observe(histogram: Float64Array, seconds: number, count = 1): void {
  let bucket = 0;
  while (bucket < BOUNDS.length && seconds > (BOUNDS[bucket] as number)) bucket++;
  histogram[bucket] = (histogram[bucket] as number) + count;
  histogram[SUM] = (histogram[SUM] as number) + count * seconds;
}
