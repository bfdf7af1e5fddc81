/**
 * Hides all `AsyncLocalStorage` values from machines. The host batches the calls of many requests,
 * so its callbacks would otherwise inherit the values of whichever request came first.
 */

import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { usage } from '../../runtime/support/errors.js';
import type { HostPorts } from './ports.js';

const TYPE = 'ConclaveDurable';
/** The description of the symbol under which a resource inherits values. */
const INHERITED = 'context_frame';

const empty = emptyResource();

/** Node.js has no function that returns an empty context, and a request may load this module. */
function emptyResource(): AsyncResource {
  const resource = new AsyncResource(TYPE);
  for (const key of Object.getOwnPropertySymbols(resource)) {
    if (key.description === INHERITED) Reflect.set(resource, key, undefined);
  }
  return resource;
}

/** If not, machines see the values that were set when this module was loaded, but no others. */
function canClearContext(): boolean {
  const storage = new AsyncLocalStorage<boolean>();
  const isVisible = storage.run(true, emptyResource).runInAsyncScope(() => storage.getStore());
  // An enabled storage slows down every promise.
  storage.disable();
  return !isVisible;
}

/** Each call gets its own resource, because `enterWith` changes the current one. */
export function inEmptyContext<T>(run: () => T): T {
  return empty.runInAsyncScope(() => new AsyncResource(TYPE).runInAsyncScope(run));
}

export function withEmptyContext(ports: HostPorts): HostPorts {
  const { loop } = ports;
  if (!canClearContext()) {
    const problem =
      `on Node.js ${process.version}, machines see the AsyncLocalStorage values ` +
      'of the code that imported Conclave';
    ports.onError(usage(`${problem}; import it outside any request, or upgrade Conclave`));
  }
  return {
    ...ports,
    loop: {
      ...loop,
      after: (delayMs, run) => loop.after(delayMs, () => inEmptyContext(run)),
      every: (periodMs, run) => loop.every(periodMs, () => inEmptyContext(run)),
      gather: (run) => loop.gather(() => inEmptyContext(run)),
    },
    request: (shard, kind, bytes, done) => {
      ports.request(shard, kind, bytes, (outcome) => inEmptyContext(() => done(outcome)));
    },
    startJob: (job, checkLease) => {
      const running = inEmptyContext(() => ports.startJob(job, checkLease));
      return { ...running, stop: (reason) => inEmptyContext(() => running.stop(reason)) };
    },
  };
}
