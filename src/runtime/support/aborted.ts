/** `AbortSignal` support for asynchronous calls. */
import { ConclaveError } from './errors.js';
import { assertRealTimers } from './fake-timers.js';
import { checkCallOptions } from './misspelt.js';

/** The option that every asynchronous call accepts. */
export interface Abortable {
  /** Aborting this signal ends the wait, and the call rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal | undefined;
}

/** The listeners of each signal. Node warns of a leak when a signal has more than ten. */
const LISTENERS = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * The signal of an options argument. Anything else is ignored, because a method that is passed to
 * `Array.map` receives an index there.
 */
export function signalOf(options: Abortable | undefined): AbortSignal | undefined {
  const signal = options?.signal;
  return typeof signal?.addEventListener === 'function' ? signal : undefined;
}

/** Calls the listener when the signal is aborted later. Returns a function that unsubscribes. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => {};
  const known = LISTENERS.get(signal);
  const listeners = known ?? new Set();
  if (known === undefined) {
    LISTENERS.set(signal, listeners);
    const notify = (): void => {
      for (const each of listeners) each();
    };
    signal.addEventListener('abort', notify, { once: true });
  }
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** The error of an aborted call. Its `cause` is the signal's reason. */
export function interrupted(message: string, signal: AbortSignal | undefined): ConclaveError {
  return new ConclaveError('INTERRUPTED', message, { cause: signal?.reason });
}

/**
 * Runs `work` and rejects with `INTERRUPTED` as soon as the signal is aborted. Work that has begun
 * is not undone. With a signal that is aborted already, `work` is not called.
 */
export function abortable<T>(
  what: string,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
  promises: PromiseConstructor = Promise,
): Promise<T> {
  if (signal === undefined) return work();
  if (signal.aborted) {
    return promises.reject(interrupted(`${what} was aborted before it began`, signal));
  }
  return new promises((resolve, reject) => {
    const working = work();
    const abort = (): void => {
      reject(interrupted(`${what} was aborted; it may still take effect`, signal));
    };
    const unsubscribe = onAbort(signal, abort);
    if (signal.aborted) abort();
    working.finally(unsubscribe).then(resolve, reject);
  });
}

/** `abortable` for a public method whose only option is `signal`. */
export async function abortableCall<T>(
  method: string,
  options: Abortable | undefined,
  work: () => Promise<T>,
): Promise<T> {
  checkCallOptions(method, options, { signal: 0 });
  return abortable(method, signalOf(options), work);
}

/** `abortableCall` for a node that may be a promise. After an abort, `work` is not begun. */
export function abortableOn<T>(
  method: string,
  node: string | PromiseLike<string>,
  options: Abortable | undefined,
  work: (name: string) => Promise<T>,
): Promise<T> {
  return abortableCall(method, options, async () => {
    const name = await node;
    signalOf(options)?.throwIfAborted();
    return work(name);
  });
}

/**
 * Runs a start function, which must close everything it has opened when the signal is aborted.
 * After an abort, this waits for that cleanup and then rejects with `INTERRUPTED`, so the caller
 * can reopen the data directory immediately.
 */
export async function abortableStart<T extends { close(): Promise<void> }>(
  what: string,
  signal: AbortSignal | undefined,
  start: () => Promise<T>,
): Promise<T> {
  assertRealTimers();
  if (signal === undefined) return start();
  try {
    signal.throwIfAborted();
    const started = await start();
    if (!signal.aborted) return started;
    await started.close();
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  throw interrupted(`${what} was aborted`, signal);
}

/** For `Promise.race`: rejects with the signal's reason on abort, and otherwise never settles. */
export function aborted(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_, reject) => {
    const abort = (): void => reject(signal?.reason);
    if (signal?.aborted) abort();
    else onAbort(signal, abort);
  });
}

/** Resolves when the signal is aborted. */
export function untilAborted(signal: AbortSignal): Promise<void> {
  return aborted(signal).catch(() => {});
}
