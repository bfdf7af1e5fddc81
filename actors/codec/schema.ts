/** Builds the writer, the reader and the type of a binary message from one description. */

import { stringOf } from './byte-strings.js';
import type { ByteReader, ByteWriter } from './bytes.js';
import { MalformedMessage } from './fields.js';

export interface Schema<T> {
  write(writer: ByteWriter, value: T): void;
  /** Throws `MalformedMessage`. */
  read(reader: ByteReader): T;
}

export type ValueOf<S> = S extends Schema<infer T> ? T : never;

export const flag: Schema<boolean> = {
  write: (writer, value) => writer.u8(value ? 1 : 0),
  read: (reader) => reader.u8() !== 0,
};

/** A number that is not negative. It may be Infinity. */
export const amount: Schema<number> = {
  write: (writer, value) => writer.number(value),
  read: (reader) => {
    const value = reader.number();
    if (value >= 0) return value;
    throw new MalformedMessage('a number that is not negative is expected');
  },
};

export const text: Schema<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

/** Text that is usually the same as in the previous message. Repeats are not decoded again. */
export function repeatedText(): Schema<string> {
  let last = '';
  return {
    write: text.write,
    read: (reader) => {
      if (!reader.skipText(last)) last = reader.text();
      return last;
    },
  };
}

/** Bytes, held in a string with one character per byte (`byte-strings.ts`). */
export const blob: Schema<string> = {
  write: (writer, value) => writer.byteString(value),
  read: (reader) => stringOf(reader.bytes()),
};

/** One of a few names. A name's position is its code, so append new names. */
export function oneOf<const T extends string>(...names: readonly T[]): Schema<T> {
  return {
    write: (writer, value) => writer.u8(names.indexOf(value)),
    read: (reader) => {
      const name = names[reader.u8()];
      if (name !== undefined) return name;
      throw new MalformedMessage(`one of ${names.join(', ')} is expected`);
    },
  };
}

/** All empty lists share this array, which saves memory. */
const EMPTY: readonly never[] = [];

export function list<T>(item: Schema<T>): Schema<readonly T[]> {
  return {
    write: (writer, values) => {
      writer.u32(values.length);
      for (const value of values) item.write(writer, value);
    },
    read: (reader) => {
      let left = reader.u32();
      if (left === 0) return EMPTY;
      const values: T[] = [];
      for (; left > 0; left--) values.push(item.read(reader));
      return values;
    },
  };
}

/** An object whose fields are written in the order of `fields`, without their names. */
export function struct<F extends Readonly<Record<string, Schema<unknown>>>>(
  fields: F,
): Schema<{ readonly [Name in keyof F]: ValueOf<F[Name]> }> {
  const entries = Object.entries(fields).map(([name, schema]) => ({ name, schema }));
  // Copies of one template share a compact layout in V8.
  const template = Object.fromEntries(entries.map(({ name }) => [name, undefined]));
  return {
    write: (writer, value) => {
      for (const { name, schema } of entries) schema.write(writer, value[name]);
    },
    read: (reader) => {
      const value: Record<string, unknown> = { ...template };
      for (const { name, schema } of entries) value[name] = schema.read(reader);
      return value as { [Name in keyof F]: ValueOf<F[Name]> };
    },
  };
}
