/**
 * The statechart viewer of the playground, the durable view, the gallery and the player. It draws a
 * chart, and lets the user search it, collapse and expand its states, and follow its active state.
 */
import { type ChartModel, type StateModel, statesOf } from '../../../runtime/chart-model/model.js';
import { isInside } from '../../../runtime/chart-model/paths.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { hidesDetails } from '../../charts/plain-overview.js';
import { DetailsCard, detailsOfLabel, detailsOfState } from './chart-details.js';
import {
  type Chart,
  DEFAULT_DETAIL,
  type Detail,
  type Drawing,
  drawingOf,
  isDefaultDetail,
  type Label,
} from './chart-drawings.js';
import { ChartSearch, elementsOf, type Match } from './chart-search.js';
import { type Camera, ChartViewport, ZOOM_STEP } from './chart-viewport.js';
import { button, h, set } from './dom.js';

/** A pane below this width and width-to-height ratio gets the narrow layout of an overview. */
const NARROW = { width: 570, ratio: 1.5 } as const;

/** The state of a running machine. The viewer applies it again to each new drawing. */
export interface Marks {
  /** The paths of the active states and their ancestors. */
  readonly active: readonly string[];
  /** Zooms out if that is necessary to keep all active states in view. */
  readonly showsAllActive?: boolean;
  /** Adds the caller's own elements to the drawing. Runs before the other callbacks. */
  readonly decorate?: (drawing: Drawing) => void;
  readonly isTaken?: (label: Label) => boolean;
  /** Activating a label that has a status calls `press`. With Shift, it shows its details. */
  readonly statusOf?: (label: Label) => 'enabled' | 'blocked' | undefined;
  readonly press?: (label: Label) => void;
  readonly selectState?: (path: string) => void;
}

/** The user's choices, as JSON data. */
export interface ViewSettings {
  readonly detail?: Partial<Detail>;
  readonly camera?: Camera;
}

