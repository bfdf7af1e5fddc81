/**
 * The `key TAB value` lines that the map filter writes and the reduce filter reads. Hadoop
 * Streaming, Spark or `sort` sorts them in between. Tabs, line feeds, carriage returns and
 * backslashes are escaped as `\t`, `\n`, `\r` and `\\`. A value that starts with the escape `\#`
 * is a number, and any other value is text.
 */
import { ConclaveError } from '../../../runtime/support/errors.js';
import { quoted } from '../output-line.js';
import { compareStrings } from '../sort/key-order.js';
import type { Value } from '../sort/record-stream.js';

const SPECIAL = /[\t\n\r\\]/;
const ESCAPES: Readonly<Record<string, string>> = { '\t': 't', '\n': 'n', '\r': 'r', '\\': '\\' };
const ESCAPED = /\\([tnr\\])/g;
const UNESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', '\\': '\\' };
const NUMBER_MARK = '\\#';
const MARKED_NUMBER = /^\\#(-?\d+(\.\d+)?(e[+-]?\d+)?|-?Infinity|NaN)$/;

export function lineOfPair(key: string, value: Value): string {
  if (typeof value === 'string') return `${escaped(key)}\t${escaped(value)}\n`;
  return `${escaped(key)}\t${NUMBER_MARK}${Object.is(value, -0) ? '-0' : value}\n`;
}

function parseValue(field: string): Value {
  if (!field.startsWith(NUMBER_MARK)) return unescaped(field);
  if (MARKED_NUMBER.test(field)) return Number(field.slice(NUMBER_MARK.length));
  throw new ConclaveError(
    'INPUT',
    `the value ${quoted(field)} starts with ${NUMBER_MARK}, but is not a number; in text, write ` +
      'each backslash twice',
  );
}

function escaped(text: string): string {
  if (!SPECIAL.test(text)) return text;
  return text.replace(/[\t\n\r\\]/g, (special) => `\\${ESCAPES[special]}`);
}

function unescaped(text: string): string {
  if (!text.includes('\\')) return text;
  return text.replace(ESCAPED, (_, letter: string) => UNESCAPES[letter] as string);
}

/**
 * Splits the input at LF or CRLF only, not at other Unicode line separators. Rejects with `INPUT`
 * if the input is not UTF-8.
 */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  // A leading U+FEFF belongs to the first key.
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
  const decode = (chunk?: Uint8Array): string => {
    try {
      return chunk === undefined ? decoder.decode() : decoder.decode(chunk, { stream: true });
    } catch (cause) {
      throw new ConclaveError('INPUT', 'the pairs on standard input are not UTF-8', { cause });
    }
  };
  let partial: string[] = [];
  for await (const chunk of chunks) {
    const [first = '', ...lines] = decode(chunk).split('\n');
    partial.push(first);
    if (lines.length === 0) continue;
    yield withoutReturn(partial.join(''));
    partial = [lines.pop() as string];
    for (const line of lines) yield withoutReturn(line);
  }
  const last = partial.join('') + decode();
  if (last !== '') yield withoutReturn(last);
}

function withoutReturn(line: string): string {
  return line.endsWith('\r') ? line.slice(0, -1) : line;
}

/** All values of a key, in the order of their lines. */
export interface KeyValues {
  readonly key: string;
  readonly values: readonly Value[];
}

/**
 * Groups lines by key. Rejects unsorted lines with `INPUT`, because a key whose lines are not
 * adjacent would be reduced twice. A line without a tab is a key with an empty value.
 * `onForeignLine` receives each line that the map filter cannot have written.
 */
export async function* groupsOf(
  lines: AsyncIterable<string>,
  onForeignLine?: (line: string) => void,
): AsyncGenerator<KeyValues> {
  let orders = ORDERS;
  let last: string | undefined;
  let values: Value[] = [];
  for await (const line of lines) {
    const tab = line.indexOf('\t');
    if (tab < 0 || line.includes('\t', tab + 1)) onForeignLine?.(line);
    const key = tab < 0 ? line : line.slice(0, tab);
    const value = tab < 0 ? '' : parseValue(line.slice(tab + 1));
    if (key !== last) {
      if (last !== undefined) {
        orders = requireOrder(orders, last, key);
        yield { key: unescaped(last), values };
      }
      last = key;
      values = [];
    }
    values.push(value);
  }
  if (last !== undefined) yield { key: unescaped(last), values };
}

type KeyOrder = (before: string, after: string) => boolean;

/**
 * The accepted orders: by bytes (Hadoop, PySpark, `sort`) or by UTF-16 code units (Spark in Scala),
 * of the keys or of whole lines. Other orders, such as a locale's, may separate equal keys.
 */
const ORDERS: readonly KeyOrder[] = [
  (before, after) => compareStrings(before, after) < 0,
  (before, after) => compareStrings(`${before}\t`, `${after}\t`) < 0,
  (before, after) => before < after,
  (before, after) => `${before}\t` < `${after}\t`,
];

/**
 * Returns the orders that two adjacent keys satisfy. One order must hold for the whole input,
 * because a mix of orders can return to an earlier key.
 */
function requireOrder(orders: readonly KeyOrder[], before: string, after: string): KeyOrder[] {
  const remaining = orders.filter((isOrdered) => isOrdered(before, after));
  if (remaining.length > 0) return remaining;
  const [first, second] = [JSON.stringify(before), JSON.stringify(after)];
  throw new ConclaveError(
    'INPUT',
    `the lines are not sorted by the bytes of their keys: ${second} comes after ${first}; ` +
      'sort them with LC_ALL=C sort',
  );
}
