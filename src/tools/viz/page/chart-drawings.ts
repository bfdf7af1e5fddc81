/** Draws a statechart in the browser, and maps the drawing's elements to states and transitions. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { ChartModel } from '../../../runtime/chart-model/model.js';
import type { Size } from '../../charts/geometry.js';
import { layoutChart } from '../../charts/layout.js';
import { checkDrawable } from '../../charts/limits.js';
import {
  type Overview,
  type OverviewArrow,
  type OverviewTransition,
  overviewOf,
} from '../../charts/overview.js';
import {
  layoutForWindow,
  layoutOverview,
  type OverviewLayout,
  type OverviewLayoutOptions,
} from '../../charts/overview-layout.js';
import { overviewSvg } from '../../charts/overview-svg.js';
import { firstOverviewOf } from '../../charts/plain-overview.js';
import { sharedIdOf } from '../../charts/shared.js';
import { drawFullView } from '../../charts/svg.js';
import { type ChartCode, CodeIndex } from '../model/chart-code.js';

const WIDE = { width: 760, height: 520 };
const NARROW = { width: 360, height: 520 };
/** A wider drawing has text of less than 11 pixels on a phone. */
const NARROW_WIDTH_MAX = 410;

export interface Chart {
  readonly model: ChartModel;
  readonly code?: ChartCode | undefined;
  /** The wide and the narrow default overview, if the build has drawn them. */
  readonly prebuilt?: HTMLCollection | undefined;
  readonly layoutOptions?: (isNarrow: boolean) => OverviewLayoutOptions;
  /** In a wide pane, tries several shapes to find the one that fills the `size` of the options. */
  readonly isLarge?: boolean;
  /** If present, the overview is laid out to fill this size. */
  readonly pane?: Size | undefined;
}

/** How much of a chart is drawn. The lists are the `OverviewOptions` of the same names. */
export interface Detail {
  readonly isFull: boolean;
  /** Draws the details that a machine shows only on request. Any other change draws them too. */
  readonly hasDetails: boolean;
  readonly expand: true | readonly string[];
  readonly collapse: readonly string[];
  readonly unfold: readonly string[];
}

export const DEFAULT_DETAIL: Detail = {
  isFull: false,
  hasDetails: false,
  expand: [],
  collapse: [],
  unfold: [],
};

export function isDefaultDetail(detail: Detail): boolean {
  return JSON.stringify(detail) === JSON.stringify(DEFAULT_DETAIL);
}

/** An arrow, or an event that is listed inside a state. */
export interface Label {
  readonly element: SVGElement;
  /** The paths of the drawn states at which the transitions start. */
  readonly from: readonly string[];
  /** Empty for an event inside a state. */
  readonly arrows: readonly OverviewArrow[];
  readonly transitions: readonly OverviewTransition[];
}

export interface Drawing {
  readonly svg: SVGSVGElement;
  /** The states and arrows. For the full view, all states are open. */
  readonly overview: Overview;
  readonly code: CodeIndex;
  /** By path. */
  readonly states: ReadonlyMap<string, SVGElement>;
  readonly labels: readonly Label[];
}

/** Rejects if the chart is too large, or malformed, which is possible in a trace file. */
export async function drawingOf(chart: Chart, detail: Detail, isNarrow: boolean): Promise<Drawing> {
  const { model, prebuilt, layoutOptions, pane } = chart;
  checkDrawable(model);
  const isDefault = isDefaultDetail(detail);
  const { expand, collapse, unfold } = detail;
  const wanted = detail.isFull ? { expand: true } : { expand, collapse, unfold };
  const overview = isDefault ? firstOverviewOf(model) : overviewOf(model, wanted);
  let text = isDefault ? prebuilt?.[isNarrow ? 1 : 0]?.outerHTML : undefined;
  if (text === undefined) {
    // A layout blocks the thread, so let the browser paint first.
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    const options = { size: isNarrow ? NARROW : WIDE, ...layoutOptions?.(isNarrow) };
    const window = pane ?? (chart.isLarge && !isNarrow ? options.size : undefined);
    const layout = () =>
      window ? layoutForWindow(overview, window, options) : layoutToFit(overview, options);
    text = detail.isFull
      ? drawFullView(await layoutChart(model), true)
      : overviewSvg(await layout(), { embedded: true });
  }
  const holder = document.createElement('template');
  holder.innerHTML = text;
  const svg = holder.content.firstElementChild as SVGSVGElement;
  const groups = [...svg.querySelectorAll<SVGElement>('g.state')];
  const states = new Map(groups.map((it) => [it.dataset['state'] ?? '', it]));
  const code = new CodeIndex(model, chart.code);
  return { svg, overview, code, states, labels: labelsOf(svg, overview) };
}

/** On a phone, folds the event lists of a chart that is too wide with them. */
async function layoutToFit(
  overview: Overview,
  options: OverviewLayoutOptions,
): Promise<OverviewLayout> {
  const layout = await layoutOverview(overview, options);
  const isTooWide = options.size === NARROW && !options.badges && layout.width > NARROW_WIDTH_MAX;
  return isTooWide ? layoutOverview(overview, { ...options, foldEvents: true }) : layout;
}

function labelsOf(svg: SVGSVGElement, overview: Overview): Label[] {
  const byKey = new Map<string, OverviewArrow[]>();
  for (const arrow of overview.arrows) {
    // An edge of the full view has no id, and starts at the state that declares the transition.
    const edges = arrow.transitions.map(({ source }) => `${source}>${arrow.to}`);
    const shared =
      arrow.from === arrow.to && arrow.inheritedFrom === undefined ? [] : [sharedIdOf(arrow)];
    for (const key of new Set([arrow.id, ...shared, ...edges])) {
      getOrAdd(byKey, key, () => []).push(arrow);
    }
  }
  const all = [
    ...overview.arrows.flatMap((it) => it.transitions),
    ...[overview, ...overview.states].flatMap((it) => it.events ?? []),
  ];
  const byPlace = new Map(all.map((it) => [[it.source, it.index].join(), it]));
  return [...svg.querySelectorAll<SVGElement>('[data-from], .event')].map((element) => {
    const { arrow: id, from, owner, to, sources, transitions: places } = element.dataset;
    const owners: string[] = sources === undefined ? [from ?? owner] : JSON.parse(sources);
    const keys = id === undefined ? owners.map((it) => `${it}>${to}`) : [id];
    const arrows = to === undefined ? [] : keys.flatMap((it) => byKey.get(it) ?? []);
    const transitions =
      places === undefined
        ? arrows.flatMap((it) => it.transitions)
        : (JSON.parse(places) as unknown[][]).flatMap((it) => byPlace.get(it.join()) ?? []);
    const starts = arrows.length === 0 ? owners : arrows.map((it) => it.from);
    return { element, from: starts, arrows, transitions };
  });
}
