/** The unit of work of the row layout: the children of one state, and the edges among them. */
import type { Point, Rect, Size } from '../geometry.js';
import type { Phrase } from '../overview-boxes.js';

export const TOP = 0;
export const BOTTOM = 1;
export type Side = typeof TOP | typeof BOTTOM;

/** The block index that stands for the border of the enclosing state. */
export const BORDER = -1;

/** A child state with its minimum size. The inside of a frame is already laid out. */
export interface Block extends Size {
  readonly isFrame: boolean;
  readonly isInitial: boolean;
}

export interface End {
  /** An index into the level's blocks, or `BORDER`. */
  readonly block: number;
  /** Present if the edge crosses a border here, so that two levels must agree on the side. */
  readonly side?: Side;
  /** For an edge that continues inside the block: its distance from the block's left border. */
  readonly offset?: number;
}

/** The part of an edge that lies in one level. Only one part of an edge has the label. */
export interface Link {
  readonly edge: number;
  readonly from: End;
  readonly to: End;
  readonly label: Phrase | undefined;
  /** Replaces the link if its ends are far apart. Only an edge between siblings has one. */
  readonly connector: Connector | undefined;
}

/** A short arrow at one end of an edge, with a label that names the other end. */
export interface Connector {
  readonly edge: number;
  readonly block: number;
  readonly isIncoming: boolean;
  readonly label: Phrase;
}

export interface Level {
  /** In reading order. */
  readonly blocks: readonly Block[];
  readonly links: readonly Link[];
  readonly connectors: readonly Connector[];
  /** Edges cross the top border to the right of the enclosing state's heading. */
  readonly headingWidth: number;
  /** True if long lines would cross too often, so that only short links are drawn as lines. */
  readonly isTangled?: boolean;
}

/** The indexes of the blocks in each row, from left to right. */
export type Rows = readonly (readonly number[])[];

export interface Route {
  readonly points: readonly Point[];
  readonly label: (Phrase & Point) | undefined;
}

export interface PlacedLevel extends Size {
  readonly rows: Rows;
  readonly isTangled: boolean;
  readonly rects: readonly Rect[];
  /** The key is the index of the edge. */
  readonly routes: ReadonlyMap<number, Route>;
  readonly crossings: number;
  /** The number of links that became connectors. */
  readonly replaced: number;
}
