/**
 * Per-shard time. A shard's TTLs are measured in this time, so it moves with the shard and never
 * goes back. Each shard has an offset that relates its time to the Unix time of the group that
 * serves it.
 *
 * Two groups' logs lag behind real time by different amounts, so their difference does not measure
 * how long a move took. A shard's time therefore stops while the shard is frozen.
 */
import { NO_TIME_YET, SET_MICROS } from '../rsm/log-time.js';
import type { Replicated } from '../rsm/replicated.js';
import type { ApplyContext, Whole } from '../rsm/state-machine.js';
import { type ShardSlot, wholeOf } from './shard-slot.js';

/** A shard's time stalls for at most this long to get the same offset as the other shards. */
const STALL_MICROS_MAX = 60_000_000;
/** Data format 1 counted the duration of a move, up to this limit. */
const MOVE_MICROS_MAX = 60_000_000;

export function unixMicrosAt({
  timeMicros,
  offsetMicros = 0,
}: Pick<ApplyContext, 'timeMicros' | 'offsetMicros'>): number {
  return timeMicros + offsetMicros;
}

/** Converts the time of an entry in the group's log to the shard's time. */
export function timeIn({ offsetMicros }: Replicated, outer: ApplyContext): ApplyContext {
  return { index: outer.index, timeMicros: unixMicrosAt(outer) - offsetMicros, offsetMicros };
}

/** Tracks and aligns the times of the shards that a group serves. */
export class ShardTimes {
  readonly #slots: readonly ShardSlot[];
  /** The latest time of any served shard, as Unix time, at the last call of `look`. */
  #latestUnixMicros = 0;
  #whole: Whole | undefined;

  constructor(slots: readonly ShardSlot[]) {
    this.#slots = slots;
  }

  /** Recomputes the cached values. Call it after shards were added or removed. */
  look(): void {
    const times = this.#serving().map(unixMicrosAt);
    this.#latestUnixMicros = times.reduce((latest, it) => Math.max(latest, it), 0);
    this.#whole = wholeOf(this.#slots);
  }

  /** Returns all shards as one store if the group has them all and none is ahead of its time. */
  wholeAt(unixMicros: number): Whole | undefined {
    return unixMicros < this.#latestUnixMicros ? undefined : this.#whole;
  }

  /** Starts serving a shard in this group. The shard's time resumes where it stopped. */
  adopt(content: Replicated | undefined, outer: ApplyContext): void {
    if (content === undefined) return;
    const awayMicros = unixMicrosAt(outer) - unixMicrosAt(content);
    const hasTime = content.timeMicros > NO_TIME_YET;
    if (outer.isNeverEarly) {
      if (hasTime && (awayMicros > 0 || awayMicros <= -SET_MICROS)) {
        content.shift(millisUp(awayMicros));
      }
      this.#align();
      return;
    }
    const isFar = awayMicros <= -SET_MICROS || awayMicros > MOVE_MICROS_MAX;
    if (isFar && hasTime) content.shift(millisDown(awayMicros));
    this.#alignFormat1();
  }

  /** Time passes in the group. A shard that is far ahead gets a new offset instead of stalling. */
  advance(outer: ApplyContext): void {
    for (const content of this.#serving()) {
      const awayMicros = unixMicrosAt(outer) - unixMicrosAt(content);
      if (!outer.isNeverEarly) {
        if (awayMicros <= -SET_MICROS) content.shift(millisDown(awayMicros));
      } else if (awayMicros < -STALL_MICROS_MAX - SET_MICROS) content.shift(millisUp(awayMicros));
    }
    if (!outer.isNeverEarly) this.#alignFormat1();
    this.look();
  }

  /** Applies a jump in Unix time. A shard that is being moved is adjusted when it is adopted. */
  shift(byMicros: number): void {
    for (const content of this.#serving()) content.shift(byMicros);
  }

  /** The next deadline in any served shard, in the time of a log with the given offset. */
  dueMicros(offsetMicros: number): number | undefined {
    let due: number | undefined;
    for (const { serving } of this.#slots) {
      const inner = serving?.machine.dueMicros?.(serving.offsetMicros);
      if (serving === undefined || inner === undefined) continue;
      const next = inner + serving.offsetMicros - offsetMicros;
      if (due === undefined || next < due) due = next;
    }
    return due;
  }

  #serving(): readonly Replicated[] {
    return this.#slots.flatMap(({ serving }) => serving ?? []);
  }

  /**
   * A command can span shards only if one group has all of them with the same offset. Raising an
   * offset stalls the shard's time, and lowering it would skip time, so all take the largest.
   */
  #align(): void {
    const all = this.#serving();
    if (all.length < this.#slots.length) return;
    const largest = all.reduce((most, it) => Math.max(most, it.offsetMicros), -Infinity);
    if (all.some((it) => largest - it.offsetMicros > STALL_MICROS_MAX)) return;
    for (const content of all) content.shift(largest - content.offsetMicros);
  }

  #alignFormat1(): void {
    const [first, ...others] = this.#serving();
    for (const content of others) {
      const byMicros = (first as Replicated).offsetMicros - content.offsetMicros;
      if (Math.abs(byMicros) < SET_MICROS) content.shift(byMicros);
    }
  }
}

/** Offsets are whole milliseconds. Rounding up stalls the shard's time instead of skipping any. */
function millisUp(micros: number): number {
  return 1000 * Math.ceil(micros / 1000);
}

function millisDown(micros: number): number {
  return 1000 * Math.floor(micros / 1000);
}
