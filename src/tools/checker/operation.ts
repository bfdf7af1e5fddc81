/**
 * The operations of a history: what a client requested, when it called, when the reply came, and
 * the result. Times are integer nanoseconds from any origin. Operation a precedes operation b if
 * and only if `a.return < b.call`.
 */
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Operation, OperationResult, Outcome } from '../../runtime/support/history-types.js';

export type { Operation, OperationResult, Outcome };

/**
 * An `Operation` whose times may be bigints, for clocks that can exceed 2^53 nanoseconds, such as
 * `process.hrtime.bigint()` or the wall clock.
 *
 * @example
 * const call = process.hrtime.bigint();
 * const pending: RecordedOperation = {
 *   client: 'a', op: 'get', key: 'k', result: null, call, return: null,
 * };
 */
export interface RecordedOperation extends Omit<Operation, 'call' | 'return'> {
  readonly call: number | bigint;
  readonly return: number | bigint | null;
}

/**
 * The default classification: `maybe` if there is no reply or the error is `maybe`, `nothing` after
 * any other error, and `happened` after a success.
 *
 * @example
 * outcomeOf({ client: 'a', op: 'get', key: 'k', result: null, call: 0, return: null }); // 'maybe'
 */
export function outcomeOf(operation: Operation): Outcome {
  const { result } = operation;
  if (result === null || operation.return === null || result.error === 'maybe') return 'maybe';
  return result.ok ? 'happened' : 'nothing';
}

/**
 * Thrown for a malformed history. Its `code` is `INPUT`.
 *
 * @example
 * try {
 *   parseHistory('not a history');
 * } catch (error) {
 *   if (error instanceof HistoryError) console.log(error.line); // 1
 * }
 */
export class HistoryError extends ConclaveError {
  /** The line in the file or the position in the array, starting at 1. */
  readonly line: number;

  constructor(
    line: number,
    problem: string,
    { unit = 'line', ...options }: { cause?: unknown; unit?: 'line' | 'operation' } = {},
  ) {
    super('INPUT', `${unit} ${line}: ${problem}`, options);
    this.name = 'HistoryError';
    this.line = line;
  }
}

const TIME = 'a whole number of nanoseconds (a bigint above 2^53)';

const isTime = (value: unknown): boolean =>
  typeof value === 'bigint' ? value >= 0n : Number.isSafeInteger(value) && (value as number) >= 0;

const isWholeOrNull = (value: unknown): boolean =>
  value === undefined || value === null || Number.isSafeInteger(value);

/** Validates an operation's shape for any model. Returns an error message, or undefined. */
export function malformation(operation: RecordedOperation): string | undefined {
  if (typeof operation !== 'object' || operation === null || Array.isArray(operation)) {
    return 'not an operation (an object with client, op, key, call, return and result)';
  }
  const { client, op, key, call, result } = operation;
  if (typeof client !== 'string') return '"client" must be a string';
  if (typeof op !== 'string') return '"op" must be a string';
  if (typeof key !== 'string') return '"key" must be a string';
  if (!isTime(call)) return `"call" must be ${TIME}`;
  if (!isWholeOrNull(operation.version)) return '"version" must be a whole number or null';
  return misfit(operation) ?? (result === null ? undefined : malformedResult(result));
}

function misfit({ call, return: end, result }: RecordedOperation): string | undefined {
  if (end !== null) {
    if (!isTime(end)) return `"return" must be ${TIME}, or null`;
    if (end < call) return '"return" is before "call"';
  }
  if ((end === null) === (result === null)) return undefined;
  return 'an open operation has "return": null and "result": null; this has only one of them';
}

function malformedResult(result: OperationResult): string | undefined {
  if (typeof result !== 'object') return '"result" must be an object or null';
  if (typeof result.ok !== 'boolean') return '"result" needs "ok": true or false';
  if (!isWholeOrNull(result.version)) return '"result.version" must be a whole number or null';
  const { error } = result;
  if (error === undefined || error === null || typeof error === 'string') return undefined;
  return '"result.error" must be a string';
}

// Wall-clock times in nanoseconds exceed 2^53, where a number loses precision. They are kept as
// bigints until they are made relative to the first call.

/**
 * Converts bigint times to numbers relative to the first call. Throws a `HistoryError` on overflow.
 */
export function sinceFirstCall(history: Iterable<RecordedOperation>): Operation[] {
  const all = [...history];
  const isLong = all.some((it) => typeof it?.call === 'bigint' || typeof it?.return === 'bigint');
  if (!isLong) return all as Operation[];
  for (const [at, operation] of all.entries()) {
    const problem = malformation(operation);
    if (problem !== undefined) throw new HistoryError(at + 1, problem, { unit: 'operation' });
  }
  let first = BigInt(all[0]?.call ?? 0);
  for (const { call } of all) if (call < first) first = BigInt(call);
  const since = (time: number | bigint) => Number(BigInt(time) - first);
  return all.map((operation, at) => {
    const call = since(operation.call);
    const end = operation.return === null ? null : since(operation.return);
    if (Math.max(call, end ?? 0) <= Number.MAX_SAFE_INTEGER) {
      return { ...operation, call, return: end };
    }
    const problem =
      'its times are more than 104 days after the first call; check that they are nanoseconds ' +
      'from one clock';
    throw new HistoryError(at + 1, problem, { unit: 'operation' });
  });
}
