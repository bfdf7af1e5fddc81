/** Measures the list, inside a state of an overview, of the events that change no state. */
import { plural } from '../../runtime/support/counts.js';
import type { Point, Rect } from './geometry.js';
import type { OverviewState } from './overview.js';
import { type EventRow, headingHeightOf, type Node, phraseOf } from './overview-boxes.js';

/** A list with more than `whole` events is folded, and then shows the `first` few and a count. */
export const FOLDING = { normal: { whole: 8, first: 5 }, compact: { whole: 0, first: 0 } };
const ROW_WIDTH = 240;

export function eventListOf(
  { path, events = [], isUnfolded }: OverviewState,
  { whole, first }: typeof FOLDING.normal,
): Pick<Node, 'events' | 'counter'> {
  const rows = [...Map.groupBy(events, ({ phrase }) => phrase)].map(([phrase, transitions]) => {
    return { path, transitions, ...phraseOf(phrase, ROW_WIDTH) };
  });
  if (rows.length <= whole) return { events: rows };
  const summary = plural(rows.length, 'event');
  const toggle = (text: string) => ({
    path,
    transitions: [],
    summary,
    ...phraseOf(text, ROW_WIDTH),
  });
  if (isUnfolded) return { events: [...rows, toggle('− fold')] };
  if (first === 0) return { events: [], counter: toggle(`↻${rows.length}`) };
  return { events: [...rows.slice(0, first), toggle(`+ ${rows.length - first} more events`)] };
}

/** Places a node's events under its heading, or its counter to the right of its name. */
export function placeEvents(node: Node, { x, y, width }: Rect): (EventRow & Point)[] {
  const { state, events, counter, isFrame } = node;
  const right = x + (isFrame ? node.width : width);
  if (counter) return [{ ...counter, x: right - counter.width, y: y + 6 }];
  let bottom = y + headingHeightOf(state) + 1;
  return events.map((row) => {
    bottom += row.height;
    return { ...row, x: x + 6, y: bottom - row.height };
  });
}
