/** Selects the most important rows of a story, and draws them as a sequence diagram. */
import type { Address, Micros } from '../../../../actors/ports.js';
import { wrap } from '../../../runtime/chart-model/labels.js';
import { subjectsOf } from './focus.js';

/**
 * How much a row matters, as a power of two. A long story leaves out the lightest rows, but grows
 * to keep the essential ones.
 */
export const WEIGHT = {
  routine: 0,
  minor: 2,
  normal: 4,
  major: 6,
  fault: 8,
  essential: 64,
} as const;

/** A consequence of a step. */
export type Fact = readonly [weight: number, text: string];
export type Facts = Generator<Fact>;

/** How a step is connected with the others. Equal events have equal texts. */
export interface Flow {
  /** Equal for two steps that have the same cause and the same results. */
  readonly signature: string;
  /** Equal for the steps of a repeated round, which may differ in numbers and in their messages. */
  readonly kind: string;
  /** The step's effect apart from its messages and timers. `time` only updates timestamps. */
  readonly change: 'start' | 'none' | 'time' | 'data';
  /** Whether the step's message was delayed. */
  readonly isLate: boolean;
  readonly received: string;
  readonly sent: readonly { readonly to: Address; readonly event: string }[];
}

export interface Description {
  readonly text: string;
  readonly weight: number;
  /** The sender, if the step is the arrival of a message. */
  readonly from?: Address | undefined;
  /** The step has no visible consequence, like most ticks of a timer. A story leaves it out. */
  readonly isIdle?: boolean;
  readonly flow?: Flow | undefined;
  /** When the message that the step receives was sent. */
  readonly sentAt?: Micros;
}

export interface Row extends Description {
  readonly atMicros: Micros;
  readonly actor: Address;
  /** The symbol in the actor's column. */
  readonly symbol: string;
  /** The row stands for all repeats of its step in a stall. */
  readonly isFolded?: boolean;
}

/** The last rows of the run, and of each suspect, are shown even if they are routine. */
const LAST_ROWS = 3;
export const LINE_CHARS = 100;
/** In a very narrow terminal, the text of a row still gets this width. */
const TEXT_CHARS_MIN = 20;
const COLUMN_CHARS = 5;
/** The width of all columns together. Less active nodes get no column. */
const COLUMNS_CHARS = 26;
/** A line does not break inside short brackets, or between a number and its unit. */
const UNBREAKABLE = /\([^()]{1,24}\)|(log )?\[[^[\]]{1,24}\]|\d ms\b/g;
const NO_BREAK_SPACE = '\u00a0';
const SYMBOLS = { '*': 'a step of a node', '!': 'a fault', X: 'a crash or stop' };

/** A step matters as much as its most important consequence. */
export function described(input: string, facts: readonly Fact[]): Description {
  const results = [...new Set(facts.map(([, text]) => text))].join(', ');
  return {
    text: results === '' ? input : `${input}: ${results}`,
    weight: Math.max(WEIGHT.routine, ...facts.map(([weight]) => weight)),
  };
}

/** Wraps a text so that it fits into a line after `margin` columns. Later lines are indented. */
export function fitted(text: string, margin = 0, lineChars = LINE_CHARS): string[] {
  if (margin + text.length <= lineChars) return [text];
  if (text.startsWith(' '))
    return fitted(text.slice(1), margin + 1, lineChars).map((it) => ` ${it}`);
  const width = Math.max(TEXT_CHARS_MIN, lineChars - margin - 2);
  const breakable = text
    .replace(UNBREAKABLE, (it) => it.replaceAll(' ', NO_BREAK_SPACE))
    .replace(new RegExp(`[^ ]{${width}}(?=[^ ])`, 'gu'), '$& ');
  return wrap(breakable, width).map((line, at) => {
    return (at === 0 ? '' : '  ') + line.replaceAll(NO_BREAK_SPACE, ' ');
  });
}

/** The text of a row without its numbers, which is equal for similar steps. */
export function shapeOf({ text }: Row): string {
  return text.replace(/ \(\d+ times\)|\d+|\[.*?\]|\w+ message/g, '');
}

/**
 * Returns the rows that are worth showing, the most important first. It prefers heavy rows, recent
 * rows, the rows of the `suspects`, which are the actors that the violation names, and rows that
 * mention one of the `subjects`, such as a key. Similar rows count less each time. With
 * `repeatsMax`, a light row is left out after that many similar ones, even among the last rows.
 */
