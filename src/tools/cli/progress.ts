/**
 * A one-line progress bar on standard error: `map [====    ] 12/40`. cli-progress redraws it at
 * most ten times per second and stops its timer when the bar stops. This file formats the line, so
 * that it always fits the terminal.
 */
import { createRequire } from 'node:module';
import type { SingleBar } from 'cli-progress';
import type { Colours } from './colours.js';
import { formatDuration } from './quantities.js';

export interface ProgressStep {
  readonly phase: string;
  readonly done: number;
  readonly total: number;
  /** The unit of `done` and `total`, in the plural, such as `tasks`. */
  readonly unit: string;
  /** The filled fraction of the bar, from 0 to 1. Defaults to `done / total`. */
  readonly share?: number;
  /** Extra text such as `31.0 MiB`, shown if the terminal is wide enough. */
  readonly detail?: string;
}

const load = createRequire(import.meta.url);

const BAR_WIDTH_MAX = 40;
const BAR_WIDTH_MIN = 10;
const PHASE_WIDTH = 8;

export class Progress {
  readonly #stream: NodeJS.WriteStream | undefined;
  readonly #colours: Colours;
  #bar: SingleBar | undefined;
  #step: ProgressStep | undefined;
  #startedMs = 0;

  /** If `stream` is undefined, the bar is never drawn. */
  constructor(stream: NodeJS.WriteStream | undefined, colours: Colours) {
    this.#stream = stream;
    this.#colours = colours;
  }

  update(step: ProgressStep): void {
    if (this.#stream === undefined) return;
    if (this.#step?.phase !== step.phase) this.#startedMs = performance.now();
    this.#step = step;
    if (this.#bar === undefined) this.#draw(this.#stream);
    else this.#bar.update(step.done);
  }

  /** Writes lines above the bar. */
  aside(write: () => void): void {
    const wasDrawn = this.#bar !== undefined;
    this.#erase();
    write();
    if (wasDrawn && this.#stream !== undefined) this.#draw(this.#stream);
  }

  stop(): void {
    this.#erase();
    this.#step = undefined;
  }

  #draw(stream: NodeJS.WriteStream): void {
    // Most commands draw no bar, and start sooner without the library.
    const library: typeof import('cli-progress') = load('cli-progress');
    this.#bar = new library.SingleBar({
      stream,
      format: () => this.#line(stream.columns || 80),
      clearOnComplete: true,
      // We truncate the line ourselves, so do not change the terminal's settings.
      linewrap: null,
      hideCursor: null,
      // Redraw even if the count is unchanged, to update the elapsed time.
      forceRedraw: true,
    });
    this.#bar.start(Math.max(1, this.#step?.total ?? 1), this.#step?.done ?? 0);
  }

  #erase(): void {
    this.#bar?.stop();
    this.#bar = undefined;
  }

  #line(columns: number): string {
    const step = this.#step;
    if (step === undefined) return '';
    const elapsedMs = performance.now() - this.#startedMs;
    return progressLine({ ...step, elapsedMs, columns }, this.#colours);
  }
}

/**
 * Formats the progress line in at most `columns - 1` columns. If the line is too long, the detail
 * text is omitted first, and then the bar.
 */
export function progressLine(
  step: ProgressStep & { readonly elapsedMs: number; readonly columns: number },
  colours: Colours,
): string {
  const available = step.columns - 1;
  const phase = step.phase.padEnd(PHASE_WIDTH);
  const count = `${String(step.done).padStart(String(step.total).length)}/${step.total}`;
  const time = elapsed(step.elapsedMs);
  const tails = [
    [`${count} ${step.unit}`, step.detail, time].filter((part) => part !== undefined).join('  '),
    `${count} ${step.unit}`,
    count,
  ];
  for (const tail of tails) {
    const width = Math.min(BAR_WIDTH_MAX, available - phase.length - tail.length - 4);
    if (width < BAR_WIDTH_MIN) continue;
    return `${colours.bold(phase)} [${bar(step, width)}] ${tail}`;
  }
  return `${step.phase} ${count}`.slice(0, Math.max(0, available));
}

function elapsed(elapsedMs: number): string {
  if (elapsedMs < 60_000) return `${Math.floor(elapsedMs / 1000)} s`;
  return formatDuration(Math.floor(elapsedMs / 1000) * 1000);
}

function bar(step: ProgressStep, width: number): string {
  const share = Math.min(1, step.share ?? (step.total > 0 ? step.done / step.total : 0));
  // Round down, so that the bar is full only when all the work is done.
  const full = Math.floor(share * width);
  return '='.repeat(full) + ' '.repeat(width - full);
}
