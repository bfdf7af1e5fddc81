/** Assigns the operations on one key to the rows of the checker's report. */
import type { PageKey } from '../../../checker/page/page-data.js';

/** A time range in nanoseconds. */
export interface TimeRange {
  readonly from: number;
  readonly to: number;
}

/** An operation and its position in the chart. */
export interface OperationBar {
  /** The index in `PageKey.operations`. */
  readonly index: number;
  /** The index in `PageKey.clients`. */
  readonly client: number;
  readonly call: number;
  /** The time of the return, or null if the client got no reply. */
  readonly end: number | null;
  /** An operation without a reply is drawn up to its client's next call. */
  shownEnd: number;
  row: number;
  readonly words: string;
  readonly kind: 'read' | 'write' | 'remove';
  /** Whether the operation is in the smallest part of the history that fails. */
  readonly isInCore: boolean;
}

export interface KeyLayout {
  readonly bars: readonly OperationBar[];
  /** The client of each row. A client has several adjacent rows if its operations overlap. */
  readonly rows: readonly number[];
  readonly range: TimeRange;
}

/** Returns the range of the times, extended on each side by the fraction `margin`. */
export function rangeAround(times: readonly number[], margin: number): TimeRange {
  const from = times.reduce((a, b) => Math.min(a, b), Infinity);
  const to = times.reduce((a, b) => Math.max(a, b), -Infinity);
  const padding = Math.max(1, (to - from) * margin);
  return { from: from - padding, to: to + padding };
}

export function layOutKey(key: PageKey): KeyLayout {
  const bars = key.operations.map(([client, call, end, words, kind, core], index): OperationBar => {
    return { index, client, call, end, words, kind, isInCore: core === 1, shownEnd: 0, row: 0 };
  });
  const range = rangeAround(
    bars.flatMap(({ call, end }) => [call, end ?? call]),
    0.02,
  );
  const barsByClient = key.clients.map((): OperationBar[] => []);
  for (const bar of bars) barsByClient[bar.client]?.push(bar);
  const rows: number[] = [];
  for (const [client, own] of barsByClient.entries()) {
    const rowEnds = [-Infinity];
    for (const [at, bar] of own.entries()) {
      bar.shownEnd = bar.end ?? Math.max(bar.call, own[at + 1]?.call ?? range.to);
      const free = rowEnds.findIndex((end) => end <= bar.call);
      const ownRow = free < 0 ? rowEnds.length : free;
      rowEnds[ownRow] = bar.shownEnd;
      bar.row = rows.length + ownRow;
    }
    rows.push(...rowEnds.map(() => client));
  }
  return { bars, rows, range };
}
