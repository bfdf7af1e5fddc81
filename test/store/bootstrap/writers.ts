/** Clients that write during server faults and record the outcome of each write. */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Shown, WireClient } from '../../services/redis/wire-client.js';

const PACE_MS = 20;

export class Writers {
  /** The replies that were not acknowledgements. */
  readonly failures: string[] = [];
  /** The longest time without an acknowledged write on any one connection. */
  gapMs = 0;
  readonly #acknowledged: string[] = [];
  readonly #counts = new Map<WireClient, number>();

  /** Writes on that connection until it ends. */
  async write(wire: WireClient): Promise<void> {
    this.#counts.set(wire, 0);
    for (let last = performance.now(); ; await pause(PACE_MS)) {
      const key = randomUUID();
      const reply = await wire.ask('SET', key, 'written').catch(() => undefined);
      this.gapMs = Math.max(this.gapMs, Math.round(performance.now() - last));
      if (reply === undefined) break;
      if (reply === 'OK') {
        last = performance.now();
        this.#acknowledged.push(key);
        this.#counts.set(wire, (this.#counts.get(wire) ?? 0) + 1);
      } else this.failures.push(String(reply));
    }
    this.#counts.delete(wire);
  }

  /** Resolves when each connection has ended, or has had some more writes acknowledged. */
  async progress(): Promise<void> {
    for (const [wire, before] of [...this.#counts]) {
      while ((this.#counts.get(wire) ?? Number.POSITIVE_INFINITY) < before + 3)
        await pause(PACE_MS);
    }
  }

  /** The acknowledged writes that a server does not have. */
  async lost(ask: (...words: string[]) => Promise<Shown>): Promise<string[]> {
    const acknowledged = [...this.#acknowledged];
    if (acknowledged.length === 0) throw new Error('nothing was written');
    const lost: string[] = [];
    while (acknowledged.length > 0) {
      const keys = acknowledged.splice(0, 1000);
      const values = (await ask('MGET', ...keys)) as Shown[];
      lost.push(...keys.filter((_, at) => values[at] !== 'written'));
    }
    return lost;
  }
}
