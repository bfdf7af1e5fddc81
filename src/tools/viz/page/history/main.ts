/** The entry point of the checker's HTML report. It handles the controls, keys and pointer. */
import type { PageData, PageKey } from '../../../checker/page/page-data.js';
import { byId } from '../dom.js';
import { drawChart, focusChosen, labelWidth } from './history-chart.js';
import { showDetails, showOrder } from './history-panels.js';
import type { OperationBar, TimeRange } from './key-layout.js';
import { KeyView } from './key-view.js';

const ZOOM_STEP = 1.6;
/** A pointer that moves less than this many pixels clicks, and does not drag. */
const DRAG_PIXELS_MIN = 5;
const MARKS = { violation: '✗', unknown: '?', linearizable: '✓' };

const { keys }: PageData = JSON.parse(byId('data').textContent);
let view: KeyView;

function render(): void {
  drawChart(view);
  showDetails(view);
  showOrder(view, (bar) => {
    view.choose(bar);
    render();
  });
}

function setOptions(id: string, labels: readonly string[]): void {
  const select = byId<HTMLSelectElement>(id);
  select.replaceChildren(...labels.map((label, index) => new Option(label, String(index))));
  select.disabled = labels.length < 2;
}

function openKey(index: number): void {
  const key = keys[index] as PageKey;
  view = new KeyView(key);
  setOptions(
    'order',
    key.orders.map(({ name, steps }) => `${name} (${steps.length})`),
  );
  byId('order-label').hidden = key.orders.length === 0;
  byId('core-label').hidden = !view.bars.some((bar) => bar.isInCore);
  byId('to-failing').hidden = view.failing === undefined;
  byId<HTMLInputElement>('core').checked = false;
  render();
}

function choose(bar: OperationBar | undefined): void {
  if (bar === undefined) return;
  view.choose(bar);
  render();
  focusChosen(view);
}

function hover(bar: OperationBar | undefined): void {
  if (bar === view.hovered) return;
  view.hovered = bar;
  render();
}

function panTo(from: number): void {
  view.show(from);
  drawChart(view);
}

function zoom(factor: number, at?: number): void {
  view.zoom(factor, at);
  drawChart(view);
}

function fit(): void {
  view.fit();
  drawChart(view);
}

function showFailure(): void {
  if (view.failing !== undefined) view.zoomTo(view.failing);
  choose(view.failing);
}

/** Returns the operation that an arrow key selects. */
function neighbour(arrow: string): OperationBar | undefined {
  const { bars, chosen } = view;
  if (chosen === undefined) return bars[0];
  const step = arrow === 'ArrowLeft' || arrow === 'ArrowUp' ? -1 : 1;
  if (arrow === 'ArrowLeft' || arrow === 'ArrowRight') {
    const own = bars.filter((bar) => bar.client === chosen.client);
    return own[own.indexOf(chosen) + step];
  }
  const distance = (bar: OperationBar): number => Math.abs(bar.call - chosen.call);
  return bars
    .filter((bar) => (bar.client - chosen.client) * step > 0)
    .sort((a, b) => (a.client - b.client) * step || distance(a) - distance(b))[0];
}

/** Selects the previous or next operation of the selected order. */
function stepInOrder(step: -1 | 1): void {
  const place = view.placeOf(view.chosen) ?? (step < 0 ? view.steps.length : -1);
  choose(view.steps[place + step]?.bar);
}

const SHORTCUTS: Readonly<Record<string, () => void>> = {
  '+': () => zoom(1 / ZOOM_STEP),
  '=': () => zoom(1 / ZOOM_STEP),
  '-': () => zoom(ZOOM_STEP),
  0: fit,
  a: () => panTo(view.visible.from - view.visibleNanos / 4),
  d: () => panTo(view.visible.from + view.visibleNanos / 4),
  f: showFailure,
  ',': () => stepInOrder(-1),
  '.': () => stepInOrder(1),
};

/** An event's target can be the document, which has no `closest`. */
function closestTo(event: Event, selector: string): SVGElement | null | undefined {
  return (event.target as Partial<Element>).closest?.<SVGElement>(selector);
}

