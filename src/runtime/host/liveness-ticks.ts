/**
 * A counter that all threads of the process share, and that advances only while the process runs.
 * A clock cannot tell a slow system call from a pause of the whole process (SIGSTOP, a frozen
 * container, a suspended virtual machine). This counter can, because no timer fires during a pause.
 */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { TICK_MICROS } from '../storage/log/sync-meter.js';
import { clearInterval, setInterval } from '../support/timers.js';

const KEY = 'conclave.livenessTicks';

/** Worker threads inherit the buffer from the thread that starts them. */
const buffer = (getEnvironmentData(KEY) ?? new SharedArrayBuffer(12)) as SharedArrayBuffer;
setEnvironmentData(KEY, buffer);
const words = new Int32Array(buffer);
const COUNTER = 0;
/** 1 if a thread has read the counter recently. */
const WANTED = 1;
/** The number of syncs in flight. It stays too high if a thread dies or fails during a sync. */
const SYNCING = 2;
/**
 * After a reading, `tickOnDemand` runs for 0.2 s, or for up to 5 s while a sync is in flight. A
 * longer sync may be undercounted.
 */
const DEMAND_TICKS = { min: 8, max: 200 } as const;

export interface LivenessTicks {
  /**
   * The counter. It wraps around like a signed 32-bit integer. `syncs` is 1 at the start of a sync
   * and -1 at its end.
   */
  count(syncs?: number): number;
  /** Makes this thread advance the counter until the returned function is called. */
  start(onTick?: () => void): () => void;
}

export const livenessTicks: LivenessTicks = {
  count: (syncs = 0) => {
    Atomics.add(words, SYNCING, syncs);
    if (Atomics.exchange(words, WANTED, 1) === 0) Atomics.notify(words, WANTED);
    return Atomics.load(words, COUNTER);
  },
  start: (onTick) => {
    const tick = (): void => {
      Atomics.add(words, COUNTER, 1);
      onTick?.();
    };
    const timer = setInterval(tick, TICK_MICROS / 1000).unref();
    return () => clearInterval(timer);
  },
};

/** The number of callers of `tickOnDemand` in this thread that have not stopped. */
let userCount = 0;
let isServing = false;

/**
 * Makes this thread advance the counter while any thread reads it, until the returned function is
 * called. An idle process therefore has no timer.
 */
export function tickOnDemand(): () => void {
  userCount++;
  if (!isServing) void serveDemand();
  return () => {
    userCount--;
  };
}

async function serveDemand(): Promise<void> {
  isServing = true;
  while (userCount > 0) {
    await Atomics.waitAsync(words, WANTED, 0).value;
    Atomics.store(words, WANTED, 0);
    await new Promise<void>((resolve) => {
      let ticks = 0;
      const stop = livenessTicks.start(() => {
        const { min, max } = DEMAND_TICKS;
        if (++ticks < (Atomics.load(words, SYNCING) > 0 ? max : min) && userCount > 0) return;
        stop();
        resolve();
      });
    });
  }
  isServing = false;
}
