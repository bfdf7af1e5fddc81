/**
 * Lays out a small overview on a grid, with curved arrows. A layered layout puts a cycle of states
 * in one long row, whereas a grid can fold the cycle into a landscape pane.
 */

import { isInside } from '../../runtime/chart-model/paths.js';
import { boundsOf, inflated, isTooWide, type Point, type Rect, type Size } from './geometry.js';
import { DEFECT, routeArrows, startOf } from './grid-arrows.js';
import { type Assignment, type Cells, searchCells } from './grid-cells.js';
import type { OverviewArrow } from './overview.js';
import {
  type Drawing,
  FRAME_PADDING,
  type Node,
  type PlacedNode,
  phraseOf,
} from './overview-boxes.js';
import type { Merged } from './shared.js';

/** The search is too slow for larger overviews, and rarely finds a drawing without defects. */
const STATES_MAX = 16;
const FRAMES_MAX = 3;
const ARROWS_MAX = 26;
/** The number of arrows beyond one for each state. More arrows cross too often. */
const EXTRA_ARROWS_MAX = 13;
const ASSIGNMENTS_MAX = 12;
/** Converts the cost of an assignment to the unit of the routing cost. */
const CELL_COST = 25;
/** The best few drawings get this many rerouting attempts for each arrow. */
const FINALISTS = 3;
const RETRIES_PER_ARROW = 4;
/** Rerouting is slow, and rarely repairs a drawing with more defects. */
const REPAIRABLE_COST = 6 * DEFECT;
/** The smallest and largest useful gaps between columns and between rows. */
const GAP = { xMin: 84, xMax: 270, yMin: 62, yMax: 150 };
/** If text is hidden, the gaps grow by these factors. */
const SPREADS = [1, 1.35, 1.8];

/** Returns the best drawing for a pane, or undefined if the search finds no good one. */
export function layoutOnGrid(
  nodes: readonly Node[],
  arrows: readonly Merged<OverviewArrow>[],
  pane: Size,
): Drawing | undefined {
  if (needsRows(nodes, arrows)) return undefined;
  const leaves = nodes.filter(({ isFrame }) => !isFrame);
  if (leaves.length > STATES_MAX || arrows.length > ARROWS_MAX) return undefined;
  if (nodes.length - leaves.length > FRAMES_MAX) return undefined;
  if (arrows.length - leaves.length > EXTRA_ARROWS_MAX) return undefined;
  const assignments = searchCells(nodes, arrows, pane.height > pane.width).slice(
    0,
    ASSIGNMENTS_MAX,
  );
  const word = Math.max(0, ...arrows.map(({ phrase }) => phraseOf(phrase, 0).width));
  // Leave space for the loops that stick out above and below the states.
  const loops = Math.min(2, arrows.filter(({ from, to }) => from === to).length);
  for (const spread of SPREADS) {
    const attempt = ({ cells, cost }: Assignment, retries: number) => {
      const tight = boundsOf(placeNodes(nodes, cells, { x: 0, y: 0 }));
      const last = boundsOf(cells);
      const x = (pane.width - 30 - tight.width) / Math.max(1, last.width);
      const y = (pane.height - 24 - 44 * loops - tight.height) / Math.max(1, last.height);
      const gap = {
        x: Math.round(spread * Math.max(GAP.xMin, word + 12, Math.min(x, GAP.xMax))),
        y: Math.round(spread * Math.max(GAP.yMin, Math.min(y, GAP.yMax))),
      };
      const drawn = draw(nodes, arrows, placeNodes(nodes, cells, gap), { pane, retries });
      const total = drawn.cost + CELL_COST * cost + sizeCost(extentOf(drawn.drawing), pane);
      return { cells, cost, total, drawing: drawn.cost < DEFECT ? drawn.drawing : undefined };
    };
    const finalists = assignments
      .map((it) => attempt(it, 0))
      .sort((a, b) => a.total - b.total)
      .slice(0, FINALISTS)
      .filter(({ total }) => total < REPAIRABLE_COST)
      .map((it) => attempt(it, RETRIES_PER_ARROW * arrows.length))
      .sort((a, b) => a.total - b.total);
    const best = finalists.find(({ drawing }) => drawing !== undefined);
    if (best?.drawing) return isTooWide(extentOf(best.drawing)) ? undefined : best.drawing;
  }
  return undefined;
}

/** Only rows can draw inward or shared arrows, and make two regions look alike. */
function needsRows(nodes: readonly Node[], arrows: readonly Merged<OverviewArrow>[]): boolean {
  const regionSizes = nodes
    .filter(({ state, isFrame }) => state.isRegion && isFrame)
    .map((region) => nodes.filter(({ state }) => isInside(state.path, region.state.path)).length);
  return (
    new Set(regionSizes).size < regionSizes.length ||
    arrows.some(({ from, to, shared }) => shared !== undefined || isInside(to, from))
  );
}