export function rankRows(
  rows: readonly Row[],
  suspects: readonly Address[],
  subjects: ReadonlySet<string>,
  repeatsMax = Infinity,
): Row[] {
  const repeats = new Map<string, number>();
  const laterRows = new Map<Address, number>();
  const scored: { row: Row; score: number }[] = [];
  for (const [age, row] of rows.toReversed().entries()) {
    const isSuspect = suspects.includes(row.actor);
    const later = laterRows.get(row.actor) ?? 0;
    const isLast = age < LAST_ROWS || (isSuspect && later < LAST_ROWS);
    laterRows.set(row.actor, later + 1);
    const subject = subjectsOf(row.text).find((it) => subjects.has(it));
    // One kind of fault on many other nodes must not fill the story.
    const actor = row.symbol === '!' && !isSuspect ? '' : row.actor;
    const pattern = `${row.isFolded ? '' : `${actor} ${row.from}`} ${subject} ${shapeOf(row)}`;
    const repeated = repeats.get(pattern) ?? 0;
    repeats.set(pattern, repeated + 1);
    const isRepeat = row.weight <= WEIGHT.normal && repeated > Math.min(row.weight, repeatsMax);
    if (isRepeat && (!isLast || repeatsMax < Infinity)) continue;
    const bonus = (isLast ? WEIGHT.fault : 0) + (isSuspect ? 1 : 0) + (subject ? WEIGHT.major : 0);
    const score = 2 ** (row.weight + bonus) / Math.sqrt(1 + scored.length) / (1 + repeated) ** 2;
    scored.push({ row, score: age === 0 ? Infinity : score });
  }
  return scored.sort((a, b) => b.score - a.score).map(({ row }) => row);
}

/** Returns the padded heading of each node that gets a column. */
function headingsOf(
  rows: readonly Row[],
  nodes: readonly Address[],
  charsMax: number,
): Map<Address, string> {
  const activity = (name: Address): number => {
    return rows.filter(({ actor, from }) => actor === name || from === name).length;
  };
  const padded = (name: string): string => `${name} `.padEnd(COLUMN_CHARS);
  const active = nodes.filter((name) => activity(name) > 0);
  const isNarrow = active.map(padded).join('').length <= COLUMNS_CHARS;
  const isAmbiguous = new Set(active.map(abbreviated)).size < active.length;
  const headingOf = (name: Address) => padded(isNarrow || isAmbiguous ? name : abbreviated(name));
  const kept = active.toSorted((a, b) => activity(b) - activity(a));
  while (kept.map(headingOf).join('').length > charsMax) kept.pop();
  return new Map(active.filter((it) => kept.includes(it)).map((it) => [it, headingOf(it)]));
}

/**
 * Shortens `mr-worker-1` to `w1`, `coordinator` to `coord`, and `order#7` to `o#7`. Each row has
 * the full name.
 */
function abbreviated(name: Address): string {
  if (name === 'application') return 'app';
  if (name.includes('#')) return name.replace(/(?<=.)[^#]*/u, '').slice(0, 2 * COLUMN_CHARS);
  const word = name.replace(/^.*-(?=[a-z])/, '');
  if (/\d/.test(word)) return word.replace(/([a-z])[a-z]*-?/g, '$1');
  return word.length > COLUMN_CHARS + 1 ? word.slice(0, COLUMN_CHARS) : word;
}

/** Returns a line that explains the symbols of the rows, unless they need no explanation. */
export function symbolLegend(rows: readonly Row[]): string[] {
  const used = Object.entries(SYMBOLS).filter(([it]) => rows.some(({ symbol }) => symbol === it));
  return used.length === 0 ? [] : [used.map(([it, meaning]) => `${it}: ${meaning}.`).join(' ')];
}

/** Returns a heading and the lines of each row. The most active `nodes` get a column. */
export function drawDiagram(
  rows: readonly Row[],
  nodes: readonly Address[],
  columnsChars = COLUMNS_CHARS,
  lineChars = LINE_CHARS,
): string[] {
  const headings = headingsOf(rows, nodes, columnsChars);
  const columns = [...headings.keys()];
  const timeOf = (micros: Micros): string => String(Math.floor(micros / 1000));
  const timeChars = Math.max('ms'.length, timeOf(rows.at(-1)?.atMicros ?? 0).length);
  const join = (time: string, cell: (heading: string, width: number, at: number) => string) => {
    const cells = [...headings.values()].map((it, at) => cell(it, it.length, at));
    return `${time.padStart(timeChars)}  ${cells.join('')}`;
  };
  const idle = join('', (_, width) => '|'.padEnd(width));
  const lines = rows.flatMap(({ atMicros, actor, from = '', symbol, text }) => {
    const [source, target] = [columns.indexOf(from), columns.indexOf(actor)];
    const [left, right] = [Math.min(source, target), Math.max(source, target)];
    const lifelines = join(timeOf(atMicros), (_, width, at) => {
      const own = at === target ? symbol : at === source && target >= 0 ? '+' : '|';
      if (left < 0 || at < left || at >= right) return own.padEnd(width);
      if (at === target) return `${own}<`.padEnd(width, '-');
      return (at === source ? own : '').padEnd(width - 1, '-') + (at + 1 === target ? '>' : '-');
    });
    // A fault or a crash that has no column is marked between the time and the first column.
    const mark = target < 0 && (symbol === '!' || symbol === 'X') ? symbol : ' ';
    const marked = lifelines.slice(0, timeChars + 1) + mark + lifelines.slice(timeChars + 2);
    return fitted(text, marked.length, lineChars).map((it, at) => (at === 0 ? marked : idle) + it);
  });
  return [join('ms', (heading) => heading).trimEnd(), ...lines];
}
