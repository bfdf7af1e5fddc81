/**
 * A network file system answers from what a machine has seen before, so what another machine has
 * made may show late. Whoever knows that something must be there waits for it here.
 */
import { performance, sleep } from '../timers.js';

/** NFS believes what it knows of a directory for up to 60 s (`acdirmax`). */
export const LATE_MS = 70_000;
export const LOOK_MS = 250;

export interface Patience {
  readonly signal: AbortSignal;
  /** Default: `LATE_MS`. */
  readonly lateMs?: number;
}

/** The first that `look` finds; undefined when it is not just late. Rejects when aborted. */
export async function onceSeen<T>(
  look: () => T | undefined | false,
  { signal, lateMs = LATE_MS }: Patience,
): Promise<T | undefined> {
  const endMs = performance.now() + lateMs;
  for (;;) {
    const isLast = performance.now() >= endMs;
    const seen = look();
    if (seen !== undefined && seen !== false) return seen;
    if (isLast) return undefined;
    await sleep(LOOK_MS, { signal });
    signal.throwIfAborted();
  }
}
