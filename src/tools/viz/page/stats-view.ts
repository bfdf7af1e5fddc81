/** The statistics tab: plots, totals and the result of the linearizability check. */

import type { Histories } from '../../sim/index.js';
import { SLOT_MICROS, Stats } from '../model/stats.js';
import type { App, View } from './app.js';
import { button, factRow, h, setText } from './dom.js';
import { plot, type Series } from './plot.js';
import { presentationOf } from './presentation.js';

const SECOND = 1_000_000;
const NANOS = 1000;
/** Maximum number of event markers in a plot. More would hide the curve. */
const MARKS_MAX = 60;

export class StatsView implements View {
  #stats: Stats;
  readonly #plots = h('div', { class: 'plots' });
  readonly #table = h('tbody');
  readonly #kinds = h('tbody');
  readonly #verdict = h('p', { class: 'verdict', role: 'status' });
  readonly #check: HTMLButtonElement;
  readonly #element: HTMLElement;
  #drawn = -1;

  constructor(app: App, parent: HTMLElement) {
    this.#stats = new Stats(app.player.recording);
    this.#check = button('Check linearizability', () => app.checkHistories());
    this.#element = h(
      'div',
      { class: 'inspector' },
      this.#plots,
      h('p', { class: 'row' }, this.#check),
      this.#verdict,
      h('table', {}, this.#table),
      h('h3', { class: 'kinds-head' }, 'Messages by kind'),
      h('table', {}, this.#kinds),
    );
    parent.append(this.#element);
  }

  reset(): void {
    this.#drawn = -1;
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    setText(this.#verdict, app.verdict?.text ?? '');
    const { recording, position, startTime, histories } = app.player;
    this.#check.hidden = histories === undefined;
    const time = app.player.time - startTime;
    if (position === this.#drawn) return;
    this.#drawn = position;
    this.#stats = this.#stats.at(recording, position, startTime);
    const marks = recording.marks.all.filter(({ kind, position: at }) => {
      return at <= position && (kind === 'election' || kind === 'fault' || kind === 'violation');
    });
    const shown = marks.slice(-MARKS_MAX).map((mark) => ({ ...mark, at: mark.at - startTime }));
    const { hiddenStats } = presentationOf(app);
    const applies = (name: unknown) => !hiddenStats.some((it) => it === name);
    const series = seriesOf(this.#stats, time).filter(({ name }) => applies(name));
    if (histories !== undefined) series.push(latencyOf(histories, startTime, app.player.time));
    this.#plots.replaceChildren(...series.map((one) => plot(one, time, shown)));
    const rows = rowsOf(this.#stats, time);
    this.#table.replaceChildren(...rows.filter((row) => applies(row.firstChild?.textContent)));
    const kinds = [...this.#stats.kinds].sort(([, a], [, b]) => b - a);
    this.#kinds.replaceChildren(...kinds.map(([kind, count]) => factRow(kind, String(count))));
  }
}

function seriesOf({ slots }: Stats, time: number): Series[] {
  const each = SECOND / SLOT_MICROS;
  // Omit the last interval, which is incomplete.
  const full = slots.slice(0, Math.floor(time / SLOT_MICROS));
  return [
    { name: 'commits', unit: 'per second', values: full.map(({ commits }) => commits * each) },
    { name: 'messages', unit: 'per second', values: full.map(({ messages }) => messages * each) },
  ];
}

/** Returns the median latency of the operations that completed in each interval. */
function latencyOf(histories: Histories, from: number, to: number): Series {
  const times: number[][] = [];
  for (const { call, return: end } of Object.values(histories).flat()) {
    if (end === null || end / NANOS < from || end / NANOS > to) continue;
    const slot = Math.floor((end / NANOS - from) / SLOT_MICROS);
    times[slot] ??= [];
    times[slot].push((end - call) / (NANOS * 1000));
  }
  const values = Array.from(times, (some) => {
    return some?.sort((a, b) => a - b)[Math.floor(some.length / 2)];
  });
  return { name: 'median client latency', unit: 'ms', values };
}

function rowsOf(it: Stats, time: number): HTMLElement[] {
  const seconds = Math.max(0.001, time / SECOND);
  const rate = (count: number) => `${count} (${(count / seconds).toFixed(1)}/s)`;
  return [
    factRow('events', rate(it.events)),
    factRow('messages sent', rate(it.sent)),
    factRow('delivered', String(it.delivered)),
    factRow('dropped', String(it.dropped)),
    factRow('bytes sent', String(it.sentBytes)),
    factRow('median message latency', `${(it.flightMedianMicros / 1000).toFixed(1)} ms`),
    factRow('elections', String(it.elections)),
    factRow('commits', rate(it.commits)),
    factRow('invariant violations', String(it.violations)),
    ...(it.missing > 0 ? [factRow('omitted under load', `${it.missing} events`)] : []),
  ];
}
