/** Polls for a condition that no event reports, such as the state of another process. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Far longer than any wait on a busy machine, and shorter than the runner's limit for a hang. */
const DEADLINE_MS = 240_000;
const PAUSE_MS = { first: 5, max: 200 };

interface UntilOptions {
  readonly deadlineMs?: number;
}

/**
 * Resolves when `isMet` returns true. At the deadline it rejects, also if a call of `isMet` is
 * pending. The error has the source of the condition, and the stack of the caller.
 */
export async function until(
  isMet: () => boolean | Promise<boolean>,
  { deadlineMs = DEADLINE_MS }: UntilOptions = {},
): Promise<void> {
  const error = new Error(`This condition was not met within ${deadlineMs} ms: ${isMet}`);
  let timer: NodeJS.Timeout | undefined;
  const deadline = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(error), deadlineMs);
  });
  try {
    let pauseMs = PAUSE_MS.first;
    while (!(await Promise.race([isMet(), deadline]))) {
      await Promise.race([sleep(pauseMs), deadline]);
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS.max);
    }
  } finally {
    clearTimeout(timer);
  }
}
