/** The parts of an overview's drawing, and their sizes in pixels. */
import { wrap } from '../../runtime/chart-model/labels.js';
import type { Point, Rect, Size } from './geometry.js';
import type { Overview, OverviewState, OverviewTransition } from './overview.js';
import { sansWidth, withShortWords, wrapSans } from './text-width.js';

export const NAME_SIZE = 14;
export const PHRASE_SIZE = 12;
export const PHRASE_HEIGHT = 14;
/** The space for seven badges of 14 pixels. */
export const BADGES: Size = { width: 112, height: 16 };
/** The space between a frame and the states in it. */
export const FRAME_PADDING = 14;
/** Bold text is about this much wider than regular text. */
export const BOLD = 1.09;
/** The details card and the full view have the whole description. */
const DESCRIPTION_LENGTH_MAX = 60;

/** A state with its size. A frame's size is that of its heading, because it grows to fit. */
export interface Node extends Size {
  readonly state: OverviewState;
  /** True if the state is drawn around its children. */
  readonly isFrame: boolean;
  readonly events: readonly EventRow[];
  /** Stands for a list of events that is folded completely. */
  readonly counter?: EventRow;
}

/** An event that is listed in a state, or the toggle that folds and unfolds the list. */
export interface EventRow extends Phrase {
  readonly path: string;
  readonly transitions: readonly OverviewTransition[];
  /** Present for a toggle, such as `12 events`. */
  readonly summary?: string;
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
  /** Present if many states share the arrow: a description of those states. */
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
export function headingOf({ key, isCollapsed, isUnmarked }: OverviewState): string {
  return isCollapsed && !isUnmarked ? `${key} [+]` : key;
}

/** Returns the height of a state's name and notes. Its events are listed below them. */
export function headingHeightOf({ notes }: OverviewState): number {
  return 24 + notes.length * PHRASE_HEIGHT;
}

export function nodeOf(content: Omit<Node, keyof Size>, badges: Size | undefined): Node {
  const { state, isFrame, events, counter } = content;
  const text = Math.max(
    sansWidth(headingOf(state), NAME_SIZE) * BOLD +
      (counter ? counter.width - (isFrame ? 8 : 14) : 0),
    ...state.notes.map((note) => sansWidth(note, PHRASE_SIZE)),
    ...events.map(({ width }) => width - 8),
  );
  const height = events.reduce((sum, row) => sum + row.height, headingHeightOf(state));
  if (isFrame) return { ...content, width: Math.ceil(text) + 20, height: height + 2 };
  const width = Math.ceil(Math.max(text + 22, badges === undefined ? 96 : badges.width + 10));
  return {
    ...content,
    width,
    height: height + 8 + (badges?.height ?? (events.length > 0 ? 0 : 10)),
  };
}

/** Measures a phrase that is wrapped to a width. A description in quotes gets the last lines. */
export function phraseOf(text: string, width: number): Phrase {
  const [quoted = '', description = ''] = / “(.*)”/.exec(text) ?? [];
  const lines = wrapSans(text.replace(quoted, ''), PHRASE_SIZE, width);
  const [start, ...rest] = wrap(withShortWords(description), DESCRIPTION_LENGTH_MAX);
  if (start) lines.push(...wrapSans(`“${start}${rest.length > 0 ? '…' : ''}”`, PHRASE_SIZE, width));
  const widest = Math.max(...lines.map((line) => sansWidth(line, PHRASE_SIZE)));
  return { lines, width: Math.ceil(widest) + 8, height: lines.length * PHRASE_HEIGHT + 4 };
}

/** Returns the state that stands for the root. Its parent is a path that no state can have. */
export function rootOf({ name: key, states, arrows, ...own }: Overview): OverviewState {
  const flags = { isCollapsed: false, isInitial: false, isRegion: false };
  return { ...own, path: '', key, parent: '\\', type: 'atomic', notes: [], ...flags };
}
