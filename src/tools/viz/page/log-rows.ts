/** Renders Raft logs as reusable SVG parts, with a row per node and a cell per entry. */

import { escapeXml } from '../../charts/xml.js';
import { shortened } from '../model/command-text.js';
import { type RaftNode, termsIn } from '../model/raft-node.js';
import type { Recording } from '../model/recording.js';
import type { Broken } from '../model/violation.js';
import { termColour } from './colours.js';
import type { SvgPart } from './svg-parts.js';

/** The number of SVG layers: background, entries and markers. */
export const LAYERS = 3;
const [GROUND, ENTRIES, SIGNS] = [0, 1, 2];
export const HEAD = 20;
const CELL = { min: 56, max: 104 };
/** The cell width in low rows, where a cell shows only the term unless its command fits too. */
const NARROW = { min: 26, max: 104 };
/** The cell width for a store, whose commands matter more than the number of visible entries. */
const WIDE = { min: 96, max: 104 };
const ROW = { min: 21, max: 34 };
/** Rows at least this high show two lines of text. */
const TWO_LINES = 27;
/** The maximum width of one character of a command, in pixels. */
const LETTER = 5.9;
/** In a low row, a command is not cut to fewer letters than this. */
const LETTERS_MIN = 5;

export interface LogRow {
  readonly actor: string;
  /** The node's log, or undefined if it is unknown. */
  readonly node: RaftNode | undefined;
  /** Stays true after a restart until the node has loaded its log. */
  readonly isDown: boolean;
}

/** The cell width and row height in pixels, fitted to the pane and the number of entries. */
export interface Grid {
  readonly cell: number;
  readonly row: number;
  /** `from … to` is the range of visible log indexes. */
  readonly from: number;
  readonly to: number;
  /** The number of entries before the left edge of the drawing. */
  readonly skipped: number;
}

export function sizesFor(
  room: { width: number; height: number },
  { rows, entries, isStore }: { rows: number; entries: number; isStore: boolean },
) {
  const within = ({ min, max }: typeof CELL, size: number) =>
    Math.round(Math.min(max, Math.max(min, size)));
  const row = within(ROW, (room.height - HEAD) / Math.max(1, rows));
  const usual = row >= TWO_LINES ? CELL : NARROW;
  const cell = within(isStore ? WIDE : usual, (room.width - 8) / (entries + 1));
  return { cell, row };
}

export function headOf(grid: Grid): SvgPart[] {
  const { from, to, cell } = grid;
  const parts: SvgPart[] = [];
  for (let index = from; index <= to; index++) {
    const at = x(index, grid) + cell / 2;
    const text = `<text class="index" x="${at}" y="14">${index}</text>`;
    parts.push({ layer: GROUND as number, key: `${index}`, text });
  }
  return parts;
}

export interface Shown {
  readonly recording: Recording;
  readonly leader: RaftNode | undefined;
  readonly broken: Broken | undefined;
  readonly chosen: { readonly actor: string; readonly index?: number } | undefined;
}

export function partsOf(shown: Shown, row: LogRow, at: number, grid: Grid): SvgPart[] {
  const { actor, node, isDown } = row;
  const { from, to } = grid;
  const y = HEAD + at * grid.row;
  const parts: SvgPart[] = [];
  const add = (layer: number | undefined, what: string, text: string) =>
    parts.push({ layer: layer as number, key: `${actor} ${what}`, text });
  add(GROUND, 'base', `<path class="base" d="M0 ${y + grid.row / 2}H${x(to + 2, grid)}"/>`);
  if (node === undefined) return parts;
  if (node.snapshotIndex > 0 && node.firstIndex > from) {
    add(ENTRIES, 'snapshot', snapshotPart(row, y, grid));
  }
  // A log that ends left of the visible entries would look empty.
  if (from > 1 && node.lastIndex > 0 && node.lastIndex <= from) {
    const place = `x="${x(from + 2, grid)}" y="${y + grid.row / 2 + 4}"`;
    const words = escapeXml(`← ends at entry ${node.lastIndex}`);
    add(SIGNS, 'behind', `<text class="behind" ${place}>${words}</text>`);
  }
  const terms = termsIn(node, from, Math.min(to, node.lastIndex));
  for (const [offset, term] of terms.entries()) {
    const index = from + offset;
    if (term !== undefined)
      add(ENTRIES, `${index}`, entryPart(shown, row, { index, term }, y, grid));
  }
  // The commit and match markers show volatile state, which a crash loses.
  if (isDown) return parts;
  if (node.commitIndex >= from - 1) {
    const line = `M${x(node.commitIndex + 1, grid)} ${y + 1}v${grid.row - 2}`;
    add(SIGNS, 'commit', `<path class="commit" d="${line}"/>`);
  }
  const match = shown.leader?.progress.find(([name]) => name === actor)?.[1].matchIndex ?? 0;
  if (match >= from) {
    const right = x(match + 1, grid) - 9;
    add(SIGNS, 'match', `<path class="match" d="M${right} ${y + grid.row - 9}l-4 6h8z"/>`);
  }
  return parts;
}

