/**
 * Shows one statechart. The overview has a badge for every instance of the chart and highlights the
 * arrow that was taken last. The full view shows every event, guard and action.
 */

import { messageOf } from '../../../runtime/support/errors.js';
import type { Overview, OverviewArrow } from '../../charts/overview.js';
import { sharedIdOf } from '../../charts/shared.js';
import { activePaths } from '../../charts/taken.js';
import { Attempts } from '../model/attempts.js';
import { type Scene, type Subject, sceneOf } from '../model/chart-scene.js';
import { lastTaken } from '../model/last-taken.js';
import type { ChartSource } from '../model/recording.js';
import { isCoordinator } from '../model/tasks.js';
import type { App } from './app.js';
import { placeBadges } from './badges.js';
import { DetailsCard, detailsOfArrows, detailsOfState } from './chart-details.js';
import { type Detail, type Drawing, drawingOf } from './chart-drawings.js';
import { button, h, set, setText } from './dom.js';

/** A drawing is scaled to fit the pane, within these limits. A larger drawing scrolls. */
const SCALE = { overviewMin: 0.7, openedMin: 0.8, max: 1.35 } as const;
const ZOOM = { step: 1.3, min: 0.15, max: 3 } as const;
/** A pane below this width and width-to-height ratio gets the narrow layout of an overview. */
const NARROW = { width: 570, ratio: 1.5 } as const;
const NO_CHART =
  'This trace has no statechart for the actor. Record the trace again to add it. If the machine ' +
  'is too large for a trace (about 100 states), draw it with "conclave charts".';

