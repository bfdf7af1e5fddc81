/**
 * The binary format of user values: a format marker followed by one value. A value is a kind byte
 * followed by that kind's payload. Objects are numbered in order of first appearance, so shared and
 * cyclic references are written once.
 *
 * If the value has `Buffer`s, their numbers follow it. A decoder that ignores those numbers, or
 * runs in a browser, returns a `Uint8Array` for each.
 *
 * V8's serializer is not suitable: an older Node.js cannot read a newer one's output, and equal
 * values do not always produce equal bytes.
 */

/** The format marker. MessagePack, which encodes plain data, never starts with this byte. */
export const STRUCTURED = 0xc1;

/** These numbers are stored on disk. Never change or reuse one. */
export const KIND = {
  null: 0,
  undefined: 1,
  false: 2,
  true: 3,
  /** An integer from 0 to 2^32 - 1. */
  natural: 4,
  number: 5,
  bigint: 6,
  text: 7,
  /** A string with a lone surrogate, which UTF-8 cannot encode. */
  brokenText: 8,
  /** A reference to an earlier object, by its number. */
  known: 9,
  array: 10,
  /** An array with holes: its length, followed by its existing elements. */
  sparse: 11,
  object: 12,
  map: 13,
  set: 14,
  date: 15,
  regExp: 16,
  error: 17,
  /** A boxed number, string, bigint or boolean. */
  boxed: 18,
  buffer: 19,
  /** A typed array or a `DataView`, with its class name. */
  view: 20,
  bytes: 21,
  /** An object without a prototype. Only `conclave/system` writes it. */
  dictionary: 22,
  /** The name of a Temporal class and a text; see `temporal.ts`. From cluster version 8. */
  temporal: 23,
} as const;

interface ViewConstructor {
  new (buffer: ArrayBuffer): ArrayBufferView;
}

const VIEW_NAMES = [
  ...['Int8Array', 'Uint8Array', 'Uint8ClampedArray', 'Int16Array', 'Uint16Array', 'Int32Array'],
  ...['Uint32Array', 'Float16Array', 'Float32Array', 'Float64Array', 'BigInt64Array'],
  ...['BigUint64Array', 'DataView'],
];

/** The view classes that this JavaScript engine supports, by name. */
export const VIEWS: ReadonlyMap<string, ViewConstructor> = new Map(
  VIEW_NAMES.flatMap((name) => {
    const view = (globalThis as unknown as Record<string, ViewConstructor | undefined>)[name];
    return view === undefined ? [] : [[name, view] as const];
  }),
);

/** The built-in error classes by name. A subclass is decoded as its nearest built-in class. */
export const ERRORS: ReadonlyMap<string, new () => Error> = new Map<string, new () => Error>([
  ['EvalError', EvalError],
  ['RangeError', RangeError],
  ['ReferenceError', ReferenceError],
  ['SyntaxError', SyntaxError],
  ['TypeError', TypeError],
  ['URIError', URIError],
  ['Error', Error],
]);

/** The fields that every error keeps, in addition to its name. */
export const ERROR_FIELDS = ['message', 'stack', 'code', 'cause', 'errors'] as const;
