/**
 * A counter that all threads of the process share, and that advances only while the process runs.
 * A clock cannot tell a slow system call from a pause of the whole process (SIGSTOP, a frozen
 * container, a suspended virtual machine). This counter can, because no timer fires during a pause.
 */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { TICK_MICROS } from '../storage/sync-meter.js';
import { clearInterval, setInterval } from '../support/timers.js';

const KEY = 'conclave.livenessTicks';

/** Worker threads inherit the buffer from the thread that starts them. */
const buffer = (getEnvironmentData(KEY) ?? new SharedArrayBuffer(4)) as SharedArrayBuffer;
setEnvironmentData(KEY, buffer);
const counter = new Int32Array(buffer);

export interface LivenessTicks {
  /** The counter. It wraps around like a signed 32-bit integer. */
  count(): number;
  /** Makes this thread advance the counter until the returned function is called. */
  start(onTick?: () => void): () => void;
}

export const livenessTicks: LivenessTicks = {
  count: () => Atomics.load(counter, 0),
  start: (onTick) => {
    const tick = (): void => {
      Atomics.add(counter, 0, 1);
      onTick?.();
    };
    const timer = setInterval(tick, TICK_MICROS / 1000).unref();
    return () => clearInterval(timer);
  },
};
