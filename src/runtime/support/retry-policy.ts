/** The option `retries`, which systems and durable statecharts share. */
import { usage } from './errors.js';
import { checkOptions } from './misspelt.js';
import { TIMER_MS_MAX } from './timers.js';

/**
 * How a promise that rejects runs again. All attempts have the same idempotency key, and only the
 * last error reaches the machine.
 *
 * @example
 * const charge: RetryOptions = { maxAttempts: 5, backoff: { initialMs: 200 }, timeoutMs: 10_000 };
 */
export interface RetryOptions {
  /** The number of attempts, including the first, up to 1,000; default 3. */
  readonly maxAttempts?: number;
  /**
   * The delays between attempts; default: 1 s at first, doubling up to 60 s. A function receives
   * the number of the failed attempt, from 1, and its error. It returns the delay in milliseconds,
   * or undefined for the default delay.
   */
  readonly backoff?:
    | { readonly initialMs?: number; readonly factor?: number; readonly maxMs?: number }
    | {
        // biome-ignore lint/suspicious/noExplicitAny: a promise may reject with any value.
        (attempt: number, error: any): number | undefined;
        // A program may read these fields without first checking for a function.
        readonly initialMs?: never;
        readonly factor?: never;
        readonly maxMs?: never;
      };
  /** An attempt that runs this long is aborted with a `TimeoutError`; default: no limit. */
  readonly timeoutMs?: number;
  /** If it returns false, the machine receives the error at once; default: retry all errors. */
  isRetryable?(error: unknown): boolean;
}

/** The checked `RetryOptions` of the promise `name`. */
export interface RetryPolicy {
  readonly name: string;
  readonly maxAttempts: number;
  readonly initialMs: number;
  readonly factor: number;
  readonly maxMs: number;
  /** The user's function, whose result is not validated yet. */
  readonly backoff?: (attempt: number, error: unknown) => unknown;
  readonly timeoutMs: number | undefined;
  isRetryable(error: unknown): boolean;
}

/** Throws `USAGE`. */
export function retryPolicyOf(name: string, given: RetryOptions): RetryPolicy {
  const option = `retries.${name}`;
  checkObject(option, given, '{ maxAttempts: 5 }');
  checkOptions(option, given, { maxAttempts: 0, backoff: 0, timeoutMs: 0, isRetryable: 0 });
  const { maxAttempts = 3, backoff = {}, timeoutMs, isRetryable = () => true } = given;
  integer(`${option}.maxAttempts`, maxAttempts, 1, 1_000);
  if (timeoutMs !== undefined) integer(`${option}.timeoutMs`, timeoutMs, 1, TIMER_MS_MAX);
  checkSynchronous(`${option}.isRetryable`, isRetryable);
  return { name, maxAttempts, ...backoffOf(`${option}.backoff`, backoff), timeoutMs, isRetryable };
}

/**
 * Returns the wait after the failed `attempt`, or undefined if that was the last one. `report`
 * receives the exceptions of the user's functions.
 */
export function retryDelayMs(
  policy: RetryPolicy,
  { attempt, error }: { readonly attempt: number; readonly error: unknown },
  report: (problem: string, cause: unknown) => void,
): number | undefined {
  const { name, maxAttempts, initialMs, factor, maxMs, isRetryable, backoff } = policy;
  try {
    if (attempt >= maxAttempts || !isRetryable(error)) return undefined;
  } catch (cause) {
    report(`retries.${name}.isRetryable threw`, cause);
    return undefined;
  }
  // Without the test, a power of Infinity would turn 0 into NaN.
  const defaultMs = initialMs && Math.min(maxMs, initialMs * factor ** (attempt - 1));
  try {
    const delayMs = backoff?.(attempt, error);
    return delayMs === undefined ? defaultMs : checkedDelay(delayMs);
  } catch (cause) {
    report(`retries.${name}.backoff failed, so the default delay applies`, cause);
    return defaultMs;
  }
}

export function attemptTimeout({ name, timeoutMs }: RetryPolicy): Error {
  return new DOMException(`'${name}' timed out after ${timeoutMs} ms`, 'TimeoutError');
}

export function checkObject(option: string, value: unknown, example: string): void {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return;
  throw usage(`${option} must be an object, such as ${example}`);
}

export function integer(option: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw usage(`${option} must be a whole number from ${min} to ${max}, not ${String(value)}`);
}

/** A function keeps the default delays, which apply if it returns no valid delay. */
function backoffOf(
  option: string,
  backoff: NonNullable<RetryOptions['backoff']>,
): Pick<RetryPolicy, 'initialMs' | 'factor' | 'maxMs' | 'backoff'> {
  if (typeof backoff === 'function') {
    checkSynchronous(option, backoff);
    return { ...backoffOf(option, {}), backoff };
  }
  checkObject(option, backoff, '{ initialMs: 1000 }, or a function of the attempt and the error');
  checkOptions(option, backoff, { initialMs: 0, factor: 0, maxMs: 0 });
  const { initialMs = 1_000, factor = 2, maxMs = Math.max(60_000, initialMs) } = backoff;
  integer(`${option}.initialMs`, initialMs, 0, TIMER_MS_MAX);
  integer(`${option}.maxMs`, maxMs, 0, TIMER_MS_MAX);
  if (!Number.isFinite(factor) || factor < 1) {
    throw usage(`${option}.factor must be a number from 1, not ${String(factor)}`);
  }
  return { initialMs, factor, maxMs };
}

function checkSynchronous(option: string, value: unknown): void {
  if (Object.prototype.toString.call(value) === '[object Function]') return;
  throw usage(`${option} must be a synchronous function`);
}

function checkedDelay(delayMs: unknown): number {
  if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= TIMER_MS_MAX) return delayMs;
  const given = typeof delayMs === 'number' ? delayMs : `a value of type ${typeof delayMs}`;
  throw new RangeError(`it must return milliseconds from 0 to ${TIMER_MS_MAX}, not ${given}`);
}
