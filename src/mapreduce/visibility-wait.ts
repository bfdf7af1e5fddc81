/**
 * A network file system answers from what a machine has seen before, so what another machine has
 * made may show late. Whoever knows that something must be there waits for it here.
 */
import { performance, sleep } from '../timers.js';

/** NFS believes what it knows of a directory for up to 60 s (`acdirmax`). */
export const VISIBILITY_TIMEOUT_MS = 70_000;
export const POLL_MS = 250;

export interface VisibilityWait {
  readonly signal: AbortSignal;
  /** Default: `LATE_MS`. */
  readonly visibilityTimeoutMs?: number;
}

/** The first that `look` finds; undefined when it is not just late. Rejects when aborted. */
export async function waitUntilVisible<T>(
  probe: () => T | undefined | false,
  { signal, visibilityTimeoutMs = VISIBILITY_TIMEOUT_MS }: VisibilityWait,
): Promise<T | undefined> {
  const endMs = performance.now() + visibilityTimeoutMs;
  for (;;) {
    const isLast = performance.now() >= endMs;
    const seen = probe();
    if (seen !== undefined && seen !== false) return seen;
    if (isLast) return undefined;
    await sleep(POLL_MS, { signal });
    signal.throwIfAborted();
  }
}
