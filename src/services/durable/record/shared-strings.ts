/**
 * Encodes a table whose rows often end with the same long string, and stores each such string once.
 * It uses the references that both encodings of `values.ts` have, so `decode` reads the result.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { STRUCTURED } from '../../../runtime/structured/structured-format.js';
import { encode } from './values.js';

type Row = readonly unknown[];

/** MessagePack's markers. Each precedes a 32-bit length or id. The last two are msgpackr's. */
const ARRAY = '\xdd';
const DEFINITION = '\xd6i';
const REFERENCE = '\xd6p';
/** References are slower to encode, so they are used only for strings of this total length. */
const SHARE_FROM_CHARS = 4_096;

/**
 * Encodes `items`, of which `rows` is one. A string in the field `column` must end its row.
 * The structured encoding refers only to objects, so it stores those strings as `String` objects.
 */
export function encodeSharing(items: Row, rows: readonly Row[], column: number): string {
  const hasString = (row: Row): boolean => typeof row[column] === 'string';
  let chars = 0;
  for (const row of rows) if (hasString(row)) chars += (row[column] as string).length;
  if (chars < SHARE_FROM_CHARS) return encode(items);
  const encodeWith = (replace: (text: unknown) => unknown): string => {
    const changed = rows.map((it) => (hasString(it) ? it.with(column, replace(it[column])) : it));
    return encode(items.map((it) => (it === rows ? changed : it)));
  };
  if (encodeWith(() => '').charCodeAt(0) === STRUCTURED) {
    const objects = new Map<unknown, object>();
    return encodeWith((text) => getOrAdd(objects, text, () => Object(text)));
  }
  const references = new Map<unknown, string>();
  const encodeRow = (row: Row): string => {
    if (!hasString(row)) return encode(row);
    // The last byte is the `null`, which the string or its reference replaces.
    const head = encode(row.with(column, null)).slice(0, -1);
    const known = references.get(row[column]);
    if (known !== undefined) return head + known;
    const id = uint32(references.size);
    references.set(row[column], REFERENCE + id);
    return head + DEFINITION + id + encode(row[column]);
  };
  return arrayOf(items.map((it) => (it === rows ? arrayOf(rows.map(encodeRow)) : encode(it))));
}

function arrayOf(encoded: readonly string[]): string {
  return ARRAY + uint32(encoded.length) + encoded.join('');
}

function uint32(value: number): string {
  return String.fromCharCode(...[24, 16, 8, 0].map((bits) => (value >>> bits) & 0xff));
}
