/** A client that writes at a steady rate, and the gaps between its acknowledgements. */
import type { Connection } from '../load/connection.js';

export const WRITE_EVERY_MS = 5;
/** Each pending write holds a connection. Above this number, the oldest write is abandoned. */
const PENDING_MAX = 400;
const VALUE = Buffer.from('v');

/** An acknowledged write. The times are those of `performance.now()`. */
export interface Acknowledged {
  readonly sentMs: number;
  readonly doneMs: number;
}

export interface SteadyWriter {
  readonly writes: readonly Acknowledged[];
  close(): void;
}

/** Returns the longest time without an acknowledgement between `fromMs` and `endMs`. */
export function longestGap(writes: readonly Acknowledged[], fromMs: number, endMs: number): number {
  const times = [...writes.map(({ doneMs }) => doneMs).filter((ms) => ms > fromMs), endMs];
  return times.reduce((longest, ms, at) => Math.max(longest, ms - (times[at - 1] ?? fromMs)), 0);
}

/** Sends writes at a steady rate. A write never waits behind another on the same connection. */
export function startWriter(open: () => Connection): SteadyWriter {
  const writes: Acknowledged[] = [];
  const idle: Connection[] = [];
  const pending = new Set<Connection>();
  const timer = setInterval(() => {
    if (pending.size >= PENDING_MAX) pending.values().next().value?.close();
    const connection = idle.pop() ?? open();
    const sentMs = performance.now();
    pending.add(connection);
    connection.send('failover', VALUE, (error) => {
      pending.delete(connection);
      if (error !== undefined) return connection.close();
      writes.push({ sentMs, doneMs: performance.now() });
      idle.push(connection);
    });
  }, WRITE_EVERY_MS);
  const close = (): void => {
    clearInterval(timer);
    for (const connection of [...idle, ...pending]) connection.close();
  };
  return { writes, close };
}
