/**
 * Log time, in which TTLs count. It never goes back and never runs ahead of real time
 * (`time-keeper.ts`). An offset in the replicated state converts it to Unix time.
 */

/** The offset follows the wall clock when they differ by this much. Less is slewed away. */
export const SET_MICROS = 1_000_000;

/** A longer downtime is not counted: it more likely means that the clock's year is wrong. */
export const AWAY_MICROS_MAX = 300 * 86_400_000_000;

/** The timestamp of entries before the log has a time. 0 would mean that they are unstamped. */
export const NO_TIME_YET = 1;

export interface LogTime {
  /** Log time in microseconds. A value up to `NO_TIME_YET` means that the log has no time yet. */
  readonly timeMicros: number;
  /** Unix time minus log time. It is a whole number of milliseconds, so conversions are exact. */
  readonly offsetMicros: number;
}

/** How log time relates to the wall clock, for all entries up to the next such record. */
export interface WallRelation {
  /** As in `LogTime`. */
  readonly offsetMicros: number;
  /**
   * An upper bound on how far log time plus the offset was behind the wall clock when an entry was
   * stamped. Infinity: the leader had no agreed wall clock.
   */
  readonly lagMicros: number;
}

/**
 * Replays a clock entry of data format 1, which holds a leader's wall clock. An advance of up to
 * `awayMicrosMax` counts as downtime. Any other difference changes the offset.
 */
export function afterReading(
  { timeMicros, offsetMicros }: LogTime,
  unixMicros: number,
  awayMicrosMax: number,
): LogTime {
  if (timeMicros <= NO_TIME_YET) return { timeMicros: unixMicros, offsetMicros: 0 };
  const awayMicros = unixMicros - offsetMicros - timeMicros;
  if (awayMicros >= 0 && awayMicros <= awayMicrosMax) {
    return { timeMicros: timeMicros + awayMicros, offsetMicros };
  }
  if (Math.abs(awayMicros) < SET_MICROS) return { timeMicros, offsetMicros };
  return { timeMicros, offsetMicros: offsetMicros + 1000 * Math.round(awayMicros / 1000) };
}
