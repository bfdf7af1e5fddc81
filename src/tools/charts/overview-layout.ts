/** Computes the positions of everything in an overview. */
import type { Point, Rect, Size } from './geometry.js';
import { extentOf, layoutOnGrid } from './grid-layout.js';
import { groupsOf } from './groups.js';
import { checkStateCount } from './limits.js';
import type { Overview, OverviewArrow, OverviewState } from './overview.js';
import {
  BADGES,
  type Drawing,
  headingOf,
  loneRootOf,
  markerNodeOf,
  markerPhraseOf,
  nodeOf,
  type Phrase,
  type PlacedNode,
  phraseOf,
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
  /** The markers at which the arrows of shared transitions start. */
  readonly markers?: readonly (Phrase & Point)[];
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
 * Computes the layout of an overview, which `overviewSvg` can then draw. Rejects with `INPUT` if
 * the overview has more than 500 states.
 *
 * @example
 * const layout = await layoutOverview(overviewOf(model));
 * console.log(layout.width, layout.height);
 */
export async function layoutOverview(
  overview: Overview,
  { badges = false, size = PANE }: OverviewLayoutOptions = {},
): Promise<OverviewLayout> {
  checkStateCount(overview.name, overview.states.length);
  const { drawn, chips } = partsOf(overview);
  const space = badges === true ? BADGES : badges || undefined;
  const nodes = drawn.map((state) => {
    const isFrame = drawn.some(({ parent }) => parent === state.path && parent !== '');
    return nodeOf(state, isFrame, space);
  });
  const chipsHeight = chips.length === 0 ? 0 : CHIP_HEIGHT + CHIP_GAP;
  const pane = { width: size.width - 2 * MARGIN, height: size.height - 2 * MARGIN - chipsHeight };
  const names = new StateNames(overview.name, overview.states);
  const { markers, arrows: merged } = mergeShared(overview.arrows, names);
  const sharedBy = new Map<string, { readonly sharedBy: string }>();
  const arrows = merged.map((arrow) => {
    const marker = markers.get(arrow.from);
    if (marker === undefined) return arrow;
    sharedBy.set(sharedIdOf(arrow), { sharedBy: marker.text });
    return { ...arrow, id: sharedIdOf(arrow) };
  });
  nodes.push(...[...markers.values()].map(markerNodeOf));
  const drawing = layoutOnGrid(nodes, arrows, pane) ?? overviewInRows(nodes, arrows, pane, names);
  const extent = extentOf(drawing);
  const placedChips = placeChips(chips, extent);
  const all = extentOf({ ...drawing, states: [...drawing.states, ...placedChips] });
  return {
    overview,
    ...drawing,
    states: drawing.states.slice(0, drawn.length).map((node) => withBadges(node, space)),
    arrows: drawing.arrows.map((it) => ({ ...it, ...sharedBy.get(it.id) })),
    markers: drawing.states.slice(drawn.length).map(({ path, x, y, width, height }) => {
      return { ...markerPhraseOf(markers.get(path)?.text ?? ''), x, y, width, height };
    }),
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
  const groups = groupsOf(overview.arrows, (it) => (drawn.has(it.id) ? it.id : sharedIdOf(it)));
  return arrows.map(({ id }) => groups.get(id) as [OverviewArrow]);
}

/** Separates the collapsed regions from the rest. A single remaining region needs no frame. */
function partsOf(overview: Overview): Record<'drawn' | 'chips', readonly OverviewState[]> {
  const { states, arrows } = overview;
  if (states.length === 0) return { drawn: [loneRootOf(overview)], chips: [] };
  const regions = states.filter(({ parent, isRegion }) => parent === '' && isRegion);
  const ends = new Set(arrows.map(({ from }) => from).concat(arrows.map(({ to }) => to)));
  const unlinked = regions.filter(({ path }) => !ends.has(path));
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
    const width = phraseOf(headingOf(state), Infinity).width + 8;
    if (x > above.x && x + width > above.x + Math.max(above.width, PANE.width / 2)) {
      [x, y] = [above.x, y + CHIP_HEIGHT + CHIP_GAP];
    }
    const chip = { path: state.path, isFrame: false, x, y, width, height: CHIP_HEIGHT };
    x += width + CHIP_GAP / 2;
    return chip;
  });
}

function withBadges(node: PlacedNode, space: Size | undefined): PlacedNode {
  if (node.isFrame || space === undefined) return node;
  const x = node.x + (node.width - space.width) / 2;
  return { ...node, badges: { x, y: node.y + node.height - space.height - 6, ...space } };
}