function onKeyDown(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target instanceof HTMLSelectElement) return;
  const isArrow = event.key.startsWith('Arrow') && closestTo(event, '.op, .plot');
  const action = isArrow ? () => choose(neighbour(event.key)) : SHORTCUTS[event.key];
  if (action === undefined) return;
  event.preventDefault();
  action();
}

function barAt(event: Event): OperationBar | undefined {
  return view.layout.bars[Number(closestTo(event, '.op')?.dataset['op'])];
}

/** Returns the time under the pointer, in an element that shows the given range. */
function timeAt(event: MouseEvent, element: Element, { from, to }: TimeRange): number {
  const { left, width } = element.getBoundingClientRect();
  return from + ((event.clientX - left - labelWidth()) / (width - labelWidth())) * (to - from);
}

function listenToPlot(plot: HTMLElement): void {
  let drag: { readonly x: number; readonly from: number; hasMoved: boolean } | undefined;
  const nanosOf = (pixels: number): number =>
    (pixels * view.visibleNanos) / (plot.clientWidth - labelWidth());
  const onWheel = (event: WheelEvent): void => {
    const isSideways = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
    if (!isSideways && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    if (isSideways) panTo(view.visible.from + nanosOf(event.deltaX || event.deltaY));
    else zoom(Math.exp(event.deltaY / 300), timeAt(event, plot, view.visible));
  };
  plot.addEventListener('wheel', onWheel, { passive: false });
  plot.addEventListener('pointerdown', (event) => {
    drag = { x: event.clientX, from: view.visible.from, hasMoved: false };
  });
  plot.addEventListener('pointermove', (event) => {
    if (drag === undefined || event.buttons !== 1) return hover(barAt(event));
    drag.hasMoved ||= Math.abs(event.clientX - drag.x) >= DRAG_PIXELS_MIN;
    plot.classList.toggle('dragged', drag.hasMoved);
    if (drag.hasMoved) panTo(drag.from - nanosOf(event.clientX - drag.x));
  });
  plot.addEventListener('pointerleave', () => hover(undefined));
  window.addEventListener('pointerup', (event) => {
    plot.classList.remove('dragged');
    if (drag?.hasMoved === false) choose(barAt(event));
    drag = undefined;
  });
  plot.addEventListener('dblclick', (event) => zoom(1 / 2, timeAt(event, plot, view.visible)));
  plot.addEventListener('focusin', (event) => {
    if (barAt(event) !== view.chosen) choose(barAt(event));
  });
}

function listenToOverview(overview: HTMLElement): void {
  const center = (event: PointerEvent): void => {
    if (event.buttons !== 1) return;
    panTo(timeAt(event, overview, view.layout.range) - view.visibleNanos / 2);
  };
  overview.addEventListener('pointerdown', center);
  overview.addEventListener('pointermove', center);
}

function listenToControls(): void {
  const selected = (event: Event): number => Number((event.target as HTMLSelectElement).value);
  byId('key').onchange = (event) => openKey(selected(event));
  byId('order').onchange = (event) => {
    view.chooseOrder(selected(event));
    render();
  };
  byId('core').onchange = (event) => {
    view.showsCoreOnly = (event.target as HTMLInputElement).checked;
    fit();
  };
  byId('dim').onchange = () => drawChart(view);
  byId('in').onclick = () => zoom(1 / ZOOM_STEP);
  byId('out').onclick = () => zoom(ZOOM_STEP);
  byId('fit').onclick = fit;
  byId('to-failing').onclick = showFailure;
}

// The report of an empty history has no chart and no controls.
if (keys.length > 0) {
  setOptions(
    'key',
    keys.map((it) => `${MARKS[it.outcome]} ${it.name} (${it.operations.length})`),
  );
  openKey(0);
  listenToControls();
  listenToPlot(byId('plot'));
  listenToOverview(byId('overview'));
  document.addEventListener('keydown', onKeyDown);
  window.addEventListener('resize', () => drawChart(view));
}
