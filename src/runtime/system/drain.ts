/**
 * Detects that a system's actors have no message left to handle. The main thread asks all threads
 * in rounds, and a thread receives its pending messages before it answers. One idle round proves
 * nothing, because a message may be on its way to a thread that has already answered. That message
 * would change an input count by the next round, so two equal idle rounds prove it.
 */
import type { Address } from '../../../actors/ports.js';
import type { ActorThread } from '../host/actor-thread.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { clearTimeout, performance, setTimeout, sleep, TIMER_MS_MAX } from '../support/timers.js';

/** The pause after a round in which an actor was busy. */
const BUSY_PAUSE_MS = 2;
/** At the timeout, a thread counts as busy if it has not answered for this long. */
const BLOCKED_MS = 50;

interface DrainedSystem {
  threads(): Iterable<ActorThread>;
  actorsOf(thread: ActorThread): readonly Address[];
  /** The main thread's router, which receives the replies to the application. */
  readonly router: ThreadRouter;
}

/**
 * Resolves with the actors that are still busy after `timeoutMs`, or earlier with none. At each
 * timeout, `waitsAgain` gets the number of waits so far, and may ask for another `timeoutMs`.
 */
export async function drainThreads(
  timeoutMs: number,
  waitsAgain: (waits: number) => boolean,
  system: DrainedSystem,
): Promise<{ busy: Address[]; waits: number }> {
  const { router } = system;
  let waits = 1;
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<undefined>((resolve) => {
    const expire = (): void => {
      if (waitsAgain(waits)) {
        waits++;
        timer?.refresh();
      } else resolve(undefined);
    };
    timer = setTimeout(expire, Math.min(timeoutMs, TIMER_MS_MAX));
  });
  /** The input count of each actor in the previous round, or -1 if the actor was busy. */
  let counts = new Map<Address, number>();
  let busy: Address[] = [];
  for (;;) {
    router.flush();
    const askedMs = performance.now();
    // A paused thread does not answer.
    const silent = new Set([...system.threads()].filter(({ isPaused }) => !isPaused));
    const answers = [...silent].map((it) => it.drain().finally(() => silent.delete(it)));
    const round = (await Promise.race([timeout, Promise.all(answers)]))?.flat();
    if (round === undefined) {
      const isBlocked = counts.size === 0 || performance.now() > askedMs + BLOCKED_MS;
      const blocked = isBlocked ? [...silent].flatMap(system.actorsOf) : [];
      return { busy: [...new Set([...busy, ...blocked])], waits };
    }
    router.receiveNow();
    const isBusy = round.some((it) => it.isBusy) || router.nextDeadline() !== undefined;
    const changed = round.filter((it) => it.isBusy || it.inputCount !== counts.get(it.name));
    if (!isBusy && changed.length === 0 && round.length === counts.size) break;
    busy = changed.filter((it) => it.isBusy || counts.has(it.name)).map(({ name }) => name);
    counts = new Map(round.map((it) => [it.name, it.isBusy ? -1 : it.inputCount]));
    if (isBusy) await sleep(BUSY_PAUSE_MS);
  }
  clearTimeout(timer);
  return { busy: [], waits };
}
