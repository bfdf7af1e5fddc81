/** Interprets the results of `reduce` and `combine`. */
import { BadOutputError } from './attempt-errors.js';
import { describeType, quoted, requireUnicode, textOrUndefined } from './output-line.js';

/** Returns the items of an awaited result of `reduce`, one for each output line. */
export function itemsOf(key: string, result: unknown): Iterable<unknown> {
  if (result === null) return [];
  if (typeof result === 'string' || typeof result === 'number') return [result];
  // A buffer and a String object are iterable, but one line per byte or character is never meant.
  const isText = ArrayBuffer.isView(result) || result instanceof String;
  if (!isText && Symbol.iterator in Object(result)) return result as Iterable<unknown>;
  throw new BadOutputError(
    `reduce returned, for the key ${quoted(key)}, a value that is ${describeType(result)}; ` +
      'return a string or a number, an array of them for several lines, or null for no line',
  );
}

/** True for the result of an asynchronous generator, which `itemsOf` does not accept. */
export function isAsyncIterable(result: unknown): result is AsyncIterable<unknown> {
  return typeof result === 'object' && result !== null && Symbol.asyncIterator in result;
}

/** Returns the value of one output line. */
export function textOfItem(key: string, item: unknown): string {
  const text = textOrUndefined(item);
  if (text !== undefined) return text;
  throw new BadOutputError(
    `reduce returned, for the key ${quoted(key)}, an item that is ${describeType(item)}; each ` +
      'item is the value of one line, and must be a string or a number',
  );
}

/** Returns the single value of an awaited result of `combine`. */
export function combinedValue(key: string, result: unknown): string | number {
  if (typeof result === 'number') return result;
  if (typeof result === 'string') return requireUnicode(result, 'value', key);
  throw new BadOutputError(
    `combine returned, for the key ${quoted(key)}, a value that is ${describeType(result)}; it ` +
      "sees only some of a key's values, so it must return one string or number",
  );
}
