/** Shows a MapReduce job as a Gantt chart, with a row per worker and a bar per attempt. */

import type { Attempt } from '../../../../actors/mapreduce/attempt-log.js';
import type { Micros } from '../../../../actors/ports.js';
import { plural } from '../../../runtime/support/counts.js';
import { escapeXml } from '../../charts/xml.js';
import { Attempts } from '../model/attempts.js';
import { shortName } from '../model/groups.js';
import { isCoordinator, isWorker, shortTaskName, type Task, tasksOf } from '../model/tasks.js';
import { durationText, timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { h, s, set } from './dom.js';
import { isAboutJob } from './focus.js';
import { ticksUpTo } from './time-axis.js';

const NAMES = 44;
const ROW = 26;
const AXIS = 22;
const TICKS = 8;
/** The right margin, which leaves space for half of the last axis label. */
const MARGIN = 24;
const SPAN_MIN = 1_000_000;
const FORGOTTEN = 'The coordinator lost its record of the attempts when it went down.';

export class GanttView implements View {
  readonly #attempts = new Attempts();
  readonly #pane: HTMLElement;
  readonly #drawing = s('svg', { class: 'gantt', role: 'img' });
  readonly #box: HTMLElement;
  readonly #summary = h('p', { class: 'gantt-summary' });
  #drawn = '';

  constructor(app: App, parent: HTMLElement) {
    // The bars are redrawn while the button is down, so a `click` event would be lost.
    this.#drawing.addEventListener('pointerdown', ({ target }) => {
      const task = (target as Element).closest<SVGElement>('.attempt')?.dataset['task'];
      if (task !== undefined) app.select({ type: 'task', task });
    });
    this.#pane = parent;
    this.#box = h('div', { class: 'gantt-box' }, this.#drawing, this.#summary);
    parent.append(this.#box);
  }

  reset(): void {
    this.#drawn = '';
  }

  drawThrottled(app: App): void {
    const { recording, position, time } = app.player;
    const coordinator = recording.actors.find(isCoordinator) ?? '';
    // The Gantt chart shares its pane with the logs. It is shown while the job is running or
    // selected.
    const isJob = isAboutJob(app);
    this.#box.hidden = !isJob;
    this.#pane.classList.toggle('tasks', isJob);
    if (!isJob) return;
    const attempts = this.#attempts.at(recording, coordinator, position);
    const workers = recording.actors.filter(isWorker);
    const selected = app.selection.type === 'task' ? app.selection.task : '';
    const width = Math.max(300, this.#box.clientWidth - 16);
    const { snapshot, remains, sampledAt = time } = recording.stateOf(coordinator, position);
    const span = spanOf(attempts, sampledAt);
    const scale = (width - NAMES - MARGIN) / Math.max(1, span.to - span.from);
    const parts = [
      ...axis(span, scale, workers.length * ROW),
      ...workers.map((name, row) => {
        const place = `x="${NAMES - 8}" y="${row * ROW + 17}"`;
        return `<text class="subject" ${place}>${escapeXml(shortName(name))}</text>`;
      }),
      ...attempts.map((it) => bar(it, workers.indexOf(it.worker) * ROW, span, scale, selected)),
    ];
    const text = parts.join('');
    const words = remains && !snapshot ? FORGOTTEN : summary(attempts, tasksOf(snapshot));
    if (text + words === this.#drawn) return;
    this.#drawn = text + words;
    this.#drawing.innerHTML = text;
    set(this.#drawing, 'width', width);
    set(this.#drawing, 'height', workers.length * ROW + AXIS);
    set(this.#drawing, 'aria-label', `Attempts by worker: ${words}`);
    this.#summary.textContent = words;
  }
}

interface Span {
  readonly from: Micros;
  readonly to: Micros;
  /** The current time, at which the bars of running attempts end. */
  readonly now: Micros;
}

/** Returns the time span of the job. It stops growing when all attempts have ended. */
function spanOf(attempts: readonly Attempt[], time: Micros): Span {
  const from = attempts[0]?.startedAt ?? 0;
  const ends = attempts.map(({ endedAt }) => endedAt ?? time);
  return { from, to: Math.max(from + SPAN_MIN, ...ends), now: time };
}

/** Draws the time axis, which counts from the start of the job's first attempt. */
function axis({ from, to }: Span, scale: number, height: number): string[] {
  const ticks = ticksUpTo(to - from, TICKS);
  return ticks.map((when) => {
    const x = (NAMES + when * scale).toFixed(1);
    const words = timeText(when, (ticks[1] ?? 0) < 1_000_000 ? 1 : 0);
    const label = `<text x="${x}" y="${height + 15}">${words}</text>`;
    return `<path class="tick" d="M${x} 0V${height}"/>${label}`;
  });
}

function bar(
  attempt: Attempt,
  y: number,
  { from, now }: Span,
  scale: number,
  selected: string,
): string {
  const { kind, end, isBackup, startedAt, task, number } = attempt;
  const endedAt = attempt.endedAt ?? now;
  const x = NAMES + (startedAt - from) * scale;
  const width = Math.max(2, (endedAt - startedAt) * scale);
  const marks = `${isBackup ? ' backup' : ''}${task === selected ? ' selected' : ''}`;
  const mood = `${kind} ${end ?? 'live'}${marks}`;
  const label = escapeXml(`${isBackup ? '↻ ' : ''}${shortTaskName(task)}`);
  const middle = (x + width / 2).toFixed(1);
  const text =
    width > 8 * label.length + 6 ? `<text x="${middle}" y="${y + 17}">${label}</text>` : '';
  const words = `${task}, attempt ${number}${isBackup ? ' (backup)' : ''}: ${end ?? 'running'}`;
  return (
    `<g class="attempt ${escapeXml(mood)}" data-task="${escapeXml(task)}">` +
    `<title>${escapeXml(words)}, ${durationText(endedAt - startedAt)}</title>` +
    `<rect x="${x.toFixed(1)}" y="${y + 3}" width="${width.toFixed(1)}"` +
    ` height="${ROW - 6}" rx="4"/>${text}</g>`
  );
}

function summary(attempts: readonly Attempt[], tasks: readonly Task[]): string {
  const won = attempts.filter(({ end }) => end === 'won');
  // A task that has lost its output is not done, although one of its attempts has won.
  const undone = tasks.filter(({ value }) => value !== 'done').map(({ name }) => name);
  const done = [...new Set(won.map(({ task }) => task))].filter((it) => !undone.includes(it));
  const count = (kind: string) => done.filter((it) => it.startsWith(kind)).length;
  const backups = attempts.filter(({ isBackup }) => isBackup);
  const lost = attempts.filter(({ end }) => end === 'lost').length;
  const times = won
    .map(({ startedAt, endedAt }) => (endedAt ?? startedAt) - startedAt)
    .sort((a, b) => a - b);
  const median = times[Math.floor(times.length / 2)] ?? 0;
  const slowest = times.at(-1) ?? 0;
  const parts = [
    plural(attempts.length, 'attempt'),
    `done: ${count('map')} map, ${count('reduce')} reduce`,
    lost > 0 && `${lost} lost`,
    backups.length > 0 &&
      `${plural(backups.length, 'backup')} ` +
        `(${backups.filter(({ end }) => end === 'won').length} won)`,
    won.length > 0 && `median ${durationText(median)}, slowest ${durationText(slowest)}`,
  ];
  return parts.filter((it) => it !== false).join('; ');
}