export class ChartSheet {
  readonly element: HTMLElement;
  readonly #app: App;
  readonly #title = h('b');
  readonly #last = h('span', { class: 'last' });
  readonly #down = h('span', { class: 'down' });
  readonly #sheet = h('div', {
    class: 'chart-sheet',
    tabindex: 0,
    role: 'region',
    'aria-label': 'Statechart',
  });
  readonly #card = new DetailsCard();
  readonly #frame = h('div', { class: 'chart-frame' }, this.#sheet, this.#card.element);
  readonly #attempts = new Attempts();
  readonly #full = button('full view', () => this.#load(this.#detail === 'full' ? [] : 'full'), {
    title: 'Show every event, guard and action',
  });
  /** Switches between the task chart and the selected worker's or coordinator's own chart. */
  readonly #own = button('', () => {
    this.#showsOwnChart = !this.#showsOwnChart;
    this.#app.changed();
  });
  #showsOwnChart = false;
  #subject: Subject | undefined;
  #chart: ChartSource | undefined;
  #detail: Detail = [];
  #drawing: Drawing | undefined;
  /** Counts the requests for a drawing, so that the result of an outdated one is ignored. */
  #requests = 0;
  #drawn = '';
  /** The scale that the user has chosen. Undefined fits the drawing to the pane. */
  #zoom: number | undefined;
  #isNarrow = false;

  /** `extra` is an additional button to show next to the caption. */
  constructor(app: App, extra: HTMLElement) {
    this.#app = app;
    const zoom = (label: string, words: string, factor: number) =>
      button(label, () => this.#zoomBy(factor), { 'aria-label': words, title: words });
    const tools = h(
      'span',
      { class: 'tools' },
      this.#full,
      zoom('−', 'Zoom the chart out', 1 / ZOOM.step),
      zoom('+', 'Zoom the chart in', ZOOM.step),
      extra,
    );
    const words = h('span', { class: 'words' }, this.#title, this.#down, this.#last);
    this.element = h(
      'div',
      { class: 'chart-one' },
      h('p', { class: 'chart-caption' }, words, this.#own, tools),
      h('div', { class: 'chart-body' }, this.#frame),
    );
    this.#sheet.addEventListener('click', ({ target }) => this.#inspect(target as Element));
    this.#sheet.addEventListener('keydown', ({ key, target }) => {
      if (key === 'Enter') this.#inspect(target as Element);
    });
    this.element.addEventListener('keydown', ({ key }) => {
      if (key === 'Escape') this.#card.hide();
    });
    new ResizeObserver(() => this.#resize()).observe(this.#sheet, { box: 'border-box' });
  }

  reset(): void {
    this.#drawn = '';
    this.#showsOwnChart = false;
    this.#card.hide();
  }

  draw(subject: Subject): void {
    const scene = this.#sceneOf(subject);
    const { chart, title, instances, changes } = scene;
    if (chart !== this.#chart || this.#requests === 0) {
      this.#chart = chart;
      this.#load(this.#detail === 'full' ? 'full' : []);
    }
    const key = JSON.stringify([title, instances, changes[0]]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    setText(this.#title, title);
    const down = instances.filter(({ value }) => value === null).map(({ label }) => label);
    setText(this.#down, down.length === 0 ? '' : `down: ${down.join(', ')}`);
    setText(this.#last, this.#drawing === undefined ? '' : highlight(this.#drawing, scene));
    if (chart === undefined) {
      const isRunning = instances.some(({ value }) => value !== null);
      this.#say(isRunning ? NO_CHART : '');
    }
  }

  #sceneOf(wanted: Subject): Scene {
    const { recording, position } = this.#app.player;
    const actor = wanted.type === 'task' ? wanted.actor : undefined;
    this.#own.hidden = actor === undefined;
    const owner = isCoordinator(actor ?? '') ? 'job' : 'worker';
    setText(this.#own, `${this.#showsOwnChart ? 'task' : owner} chart`);
    const isOwn = actor !== undefined && this.#showsOwnChart;
    this.#subject = isOwn ? { type: 'actor', actor, isSelected: true } : wanted;
    const coordinator = recording.actors.find(isCoordinator) ?? '';
    const attempts = actor === undefined ? [] : this.#attempts.at(recording, coordinator, position);
    const latest = attempts.findLast(({ worker }) => worker === actor);
    return sceneOf(this.#app.player, this.#subject, latest === undefined ? [] : [latest.task]);
  }

  /** Replaces the drawing. Laying out a chart in the browser can take a moment. */
  #load(detail: Detail): void {
    const request = ++this.#requests;
    this.#detail = detail;
    this.#drawing = undefined;
    this.#drawn = '';
    this.#zoom = undefined;
    this.#card.hide();
    set(this.#full, 'aria-pressed', String(detail === 'full'));
    if (this.#chart === undefined) return;
    this.#say('Drawing the chart …');
    drawingOf(this.#chart, detail, this.#isNarrow).then(
      (drawing) => {
        if (request !== this.#requests) return;
        this.#drawing = drawing;
        this.#drawn = '';
        this.#sheet.replaceChildren(drawing.svg);
        this.#fit();
        this.#app.changed();
      },
      (error: unknown) => {
        if (request === this.#requests) this.#say(`The chart cannot be drawn: ${messageOf(error)}`);
      },
    );
  }

  #say(text: string): void {
    this.#sheet.replaceChildren(h('p', { class: 'empty' }, text));
  }

  #resize(): void {
    // The frame includes the card, so opening the card does not change the layout of the chart.
    const { width, height } = this.#frame.getBoundingClientRect();
    // The pane has no size while another tab is shown.
    if (width === 0) return;
    const wasNarrow = this.#isNarrow;
    this.#isNarrow = width < NARROW.width && width < NARROW.ratio * height;
    if (this.#isNarrow === wasNarrow || this.#detail === 'full') this.#fit();
    else this.#load(this.#detail);
  }

  #fit(): void {
    const svg = this.#drawing?.svg;
    if (svg === undefined) return;
    const { width, height } = svg.viewBox.baseVal;
    const frame = this.#sheet.getBoundingClientRect();
    const across = (frame.width - 2) / width;
    const whole = Math.min(across, (frame.height - 2) / height, SCALE.max);
    const fitting =
      this.#detail === 'full'
        ? Math.max(SCALE.openedMin, Math.min(1, across - 0.03))
        : Math.max(this.#detail.length === 0 ? SCALE.overviewMin : SCALE.openedMin, whole);
    const scale = this.#zoom ?? fitting;
    svg.style.width = `${width * scale}px`;
    svg.style.height = `${height * scale}px`;
  }

  #zoomBy(factor: number): void {
    const svg = this.#drawing?.svg;
    if (svg === undefined) return;
    const scale = svg.getBoundingClientRect().width / svg.viewBox.baseVal.width;
    this.#zoom = Math.min(ZOOM.max, Math.max(ZOOM.min, scale * factor));
    this.#fit();
  }

  /** Selects a clicked badge, or shows the details of a clicked arrow or state. */
  #inspect(target: Element): void {
    this.#card.hide();
    const drawing = this.#drawing;
    const element = target.closest<SVGElement>('.badge, [data-from], [data-state]');
    if (drawing === undefined || element === null) return;
    const { overview } = drawing;
    const { name, state } = element.dataset;
    if (name !== undefined) {
      if (this.#subject?.type === 'task') this.#app.select({ type: 'task', task: name });
      if (this.#subject?.type === 'actor') this.#app.select({ type: 'actor', actor: name });
      return;
    }
    const arrows = overview.arrows.filter(isDrawnBy(element));
    const details =
      state === undefined ? detailsOfArrows(drawing, arrows) : detailsOfState(drawing, state);
    if (details === undefined) return;
    this.#card.show(details, element, this.#toggleOf(overview, state));
    this.#fit();
    element.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  }

  /** Returns the button that opens a collapsed state or collapses an opened one. */
  #toggleOf({ states }: Overview, path: string | undefined): HTMLElement | undefined {
    const opened = this.#detail;
    if (opened === 'full' || path === undefined) return undefined;
    const parent = opened.findLast((it) => path === it || path.startsWith(`${it}.`));
    if (states.find((it) => it.path === path)?.isCollapsed === true) {
      return button('open', () => this.#load([...opened, path]), { class: 'primary' });
    }
    if (parent === undefined) return undefined;
    const label = `collapse ${states.find((it) => it.path === parent)?.key ?? ''}`;
    return button(label, () => this.#load(opened.filter((it) => it !== parent)));
  }
}

/** An edge of the full view has no id, and starts at the state that declares the transition. */
function isDrawnBy({ dataset }: SVGElement): (arrow: OverviewArrow) => boolean {
  const { arrow: id, from, to, sources } = dataset;
  if (id !== undefined)
    return (arrow) => arrow.id === id || (arrow.from !== to && sharedIdOf(arrow) === id);
  const owners = new Set<unknown>(sources === undefined ? [from] : JSON.parse(sources));
  return (arrow) => arrow.to === to && arrow.transitions.some(({ source }) => owners.has(source));
}

/** Marks the active states and the last arrow taken. Returns a description of that transition. */
function highlight({ svg, overview }: Drawing, { instances, changes }: Scene): string {
  const selected = instances.filter(({ isSelected }) => isSelected);
  const shown = selected.length > 0 ? selected : instances;
  const active = new Set(shown.flatMap(({ value }) => activePaths(value)));
  for (const state of svg.querySelectorAll<SVGElement>('g.state')) {
    state.classList.toggle('active', active.has(state.dataset['state'] ?? ''));
  }
  placeBadges(svg, instances);
  const { arrows, text } = lastTaken(overview, changes);
  for (const element of svg.querySelectorAll<SVGElement>('[data-from]')) {
    element.classList.toggle('taken', arrows.some(isDrawnBy(element)));
  }
  return text;
}
