/** Computes the positions of everything in an overview. */

import { BOOLEAN, checkCallOptions } from '../../runtime/support/misspelt.js';
import { eventListOf, FOLDING, placeEvents } from './event-list.js';
import { boundsOf, type Point, type Rect, type Size } from './geometry.js';
import { extentOf, layoutOnGrid } from './grid-layout.js';
import { checkStateCount } from './limits.js';
import type { Overview, OverviewArrow } from './overview.js';
import {
  BADGES,
  type Drawing,
  type EventRow,
  headingOf,
  type Node,
  nodeOf,
  type PlacedNode,
  phraseOf,
  rootOf,
} from './overview-boxes.js';
import { overviewInRows } from './overview-rows.js';
import { mergeShared, sharedIdOf } from './shared.js';
import { StateNames } from './state-names.js';

/**
 * An overview with positions in pixels, as plain data.
 *
 * @example
 * const layout: OverviewLayout = await layoutOverview(overviewOf(model));
 */
export interface OverviewLayout extends Drawing, Size {
  readonly overview: Overview;
  /** The position of the top left corner. */
  readonly origin: Point;
  /** The collapsed regions of the root, which are drawn in a row under the other states. */
  readonly chips: readonly PlacedNode[];
  /** The rows of all event lists. */
  readonly events?: readonly (EventRow & Point)[];
}

export interface OverviewLayoutOptions {
  /**
   * Reserves space in each state for badges: this size, or enough for seven if true. To make that
   * space, even short event lists are folded.
   */
  readonly badges?: boolean | Size;
  /** Folds even short event lists. The default is true with `badges`. */
  readonly foldEvents?: boolean;
  /** The paths of the states that `foldEvents` does not apply to. */
  readonly keepEvents?: readonly string[];
  /** The size that the drawing should fit. Default: 640×380. */
  readonly size?: Size;
}

/** The size that the layout aims for. It is that of the visualizer's chart pane. */
const PANE: Size = { width: 640, height: 380 };
const MARGIN = 10;
const CHIP_HEIGHT = 22;
const CHIP_GAP = 10;
/** The footer wraps at this width, unless the drawing is wider. */
const FOOTER_WIDTH = 392;
/** A layout for a window aims for this width, and is then scaled. More width only adds gaps. */
const WINDOW_WIDTH = 760;
/** The factors by which a layout for a window tries to be wider, and the gain that it must give. */
const STRETCHES = [1.5, 2.5, 4, 0.7];
const STRETCH_GAIN_MIN = 1.06;
/** A larger chart is laid out only once, because each layout is slow. */
const STRETCHED_STATES_MAX = 120;

/**
 * Computes the layout of an overview, which `overviewSvg` can then draw. Rejects with `INPUT` if
 * the overview has more than 500 states.
 *
 * @example
 * const layout = await layoutOverview(overviewOf(model));
 * console.log(layout.width, layout.height);
 */
export async function layoutOverview(
  overview: Overview,
  options: OverviewLayoutOptions = {},
): Promise<OverviewLayout> {
  const rules = { badges: 0, foldEvents: BOOLEAN, keepEvents: 0, size: 0 };
  checkCallOptions('layoutOverview', options, rules);
  return layoutWith(overview, options);
}

/**
 * Returns the layout that can be drawn largest in a window. Each frame is shaped on its own, so
 * nested frames often give a tall drawing unless the layout aims for a wider one.
 */
export function layoutForWindow(
  overview: Overview,
  window: Size,
  options: OverviewLayoutOptions = {},
): OverviewLayout {
  const size = { width: WINDOW_WIDTH, height: (WINDOW_WIDTH * window.height) / window.width };
  const scaleOf = ({ width, height }: Size): number =>
    Math.min(window.width / width, window.height / height);
  // A grid leaves large gaps between parallel regions.
  const regions = overview.states.filter((it) => it.isRegion && !it.isCollapsed);
  let best = layoutWith(overview, { ...options, size }, regions.length > 1 ? 1 : undefined);
  for (const stretch of overview.states.length > STRETCHED_STATES_MAX ? [] : STRETCHES) {
    if (scaleOf(best) >= 1) break;
    const other = layoutWith(overview, { ...options, size }, stretch);
    if (scaleOf(other) > STRETCH_GAIN_MIN * scaleOf(best)) best = other;
  }
  return best;
}

