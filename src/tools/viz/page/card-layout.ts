/**
 * Lays out the cards of a user's system around a free middle, through which all links pass. A few
 * cards form a ring. More form a rectangle, which grows beyond the pane's height if it must.
 */
import type { Point, Rect, Size } from '../../charts/geometry.js';
import { areTouching, type ClusterLayout, type Place } from './cluster-layout.js';

const RING_CARDS_MAX = 8;
const MARGIN = 8;
const GAP = 6;
/** The width that stays free between the left and the right cards. */
const MIDDLE = 56;

/** `wanted` is the size that shows every name and state in full. */
export function layoutCards(names: readonly string[], wanted: Size, pane: Size): ClusterLayout {
  const card = { ...wanted, width: Math.min(wanted.width, cardWidthMax(pane)) };
  const span = {
    width: pane.width - card.width - 2 * MARGIN,
    height: pane.height - card.height - 2 * MARGIN,
  };
  const ring = ringOf(names.length, span);
  const boxes = ring.map((it) =>
    rectAround(it, { width: card.width + MIDDLE, height: card.height + GAP }),
  );
  const isFree = boxes.every((box, at) => boxes.slice(at + 1).every((it) => !areTouching(box, it)));
  const isRing = names.length <= RING_CARDS_MAX && isFree;
  const offsets = isRing ? ring : frameOf(names.length, span, card);
  const reach = Math.max(0, ...offsets.map(({ y }) => y));
  const height = Math.max(pane.height, Math.floor(2 * (reach + MARGIN) + card.height));
  const middle = { x: pane.width / 2, y: height / 2 };
  const places = offsets.map((offset, at): [string, Place] => {
    const port = isRing
      ? ringPort(offset, card)
      : framePort(offset, card, { x: span.width / 2, y: reach });
    const [x, y] = [middle.x + offset.x, middle.y + offset.y];
    const place = {
      x,
      y,
      radius: 0,
      lines: 1,
      card,
      port: { x: x + port.x, y: y + port.y },
    } as const;
    return [names[at] as string, place];
  });
  return { width: pane.width, height, places: new Map(places), islands: [] };
}

export function cardWidthMax(pane: Size): number {
  return (pane.width - MIDDLE) / 2 - MARGIN;
}

export function rectAround({ x, y }: Point, { width, height }: Size): Rect {
  return { x: x - width / 2, y: y - height / 2, width, height };
}

/** Returns the centres of the cards, relative to the middle. `span` is their extent. */
function ringOf(count: number, span: Size): Point[] {
  if (count === 1) return [{ x: 0, y: 0 }];
  // Two cards are next to each other, and any other ring starts at the top.
  const start = count === 2 ? Math.PI : -Math.PI / 2;
  const angles = Array.from({ length: count }, (_, at) => start + (2 * Math.PI * at) / count);
  const [top, bottom] = [Math.min(...angles.map(Math.sin)), Math.max(...angles.map(Math.sin))];
  const widest = Math.max(...angles.map((it) => Math.abs(Math.cos(it))));
  return angles.map((angle) => ({
    x: (span.width / 2) * (Math.cos(angle) / widest),
    y: count === 2 ? 0 : span.height * ((Math.sin(angle) - top) / (bottom - top) - 0.5),
  }));
}

/** Places the cards clockwise from the top left corner. The rows have the corners. */
function frameOf(count: number, span: Size, card: Size): Point[] {
  const columnsMax = Math.max(2, Math.floor(span.width / (card.width + GAP)) + 1);
  const rowsMax = Math.floor(span.height / (card.height + GAP)) + 1;
  // The sides take their share of the cards, and more if the rows are full.
  const share = Math.min(rowsMax - 2, Math.floor(count / 4));
  const side = Math.max(0, share, Math.ceil(count / 2) - columnsMax);
  const top = Math.max(2, Math.ceil(count / 2) - side);
  const height = Math.max(span.height, (side + 1) * (card.height + GAP));
  const spread = (length: number, step: (share: number) => Point): Point[] =>
    Array.from({ length }, (_, at) => step(length === 1 ? 0 : at / (length - 1) - 0.5));
  const row = spread(top, (it) => ({ x: it * span.width, y: -height / 2 }));
  const column = spread(side + 2, (it) => ({ x: span.width / 2, y: it * height })).slice(1, -1);
  const half = [...row, ...column];
  return [...half, ...half.map(({ x, y }) => ({ x: -x, y: -y }))].slice(0, count);
}

/** Returns the point of the card's border that faces the middle, relative to the card's centre. */
function ringPort({ x, y }: Point, { width, height }: Size): Point {
  const scale = Math.min(1, Math.abs(width / 2 / x), Math.abs(height / 2 / y));
  return { x: -x * scale, y: -y * scale };
}

/** Returns the middle of the card's inner edge, or its inner corner. */
function framePort(offset: Point, card: Size, corner: Point): Point {
  const inward = (at: number, edge: number, size: number) =>
    Math.abs(at) > edge - 1 ? (-Math.sign(at) * size) / 2 : 0;
  return { x: inward(offset.x, corner.x, card.width), y: inward(offset.y, corner.y, card.height) };
}
