/**
 * Log time is the clock that TTLs are measured against. It never decreases and never advances
 * faster than real time (`time-keeper.ts`). The replicated state holds an offset, and log time plus
 * that offset is Unix time.
 */

/**
 * If the log's Unix time differs from the wall clock by at least this much, the leader changes the
 * offset. It corrects a smaller difference gradually (slewing).
 */
export const SET_MICROS = 1_000_000;

/**
 * The longest downtime that counts toward log time. A longer gap more likely means that the system
 * clock has the wrong year.
 */
export const AWAY_MICROS_MAX = 300 * 86_400_000_000;

/**
 * The timestamp of entries that are written before the log has a time. It is not 0, because 0 marks
 * an entry without a timestamp.
 */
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
   * An upper bound on how far the log's Unix time (log time plus the offset) was behind the wall
   * clock when an entry was stamped. Infinity means that no majority of the servers' clocks agreed.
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
