/**
 * Waits for files to become visible. A network file system caches directories on each client, so a
 * file that another machine has created may appear late.
 */
import { performance, sleep } from '../../../runtime/support/timers.js';

/** NFS caches the attributes of a directory for up to 60 s (`acdirmax`). */
export const VISIBILITY_TIMEOUT_MS = 70_000;
export const POLL_MS = 250;

export interface VisibilityWait {
  readonly signal: AbortSignal;
  /** Default: `VISIBILITY_TIMEOUT_MS`. */
  readonly visibilityTimeoutMs?: number;
}

/** Polls `probe` until it finds something. Returns undefined on timeout, and rejects on abort. */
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
