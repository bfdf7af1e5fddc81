/**
 * The counters that an app adds to during one attempt (MapReduce §4.9). Their totals travel
 * with the attempt's result, so only those of a task's winning attempt reach the report.
 */
import { NAMED_COUNTERS_MAX, type NamedCounts } from '../../../../machines/mapreduce/job-spec.js';
import type { Counting } from '../app.js';
import { BadOutputError, TooManyCountersError } from '../attempt-errors.js';
import { CountingArgument } from '../counting-argument.js';
import { describeType, quoted } from '../output-line.js';
import type { LateCallHandler } from './background-work.js';

/** Hadoop has the same limit. */
const NAME_UNITS_MAX = 64;

/** Checks the arguments of `count`. */
export function requireValidCount(name: unknown, amount: unknown): void {
  const isText = typeof name === 'string';
  if (!isText || name === '' || name.length > NAME_UNITS_MAX || !name.isWellFormed()) {
    throw new BadOutputError(
      `count received a name that is ${isText ? quoted(name) : describeType(name)}; use a ` +
        `string of 1 to ${NAME_UNITS_MAX} whole characters`,
    );
  }
  if (Number.isSafeInteger(amount)) return;
  const given = typeof amount === 'number' ? amount : describeType(amount);
  throw new BadOutputError(
    `count received, for the counter ${quoted(name)}, an amount that is ${given}; use an integer`,
  );
}

export class NamedCounters {
  readonly #totals = new Map<string, number>();
  #overflow: Error | undefined;

  /** The caller has checked the arguments with `requireValidCount`. */
  add(name: string, amount: number): void {
    const total = this.#totals.get(name);
    if (total === undefined && this.#totals.size === NAMED_COUNTERS_MAX) {
      this.#overflow ??= new TooManyCountersError(
        `the counter ${quoted(name)} exceeds the limit of ${NAMED_COUNTERS_MAX} counters; to ` +
          'count by a value from the input, emit that value as a key',
      );
      throw this.#overflow;
    }
    this.#totals.set(name, (total ?? 0) + amount);
  }

  /** Throws if a counter was over the limit, even if the app caught that error. */
  totals(): NamedCounts {
    if (this.#overflow !== undefined) throw this.#overflow;
    return [...this.#totals];
  }
}

/** Returns the argument for all calls of `reduce` in one attempt. `close` returns the totals. */
export function openReduceCounters(backgroundWork: LateCallHandler): {
  readonly counting: Counting;
  readonly close: () => NamedCounts;
} {
  const counters = new NamedCounters();
  let isClosed = false;
  const count = (name: string, amount = 1): void => {
    if (isClosed) backgroundWork.calledLate('count', 'reduce');
    requireValidCount(name, amount);
    counters.add(name, amount);
  };
  const close = (): NamedCounts => {
    isClosed = true;
    return counters.totals();
  };
  return { counting: new CountingArgument(count), close };
}
