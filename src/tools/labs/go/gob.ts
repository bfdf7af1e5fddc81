/**
 * Reads Go's gob encoding, to show the fields of a message. A gob stream describes its own types,
 * so this needs no help from the program, and a run that is shown equals one that is not. The
 * format is documented in Go's package `encoding/gob`.
 */

type Field = readonly [name: string, type: number];
type GobType =
  | { readonly kind: 'struct'; readonly fields: readonly Field[] }
  | { readonly kind: 'list'; readonly item: number }
  | { readonly kind: 'map'; readonly key: number; readonly item: number }
  | { readonly kind: 'opaque' };

const BASIC = { bool: 1, int: 2, uint: 3, float: 4, bytes: 5, string: 6, complex: 7, any: 8 };
/** gob leaves out a field that has its zero value. These are indexed by the id of the type. */
const ZEROS = [undefined, false, 0, 0, 0, [], '', 0, null];

/** A description of a type is itself a value. The ids of its types are arbitrary here. */
const WIRE = {
  type: -1,
  array: -2,
  slice: -3,
  struct: -4,
  map: -5,
  fields: -6,
  field: -7,
  own: -8,
};
const struct = (fields: Readonly<Record<string, number>>): GobType => {
  return { kind: 'struct', fields: Object.entries(fields) };
};
const { own } = WIRE;
const WIRE_TYPES: readonly (readonly [number, GobType])[] = [
  [
    WIRE.type,
    struct({
      array: WIRE.array,
      slice: WIRE.slice,
      struct: WIRE.struct,
      map: WIRE.map,
      gobEncoder: own,
      binaryMarshaler: own,
      textMarshaler: own,
    }),
  ],
  [WIRE.array, struct({ common: WIRE.field, item: BASIC.int, length: BASIC.int })],
  [WIRE.slice, struct({ common: WIRE.field, item: BASIC.int })],
  [WIRE.struct, struct({ common: WIRE.field, fields: WIRE.fields })],
  [WIRE.map, struct({ common: WIRE.field, key: BASIC.int, item: BASIC.int })],
  [WIRE.fields, { kind: 'list', item: WIRE.field }],
  [WIRE.field, struct({ name: BASIC.string, id: BASIC.int })],
  [own, struct({ common: WIRE.field })],
];

interface Description {
  readonly array: { item: number } | null;
  readonly slice: { item: number } | null;
  readonly struct: { fields: { name: string; id: number }[] } | null;
  readonly map: { key: number; item: number } | null;
}

const DECODER = new TextDecoder();

/** Returns the first value of the stream, or undefined if the bytes are not valid gob. */
export function readGob(bytes: Uint8Array): unknown {
  const [first] = readGobs(bytes);
  return first;
}

/** Yields the values of the stream, up to its end or to the first bytes that are not valid gob. */
export function* readGobs(bytes: Uint8Array): Generator<unknown> {
  const reader = new GobReader(bytes);
  try {
    while (!reader.isAtEnd && reader.unsigned() > 0) yield reader.typedValue(reader.nextType());
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
}

class GobReader {
  readonly #bytes: Uint8Array;
  readonly #types = new Map(WIRE_TYPES);
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** Reads the descriptions before a value, each followed by a length. Returns the value's type. */
  nextType(): number {
    for (;;) {
      const id = this.#signed();
      if (id >= 0) return id;
      this.#types.set(-id, typeFrom(this.#value(WIRE.type) as Description));
      this.unsigned();
    }
  }

  /** A value that is not a struct is sent as the only field of one. */
  typedValue(id: number): unknown {
    if (this.#types.get(id)?.kind !== 'struct') this.unsigned();
    return this.#value(id);
  }

  unsigned(): number {
    return Number(this.#bits());
  }

  #bits(): bigint {
    const first = this.#bytes[this.#at++];
    if (first === undefined) throw new RangeError('the gob ends too early');
    if (first < 0x80) return BigInt(first);
    return this.#take(256 - first).reduce((sum, it) => (sum << 8n) | BigInt(it), 0n);
  }

  #signed(): number {
    const bits = this.#bits();
    return Number(bits & 1n ? ~(bits >> 1n) : bits >> 1n);
  }

  #float(): number {
    const view = new DataView(new ArrayBuffer(8));
    view.setBigUint64(0, this.#bits(), true);
    return view.getFloat64(0);
  }

  #take(length: number): Uint8Array {
    if (this.#at + length > this.#bytes.length) throw new RangeError('the gob ends too early');
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  #repeat<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let left = this.unsigned(); left > 0; left--) items.push(read());
    return items;
  }

  #value(id: number): unknown {
    if (id === BASIC.bool) return this.unsigned() !== 0;
    if (id === BASIC.int) return this.#signed();
    if (id === BASIC.uint) return this.unsigned();
    if (id === BASIC.float) return this.#float();
    if (id === BASIC.complex) return [this.#float(), this.#float()];
    if (id === BASIC.string) return DECODER.decode(this.#take(this.unsigned()));
    if (id === BASIC.any) return this.#interface();
    const type = this.#types.get(id);
    if (id === BASIC.bytes || type?.kind === 'opaque')
      return `${this.#take(this.unsigned()).length} bytes`;
    if (type === undefined) throw new RangeError(`the gob has no type ${id}`);
    if (type.kind === 'struct') return this.#struct(type.fields);
    if (type.kind === 'list') return this.#repeat(() => this.#value(type.item));
    return Object.fromEntries(this.#repeat(() => [this.#value(type.key), this.#value(type.item)]));
  }

  #interface(): unknown {
    if (this.#value(BASIC.string) === '') return null;
    const id = this.nextType();
    this.unsigned();
    return this.typedValue(id);
  }

  #struct(fields: readonly Field[]): unknown {
    const values = fields.map(([name, id]): [string, unknown] => {
      return [name, ZEROS[id] ?? (this.#types.get(id)?.kind === 'list' ? [] : null)];
    });
    for (let at = -1, delta = this.unsigned(); delta !== 0; delta = this.unsigned()) {
      at += delta;
      const [name = '', id] = fields[at] ?? [];
      if (id === undefined) throw new RangeError(`the gob has no field ${at}`);
      values[at] = [name, this.#value(id)];
    }
    return Object.fromEntries(values);
  }
}

function typeFrom({ array, slice, struct, map }: Description): GobType {
  if (struct) return { kind: 'struct', fields: struct.fields.map(({ name, id }) => [name, id]) };
  if (map) return { kind: 'map', key: map.key, item: map.item };
  const list = array ?? slice;
  return list ? { kind: 'list', item: list.item } : { kind: 'opaque' };
}
