/** How clock entries of data format 1 must replay. */
import type { LogTime } from '../../../../../actors/rsm/log-time.js';
import { MILLI, SECOND } from '../fuzzer.js';

export const EPOCH = 1_000_000_000 * SECOND;
export const AWAY_MAX = 100 * SECOND;

export function isNear(one: number, other: number): boolean {
  return Math.abs(one - other) < SECOND;
}

/** A clock that shows a little more is believed. One that is far off was set. */
export function afterClock(log: LogTime, unix: number, awayMax: number): LogTime {
  let { timeMicros, offsetMicros } = log;
  const shown = unix - offsetMicros;
  if (timeMicros <= 1) [timeMicros, offsetMicros] = [unix, 0];
  else if (timeMicros <= shown && shown <= timeMicros + awayMax) timeMicros = shown;
  else if (!isNear(shown, timeMicros)) {
    offsetMicros += MILLI * Math.round((shown - timeMicros) / MILLI);
  }
  return { timeMicros, offsetMicros };
}
