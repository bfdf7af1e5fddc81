/** One slow timer for all replicas of a thread, so that an idle thread rarely wakes up. */
import { clearInterval, setInterval } from '../../../runtime/support/timers.js';

export const THREAD_TICK_MS = 250;

const listeners = new Set<() => void>();
let timer: NodeJS.Timeout | undefined;

/** Calls the listener at every tick. Returns a function that ends the subscription. */
export function onThreadTick(listener: () => void): () => void {
  listeners.add(listener);
  timer ??= setInterval(() => {
    for (const it of listeners) it();
  }, THREAD_TICK_MS).unref();
  return () => {
    listeners.delete(listener);
    if (listeners.size > 0) return;
    clearInterval(timer);
    timer = undefined;
  };
}
