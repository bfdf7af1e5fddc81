/** Draws client operations in the space–time diagram, as bars from call to return. */

import type { HistoryOperation } from '../../sim/index.js';
import { operationKey } from '../live/operation-log.js';
import { durationText } from '../model/words.js';
import type { App } from './app.js';
import type { Pen } from './canvas.js';
import { fitted, LABEL_PIXELS } from './space-time-labels.js';
import type { TimeAxis } from './time-axis.js';

const NANOS = 1000;
const TEXT_HEIGHT_MIN = 11;
/** The width in pixels of the bar for an operation without a result. */
const STUB = 9;

interface Bar {
  readonly operation: HistoryOperation;
  readonly x1: number;
  readonly x2: number;
  readonly y: number;
  readonly height: number;
}

export interface Rows {
  /** Returns the y coordinate of a client's line, or undefined if the client is not shown. */
  readonly yOf: (endpoint: string) => number | undefined;
  readonly height: number;
}

export class OperationsLayer {
  #bars: Bar[] = [];

  draw(pen: Pen, axis: TimeAxis, rows: Rows, { player, verdict }: App): void {
    const { histories = {}, time: now } = player;
    this.#bars = [];
    const height = Math.min(20, rows.height * 0.72);
    for (const operation of Object.values(histories).flat()) {
      const [call, end] = [operation.call / NANOS, (operation.return ?? Infinity) / NANOS];
      if (call > Math.min(now, axis.right) || end < axis.left) continue;
      // A suffix, as in `client1.2`, numbers the concurrent operations of one client.
      const y = rows.yOf(operation.client.replace(/\.\w+$/, ''));
      if (y === undefined) continue;
      const x1 = axis.x(call);
      // The history does not record when a client gave up waiting, so draw a short stub.
      const x2 = operation.return === null ? x1 + STUB : axis.x(Math.min(end, now));
      const bar = { operation, x1, x2: Math.max(x1 + 2, x2), y: y - height / 2, height };
      this.#bars.push(bar);
      drawBar(pen, bar, verdict?.failing.has(operationKey(operation)) === true);
    }
  }

  at(x: number, y: number): HistoryOperation | undefined {
    const found = this.#bars.findLast((bar) => {
      return x >= bar.x1 - 2 && x <= bar.x2 + 2 && y >= bar.y && y <= bar.y + bar.height;
    });
    return found?.operation;
  }
}

function drawBar(pen: Pen, bar: Bar, isFailing: boolean): void {
  const { context } = pen;
  const { operation, x1, x2, y, height } = bar;
  const { op, key, result } = operation;
  const isRead = op === 'get';
  const colour = pen.colour(isFailing ? '--bad' : isRead ? '--term-0' : '--term-4');
  context.fillStyle = colour;
  context.strokeStyle = colour;
  context.lineWidth = isFailing ? 2.5 : 1;
  // A dashed outline means that the outcome is unknown.
  context.setLineDash(result === null ? [3, 3] : []);
  context.globalAlpha = result?.ok === true ? (isFailing ? 0.5 : 0.28) : 0.08;
  context.fillRect(x1, y, x2 - x1, height);
  context.globalAlpha = 1;
  context.strokeRect(x1, y, x2 - x1, height);
  context.setLineDash([]);
  if (height < TEXT_HEIGHT_MIN || x2 - x1 < 34) return;
  context.save();
  context.font = `${LABEL_PIXELS}px system-ui, sans-serif`;
  context.textAlign = 'left';
  context.fillStyle = pen.colour('--ink');
  context.fillText(fitted(`${op} ${key}`, '', x2 - x1 - 6), x1 + 4, y + height / 2 + 4);
  context.restore();
}

export function operationText(operation: HistoryOperation): string {
  const { client, op, key, value, result, ...times } = operation;
  const written = value === undefined || value === null ? '' : ` ${JSON.stringify(value)}`;
  const asked = `${client}: ${op} ${key}${written}`;
  if (result === null || times.return === null) return `${asked} → outcome unknown`;
  const took = durationText((times.return - times.call) / 1000);
  if (!result.ok) return `${asked} → ${result.error ?? 'refused'}, ${took}`;
  const got = op === 'get' ? JSON.stringify(result.value ?? null) : 'done';
  return `${asked} → ${got}, ${took}`;
}
