/** Summary statistics, percentiles, a significance test and number formatting. */

export interface Summary {
  readonly values: readonly number[];
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/**
 * Throws if the list is empty or a value is not finite, so that missing data never looks like 0.
 */
export function summarise(values: readonly number[]): Summary {
  if (values.length === 0 || !values.every(Number.isFinite)) {
    throw new RangeError(`a summary needs finite values, not [${values.join(', ')}]`);
  }
  const sorted = [...values].sort((a, b) => a - b);
  const upper = sorted[sorted.length >> 1] as number;
  const lower = sorted[(sorted.length - 1) >> 1] as number;
  return {
    values,
    median: (lower + upper) / 2,
    min: sorted[0] as number,
    max: sorted.at(-1) as number,
  };
}

/** Returns the percentile `p` (0 … 1) of sorted values, by the nearest-rank method. */
export function percentile(sorted: readonly number[] | Float64Array, p: number): number {
  if (sorted.length === 0) throw new RangeError('a percentile needs at least one value');
  const rank = Math.max(1, Math.ceil(p * sorted.length));
  return sorted[Math.min(rank, sorted.length) - 1] as number;
}

/**
 * Whether `count` samples support the percentile `p`. At least one sample must lie above the
 * percentile, so a p99 needs 100 samples and a p99.9 needs 1,000. A median needs only one.
 */
export function supports(count: number, p: number): boolean {
  return count >= (p <= 0.5 ? 1 : Math.round(1 / (1 - p)));
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** The two-sided 99% quantiles of Student's t distribution, for 1 to 10 degrees of freedom. */
const T_99 = [63.66, 9.92, 5.84, 4.6, 4.03, 3.71, 3.5, 3.36, 3.25, 3.17];

/**
 * Whether two samples, each of at least two values, differ at 99% confidence by a t-test. The test
 * uses logarithms if it can, because times and rates vary by factors.
 */
export function differs(a: readonly number[], b: readonly number[]): boolean {
  const isPositive = [...a, ...b].every((value) => value > 0);
  const moments = (sample: readonly number[]) => {
    const values = isPositive ? sample.map(Math.log) : sample;
    const centre = mean(values);
    const variance = mean(values.map((value) => (value - centre) ** 2)) / (values.length - 1);
    return { centre, variance };
  };
  const [first, second] = [moments(a), moments(b)];
  const freedom = a.length + b.length - 2;
  const quantile = T_99[freedom - 1] ?? 2.58 + 5.9 / freedom;
  const standardError = Math.sqrt(first.variance + second.variance);
  return Math.abs(first.centre - second.centre) > quantile * standardError;
}

/** Formats with three significant digits and thousands separators: `1,230,000`, `0.170`, `20`. */
export function formatNumber(value: number): string {
  const minimumSignificantDigits = Number.isInteger(value) ? 1 : 3;
  return value.toLocaleString('en-US', { minimumSignificantDigits, maximumSignificantDigits: 3 });
}

/** Formats a median with two digits. A third digit needs runs that agree within 1%. */
export function formatMedian({ median, min, max }: Summary, digitsMax = 3): string {
  if (median === 0) return '0';
  const digits = Math.min(digitsMax, (max - min) / 2 < 0.01 * Math.abs(median) ? 3 : 2);
  return median.toLocaleString('en-US', {
    minimumSignificantDigits: Number.isInteger(median) ? 1 : digits,
    maximumSignificantDigits: digits,
  });
}

/** Returns half the range of the runs, in whole percent of their median. */
export function spreadPercent({ median, min, max }: Summary): number {
  return median > 0 ? Math.round((50 * (max - min)) / median) : 0;
}

/**
 * Formats a count with its noun: `1 client`, `1000 clients`. Unlike `plural`, it does not group
 * digits, because saved results are matched by the names of their rows.
 */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
