/**
 * Each shard has its own clock, which its TTLs are measured against. The clock moves with the shard
 * and never goes back. An offset relates the shard's time to the Unix time of the group that serves
 * the shard.
 *
 * The logs of two groups lag behind real time by different amounts, so the difference between their
 * times does not show how long a move took. A shard's clock therefore stops while the shard is
 * frozen.
 *
 * Up to cluster version 2, a cross-shard command needed one offset for all shards, so a group
 * paused the shards that were ahead. That rule remains for the entries before `separateClocks`.
 */
import { NO_TIME_YET, SET_MICROS } from '../rsm/log-time.js';
import type { Replicated } from '../rsm/replicated.js';
import type { ApplyContext, Whole } from '../rsm/state-machine.js';
import type { ShardSlot } from './shard-slot.js';

/** Before `separateClocks`, a shard's clock paused for at most this long to get the same offset. */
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

/** Tracks the times of the shards that a group serves. */
export class ShardTimes {
  /** Whether the log has had the entry `separateClocks`. It is replicated state. */
  areSeparate = false;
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
    const all = this.#slots.flatMap(({ state, content }) => {
      return state.value === 'serving' && content !== undefined ? [content] : [];
    });
    const isUsable =
      this.areSeparate || all.every((it) => it.offsetMicros === all[0]?.offsetMicros);
    this.#whole = isUsable && all.length === this.#slots.length ? all : undefined;
  }

  /**
   * Returns all shards as one store, if the group has all of them and no shard's time is later than
   * `unixMicros`. No shard may be moving: the destination of a move replays entries on that shard
   * alone, so it could not reproduce a cross-shard command (J16).
   */
  wholeAt(unixMicros: number): Whole | undefined {
    return unixMicros < this.#latestUnixMicros ? undefined : this.#whole;
  }

  /** Starts serving a shard in this group. The shard's time resumes where it stopped. */
  adopt(content: Replicated | undefined, outer: ApplyContext): void {
    if (content === undefined) return;
    const awayMicros = unixMicrosAt(outer) - unixMicrosAt(content);
    const hasTime = content.timeMicros > NO_TIME_YET;
    if (outer.isNeverEarly) {
      if (hasTime && (this.areSeparate || awayMicros > 0 || awayMicros <= -SET_MICROS)) {
        content.shift(millisUp(awayMicros));
      }
      this.align();
      return;
    }
    const isFar = awayMicros <= -SET_MICROS || awayMicros > MOVE_MICROS_MAX;
    if (isFar && hasTime) content.shift(millisDown(awayMicros));
    this.#alignFormat1();
  }

  /**
   * Called when the group's time advances. If a shard's time is ahead of the group's, as after a
   * restore, the shard gets a new offset, so that its clock does not pause.
   */
  advance(outer: ApplyContext): void {
    const aheadMicrosMax = this.areSeparate ? 0 : STALL_MICROS_MAX + SET_MICROS;
    for (const content of this.#serving()) {
      const awayMicros = unixMicrosAt(outer) - unixMicrosAt(content);
      if (!outer.isNeverEarly) {
        if (awayMicros <= -SET_MICROS) content.shift(millisDown(awayMicros));
      } else if (awayMicros < -aheadMicrosMax) content.shift(millisUp(awayMicros));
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
   * Before `separateClocks`, gives all shards the same offset. Raising an offset pauses the shard's
   * clock, and lowering it would make the clock jump ahead. All shards therefore take the largest.
   */
  align(): void {
    const all = this.#serving();
    if (this.areSeparate || all.length < this.#slots.length) return;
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

/**
 * Rounds up to whole milliseconds, the unit of offsets. Rounding up pauses the shard's clock
 * briefly, whereas rounding down would make it jump ahead.
 */
function millisUp(micros: number): number {
  return 1000 * Math.ceil(micros / 1000);
}

function millisDown(micros: number): number {
  return 1000 * Math.floor(micros / 1000);
}
