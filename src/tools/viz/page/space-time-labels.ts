/** Labels the space–time diagram with a user's times, states and events, or with a group's load. */

import type { Flight } from '../model/flights.js';
import { laneLabels } from '../model/lane-labels.js';
import type { Playback } from '../model/playback.js';
import { eventTypeOf } from '../model/system-text.js';
import type { LoadInterval } from '../model/throughput.js';
import { rateText } from '../model/traffic.js';
import { timeText } from '../model/words.js';
import type { Ends, Pen } from './canvas.js';
import { paletteVariable } from './colours.js';
import { textWidth } from './text-width.js';
import { GUTTER, type TimeAxis } from './time-axis.js';

const TICK_PIXELS = 100;
export const LABEL_PIXELS = 11;
/** The space that a state's name leaves free in its part of the line. */
const LABEL_GAP = 6;

/** The scale is not linear, so each tick is at a step, and shows that step's time. */
export function drawStepTimes(pen: Pen, axis: TimeAxis, player: Playback, bottom: number): void {
  const { stepScale } = player.recording;
  const end = Math.min(axis.right, player.time);
  const pixels = axis.x(stepScale.timeAt(1)) - axis.x(stepScale.timeAt(0));
  const every = Math.ceil(TICK_PIXELS / pixels) || 1;
  const first = Math.ceil(stepScale.columnAt(axis.left) / every) * every;
  let previous = '';
  for (let column = first; stepScale.timeAt(column) <= end; column += every) {
    const at = stepScale.timeAt(column);
    pen.line('--line', 1, axis.x(at), 0, axis.x(at), bottom);
    const text = timeText(at, 4);
    if (text !== previous) pen.label(text, '--soft', axis.x(at), bottom + 10);
    previous = text;
  }
}

/** Marks each change of state on the actor's line. A name is cut to fit before the next change. */
export function drawStates(
  pen: Pen,
  axis: TimeAxis,
  player: Playback,
  actor: string,
  y: number,
): void {
  const { recording, position } = player;
  const last = Math.min(position, recording.positionAt(axis.right));
  let end = pen.context.canvas.clientWidth;
  for (const { place, whole, short, isDown } of laneLabels(recording, actor, last)) {
    const x = Math.max(GUTTER, axis.x(recording.timeOf(place)));
    const text = fitted(whole, short, end - x - LABEL_GAP);
    if (x > GUTTER) pen.line('--ink', 1, x, y - 5, x, y + 5);
    if (text !== '') pen.label(text, isDown ? '--bad' : '--ink', x + 4, y);
    end = x;
    if (x === GUTTER) return;
  }
}

/** Returns the whole text if it fits, and otherwise as much of the short one as fits. */
export function fitted(whole: string, short: string, pixels: number): string {
  const fits = (text: string): boolean => textWidth(text, LABEL_PIXELS) <= pixels;
  let text = fits(whole) ? whole : short || whole;
  while (text !== '' && !fits(text)) text = text.length > 2 ? `${text.slice(0, -2)}…` : '';
  return text;
}

/** Uses the first free place between two actors' lines, starting at the receiver. */
export function drawEventType(
  pen: Pen,
  flight: Flight,
  { x1, y1, x2, y2, isLost }: Ends,
  rowPixels: number,
): void {
  const text = eventTypeOf(flight);
  const colour = isLost ? '--bad' : paletteVariable(flight.eventType ?? 0);
  const shift = isLost ? 8 : -pen.context.measureText(text).width / 2;
  const rows = Math.max(1, Math.round(Math.abs(y2 - y1) / rowPixels));
  for (let share = 1 - 0.5 / rows; share > 0; share -= 1 / rows) {
    const x = x1 + share * (x2 - x1) + shift;
    if (x > GUTTER && pen.label(text, colour, x, y1 + share * (y2 - y1))) return;
  }
}

/** Draws the operations per second as an area that fills the row at its peak. */
export function drawLoad(
  pen: Pen,
  axis: TimeAxis,
  load: readonly LoadInterval[],
  row: { readonly y: number; readonly height: number },
): void {
  const { context } = pen;
  const rateOf = ({ from, to, count }: LoadInterval) => (count * 1_000_000) / (to - from);
  const peak = Math.max(0, ...load.map(rateOf));
  if (peak === 0) return;
  context.beginPath();
  for (const it of load) {
    const height = (0.9 * row.height * rateOf(it)) / peak;
    context.rect(axis.x(it.from), row.y + row.height / 2, axis.x(it.to) - axis.x(it.from), -height);
  }
  context.fillStyle = pen.colour('--msg-client');
  context.globalAlpha = 0.35;
  context.fill();
  context.globalAlpha = 1;
  pen.label(`peak ${rateText(peak)} ops/s`, '--msg-client', GUTTER + 4, row.y - row.height / 2);
}
