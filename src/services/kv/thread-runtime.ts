/** The `ClerkRuntime` of a real thread. */
import { randomUUID } from 'node:crypto';
import { elapsedMs, processClock } from '../../runtime/host/clock.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import type { ClerkRuntime } from './clerk-runtime.js';

export const THREAD_RUNTIME: ClerkRuntime = {
  Promise,
  loop: THREAD_LOOP,
  elapsedMs,
  suspendedMs: () => processClock.suspendedMicros() / 1000,
  onResume: (listener) => processClock.onResume(listener),
  randomUUID: () => randomUUID(),
};
