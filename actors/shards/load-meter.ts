/**
 * Measures each shard's operation rate on a group's leader. It needs no timer, because the leader
 * samples the shards' counters in the turns that it takes anyway. An idle group can still sleep.
 */
import type { Shard } from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import type { ShardSlot } from './shard-slot.js';

const SECOND = 1_000_000;
const SAMPLE_MICROS = SECOND;
/** A rate is the average over at most this time. */
const WINDOW_MICROS = 5 * SECOND;

export class LoadMeter {
  /**
   * The time of this leader's first turn, or 0. Only a leader counts reads, so two readings of a
   * counter are comparable only if they have the same epoch.
   */
  epoch: Micros = 0;
  readonly #slots: readonly Pick<ShardSlot, 'operations'>[];
  /** The counters at earlier times, oldest first. */
  #samples: { readonly at: Micros; readonly counts: readonly number[] }[] = [];
  #now: Micros = 0;

  constructor(slots: readonly Pick<ShardSlot, 'operations'>[]) {
    this.#slots = slots;
  }

  /** Called at the start of each turn of a leader. */
  sample(now: Micros): void {
    this.#now = now;
    const last = this.#samples.at(-1);
    if (last === undefined) this.epoch = now;
    else if (now < last.at + SAMPLE_MICROS) return;
    this.#samples = this.#samples.filter(({ at }) => at >= now - WINDOW_MICROS);
    this.#samples.push({ at: now, counts: this.#slots.map(({ operations }) => operations) });
  }

  /** The shard's recent operations per second. */
  rateOf(shard: Shard): number {
    const [oldest] = this.#samples;
    if (oldest === undefined) return 0;
    const count = (this.#slots[shard]?.operations ?? 0) - (oldest.counts[shard] ?? 0);
    return (count * SECOND) / Math.max(SAMPLE_MICROS, this.#now - oldest.at);
  }

  /** Discards the samples. Called when the replica steps down. */
  reset(): void {
    this.#samples = [];
  }
}
