/**
 * Sorts lines by their bytes, ignoring the LF or CRLF at the end. Each line is a key, and the
 * engine already sorts by key. Sampled key ranges (input/sample.ts) make the order continue from
 * one output file to the next.
 */
import type { EmitBytes } from '../app.js';

const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;

export const splittable = true;

/** Equal lines are stored once, with a count. */
export const combine = 'sum';

export function mapBytes(_file: string, bytes: Uint8Array, emit: EmitBytes): undefined {
  for (let start = 0; start < bytes.length;) {
    const lineFeed = bytes.indexOf(LINE_FEED, start);
    const end = lineFeed < 0 ? bytes.length : lineFeed;
    const isCrlf = end === lineFeed && bytes[end - 1] === CARRIAGE_RETURN;
    emit(start, isCrlf ? end - 1 : end);
    start = end + 1;
  }
}

/** The engine writes the line as often as it was counted (`output: 'keys'`). */
export function reduce(): string {
  return '';
}
