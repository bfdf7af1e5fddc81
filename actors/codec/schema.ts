/** Builds the writer, the reader and the type of a binary message from one description. */

import { ByteReader, ByteWriter } from './bytes.js';
import { MalformedMessage } from './fields.js';

export interface Schema<T> {
  write(writer: ByteWriter, value: T): void;
  /** Throws `MalformedMessage`. */
  read(reader: ByteReader): T;
}

export type ValueOf<S> = S extends Schema<infer T> ? T : never;

export function encode<T>(schema: Schema<T>, value: NoInfer<T>): Uint8Array {
  const writer = new ByteWriter();
  schema.write(writer, value);
  return writer.finish();
}

/** Throws `MalformedMessage`. Ignores extra bytes, so that a later release can append fields. */
export function decode<T>(schema: Schema<T>, message: Uint8Array): T {
  return schema.read(new ByteReader(message));
}

export const u32: Schema<number> = {
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};

/** Any 64-bit float. */
export const float: Schema<number> = {
  write: (writer, value) => writer.number(value),
  read: (reader) => reader.number(),
};

/** A safe integer that is not negative, stored as a float. */
export const count: Schema<number> = { write: float.write, read: (reader) => reader.count() };

/** Length-prefixed bytes. The decoded value is a view of the message. */
export const view: Schema<Uint8Array> = {
  write: (writer, value) => writer.bytes(value),
  read: (reader) => reader.bytes(),
};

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
  read: (reader) => reader.byteString(),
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

/** Reading a list that is longer than `lengthMax` fails before it allocates anything. */
export function list<T>(item: Schema<T>, lengthMax = Infinity): Schema<readonly T[]> {
  return {
    write: (writer, values) => {
      writer.u32(values.length);
      for (const value of values) item.write(writer, value);
    },
    read: (reader) => {
      let left = reader.u32();
      if (left === 0) return EMPTY;
      if (left > lengthMax) throw new MalformedMessage(`a list of ${left}`);
      const values: T[] = [];
      for (; left > 0; left--) values.push(item.read(reader));
      return values;
    },
  };
}

/** A list without a length prefix. It extends to the end of the message. */
export function remaining<T>(item: Schema<T>): Schema<readonly T[]> {
  return {
    write: (writer, values) => {
      for (const value of values) item.write(writer, value);
    },
    read: (reader) => {
      const values: T[] = [];
      while (!reader.isAtEnd) values.push(item.read(reader));
      return values;
    },
  };
}

/** A last field that was added later. A message or entry without it decodes to `fallback`. */
export function appended<T>(field: Schema<T>, fallback: T): Schema<T> {
  return { write: field.write, read: (reader) => (reader.isAtEnd ? fallback : field.read(reader)) };
}

/** An object with an optional last field, which readers of the plain `head` ignore. */
export function extended<T extends object, Name extends string, V>(
  head: Schema<T>,
  name: Name,
  field: Schema<V>,
): Schema<T & { readonly [_ in Name]?: V }> {
  return {
    write: (writer, value) => {
      head.write(writer, value);
      const last: V | undefined = value[name];
      if (last !== undefined) field.write(writer, last);
    },
    read: (reader) => {
      const value = head.read(reader);
      return reader.isAtEnd ? value : { ...value, [name]: field.read(reader) };
    },
  };
}

export function pair<A, B>(first: Schema<A>, second: Schema<B>): Schema<readonly [A, B]> {
  return {
    write: (writer, [a, b]) => {
      first.write(writer, a);
      second.write(writer, b);
    },
    read: (reader) => [first.read(reader), second.read(reader)],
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

type Variants = Readonly<Record<string, readonly [code: number, fields: Schema<object>]>>;

type VariantOf<V extends Variants> = {
  [Type in keyof V]: { readonly type: Type } & ValueOf<V[Type][1]>;
}[keyof V];

/**
 * A union that is tagged by `type`: one byte for the variant's code, then the variant's fields.
 * `what` names the message in errors.
 */
export function union<V extends Variants>(what: string, variants: V): Schema<VariantOf<V>> {
  const types = new Map(Object.entries(variants).map(([type, [code]]) => [code, type]));
  return {
    write: (writer, value) => {
      const [code, fields] = variants[value.type] as V[string];
      fields.write(writer.u8(code), value);
    },
    read: (reader) => {
      const code = reader.u8();
      const type = types.get(code);
      if (type === undefined) throw new MalformedMessage(`${what} of kind ${code}`);
      return { type, ...(variants[type] as V[string])[1].read(reader) } as VariantOf<V>;
    },
  };
}
