/**
 * Finds the latest time that the clocks of a majority of the servers have reached. The table's time
 * omits downtime until a majority agrees closely, and then jumps forward. Without this lower bound,
 * a key or a timer from before that jump would end early, by the length of the downtime.
 */
import type { EventLoop } from '../../../runtime/support/event-loop.js';

/** A server's clock may have been set since an older reading. */
const READING_MS_MAX = 1_000;

export class MajorityClock {
  /** That time minus `elapsedMs`. It keeps its value while no majority reports. */
  offsetMs = -Infinity;
  readonly #loop: Pick<EventLoop, 'elapsedMs'>;
  readonly #readings = new Map<string, { readonly offsetMs: number; readonly atMs: number }>();

  constructor(loop: Pick<EventLoop, 'elapsedMs'>) {
    this.#loop = loop;
  }

  /** Notes a server's system clock. A reading that was delayed only lowers the result. */
  note(server: string, unixMs: number, servers: readonly { readonly name: string }[]): void {
    const atMs = this.#loop.elapsedMs();
    this.#readings.set(server, { offsetMs: unixMs - atMs, atMs });
    const offsets = servers.flatMap(({ name }) => {
      const reading = this.#readings.get(name);
      return reading && atMs - reading.atMs < READING_MS_MAX ? [reading.offsetMs] : [];
    });
    this.offsetMs = offsets.sort((a, b) => b - a)[Math.floor(servers.length / 2)] ?? this.offsetMs;
  }
}