/** With a `stretch`, the states are always laid out in rows. */
function layoutWith(
  overview: Overview,
  options: OverviewLayoutOptions,
  stretch?: number,
): OverviewLayout {
  const { badges = false, foldEvents = badges !== false, keepEvents, size = PANE } = options;
  checkStateCount(overview.name, overview.states.length);
  const space = badges === true ? BADGES : badges || undefined;
  const names = new StateNames(overview.name, overview.states);
  const arrows = mergeShared(overview.arrows, names).map((it) => {
    return it.shared || it.inheritedFrom !== undefined ? { ...it, id: sharedIdOf(it) } : it;
  });
  const parents = new Set(overview.states.map(({ parent }) => parent));
  const nodes = [rootOf(overview), ...overview.states].map((state) => {
    const isFolded = foldEvents && !keepEvents?.includes(state.path);
    const list = eventListOf(state, isFolded ? FOLDING.compact : FOLDING.normal);
    return nodeOf({ state, isFrame: parents.has(state.path), ...list }, space);
  });
  const { drawn, chips, folds } = partsOf(nodes, arrows);
  const footerHeight = chips.length + folds.length === 0 ? 0 : CHIP_HEIGHT + CHIP_GAP;
  const pane = { width: size.width - 2 * MARGIN, height: size.height - 2 * MARGIN - footerHeight };
  const onGrid = stretch === undefined ? layoutOnGrid(drawn, arrows, pane) : undefined;
  const drawing = onGrid ?? overviewInRows(drawn, arrows, { ...pane, stretch }, names);
  const place = footerUnder(extentOf(drawing));
  const placedChips = chips.map(place);
  const events = drawn.flatMap((node, at) => placeEvents(node, drawing.states[at] as Rect));
  events.push(...folds.map(place));
  const all = boundsOf([extentOf(drawing), ...placedChips, ...events]);
  return {
    overview,
    ...drawing,
    states: drawing.states.map((node) => withBadges(node, space)),
    events,
    chips: placedChips,
    origin: { x: Math.floor(all.x) - MARGIN, y: Math.floor(all.y) - MARGIN },
    width: Math.ceil(all.width) + 2 * MARGIN,
    height: Math.ceil(all.height) + 2 * MARGIN,
  };
}

/** Returns, for each arrow of a layout, the overview's arrows that it stands for. */
export function arrowsDrawn({
  overview,
  arrows,
}: OverviewLayout): [OverviewArrow, ...OverviewArrow[]][] {
  const drawn = new Set(arrows.map(({ id }) => id));
  const groups = Map.groupBy(overview.arrows, (it) => (drawn.has(it.id) ? it.id : sharedIdOf(it)));
  return arrows.map(({ id }) => groups.get(id) as [OverviewArrow]);
}

/**
 * Separates the root's collapsed regions from the rest. The root and a single remaining region get
 * a frame only if it has arrows or text. Without a frame, their count of events goes in the footer.
 */
function partsOf(
  nodes: readonly Node[],
  arrows: readonly OverviewArrow[],
): { readonly drawn: Node[]; readonly chips: Chip[]; readonly folds: EventRow[] } {
  const ends = new Set(arrows.flatMap(({ from, to }) => [from, to]));
  const regions = nodes.filter(({ state }) => state.parent === '' && state.isRegion);
  const collapsed = regions.filter(({ state }) => state.isCollapsed && !ends.has(state.path));
  const chips = collapsed.length === regions.length ? [] : collapsed;
  const isAlone = regions.length === chips.length + 1;
  const bare = [nodes[0] as Node, ...(isAlone ? regions : [])].filter((it) => {
    const hasText = it.state.notes.length > 0 || it.events.length > 0;
    return it.isFrame && !hasText && !ends.has(it.state.path);
  });
  const folds = bare.flatMap(({ state, counter }) => {
    return counter ? { ...counter, ...phraseOf(`${state.key} ${counter.lines[0]}`, Infinity) } : [];
  });
  return {
    drawn: nodes.filter((it) => !chips.includes(it) && !bare.includes(it)),
    chips: chips.map(chipOf),
    folds,
  };
}

type Chip = Omit<PlacedNode, keyof Point>;

function chipOf({ state }: Node): Chip {
  const width = phraseOf(headingOf(state), Infinity).width + 4;
  return { path: state.path, isFrame: false, width, height: CHIP_HEIGHT };
}

/** Returns a function that places one item after another, in rows under a drawing. */
function footerUnder(above: Rect): <T extends Size>(item: T) => T & Point {
  let [x, y] = [above.x, above.y + above.height + CHIP_GAP];
  return (item) => {
    if (x > above.x && x + item.width > above.x + Math.max(above.width, FOOTER_WIDTH)) {
      [x, y] = [above.x, y + CHIP_HEIGHT + CHIP_GAP / 2];
    }
    const placed = { ...item, x, y: y + (CHIP_HEIGHT - item.height) / 2 };
    x += item.width + CHIP_GAP / 2;
    return placed;
  };
}

function withBadges(node: PlacedNode, space: Size | undefined): PlacedNode {
  if (node.isFrame || space === undefined) return node;
  const x = node.x + (node.width - space.width) / 2;
  return { ...node, badges: { x, y: node.y + node.height - space.height - 6, ...space } };
}
