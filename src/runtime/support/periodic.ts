/**
 * One timer for the periodic checks of a thread. Each check runs at the multiples of its period, so
 * the checks coincide and an idle thread rarely wakes up.
 */
import { clearTimeout, performance, setTimeout } from './timers.js';

/** A timer can fire slightly early. */
const EARLY_MS = 2;

const checks = new Set<{ readonly periodMs: number; readonly run: () => void; dueMs: number }>();
let timer: NodeJS.Timeout | undefined;

/**
 * Calls `run` once per period, and for the first time within one period. The timer does not keep
 * the process alive. Returns a function that stops the calls.
 */
export function periodically(periodMs: number, run: () => void): () => void {
  const check = { periodMs, run, dueMs: nextMultiple(performance.now(), periodMs) };
  checks.add(check);
  arm();
  return () => void checks.delete(check);
}

function nextMultiple(ms: number, periodMs: number): number {
  return (Math.floor(ms / periodMs) + 1) * periodMs;
}

function arm(): void {
  clearTimeout(timer);
  let dueMs = Number.POSITIVE_INFINITY;
  for (const check of checks) dueMs = Math.min(dueMs, check.dueMs);
  if (checks.size === 0) return;
  timer = setTimeout(runDue, Math.max(1, Math.ceil(dueMs - performance.now()))).unref();
}

function runDue(): void {
  const nowMs = performance.now() + EARLY_MS;
  try {
    for (const check of checks) {
      if (check.dueMs > nowMs) continue;
      check.dueMs = nextMultiple(nowMs, check.periodMs);
      check.run();
    }
  } finally {
    arm();
  }
}
