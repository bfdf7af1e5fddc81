/** Computes the positions of everything in an overview. */
import type { Point, Rect, Size } from './geometry.js';
import { extentOf, layoutOnGrid } from './grid-layout.js';
import { layoutInLayers } from './layered-layout.js';
import type { Overview, OverviewState } from './overview.js';
import {
  BADGES,
  type Drawing,
  headingOf,
  loneRootOf,
  nodeOf,
  type PlacedNode,
  phraseOf,
} from './overview-boxes.js';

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
}

export interface OverviewLayoutOptions {
  /** Reserves space in each state for badges: this size, or enough for seven if true. */
  readonly badges?: boolean | Size;
  /** The size that the drawing should fit. Default: 640×380. */
  readonly size?: Size;
}

/** The size that the layout aims for. It is that of the visualizer's chart pane. */
const PANE: Size = { width: 640, height: 380 };
const MARGIN = 10;
const CHIP_HEIGHT = 22;
const CHIP_GAP = 10;

/**
 * Computes the layout of an overview, which `overviewSvg` can then draw.
 *
 * @example
 * const layout = await layoutOverview(overviewOf(model));
 * console.log(layout.width, layout.height);
 */
export async function layoutOverview(
  overview: Overview,
  { badges = false, size = PANE }: OverviewLayoutOptions = {},
): Promise<OverviewLayout> {
  const { drawn, chips } = partsOf(overview);
  const space = badges === true ? BADGES : badges || undefined;
  const nodes = drawn.map((state) => {
    const isFrame = drawn.some(({ parent }) => parent === state.path && parent !== '');
    return nodeOf(state, isFrame, space);
  });
  const chipsHeight = chips.length === 0 ? 0 : CHIP_HEIGHT + CHIP_GAP;
  const pane = { width: size.width - 2 * MARGIN, height: size.height - 2 * MARGIN - chipsHeight };
  const { arrows } = overview;
  const drawing = layoutOnGrid(nodes, arrows, pane) ?? (await layoutInLayers(nodes, arrows));
  const extent = extentOf(drawing);
  const placedChips = placeChips(chips, extent);
  const all = extentOf({ ...drawing, states: [...drawing.states, ...placedChips] });
  return {
    overview,
    ...drawing,
    states: drawing.states.map((node) => withBadges(node, space)),
    chips: placedChips,
    origin: { x: Math.floor(all.x) - MARGIN, y: Math.floor(all.y) - MARGIN },
    width: Math.ceil(all.width) + 2 * MARGIN,
    height: Math.ceil(all.height) + 2 * MARGIN,
  };
}

/** Separates the collapsed regions from the rest. A single remaining region needs no frame. */
function partsOf(overview: Overview): Record<'drawn' | 'chips', readonly OverviewState[]> {
  const { states, arrows } = overview;
  if (states.length === 0) return { drawn: [loneRootOf(overview)], chips: [] };
  const regions = states.filter(({ parent, isRegion }) => parent === '' && isRegion);
  const unlinked = regions.filter(({ path }) => {
    return !arrows.some(({ from, to }) => from === path || to === path);
  });
  const chips = unlinked.filter(({ isCollapsed }) => isCollapsed);
  if (chips.length === regions.length) return { drawn: states, chips: [] };
  const isAlone = chips.length > 0 && regions.length === chips.length + 1;
  const bare = unlinked.filter(({ path, notes }) => {
    return isAlone && notes.length === 0 && states.some(({ parent }) => parent === path);
  });
  return { drawn: states.filter((it) => !chips.includes(it) && !bare.includes(it)), chips };
}

function placeChips(chips: readonly OverviewState[], above: Rect): PlacedNode[] {
  let [x, y] = [above.x, above.y + above.height + CHIP_GAP];
  return chips.map((state) => {
    const width = phraseOf(headingOf(state), Infinity).width + 14;
    if (x > above.x && x + width > above.x + Math.max(above.width, PANE.width / 2)) {
      [x, y] = [above.x, y + CHIP_HEIGHT + CHIP_GAP];
    }
    const chip = { path: state.path, isFrame: false, x, y, width, height: CHIP_HEIGHT };
    x += width + CHIP_GAP;
    return chip;
  });
}

function withBadges(node: PlacedNode, space: Size | undefined): PlacedNode {
  if (node.isFrame || space === undefined) return node;
  const x = node.x + (node.width - space.width) / 2;
  return { ...node, badges: { x, y: node.y + node.height - space.height - 6, ...space } };
}
