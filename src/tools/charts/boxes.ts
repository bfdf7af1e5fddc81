/**
 * Measures the boxes and labels of a chart. All text uses a monospaced font, so its width can be
 * computed from the character count and nothing overlaps, whichever font is installed.
 */
import { behaviourLines, internalLines, wrap } from '../../runtime/chart-model/labels.js';
import type { StateModel } from '../../runtime/chart-model/model.js';
import { columnsOf, withShortWords } from './text-width.js';

/** A character's width as a fraction of the font size, slightly above that of common fonts. */
const ADVANCE = 0.612;

export const TITLE_SIZE = 14;
export const TEXT_SIZE = 11;
export const LINE_HEIGHT = 15;
const TITLE_HEIGHT = 20;
export const BOX_PADDING = 10;
/** The height of the divider between a state's description and its actions. */
const RULE_HEIGHT = 9;
const STATE_COLUMNS = 44;
const ACTION_COLUMNS = 72;

/** The text in a state's box, and the size in pixels that it needs. */
export interface Box {
  readonly title: string;
  readonly description: readonly string[];
  readonly lines: readonly string[];
  readonly width: number;
  readonly height: number;
}

export interface Label {
  readonly lines: readonly string[];
  readonly width: number;
  readonly height: number;
}

export function boxOf(state: StateModel): Box {
  const description = wrap(withShortWords(state.description), STATE_COLUMNS);
  const lines = [...behaviourLines(state), ...internalLines(state)].flatMap((it) => hanging(it));
  const tags = state.tags.length === 0 ? '' : `  #${state.tags.join(' #')}`;
  const title = `${state.key}${tags}`;
  const width = Math.max(
    textWidth([title], TITLE_SIZE),
    textWidth([...description, ...lines], TEXT_SIZE),
  );
  const body = lines.length === 0 ? 0 : RULE_HEIGHT + lines.length * LINE_HEIGHT;
  const height = TITLE_HEIGHT + description.length * LINE_HEIGHT + body;
  return {
    title,
    description,
    lines,
    width: Math.ceil(Math.max(width, 40) + 2 * BOX_PADDING),
    height: height + 2 * BOX_PADDING,
  };
}

export function wrappedLabel(text: string, columns: number): Label {
  return measured(text.split('\n').flatMap((line) => hanging(line, columns)));
}

/** Wraps a line, and indents the continuation lines with spaces that HTML does not collapse. */
export function hanging(line: string, columns: number = ACTION_COLUMNS): string[] {
  if (line.length <= columns) return [line];
  return wrap(withShortWords(line), columns).map((it, at) => (at === 0 ? it : `\u00a0\u00a0${it}`));
}

function measured(lines: readonly string[]): Label {
  return {
    lines,
    width: Math.ceil(textWidth(lines, TEXT_SIZE)) + 8,
    height: lines.length * LINE_HEIGHT + 4,
  };
}

/** Returns the y coordinates of a box's text lines and divider, measured from its top. */
export function baselines({ description, lines }: Box): {
  readonly title: number;
  readonly description: readonly number[];
  readonly rule: number;
  readonly lines: readonly number[];
} {
  const first = BOX_PADDING + TITLE_HEIGHT;
  const rule = first + description.length * LINE_HEIGHT + RULE_HEIGHT / 2;
  const body = rule + RULE_HEIGHT / 2;
  return {
    title: BOX_PADDING + TITLE_SIZE - 1,
    description: description.map((_, at) => first + at * LINE_HEIGHT + TEXT_SIZE),
    rule,
    lines: lines.map((_, at) => body + at * LINE_HEIGHT + TEXT_SIZE),
  };
}

function textWidth(lines: readonly string[], size: number): number {
  return Math.max(0, ...lines.map(columnsOf)) * size * ADVANCE;
}
