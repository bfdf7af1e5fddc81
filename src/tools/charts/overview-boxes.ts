/** The parts of an overview's drawing, and their sizes in pixels. */
import type { Point, Rect, Size } from './geometry.js';
import type { Overview, OverviewState } from './overview.js';
import type { SourceMarker } from './shared.js';
import { sansWidth, wrapSans } from './text-width.js';

export const NAME_SIZE = 14;
export const PHRASE_SIZE = 12;
export const PHRASE_HEIGHT = 14;
/** The space for seven badges of 14 pixels. */
export const BADGES: Size = { width: 112, height: 16 };
/** The space between a frame and the states in it. */
export const FRAME_PADDING = 14;
/** Bold text is about this much wider than regular text. */
export const BOLD = 1.09;
const MARKER_WIDTH = 200;

/** A state with its size. A frame's size is that of its heading, because it grows to fit. */
export interface Node extends Size {
  readonly state: OverviewState;
  /** True if the state is drawn around its children. */
  readonly isFrame: boolean;
  /** True for the marker of a shared transition. The state's key is then the marker's text. */
  readonly isMarker?: true;
}

export interface PlacedNode extends Rect {
  readonly path: string;
  readonly isFrame: boolean;
  /** The space for the visualizer's badges. */
  readonly badges?: Rect;
}

export interface Phrase extends Size {
  readonly lines: readonly string[];
}

export interface PlacedArrow {
  readonly id: string;
  /** Present if many states share the arrow: the text of the marker at which it starts. */
  readonly sharedBy?: string;
  /** SVG path data. */
  readonly path: string;
  /** Points along the path, from its start to its tip. */
  readonly points: readonly Point[];
  readonly label: Phrase & Point;
}

/** The arrow from a dot to an initial state. */
export interface Start {
  readonly from: Point;
  readonly to: Point;
}

export interface Drawing {
  readonly states: readonly PlacedNode[];
  readonly arrows: readonly PlacedArrow[];
  readonly starts: readonly Start[];
}

/** Returns the name as it is drawn. A plus sign marks a state whose children are hidden. */
export function headingOf({ key, isCollapsed }: OverviewState): string {
  return isCollapsed ? `${key} [+]` : key;
}

export function nodeOf(state: OverviewState, isFrame: boolean, badges: Size | undefined): Node {
  const notes = state.notes.map((note) => sansWidth(note, PHRASE_SIZE));
  const text = Math.max(sansWidth(headingOf(state), NAME_SIZE) * BOLD, ...notes);
  const notesHeight = notes.length * PHRASE_HEIGHT;
  if (isFrame) return { state, isFrame, width: Math.ceil(text) + 20, height: 26 + notesHeight };
  const width = Math.ceil(Math.max(text + 22, badges === undefined ? 96 : badges.width + 10));
  return {
    state,
    isFrame,
    width,
    height: (badges === undefined ? 42 : badges.height + 32) + notesHeight,
  };
}

/** Returns a node for a marker, which layouts place like a state. */
export function markerNodeOf({ path, parent, text }: SourceMarker): Node {
  const { width, height } = markerPhraseOf(text);
  const state = { ...loneRootOf({ name: text, description: '', details: [] }), path, parent };
  return { state, isFrame: false, isMarker: true, width: width + 16, height: height + 12 };
}

export function markerPhraseOf(text: string): Phrase {
  return phraseOf(text, MARKER_WIDTH);
}

/** Measures a phrase that is wrapped to a width. */
export function phraseOf(text: string, width: number): Phrase {
  const lines = wrapSans(text, PHRASE_SIZE, width);
  const widest = Math.max(...lines.map((line) => sansWidth(line, PHRASE_SIZE)));
  return { lines, width: Math.ceil(widest) + 8, height: lines.length * PHRASE_HEIGHT + 4 };
}

/** Returns the state that stands for the root of a machine without states. */
export function loneRootOf({
  name: key,
  description,
  details,
}: Pick<Overview, 'name' | 'description' | 'details'>): OverviewState {
  const flags = { isCollapsed: false, isInitial: false, isRegion: false };
  return { path: '', key, parent: '', type: 'atomic', description, details, notes: [], ...flags };
}