function snapshotPart({ node, isDown }: LogRow, y: number, grid: Grid): string {
  const { row, from } = grid;
  const { firstIndex, snapshotIndex, snapshotTerm } = node as RaftNode;
  const width = x(firstIndex, grid) - x(from, grid) - 4;
  const all = [`snapshot to ${snapshotIndex} · term ${snapshotTerm}`, `to ${snapshotIndex}`];
  const words = all.find((text) => text.length * 6 + 16 < width) ?? '';
  return (
    `<g class="snapshot${isDown ? ' dead' : ''}"><rect x="${x(from, grid) + 2}" y="${y + 3}" ` +
    `width="${width}" height="${row - 6}" rx="5"/>` +
    `<text x="${x(firstIndex, grid) - 10}" y="${y + row / 2 + 4}">` +
    `${escapeXml(words)}</text></g>`
  );
}

function entryPart(
  { recording, broken, chosen }: Shown,
  { actor, node, isDown }: LogRow,
  { index, term }: { index: number; term: number },
  y: number,
  grid: Grid,
): string {
  const { cell, row } = grid;
  const { commitIndex, durableIndex } = node as RaftNode;
  const text = recording.entries.textOf(actor, index, term);
  const isBroken = broken?.entries.some((it) => it.actor === actor && it.index === index);
  const kinds = [
    'entry',
    index <= commitIndex && 'committed',
    index > durableIndex && 'volatile',
    isDown && 'dead',
    isBroken === true && 'broken',
    chosen?.actor === actor && chosen.index === index && 'chosen',
  ].filter((kind) => kind !== false);
  const title = escapeXml(`index ${index}, term ${term}${text === '' ? '' : `: ${text}`}`);
  const middle = x(index, grid) + cell / 2;
  // In a trace file, the term can be any JSON value.
  const number = escapeXml(String(term));
  const isHigh = row >= TWO_LINES;
  const letters = Math.floor((cell - 6) / LETTER) - (isHigh ? 0 : number.length + 1);
  const fits = letters >= Math.min(text.length, LETTERS_MIN);
  const label = fits ? escapeXml(shortened(text, letters)) : '';
  const inline = label === '' ? '' : `<tspan class="what" dx="4">${label}</tspan>`;
  const words = isHigh
    ? `<text class="of" x="${middle}" y="${y + row / 2 - 2}">${number}</text>` +
      `<text class="what" x="${middle}" y="${y + row / 2 + 8}">${label}</text>`
    : `<text class="of" x="${middle}" y="${y + row / 2 + 4}">${number}${inline}</text>`;
  return (
    `<g class="${kinds.join(' ')}" style="--c: ${termColour(term)}" ` +
    `data-actor="${escapeXml(actor)}" data-index="${index}"><title>${title}</title>` +
    `<rect x="${x(index, grid) + 2}" y="${y + 3}" width="${cell - 4}" ` +
    `height="${row - 6}" rx="5"/>${words}</g>`
  );
}

function x(index: number, { cell, skipped }: Grid): number {
  return (index - skipped - 1) * cell + 4;
}
