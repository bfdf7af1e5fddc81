/**
 * Lays out the cluster view in real pixels, so that text has the same size on every screen. The
 * nodes of a group form a ring. With several groups, as in a sharded store, each group gets its own
 * frame, called an island.
 */
import type { Point, Rect, Size } from '../../charts/geometry.js';
import { groupsOf } from '../model/groups.js';

export interface Place {
  readonly x: number;
  readonly y: number;
  readonly radius: number;
  /** The number of label lines below the node. */
  readonly lines: 0 | 1 | 2;
  /** Puts the label to the right of the node instead. */
  readonly hasSideLabel?: boolean;
  /** The size of the card, for an actor of a user's system. */
  readonly card?: Size;
  /** The point at which the links of a card end. Other links end at the centre. */
  readonly port?: Point;
}

export interface Island extends Rect {
  /** The name prefix of the group's nodes. */
  readonly prefix: string;
  readonly names: readonly string[];
}

export interface ClusterLayout extends Size {
  /** The positions of nodes and clients, by name. */
  readonly places: ReadonlyMap<string, Place>;
  /** Empty if all nodes form a single ring. */
  readonly islands: readonly Island[];
}

type Style = Pick<Place, 'radius' | 'lines'>;

/** Node styles from largest to smallest. The layout uses the first that fits without overlap. */
const STYLES: readonly Style[] = [
  { radius: 35, lines: 2 },
  { radius: 30, lines: 2 },
  { radius: 25, lines: 2 },
  { radius: 25, lines: 1 },
  { radius: 20, lines: 1 },
  { radius: 16, lines: 1 },
  // These have no label. The user clicks a node for details.
  { radius: 20, lines: 0 },
  { radius: 16, lines: 0 },
  { radius: 14, lines: 0 },
  { radius: 12, lines: 0 },
];
/**
 * The space around a node for its election timer and selection ring, indexed by the number of label
 * lines.
 */
const RINGS = { 0: 6, 1: 11, 2: 11 } as const;
const LABEL = {
  0: { width: 0, height: 0 },
  1: { width: 84, height: 17 },
  2: { width: 104, height: 32 },
} as const;
const GAP = 8;
export const ISLAND = { widthMax: 400, heightMax: 250, head: 22, foot: 33 } as const;
const CLIENTS = { width: 74, radius: 14, spacingMin: 30 } as const;

const LIVE_CLIENTS: Place = { x: 62, y: 28, radius: 22, lines: 2 };

/** Returns the bounding box of a node and its label. */
export function boxOf({ x, y, radius, lines }: Place): Rect {
  const { width, height } = LABEL[lines];
  const reach = radius + RINGS[lines];
  const wide = Math.max(2 * reach, width);
  return { x: x - wide / 2, y: y - reach, width: wide, height: 2 * reach + height };
}

export function layoutCluster(
  actors: readonly string[],
  clients: readonly string[],
  size: Size,
  groups = groupsOf(actors),
): ClusterLayout {
  const left = clients.length === 0 ? GAP : CLIENTS.width;
  const isIslands = [...groups.values()].filter((names) => names.length > 1).length > 1;
  const area = { x: left, y: 2, width: size.width - left - GAP, height: size.height - 2 };
  const islands = isIslands ? islandsIn(groups, area) : [];
  const places = new Map<string, Place>();
  const rings = isIslands
    ? islands.map((it) => ({ ...it, ...innerOf(it) }))
    : [{ ...area, names: actors }];
  const { arrange, style } = lookFor(isIslands ? [...groups.values()] : [actors], rings[0] ?? area);
  for (const ring of rings) {
    const found = arrange(ring, ring.names.length, style);
    for (const [at, name] of ring.names.entries()) places.set(name, found[at] as Place);
  }
  // Clients that would hide each other's names share one place.
  const isCrowded = size.height / (clients.length + 1) < CLIENTS.spacingMin;
  for (const [at, name] of clients.entries()) {
    const y = isCrowded ? size.height / 2 : (size.height * (at + 1)) / (clients.length + 1);
    places.set(name, { x: CLIENTS.width / 2, y, radius: CLIENTS.radius, lines: 1 });
  }
  return { width: size.width, height: size.height, places, islands };
}

/** Lays out one group on threads. Its clients are one box in the top left corner. */
export function layoutLiveGroup(
  actors: readonly string[],
  clients: string,
  size: Size,
): ClusterLayout {
  // A triangle has free upper corners: for the clients, and for a label that bands would cross.
  const top = actors.length === 3 ? actors[0] : undefined;
  const layout = layoutCluster(actors, top ? [] : [clients], size, new Map([['', actors]]));
  const places = new Map(layout.places).set(clients, LIVE_CLIENTS);
  if (top) places.set(top, { ...(places.get(top) as Place), hasSideLabel: true });
  return { ...layout, places };
}

/** A node style together with an arrangement (ring or row). */
interface Look {
  readonly style: Style;
  readonly arrange: typeof ringIn;
}

