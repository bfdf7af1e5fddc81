/**
 * Tracks the requests that `process.getActiveResourcesInfo` omits, although they keep a program
 * running: those of `crypto`, `zlib`, `readFile` and `writeFile` in the thread pool, and DNS
 * queries.
 */
import { AsyncResource, createHook } from 'node:async_hooks';

export class UnlistedRequests {
  /** Maps the async id of each pending request to its type. */
  readonly #pending = new Map<number, string>();
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => {
      // The app's own resources may have a method of the same name.
      if (resource instanceof AsyncResource) return;
      if (type === 'QUERYWRAP') this.#pending.set(id, type);
      // A zlib stream submits each chunk with `write`. The other requests are jobs with `run`.
      const method = type === 'ZLIB' ? 'write' : 'run';
      observeSubmissions(resource, method, () => void this.#pending.set(id, type));
    },
    // Not `after`, because a callback of `zlib` submits its next chunk under the same id.
    before: (id) => void this.#pending.delete(id),
    // An invalid DNS query ends without a callback.
    destroy: (id) => void this.#pending.delete(id),
    trackPromises: false,
  });
  #isTracking = false;

  /**
   * Starts tracking, unless it is already on. Requests from before the last `stop` are forgotten,
   * because they may have ended since.
   */
  start(): void {
    if (this.#isTracking) return;
    this.#isTracking = true;
    this.#pending.clear();
    this.#hook.enable();
  }

  stop(): void {
    this.#isTracking = false;
    this.#hook.disable();
  }

  /** Lists the types of the requests whose callbacks have not run. */
  pending(): readonly string[] {
    return [...this.#pending.values()];
  }
}

/**
 * Calls `submitted` each time `method` submits work to the thread pool. The synchronous functions
 * of `crypto` and `zlib` create the same resources but have no callback, so creation proves
 * nothing. They call another method, or receive their result from this one.
 */
function observeSubmissions(resource: object, method: string, submitted: () => void): void {
  const original: unknown = Reflect.get(resource, method);
  if (typeof original !== 'function') return;
  Reflect.set(resource, method, (...args: unknown[]): unknown => {
    const result: unknown = original.apply(resource, args);
    if (result === undefined || result instanceof Promise) submitted();
    return result;
  });
}
