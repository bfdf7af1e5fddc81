/**
 * Copies a user's context or event into JSON data of bounded size. A value that JSON cannot hold
 * becomes text. Each part of a container gets its share of the size, so a large value is cut and
 * its neighbours stay.
 */
import { messageOf } from '../support/errors.js';

/** The approximate size of a whole copy as JSON. A line of a trace has four times as much. */
const COPY_CHARS = 16_000;
/** A container keeps only as many parts as can have this much each. */
const PART_CHARS = 16;
/** A list keeps fewer parts than an object, which leaves each item enough for its own fields. */
const KEPT = { items: 50, fields: 200 };
const TEXT_CHARS = 400;
const NUMBERS_KEPT = 16;
/** Leaves space for the enclosing event within the depth limit of trace files. */
const LEVELS_KEPT = 12;

const PRINTABLE = new Set(['Error', 'RegExp', 'Number', 'String', 'Boolean', 'BigInt']);

export function readableCopy(value: unknown): unknown {
  return new ReadableCopy().copy(value, COPY_CHARS, []);
}

/** Describes a built-in object whose content is not in its fields. Otherwise returns undefined. */
export function builtInText(value: object): string | undefined {
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type === 'Date') return Object(value).toJSON() ?? String(value);
  if (PRINTABLE.has(type)) return String(value);
  if (value instanceof ArrayBuffer) return numbersText('ArrayBuffer', new Uint8Array(value));
  if (value instanceof DataView) {
    return numbersText(
      'DataView',
      new Uint8Array(value.buffer, value.byteOffset, value.byteLength),
    );
  }
  if (ArrayBuffer.isView(value)) return numbersText(value.constructor.name, value as Uint8Array);
  return undefined;
}

function numbersText(type: string, numbers: Uint8Array): string {
  const more = numbers.length > NUMBERS_KEPT ? ', …' : '';
  return `${type}(${numbers.length}) [${numbers.subarray(0, NUMBERS_KEPT).join(', ')}${more}]`;
}

/** Returns undefined if the copy is a list. A map is a list of pairs, unless its keys are text. */
function keysOf(value: object): string[] | undefined {
  if (Array.isArray(value) || value instanceof Set) return undefined;
  const keys = value instanceof Map ? [...value.keys()] : Object.keys(value);
  return keys.every((key) => typeof key === 'string') ? keys : undefined;
}

class ReadableCopy {
  /** The size of the copy so far. */
  #chars = 0;

  /** `chars` is the value's share of the size. `parents` are the containers around the value. */
  copy(value: unknown, chars: number, parents: readonly object[]): unknown {
    if (value === null || typeof value === 'boolean' || Number.isFinite(value)) {
      this.#chars += String(value).length + 1;
      return value;
    }
    if (typeof value === 'function') return this.#text('a function', chars);
    if (typeof value === 'bigint') return this.#text(`${value}n`, chars);
    if (typeof value !== 'object') return this.#text(String(value), chars);
    if (parents.includes(value)) return this.#text('a cycle', chars);
    if (parents.length >= LEVELS_KEPT) return this.#text('…', chars);
    try {
      return this.#object(value, chars, [...parents, value]);
    } catch (error) {
      // A getter or a proxy may throw, and observing an actor must not crash it.
      return this.#text(`unreadable: ${messageOf(error)}`, chars);
    }
  }

  #object(value: object, chars: number, parents: readonly object[]): unknown {
    const text = builtInText(value);
    if (value instanceof Error && (Object.keys(value).length > 0 || value.cause !== undefined)) {
      const cause = value.cause === undefined ? {} : { cause: value.cause };
      return this.#object({ error: text, ...Object(value), ...cause }, chars, parents);
    }
    if (text !== undefined) return this.#text(text, chars);
    const copyItem = (item: unknown, share: number): unknown => this.copy(item, share, parents);
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      return copyItem(value.toJSON(), chars);
    }
    const keys = keysOf(value);
    if (keys === undefined) {
      const list = value as unknown[] | Set<unknown>;
      const size = Array.isArray(list) ? list.length : list.size;
      const items = this.#parts(list, Math.min(size, KEPT.items), chars, copyItem);
      return items.length < size ? [...items, this.#text(`… ${size - items.length} more`)] : items;
    }
    const type = value.constructor?.name ?? 'Object';
    if (keys.length === 0 && type !== 'Object' && type !== 'Map') return this.#text(type, chars);
    const fields = this.#parts(
      keys,
      Math.min(keys.length, KEPT.fields),
      chars,
      (key, share): [string, unknown] => {
        const field = value instanceof Map ? value.get(key) : Reflect.get(value, key);
        return [this.#text(key, share), copyItem(field, share - key.length)];
      },
    );
    if (fields.length < keys.length)
      fields.push(['…', this.#text(`${keys.length - fields.length} more`)]);
    return Object.fromEntries(fields);
  }

  /** Copies the first parts. The later parts get the share that an earlier one does not use. */
  #parts<Part, Copy>(
    parts: Iterable<Part>,
    size: number,
    chars: number,
    copyPart: (part: Part, share: number) => Copy,
  ): Copy[] {
    const end = this.#chars + chars;
    const count = Math.min(size, Math.max(0, Math.floor(chars / PART_CHARS)));
    const copies: Copy[] = [];
    this.#chars += 2;
    for (const part of parts) {
      // A short text may exceed its share, so the whole copy has a limit too.
      if (copies.length === count || this.#chars > 2 * COPY_CHARS) break;
      copies.push(copyPart(part, (end - this.#chars) / (count - copies.length)));
    }
    return copies;
  }

  #text(text: string, chars = 0): string {
    const length = Math.min(TEXT_CHARS, Math.max(chars, 3 * PART_CHARS));
    const kept = text.length > length ? `${text.slice(0, length)}…` : text;
    this.#chars += JSON.stringify(kept).length + 1;
    return kept;
  }
}
