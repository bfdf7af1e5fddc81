/** Measures each shard's operation rate, so that the controller can move hot shards. */
import type { Shard } from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';
import type { GroupMachine } from './group-machine.js';
import type { ShardRates } from './load-reports.js';

export interface LoadOptions {
  /** The reporting interval. 0 turns off reports, and with them rebalancing by load. */
  readonly loadMicros: Micros;
  /** A shard with fewer operations per second counts as idle, and is not worth moving. */
  readonly idleRate: number;
}

const SECOND = 1_000_000;

export class LoadMeter {
  readonly #machine: GroupMachine;
  readonly #options: LoadOptions;
  /** The configuration of the current measurement. */
  #number: number | undefined;
  #since: Micros = 0;
  #before: readonly number[] = [];

  constructor(machine: GroupMachine, options: LoadOptions) {
    this.#machine = machine;
    this.#options = options;
  }

  /** Returns the rates once per interval. Returns undefined in between and while shards move. */
  measure(now: Micros): { number: number; rates: ShardRates } | undefined {
    const { loadMicros, idleRate } = this.#options;
    const { configuration, isSettled, slots } = this.#machine;
    const { number } = configuration;
    if (loadMicros === 0 || !isSettled) return undefined;
    const micros = now - this.#since;
    if (this.#number === number && micros < loadMicros) return undefined;
    const counts = slots.map(({ operations }) => operations);
    const rates: (readonly [Shard, number])[] = [];
    for (const [shard, count] of counts.entries()) {
      const rate = Math.round(((count - (this.#before[shard] ?? 0)) * SECOND) / micros);
      if (rate >= idleRate && rate > 0) rates.push([shard, rate]);
    }
    const isWhole = this.#number === number;
    this.#number = number;
    this.#since = now;
    this.#before = counts;
    return isWhole ? { number, rates } : undefined;
  }

  /** Discards the current measurement. Called when the replica steps down. */
  reset(): void {
    this.#number = undefined;
  }
}
