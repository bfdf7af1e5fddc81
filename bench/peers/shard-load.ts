/** A closed loop of writes on chosen shards, with throughput and stall measurements. */
import { encodePut } from '../../actors/kv/commands.js';
import type { Shard } from '../../machines/shards/configuration.js';
import type { ShardEndpoint } from '../../src/store/clients/shard-endpoint.js';

const FILL_BYTES = 4096;
const FILL_OUTSTANDING = 128;
const VALUE_BYTES = 256;
const KEYS = 1000;

interface Span {
  readonly from: number;
  readonly to: number;
}

/** The times at which writes were acknowledged, by shard, from `performance.now()`. */
export class Acknowledged {
  readonly #times = new Map<Shard, number[]>();

  add(shard: Shard): void {
    const times = this.#times.get(shard) ?? [];
    times.push(performance.now());
    this.#times.set(shard, times);
  }

  /** Returns writes per second, as the median over the one-second intervals of the span. */
  rate({ from, to }: Span): number {
    const seconds = Math.max(1, Math.floor((to - from) / 1000));
    const length = Math.min(1000, to - from);
    const counts = Array.from({ length: seconds }, () => 0);
    for (const times of this.#times.values()) {
      for (const time of times) {
        const second = Math.floor((time - from) / 1000);
        if (time >= from && time < to && second < seconds)
          counts[second] = (counts[second] ?? 0) + 1;
      }
    }
    counts.sort((a, b) => a - b);
    return ((counts[seconds >> 1] ?? 0) * 1000) / length;
  }

  /** Returns the longest time that any one shard went without an acknowledged write. */
  gapMs({ from, to }: Span): number {
    let longest = 0;
    for (const times of this.#times.values()) {
      let last = from;
      for (const time of times) {
        if (time <= from) continue;
        longest = Math.max(longest, time - last);
        last = time;
        if (time > to) break;
      }
    }
    return longest;
  }
}

export class ShardLoad {
  readonly #client: ShardEndpoint;
  readonly #signal: AbortSignal;
  readonly #running: Promise<void>[] = [];
  #isOver = false;
  failures = 0;

  constructor(client: ShardEndpoint, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** Writes `sizeBytes` in total, divided evenly among the shards. */
  async fill(shards: readonly Shard[], sizeBytes: number): Promise<void> {
    const count = Math.ceil(sizeBytes / FILL_BYTES);
    const value = new Uint8Array(FILL_BYTES).fill(7);
    let next = 0;
    const fillSome = async (): Promise<void> => {
      while (next < count && !this.#signal.aborted) {
        const at = next++;
        await this.#put(shards[at % shards.length] as Shard, `filled ${at}`, value);
      }
    };
    await Promise.all(Array.from({ length: FILL_OUTSTANDING }, fillSome));
    this.#signal.throwIfAborted();
  }

  /** Keeps `outstanding` writes in flight, spread over the shards, until `end` is called. */
  begin(shards: readonly Shard[], outstanding: number): Acknowledged {
    const acknowledged = new Acknowledged();
    const value = new Uint8Array(VALUE_BYTES).fill(8);
    for (let slot = 0; slot < outstanding; slot++) {
      const shard = shards[slot % shards.length] as Shard;
      const write = async (): Promise<void> => {
        for (let count = slot; !this.#isOver && !this.#signal.aborted; count += outstanding) {
          await this.#put(shard, `key ${count % KEYS}`, value);
          acknowledged.add(shard);
        }
      };
      this.#running.push(write());
    }
    return acknowledged;
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
    this.#client.close();
    this.#signal.throwIfAborted();
  }

  async #put(shard: Shard, key: string, value: Uint8Array): Promise<void> {
    const outcome = await this.#client.shard(shard).ask('once', encodePut(key, value));
    if (!outcome.ok) this.failures++;
  }
}
