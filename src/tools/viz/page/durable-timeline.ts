/** The history of the open instance, newest step first, and the details of the selected step. */
import { durationText } from '../../../runtime/chart-model/labels.js';
import type { ShownHistory, ShownStep } from '../live/durable-protocol.js';
import { button, h, set, setText } from './dom.js';

const HINT = 'Select a step to see its event, and its transitions on the chart.';

export class DurableTimeline {
  readonly element = h('section', {
    class: 'pane durable-history',
    'aria-label': 'History',
    hidden: true,
  });
  selected: ShownStep | undefined;
  readonly #times = h('span');
  readonly #note = h('p', { class: 'empty' });
  readonly #list = h('div', { class: 'durable-steps' });
  readonly #details = h('div', { class: 'durable-step', tabindex: 0 }, HINT);
  readonly #body = h('div', { class: 'durable-timeline' }, this.#list, this.#details);
  /** A row stays in place while new steps arrive, so it keeps its focus and scroll position. */
  readonly #rows = new Map<string, HTMLElement>();
  readonly #onSelect: () => void;

  constructor(onSelect: () => void) {
    this.#onSelect = onSelect;
    const head = h('div', { class: 'pane-head' }, h('h2', {}, 'History'), this.#times);
    this.element.append(head, this.#body, this.#note);
    this.#list.addEventListener('keydown', (event) => {
      const { previousSibling, nextSibling } = event.target as Element;
      const row = { ArrowUp: previousSibling, ArrowDown: nextSibling }[event.key];
      if (!(row instanceof HTMLButtonElement)) return;
      event.preventDefault();
      row.focus();
      row.click();
    });
  }

  /** Without a history, the pane is hidden. */
  show(history: ShownHistory | undefined): void {
    const { steps = [], note = '', createdMs, updatedMs } = history ?? {};
    this.element.hidden = history === undefined;
    this.#body.hidden = steps.length === 0;
    setText(this.#note, note);
    setText(this.#times, timeTexts(createdMs, updatedMs).join(' · '));
    const keys = new Set(steps.map(keyOf));
    for (const [key, row] of this.#rows) if (!keys.has(key) && this.#rows.delete(key)) row.remove();
    for (const step of steps) if (!this.#rows.has(keyOf(step))) this.#addRow(step);
    if (this.selected && !keys.has(keyOf(this.selected))) this.#select(undefined);
  }

  #addRow(step: ShownStep): void {
    const toggle = (): void => this.#select(step === this.selected ? undefined : step);
    const row = button('', toggle, { 'aria-pressed': 'false' });
    row.classList.toggle('failed', step.error !== '');
    row.append(
      h('small', {}, String(step.number)),
      h('time', {}, timeText(step.timeMs)),
      h('b', { title: step.type }, eventText(step.type)),
      h('span', { title: changeText(step) }, changeText(step)),
    );
    this.#rows.set(keyOf(step), row);
    this.#list.prepend(row);
  }

  #select(step: ShownStep | undefined): void {
    this.selected = step;
    for (const [key, row] of this.#rows) {
      set(row, 'aria-pressed', String(step !== undefined && key === keyOf(step)));
    }
    this.#details.replaceChildren(...(step === undefined ? [HINT] : detailsOf(step)));
    this.#onSelect();
  }
}

function detailsOf(step: ShownStep): readonly HTMLElement[] {
  return [
    h('b', {}, changeText(step)),
    h('p', {}, `Source: ${step.source}`),
    h('p', {}, new Date(step.timeMs).toISOString()),
    h('p', { class: 'failed' }, step.error),
    h('pre', {}, step.event),
  ];
}

/** The time tells apart the steps of an instance that was deleted and created again. */
function keyOf({ number, timeMs }: ShownStep): string {
  return `${number} ${timeMs}`;
}

function changeText({ from, to, isRolledBack }: ShownStep): string {
  if (isRolledBack) return 'rolled back';
  const [left, entered] = [
    from.filter((it) => !to.includes(it)),
    to.filter((it) => !from.includes(it)),
  ];
  return entered.length === 0 ? to.join(', ') : `${left.join(', ')} → ${entered.join(', ')}`;
}

function eventText(type: string): string {
  return timerText(type)
    .replace(/^xstate\.(done|error|snapshot)\.(?:actor\.)?/, '$1: ')
    .replace(/^xstate\.init$/, 'create');
}

export function timeTexts(createdMs: number | undefined, updatedMs: number | undefined): string[] {
  const times = [
    createdMs && `created ${timeText(createdMs)}`,
    updatedMs && `updated ${timeText(updatedMs)}`,
  ];
  return times.filter((it) => typeof it === 'string');
}

/** The local time. Swedish uses the ISO order, as in `2026-01-31 23:59:59`. */
function timeText(ms: number): string {
  return new Date(ms).toLocaleString('sv-SE');
}

/** Turns `xstate.after.500.(machine).paying` into `after 500ms in paying`. */
export function timerText(event: string): string {
  const [, delay, state] =
    /^xstate\.after\.(\d+\.\d+|[^.]+)\.(?:\(machine\)\.)?(.+)$/.exec(event) ?? [];
  if (delay === undefined) return event;
  return `after ${Number.isNaN(Number(delay)) ? delay : durationText(Number(delay))} in ${state}`;
}