/** Returns the rectangle around everything in a drawing. */
export function extentOf({ states, arrows, starts }: Drawing): Rect {
  return boundsOf([
    ...states,
    ...arrows.flatMap(({ points, label }) => [...points, label]),
    ...starts.map(({ from }) => inflated(boundsOf([from]), 4)),
  ]);
}

function sizeCost({ width, height }: Size, pane: Size): number {
  const excess = Math.max(1, width / pane.width, height / pane.height) - 1;
  return 1500 * excess + (height > width && pane.width > pane.height ? 500 : 0);
}

function draw(
  nodes: readonly Node[],
  arrows: readonly OverviewArrow[],
  states: readonly PlacedNode[],
  { pane, retries }: { readonly pane: Size; readonly retries: number },
): { readonly drawing: Drawing; readonly cost: number } {
  const starts = states.filter((_, at) => nodes[at]?.state.isInitial).map(startOf);
  const headings = nodes.flatMap(({ isFrame, width, height }, at) => {
    const { x, y } = states[at] as PlacedNode;
    return isFrame ? [{ x: x + 4, y: y + 4, width: width - 8, height: height - 6 }] : [];
  });
  const dots = starts.map(({ from, to }) => inflated(boundsOf([from, to]), 5));
  const bounds = boundsOf(states);
  const [x, y] = [pane.width - bounds.width, pane.height - bounds.height].map((spare) => {
    return Math.max(8, spare / 2);
  }) as [number, number];
  const area = {
    x: bounds.x - x,
    y: bounds.y - y,
    width: bounds.width + 2 * x,
    height: bounds.height + 2 * y,
  };
  const routed = routeArrows(arrows, { states, reserved: [...headings, ...dots], area }, retries);
  return { drawing: { states, arrows: routed.arrows, starts }, cost: routed.cost };
}

/** Converts cells to pixels. The gaps are measured between the outermost frames. */
function placeNodes(nodes: readonly Node[], cells: Cells, gap: Point): PlacedNode[] {
  const leaves = nodes.filter(({ isFrame }) => !isFrame);
  const cellOf = (leaf: Node): Point => cells[leaves.indexOf(leaf)] as Point;
  const inside = (frame: Node): Node[] => {
    return leaves.filter(({ state }) => isInside(state.path, frame.state.path));
  };
  const slots = leaves.map((leaf) => {
    const { x, y } = cellOf(leaf);
    const { width, height } = leaf;
    const slot = { x, y, width, height, left: 0, top: 0, right: 0, end: 0 };
    for (const frame of nodes.filter((it) => inside(it).includes(leaf))) {
      const span = boundsOf(inside(frame).map(cellOf));
      const { left, top } = paddingOf(frame);
      if (x === span.x) slot.left += left;
      if (y === span.y) slot.top += top;
      if (x === span.x + span.width) slot.right += FRAME_PADDING;
      if (y === span.y + span.height) slot.end += FRAME_PADDING;
      if (span.width === 0) slot.width = Math.max(slot.width, frame.width - left);
    }
    return slot;
  });
  const columns = tracksOf(
    slots.map((it) => [it.x, it.left, it.width, it.right]),
    gap.x,
  );
  const rows = tracksOf(
    slots.map((it) => [it.y, it.top, it.height, it.end]),
    gap.y,
  );
  const rectOf = (node: Node): Rect => {
    if (!node.isFrame) {
      const [column, row] = [columns[cellOf(node).x], rows[cellOf(node).y]] as [Track, Track];
      const y = row.start + (row.size - node.height) / 2;
      return { x: column.start, y, width: column.size, height: node.height };
    }
    const children = nodes.filter(({ state }) => state.parent === node.state.path);
    const { x, y, width, height } = boundsOf(children.map(rectOf));
    const { left, top } = paddingOf(node);
    const padded = Math.max(node.width, width + left + FRAME_PADDING);
    return { x: x - left, y: y - top, width: padded, height: height + top + FRAME_PADDING };
  };
  return nodes.map((node) => ({ path: node.state.path, isFrame: node.isFrame, ...rectOf(node) }));
}

/** The left and top of a frame also hold its heading and the dot of its initial state. */
function paddingOf({ height }: Node): { readonly left: number; readonly top: number } {
  return { left: FRAME_PADDING + 13, top: height + 12 };
}

/** A column or a row. */
interface Track {
  readonly start: number;
  readonly size: number;
}

type Slot = readonly [index: number, before: number, size: number, after: number];

function tracksOf(slots: readonly Slot[], gap: number): Track[] {
  const tracks: Track[] = [];
  let position = 0;
  for (let index = 0; slots.some(([at]) => at === index); index++) {
    const largest = (field: 1 | 2 | 3): number => {
      return Math.max(...slots.filter(([at]) => at === index).map((it) => it[field]));
    };
    tracks.push({ start: position + largest(1), size: largest(2) });
    position += largest(1) + largest(2) + largest(3) + gap;
  }
  return tracks;
}