export class ChartViewer {
  readonly #viewport = new ChartViewport();
  readonly #card = new DetailsCard();
  readonly #search = new ChartSearch((match) => void this.#goTo(match));
  readonly #follow = button('follow', () => this.#toggleFollowing(), {
    title: 'Keep the active state in view (F)',
    'aria-pressed': 'true',
    hidden: true,
  });
  readonly #expandAll = button('expand all', () => {
    void this.#change({ expand: this.#isExpanded() ? [] : true, collapse: [] });
  });
  readonly #details = button('details', () => this.toggleDetails(), {
    title: 'Show the events that change no state, and the hidden states',
    hidden: true,
  });
  readonly #key = h('p', { class: 'chart-key', hidden: true });
  readonly fullButton = button(
    'full view',
    () => void this.#change({ isFull: !this.#detail.isFull }),
    {
      title: 'Show every event, guard and action',
    },
  );
  readonly #keys: Readonly<Record<string, () => void>> = {
    '+': () => this.#viewport.zoomBy(ZOOM_STEP),
    '-': () => this.#viewport.zoomBy(1 / ZOOM_STEP),
    '0': () => this.#viewport.rescale('whole'),
    f: () => this.#toggleFollowing(),
    '/': () => {
      this.tools.hidden = false;
      this.#search.input.focus();
    },
  };
  /** The caller places the tools and the element. */
  readonly tools = h(
    'div',
    { class: 'chart-tools' },
    h('label', {}, this.#search.input, this.#search.count),
    this.#keyButton('−', '-', 'Zoom the chart out'),
    this.#keyButton('+', '+', 'Zoom the chart in'),
    this.#keyButton('fit', '0', 'Fit the whole chart'),
    this.#follow,
    this.#details,
    this.#expandAll,
    this.fullButton,
  );
  readonly element = h(
    'div',
    { class: 'chart-body' },
    h('div', { class: 'chart-frame' }, this.#viewport.element, this.#key, this.#card.element),
  );
  #chart: Chart | undefined;
  #detail = DEFAULT_DETAIL;
  #drawing: Drawing | undefined;
  #marks: Marks = { active: [] };
  /** Counts the requests for a drawing, so that the result of an outdated one is ignored. */
  #requests = 0;
  #isNarrow = false;
  #isFollowing = true;
  readonly #fillsWindow: boolean;

  /** With `fillsWindow`, a chart is laid out for the element's shape. */
  constructor({ fillsWindow = false } = {}) {
    this.#fillsWindow = fillsWindow;
    const sheet = this.#viewport.element;
    sheet.addEventListener('click', (event) => this.#activate(event));
    sheet.addEventListener('keydown', (event) => this.#handleKey(event));
    this.element.addEventListener('keydown', ({ key }) => {
      if (key === 'Escape') this.#card.hide();
    });
    this.#search.input.addEventListener('input', () => {
      this.#search.search(this.#chart?.model);
      this.#viewport.reveal(this.#drawing && this.#search.highlight(this.#drawing));
    });
    new ResizeObserver(() => {
      if (this.#measureNarrow() !== this.#isNarrow && !this.#detail.isFull) void this.#change({});
      else if (this.#marks.showsAllActive && this.#isFollowing)
        this.#revealInnermost(this.#marks.active);
    }).observe(this.element);
  }

  /** Whether the first drawing of the chart needs panning at a readable scale. */
  get isCropped(): boolean {
    return this.#drawing !== undefined && isDefaultDetail(this.#detail) && !this.#viewport.fits;
  }

  get settings(): ViewSettings {
    return { detail: this.#detail, camera: this.#viewport.camera };
  }

  /** Replaces the chart. A chart that cannot be drawn gives a message, and never a rejection. */
  async show(chart: Chart, { detail, camera }: ViewSettings = {}): Promise<void> {
    this.showMessage('Drawing the chart …');
    this.#chart = chart;
    const drawing = await this.#change({
      ...DEFAULT_DETAIL,
      isFull: this.#detail.isFull,
      ...detail,
    });
    if (drawing !== undefined && camera !== undefined) this.#viewport.camera = camera;
  }

  toggleDetails(): void {
    void this.#change({ ...DEFAULT_DETAIL, hasDetails: isDefaultDetail(this.#detail) });
  }

  showMessage(text: string): void {
    this.#key.hidden = true;
    this.#requests++;
    this.#chart = undefined;
    this.#drawing = undefined;
    this.#search.input.value = '';
    this.#search.search(undefined);
    this.#card.hide();
    this.#viewport.element.replaceChildren(h('p', { class: 'empty' }, text));
  }

  mark(marks: Marks): void {
    const entered = marks.active.filter((it) => !this.#marks.active.includes(it));
    this.#marks = marks;
    this.#follow.hidden = false;
    this.#applyMarks();
    if (this.#isFollowing) this.#revealInnermost(entered);
  }

  #applyMarks(): void {
    if (this.#drawing === undefined) return;
    const { active, decorate, isTaken, statusOf } = this.#marks;
    decorate?.(this.#drawing);
    for (const [path, { classList }] of this.#drawing.states) {
      classList.toggle('active', active.includes(path));
    }
    for (const label of this.#drawing.labels) {
      const { classList } = label.element;
      const status = statusOf?.(label);
      classList.toggle('taken', isTaken?.(label) === true);
      for (const it of ['enabled', 'blocked']) classList.toggle(it, it === status);
    }
  }

  /** Returns undefined if the drawing has failed, or a later request has replaced it. */
  async #redraw(change: Partial<Detail>): Promise<Drawing | undefined> {
    if (this.#chart === undefined) return undefined;
    const request = ++this.#requests;
    this.#detail = { ...this.#detail, ...change };
    this.#isNarrow = this.#measureNarrow();
    this.#card.hide();
    const box = this.element.getBoundingClientRect();
    const pane = this.#isFitted() && box.width * box.height > 0 ? box : undefined;
    const chart = { ...this.#chart, pane };
    const drawing = await drawingOf(chart, this.#detail, this.#isNarrow).catch(messageOf);
    if (request !== this.#requests) return undefined;
    if (typeof drawing === 'string') {
      this.showMessage(`The chart cannot be drawn: ${drawing}`);
      return undefined;
    }
    this.#drawing = drawing;
    this.#showKey(this.#chart.model, drawing.svg);
    this.#viewport.element.replaceChildren(drawing.svg);
    this.#viewport.rescale();
    this.#applyMarks();
    this.#search.highlight(drawing);
    const mayCollapse = statesOf(this.#chart.model.root).some((it) => it.meta?.['collapsed']);
    this.#expandAll.hidden = !mayCollapse && this.#detail.collapse.length === 0;
    this.#expandAll.disabled = this.#detail.isFull;
    set(this.#expandAll, 'aria-pressed', String(this.#isExpanded()));
    set(this.fullButton, 'aria-pressed', String(this.#detail.isFull));
    return drawing;
  }

  /** Explains the marks that the details of a chart bring with them. */
  #showKey(model: ChartModel, svg: SVGSVGElement): void {
    const texts = [...svg.querySelectorAll('text')].map((it) => it.textContent);
    // The example is a count that the chart has.
    const count = /↻(\d+)/.exec(texts.join(' '))?.[1];
    const needsKey = hidesDetails(model) || count !== undefined;
    const events = count === '1' ? 'event that changes' : 'events that change';
    const marks = [
      count !== undefined && `↻${count}: ${count} ${events} no state`,
      needsKey && texts.some((it) => it.includes('[+]')) && '[+]: has states inside',
    ].filter(Boolean);
    this.#key.hidden = marks.length === 0;
    this.#key.textContent = marks.join(' · ');
    this.#details.hidden = !hidesDetails(model);
    set(this.#details, 'aria-pressed', String(!isDefaultDetail(this.#detail)));
  }

  /** Redraws at a readable scale, and pans to the active state or else the initial one. */
  async #change(change: Partial<Detail>): Promise<Drawing | undefined> {
    const drawing = await this.#redraw(change);
    if (drawing === undefined || this.#chart === undefined) return undefined;
    const { active } = this.#marks;
    this.#viewport.camera = { zoom: this.#fillsWindow ? 'window' : 'auto', left: 0, top: 0 };
    this.#revealInnermost(active.length > 0 ? active : initialPaths(this.#chart.model.root));
    return drawing;
  }

  /** Redraws at the same zoom, and keeps the state in view and the keyboard focus on it. */
  async #changeAt(path: string, change: Partial<Detail>): Promise<void> {
    const isByKeyboard = this.element.querySelector(':focus-visible') !== null;
    const state = (await this.#redraw(change))?.states.get(path);
    this.#viewport.reveal(state);
    if (isByKeyboard) state?.focus({ preventScroll: true });
  }

  #revealInnermost(paths: readonly string[]): void {
    const drawn = paths.filter((it) => this.#drawing?.states.has(it));
    const path = drawn.find((outer) => !drawn.some((it) => isInside(it, outer)));
    if (path === undefined) return;
    if (this.#marks.showsAllActive) this.#viewport.revealAll(this.#activeLeaves());
    this.#viewport.reveal(this.#drawing?.states.get(path));
  }

  #activeLeaves(): SVGElement[] {
    const drawn = this.#marks.active.filter((it) => this.#drawing?.states.has(it));
    const leaves = drawn.filter((outer) => !drawn.some((it) => isInside(it, outer)));
    return leaves.flatMap((it) => this.#drawing?.states.get(it) ?? []);
  }

  /** Shows a match with its details, and opens the states that hide it. */
  async #goTo(match: Match): Promise<void> {
    const { path, line } = match;
    let drawing = this.#drawing;
    if (this.#chart && drawing && elementsOf(drawing, [match]).length === 0) {
      const paths = statesOf(this.#chart.model.root).map((it) => it.path);
      const unfold = [...this.#detail.unfold, ...(line === undefined ? [] : [path])];
      const opening = this.#opening(paths.filter((it) => isInside(path, it)));
      drawing = await this.#redraw({ ...opening, unfold, hasDetails: true });
    }
    const part = drawing && (elementsOf(drawing, [match]).at(-1) ?? drawing.states.get(path));
    if (part !== undefined) this.#inspect(part);
  }

  #handleKey(event: KeyboardEvent): void {
    const { key, target } = event;
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const action = this.#keys[key === '=' ? '+' : key.toLowerCase()];
    const isPress = (key === 'Enter' || key === ' ') && target instanceof SVGElement;
    // The playground has its own shortcuts for the arrow keys and Space.
    if (isPress || key.startsWith('Arrow')) event.stopPropagation();
    if (isPress || action !== undefined) event.preventDefault();
    action?.();
    if (!isPress) return;
    this.#activate(event);
    this.#card.focus();
  }

  #activate({ target, shiftKey }: MouseEvent | KeyboardEvent): void {
    this.#card.hide();
    const part = (target as Element).closest<SVGElement>(
      '[data-from], .event, [data-fold], [data-state]',
    );
    if (part === null) return;
    const { fold, state } = part.dataset;
    const label = this.#labelOf(part);
    if (fold !== undefined) {
      const others = this.#detail.unfold.filter((it) => it !== fold);
      const unfold = this.#detail.unfold.includes(fold) ? others : [...others, fold];
      void this.#changeAt(fold, { unfold });
    } else if (label && !shiftKey && this.#marks.statusOf?.(label)) this.#marks.press?.(label);
    else this.#inspect(part);
    if (state !== undefined) this.#marks.selectState?.(state);
  }

  #inspect(part: SVGElement): void {
    const drawing = this.#drawing as Drawing;
    const label = this.#labelOf(part);
    const { state = '' } = part.dataset;
    if (label !== undefined) this.#card.show(detailsOfLabel(drawing, label), part);
    else this.#card.show(detailsOfState(drawing, state), part, this.#toggleOf(drawing, state));
    this.#viewport.rescale();
    this.#viewport.reveal(part.querySelector('.label') ?? part);
  }

  /** Returns the button that opens a collapsed state, or collapses a state or a leaf's parent. */
  #toggleOf({ overview: { states } }: Drawing, path: string): HTMLElement | undefined {
    const state = states.find((it) => it.path === path);
    if (this.#detail.isFull || state === undefined) return undefined;
    if (state.isCollapsed) {
      const open = () => void this.#changeAt(path, this.#opening([path]));
      return button('open', open, { class: 'primary' });
    }
    const isParent = states.some(({ parent }) => parent === path);
    const parent = isParent ? state : states.find((it) => it.path === state.parent);
    if (parent === undefined) return undefined;
    const collapse = [...this.#detail.collapse, parent.path];
    return button(`collapse ${parent.key}`, () => void this.#changeAt(parent.path, { collapse }));
  }

  #opening(paths: readonly string[]): Partial<Detail> {
    const { expand, collapse } = this.#detail;
    return {
      expand: expand === true || [...expand, ...paths],
      collapse: collapse.filter((it) => !paths.includes(it)),
    };
  }

  #toggleFollowing(): void {
    this.#isFollowing = !this.#isFollowing;
    set(this.#follow, 'aria-pressed', String(this.#isFollowing));
    if (this.#isFollowing) this.#revealInnermost(this.#marks.active);
  }

  #labelOf(part: Element): Label | undefined {
    return this.#drawing?.labels.find(({ element }) => element === part);
  }

  #isFitted(): boolean {
    return this.#fillsWindow && !this.#isNarrow && !this.#detail.isFull;
  }

  #isExpanded(): boolean {
    return this.#detail.expand === true && this.#detail.collapse.length === 0;
  }

  /** The element includes the card, so opening the card does not change the layout. */
  #measureNarrow(): boolean {
    const { width, height } = this.element.getBoundingClientRect();
    // The element has no size while another tab is shown.
    return width === 0 ? this.#isNarrow : width < NARROW.width && width < NARROW.ratio * height;
  }

  #keyButton(label: string, key: string, name: string): HTMLElement {
    const attributes = { 'aria-label': name, title: `${name} (${key})` };
    return button(label, () => this.#keys[key]?.(), attributes);
  }
}

/** In a parallel state, follows only the first region. */
function initialPaths({ initial, states }: StateModel): string[] {
  const child = states.find(({ key }) => key === initial) ?? states[0];
  return child === undefined ? [] : [child.path, ...initialPaths(child)];
}
