/**
 * Decides when a difference in load is real. It sums the shards' operations into windows, each of
 * which is long enough that random variation is small.
 *
 * A cumulative sum then collects the evidence that a group is above `BEGIN_SHARE`. A clear
 * overload takes three windows, and a slight one takes more. A burst, a load that stops, and a load
 * that varies just below the threshold move nothing.
 */
import { limit } from '../../machines/limits.js';
import {
  BEGIN_SHARE,
  balancedOwners,
  ENOUGH_SHARE,
  groupsAbove,
  loadsOf,
} from '../../machines/shards/balance.js';
import type { GroupId, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Micros } from '../ports.js';

const SECOND = 1_000_000;
/** The evidence that a decision needs, and the number of windows whose counts it uses. */
const WINDOWS = 3;
/** In a window of the minimum size, this load above `BEGIN_SHARE` is one unit of evidence. */
const CLEAR_EXCESS = 0.1;
/**
 * A window ends when the lightest group's fair share is this many operations. The measured load of
 * a group then has a standard deviation below 5%.
 */
const WINDOW_OPERATIONS = limit('balancer.windowOperations', 500, [1, 4]);
/** A pause that is shorter than this does not make the store idle. */
const IDLE_MICROS = 5 * SECOND;

export class LoadWindows {
  readonly #idleRate: number;
  /** The operations of each shard in the last windows, oldest first. */
  #closed: (readonly number[])[] = [];
  #open: readonly number[] = [];
  #openMicros: Micros = 0;
  /** By group, from 0 to `WINDOWS`. One window adds at most 1. */
  readonly #evidence = new Map<GroupId, number>();
  /**
   * The last decision moved shards. Its counts were only a sample, so the next decision corrects
   * the result at a lower threshold. A group could otherwise stay just below `BEGIN_SHARE`, and
   * cause another move much later.
   */
  #isBalancing = false;

  constructor(idleRate: number) {
    this.#idleRate = idleRate;
  }

  /** Adds each shard's operations in one interval. Returns new owners if shards should move. */
  add(
    configuration: ShardConfiguration,
    counts: readonly number[],
    micros: Micros,
  ): readonly GroupId[] | undefined {
    const window = sumOf(counts, this.#open);
    this.#open = window;
    this.#openMicros += micros;
    const total = window.reduce((sum, count) => sum + count, 0);
    const weights = configuration.groups.map(({ weight }) => weight);
    const lightestShare = Math.min(...weights) / weights.reduce((sum, it) => sum + it, 0);
    const size = (total * lightestShare) / WINDOW_OPERATIONS();
    const isFull = size >= 1;
    const isIdle = total * SECOND < this.#idleRate * this.#openMicros;
    if (isIdle && (isFull || this.#openMicros >= IDLE_MICROS)) {
      this.reset();
      return undefined;
    }
    if (!isFull) return undefined;
    for (const { gid, load } of loadsOf(configuration, window)) {
      const added = Math.min(1, (size * (load - BEGIN_SHARE)) / CLEAR_EXCESS);
      const evidence = (this.#evidence.get(gid) ?? 0) + added;
      this.#evidence.set(gid, Math.max(0, Math.min(WINDOWS, evidence)));
    }
    this.#closed = [...this.#closed, window].slice(-WINDOWS);
    this.#open = [];
    this.#openMicros = 0;
    return this.#closed.length === WINDOWS ? this.#decide(configuration) : undefined;
  }

  /** Discards the counts, because they belong to another configuration or have a gap. */
  clear(): void {
    this.#evidence.clear();
    this.#closed = [];
    this.#open = [];
    this.#openMicros = 0;
  }

  /** Also forgets the last decision, because the next counts no longer show its result. */
  reset(): void {
    this.#isBalancing = false;
    this.clear();
  }

  #decide(configuration: ShardConfiguration): readonly GroupId[] | undefined {
    const counts = this.#closed.reduce((sum, window) => sumOf(sum, window));
    const overloaded = groupsAbove(ENOUGH_SHARE, configuration, counts).filter((gid) => {
      return this.#isBalancing || this.#evidence.get(gid) === WINDOWS;
    });
    const owners = balancedOwners(configuration, counts, overloaded);
    this.#isBalancing = owners !== undefined;
    return owners;
  }
}

function sumOf(counts: readonly number[], more: readonly number[]): readonly number[] {
  return counts.map((count, shard) => count + (more[shard] ?? 0));
}
