/**
 * Lays out a multi-server store as a table, with a row (band) per server and a column per group.
 * The nodes in a row fail together, and the nodes in a column form one Raft group.
 */
import type { Rect, Size } from '../../charts/geometry.js';
import { groupsOf } from '../model/groups.js';
import type { Servers } from '../model/servers.js';
import {
  areFree,
  type Band,
  boxOf,
  type ClusterLayout,
  GAP,
  ISLAND,
  type Island,
  type Place,
  rowIn,
  STYLES,
  type Style,
} from './cluster-layout.js';

/** The width at the left of a band for the server's name and its Redis front end. */
const HEAD = { min: 78, padding: 10, shareMax: 0.36 } as const;
/** The average width of a character in a server's name. */
export const LETTER_WIDTH = 7.5;
const BAND = { heightMax: 130, gap: 4 } as const;
const PORT = { x: 38, radius: 10 } as const;
const SWAY_MAX = 45;

interface Cell extends Rect {
  readonly names: readonly string[];
  /** -1 or 1: the side to which a lone node is shifted, so that links do not overlap. */
  readonly side: number;
}

export function layoutServers(
  { actors, endpoints }: Readonly<Record<'actors' | 'endpoints', readonly string[]>>,
  servers: Pick<Servers, 'names' | 'serverOf'>,
  room: Size,
): ClusterLayout {
  const groups = groupsOf(actors);
  const longest = Math.max(...servers.names.map(({ length }) => length));
  const wanted = Math.max(HEAD.min, Math.ceil(longest * LETTER_WIDTH) + HEAD.padding);
  const left = GAP + Math.min(wanted, HEAD.shareMax * room.width);
  const column = (room.width - left - GAP) / groups.size;
  const frame = ISLAND.head + BAND.gap + ISLAND.foot;
  const row = Math.min(BAND.heightMax, (room.height - GAP - frame) / servers.names.length);
  const height = frame + row * servers.names.length;
  const y = (room.height - height + GAP) / 2 - 1;
  const islands = [...groups].map(([prefix, names], at): Island => {
    return { prefix, names, x: left + at * column, y, width: column - GAP, height };
  });
  const bands = servers.names.map((server, at): Band => {
    const top = y + ISLAND.head + BAND.gap + at * row;
    return { server, x: GAP, y: top, width: room.width - 2 * GAP, height: row - BAND.gap };
  });
  const cells = bands.flatMap((band, at) =>
    islands.map(({ x, width, names: all }): Cell => {
      const names = all.filter((name) => servers.serverOf(name) === band.server);
      return { ...band, x, width, names, side: at % 2 === 0 ? -1 : 1 };
    }),
  );
  const fits = (style: Style) => cells.every((cell) => areFree(placeIn(cell, style), cell));
  const style = STYLES.find(fits) ?? (STYLES.at(-1) as Style);
  const places = new Map<string, Place>();
  for (const cell of cells) {
    const found = placeIn(cell, style);
    for (const [at, name] of cell.names.entries()) places.set(name, found[at] as Place);
  }
  for (const name of endpoints) {
    const band = bands.find(({ server }) => server === servers.serverOf(name));
    if (band === undefined) continue;
    const bottom = band.y + band.height - PORT.radius - BAND.gap;
    places.set(name, { x: band.x + PORT.x, y: bottom, radius: PORT.radius, lines: 1 });
  }
  return { ...room, places, islands, bands };
}

function placeIn(cell: Cell, style: Style): readonly Place[] {
  const places = rowIn(cell, cell.names.length, style);
  if (places.length !== 1) return places;
  return places.map((place) => {
    const sway = Math.min(SWAY_MAX, Math.max(0, (cell.width - boxOf(place).width - GAP) / 2));
    return { ...place, x: place.x + cell.side * sway };
  });
}
