/**
 * Hides all `AsyncLocalStorage` values from machines. The host batches the calls of many requests,
 * so its callbacks would otherwise inherit the values of whichever request came first.
 */
import { AsyncResource } from 'node:async_hooks';
import type { HostPorts } from './ports.js';

const TYPE = 'ConclaveDurable';
/** The properties in which a resource inherits values: before Node.js 24, and from then on. */
const INHERITED = ['kResourceStore', 'context_frame'];

// Node.js has no function that returns an empty context, and a request may be loading this module.
const empty = new AsyncResource(TYPE);
for (const key of Object.getOwnPropertySymbols(empty)) {
  if (INHERITED.includes(key.description ?? '')) Reflect.set(empty, key, undefined);
}

/** Each call gets its own resource, because `enterWith` changes the current one. */
export function inEmptyContext<T>(run: () => T): T {
  return empty.runInAsyncScope(() => new AsyncResource(TYPE).runInAsyncScope(run));
}

export function withEmptyContext(ports: HostPorts): HostPorts {
  const { loop } = ports;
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
