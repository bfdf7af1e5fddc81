/**
 * Tracks the requests that this thread has in Node's thread pool: those of `fs`, `crypto` and
 * `zlib`. They keep a program running, but `process.getActiveResourcesInfo` omits many of them.
 */
import { createHook } from 'node:async_hooks';

const FILE_REQUESTS = new Set(['FSREQCALLBACK', 'FSREQPROMISE', 'FILEHANDLECLOSEREQ']);

export class ThreadPoolRequests {
  /** Maps the async id of each pending request to its type. */
  readonly #pending = new Map<number, string>();
  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => {
      const submitted = (): void => void this.#pending.set(id, type);
      if (FILE_REQUESTS.has(type)) submitted();
      else if (type === 'ZLIB') observeSubmissions(resource, 'write', submitted);
      else if (type.endsWith('REQUEST')) observeSubmissions(resource, 'run', submitted);
    },
    // Not `after`, because a callback of `zlib` submits its next chunk under the same id.
    before: (id) => void this.#pending.delete(id),
    trackPromises: false,
  });

  /** Tracks the requests of resources that are created from now on. */
  start(): void {
    this.#pending.clear();
    this.#hook.enable();
  }

  stop(): void {
    this.#hook.disable();
  }

  /** Lists the types of the requests whose callbacks have not run. */
  pending(): readonly string[] {
    return [...this.#pending.values()];
  }
}

/**
 * Calls `submitted` each time `method` submits work to the thread pool. The synchronous functions of
 * `crypto` and `zlib` create the same resources but have no callback, so creation proves nothing.
 * They call another method, or receive `[error, result]` from this one.
 */
function observeSubmissions(resource: object, method: string, submitted: () => void): void {
  const original: unknown = Reflect.get(resource, method);
  if (typeof original !== 'function') return;
  Reflect.set(resource, method, (...args: unknown[]): unknown => {
    const result: unknown = original.apply(resource, args);
    if (!Array.isArray(result)) submitted();
    return result;
  });
}
