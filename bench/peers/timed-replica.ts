/**
 * A replica of the store that measures its own pauses. It wraps the actor loop and the disk syncs
 * from outside, so the code being timed is the production code.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { PerformanceObserver } from 'node:perf_hooks';
import type { ActorBinding } from '../../src/runtime/host/binding.js';
import { ThreadHost } from '../../src/runtime/host/thread-host.js';
import { actor as replica } from '../../src/services/kv/kv-replica.js';

/** Indices into `timesMs`. Each holds the longest duration in ms since it was reset to 0. */
export const TURN = 0;
export const SYNC = 1;
export const GARBAGE = 2;
export const TIMES = 3;

export interface TimedInput {
  readonly timesMs: SharedArrayBuffer;
}

/** The `BindingFactory` of the timed replica. */
export function actor(input: unknown): ActorBinding {
  const timesMs = new Float64Array((input as TimedInput).timesMs);
  const note = (what: number, ms: number): void => {
    if (ms > (timesMs[what] as number)) timesMs[what] = ms;
  };
  const syncs = { totalMs: 0 };
  timeSyncs(syncs, note);
  timeTurns(syncs, note);
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) note(GARBAGE, duration);
  }).observe({ entryTypes: ['gc'] });
  return replica(input);
}

type Note = (what: number, ms: number) => void;

function timeSyncs(syncs: { totalMs: number }, note: Note): void {
  for (const name of ['fsyncSync', 'fdatasyncSync'] as const) {
    const sync = fs[name];
    fs[name] = (fd) => {
      const startedMs = performance.now();
      sync(fd);
      const ms = performance.now() - startedMs;
      syncs.totalMs += ms;
      note(SYNC, ms);
    };
  }
  syncBuiltinESMExports();
}

/** Times each turn, excluding syncs. All work between two mailbox reads goes through `guard`. */
function timeTurns(syncs: { readonly totalMs: number }, note: Note): void {
  const { guard } = ThreadHost.prototype;
  ThreadHost.prototype.guard = function (resident, work) {
    const syncedMs = syncs.totalMs;
    const startedMs = performance.now();
    guard.call(this, resident, work);
    note(TURN, performance.now() - startedMs - (syncs.totalMs - syncedMs));
  };
}
