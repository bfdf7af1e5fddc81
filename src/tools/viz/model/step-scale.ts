/**
 * Measures a run in steps instead of time. A user's protocol may take a millisecond and then wait
 * for a minute, so no linear time scale shows both its messages and its timeouts.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { countWhile } from './search.js';

const STEPS: ReadonlySet<TraceEvent['type']> = new Set([
  'transition',
  'drop',
  'exit',
  'pause',
  'resume',
  'fault',
  'violation',
]);
/** All time after the last step shares one column. Its first half takes this long. */
const TAIL_MICROS = 2_000;

export function isStep({ type }: TraceEvent): boolean {
  return STEPS.has(type);
}

export class StepScale {
  /** The start of each column. Simultaneous steps share a column. */
  #columns: { readonly at: Micros; readonly position: number }[] = [];

  note(event: TraceEvent, position: number): void {
    const { at } = event;
    if (isStep(event) && at !== this.#columns.at(-1)?.at) this.#columns.push({ at, position });
  }

  /** The fraction of the result is the time's place between two steps. */
  columnAt(time: Micros): number {
    const columns = this.#columns;
    const column = countWhile(columns.length, (it) => (columns[it]?.at ?? 0) <= time) - 1;
    const start = columns[column]?.at;
    if (start === undefined) return 0;
    const end = columns[column + 1]?.at ?? time + TAIL_MICROS;
    return column + (time - start) / (end - start);
  }

  /** The inverse of `columnAt`. Returns Infinity beyond the last column. */
  timeAt(column: number): Micros {
    const index = Math.floor(Math.max(0, column));
    const share = Math.max(0, column) - index;
    const start = this.#columns[index]?.at ?? Infinity;
    const end = this.#columns[index + 1]?.at;
    return start + share * (end === undefined ? TAIL_MICROS / (1 - share) : end - start);
  }

  drop(count: number): void {
    const kept = this.#columns.filter(({ position }) => position > count);
    this.#columns = kept.map(({ at, position }) => ({ at, position: position - count }));
  }

  truncate(length: number): void {
    this.#columns = this.#columns.filter(({ position }) => position <= length);
  }
}