/** Rings come first. A row makes links overlap, so it is used only if no ring fits. */
const LOOKS: readonly Look[] = [ringIn, rowIn].flatMap((arrange) =>
  STYLES.map((style) => ({ style, arrange })),
);

/** Picks one look for all groups, so that they appear alike. */
function lookFor(groups: readonly (readonly string[])[], area: Rect): Look {
  return LOOKS[rankIn(groups, area)] ?? (LOOKS[STYLES.length - 1] as Look);
}

/** Returns the index of the first look that fits, or `LOOKS.length` if none does. */
function rankIn(groups: readonly (readonly string[])[], area: Rect): number {
  const fits = ({ arrange, style }: Look) =>
    groups.every((names) => areFree(arrange(area, names.length, style), area));
  const found = LOOKS.findIndex(fits);
  return found < 0 ? LOOKS.length : found;
}

function areFree(places: readonly Place[], area: Rect): boolean {
  const boxes = places.map(boxOf);
  return boxes.every((box, at) => {
    return isWithin(box, area) && !boxes.slice(at + 1).some((other) => areTouching(box, other));
  });
}

function ringIn(area: Rect, count: number, style: Style): readonly Place[] {
  const box = boxOf({ x: 0, y: 0, ...style });
  const angles = Array.from({ length: count }, (_, at) => (2 * Math.PI * at) / count - Math.PI / 2);
  const lowest = Math.max(...angles.map(Math.sin));
  const widest = Math.max(0.01, ...angles.map(Math.cos));
  const isAlone = count === 1;
  const radiusY = isAlone ? 0 : (area.height - box.height) / (1 + lowest);
  // Limit the width, because links overlap in a ring that is too flat.
  const flattest = 1.7 * radiusY + 40;
  const radiusX = isAlone ? 0 : Math.min(flattest, (area.width - box.width) / 2 / widest);
  const middle = {
    x: area.x + area.width / 2,
    y: area.y - box.y + (isAlone ? (area.height - box.height) / 2 : radiusY),
  };
  return angles.map((angle) => ({
    x: middle.x + radiusX * Math.cos(angle),
    y: middle.y + radiusY * Math.sin(angle),
    ...style,
  }));
}

function rowIn(area: Rect, count: number, style: Style): readonly Place[] {
  const box = boxOf({ x: 0, y: 0, ...style });
  const step = area.width / count;
  const y = area.y - box.y + Math.max(0, area.height - box.height) / 2;
  return Array.from({ length: count }, (_, at) => ({
    x: area.x + step * (at + 0.5),
    y,
    ...style,
  }));
}

/** Arranges the islands in a grid, with the column count that allows the largest nodes. */
function islandsIn(groups: ReadonlyMap<string, readonly string[]>, area: Rect): readonly Island[] {
  const all = Array.from({ length: groups.size }, (_, at) => gridOf(groups, area, at + 1));
  const sizeOf = (islands: readonly Island[]): number => {
    const inner = innerOf(islands[0] as Island);
    // Break ties in favour of islands that are neither very flat nor very narrow.
    return (
      -rankIn([...groups.values()], inner) + Math.min(inner.width / 1.6, inner.height) / 10_000
    );
  };
  return all.reduce((best, it) => (sizeOf(it) > sizeOf(best) ? it : best));
}

function gridOf(
  groups: ReadonlyMap<string, readonly string[]>,
  area: Rect,
  columns: number,
): readonly Island[] {
  const rows = Math.ceil(groups.size / columns);
  const width = Math.min(ISLAND.widthMax, (area.width + GAP) / columns - GAP);
  const height = Math.min(ISLAND.heightMax, (area.height - GAP) / rows - GAP);
  const left = area.x + (area.width - columns * (width + GAP) + GAP) / 2;
  const top = area.y + (area.height - rows * (height + GAP) + GAP) / 2;
  return [...groups].map(([prefix, names], at) => ({
    prefix,
    names,
    x: left + (at % columns) * (width + GAP),
    y: top + Math.floor(at / columns) * (height + GAP),
    width,
    height,
  }));
}

/** Returns the area for nodes, between the island's title and its shards. */
function innerOf({ x, y, width, height }: Island): Rect {
  const { head, foot } = ISLAND;
  return { x: x + 3, y: y + head, width: width - 6, height: height - head - foot };
}

function isWithin(box: Rect, area: Rect): boolean {
  const isWide = box.x >= area.x - 1 && box.x + box.width <= area.x + area.width + 1;
  return isWide && box.y >= area.y - 1 && box.y + box.height <= area.y + area.height + 1;
}

export function areTouching(a: Rect, b: Rect): boolean {
  const isApartHorizontally = a.x + a.width <= b.x + 0.5 || b.x + b.width <= a.x + 0.5;
  return !isApartHorizontally && a.y + a.height > b.y + 0.5 && b.y + b.height > a.y + 0.5;
}
