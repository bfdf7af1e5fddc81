/** Turns the user's data into a text, so that the search recognizes a state that it has seen. */
import { SENDER } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import {
  builtInClassOf,
  hasPrivateMembers,
  isError,
  isProxy,
} from '../../../runtime/structured/built-ins.js';
import { isTemporalClass, temporalText } from '../../../runtime/structured/temporal.js';
import { nameOfPeer, senderIfAny } from '../../../services/system/messaging/peers.js';
import type { Constants } from './constants.js';

/** Deeper data would overflow the stack. Messages and records have the same limit. */
const DEPTH_MAX = 1000;

/** The search cannot model the module. The message continues the words "not run, because". */
export class UnsupportedModule extends Error {}

/**
 * Equal texts mean equal data, with the same order of fields and the same shared parts. Throws
 * `UnsupportedModule` for a value that can hide state. `owner` names the data in that error.
 * With `constants`, equal texts also mean the same frozen constants.
 */
export function fingerprint(
  value: unknown,
  owner: string,
  order: Order = 'kept',
  constants?: Constants,
): string {
  const walk: Walk = { owner, order, constants, seen: new Map(), isShared: false };
  const text = textOf(value, walk, 0);
  // The numbers of shared parts depend on the order.
  if (!walk.isShared || order === 'kept') return text;
  return `kept ${fingerprint(value, owner, 'kept', constants)}`;
}

/** Whether the order of the entries in maps and sets counts. */
export type Order = 'kept' | 'ignored';

interface Walk {
  readonly owner: string;
  /** Numbers the objects, so that a shared or cyclic part becomes a reference. */
  readonly seen: Map<object, number>;
  readonly order: Order;
  readonly constants: Constants | undefined;
  isShared: boolean;
  /** The parts of each buffer that the walk has read. */
  bytes?: Map<ArrayBufferLike, Uint8Array[]>;
}

function textOf(value: unknown, walk: Walk, depth: number): string {
  if (typeof value === 'string') return `${value.length}"${value}`;
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : `${value}`;
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function' || typeof value === 'symbol') refuse(walk, `a ${typeof value}`);
  if (typeof value !== 'object' || value === null) return `${value}`;
  const known = walk.seen.get(value);
  walk.isShared ||= known !== undefined;
  if (known !== undefined) return `^${known}`;
  walk.seen.set(value, walk.seen.size);
  if (isProxy?.(value)) refuse(walk, 'a proxy');
  if (depth > DEPTH_MAX) refuse(walk, `data that is nested more than ${DEPTH_MAX} levels deep`);
  const identity = walk.constants && Object.isFrozen(value) && `!${walk.constants.numberOf(value)}`;
  return (identity || '') + objectText(value, walk, depth);
}

function objectText(value: object, walk: Walk, depth: number): string {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) {
    // `self` differs from another reference to the actor only in its hidden methods.
    const isSelf = nameOfPeer(value) !== undefined && 'getSnapshot' in value;
    const origin = isSelf ? 'self' : (senderIfAny(value as never) ?? '');
    return `${prototype === null ? 'bare' : ''}{${origin} ${fieldsText(value, walk, depth)}}`;
  }
  if (prototype === Array.prototype) return arrayText(value as unknown[], walk, depth);
  if (isError(value)) return `error${textOf(partsOfError(value, walk), walk, depth + 1)}`;
  const name = builtInClassOf(value);
  // The keys of a typed array are its positions.
  const [added] = name === undefined || ArrayBuffer.isView(value) ? [] : Object.keys(value);
  if (added !== undefined) refuse(walk, `a ${name} with the added property '${added}'`);
  if (prototype === Map.prototype || prototype === Set.prototype) {
    const isMap = prototype === Map.prototype;
    const texts: string[] = [];
    prototype.forEach.call(value, (part: unknown, key: unknown) => {
      const keyText = textOf(key, walk, depth + 1);
      texts.push(isMap ? `${keyText}:${textOf(part, walk, depth + 1)}` : keyText);
    });
    return `${isMap ? 'Map' : 'Set'}[${walk.order === 'kept' ? texts : texts.sort()}]`;
  }
  return `${value.constructor?.name}(${textOf(contentsOf(value, name, walk), walk, depth + 1)})`;
}

function arrayText(array: readonly unknown[], walk: Walk, depth: number): string {
  let text = '[';
  let count = 0;
  for (let at = 0; at < array.length; at++) {
    const isHole = array[at] === undefined && !(at in array);
    if (!isHole) count++;
    text += isHole ? ',' : `${textOf(array[at], walk, depth + 1)},`;
  }
  if (Object.values(array).length === count) return `${text}]`;
  // An array can have named fields too, such as the groups of a match.
  return `${text}]${textOf(Object.entries(array).slice(count), walk, depth + 1)}`;
}

/** Refuses the properties that the search's copies of an object would lack or change. */
function fieldsText(object: object, walk: Walk, depth: number): string {
  let text = '';
  const fields = Object.keys(object);
  for (const key of fields) {
    const { value, get } = Object.getOwnPropertyDescriptor(object, key) as PropertyDescriptor;
    if (get !== undefined) refuse(walk, `the getter '${key}'`);
    text += `${key.length}"${key}${textOf(value, walk, depth + 1)},`;
  }
  const keys = Reflect.ownKeys(object);
  if (keys.length === fields.length || nameOfPeer(object) !== undefined) return text;
  const visible: PropertyKey[] = [...fields, SENDER];
  const hidden = keys.find((key) => !visible.includes(key));
  return hidden === undefined ? text : refuse(walk, `the hidden property '${String(hidden)}'`);
}

/** An error's stack does not count. A `DOMException` has its fields in its prototype. */
function partsOfError(error: Error, walk: Walk): unknown[] {
  const type = error.constructor?.name;
  if (hasPrivateMembers(error)) refuse(walk, `an instance of ${type} with private fields`);
  const keys = new Set<PropertyKey>(['name', 'message', ...Reflect.ownKeys(error)]);
  for (const key in error) if (typeof Reflect.get(error, key) !== 'function') keys.add(key);
  keys.delete('stack');
  const parts = Array.from(keys, (key) => [String(key), Reflect.get(error, key)]);
  // Two classes may have the same name.
  return [type, walk.constants?.numberOf(Object.getPrototypeOf(error)), parts];
}

/** Returns the state of an instance. `name` is the result of `builtInClassOf`. */
function contentsOf(object: object, name: string | undefined, walk: Walk): unknown {
  // Steps share a Temporal value like a frozen object, so `===` can find a constant.
  if (isTemporalClass(name)) return [walk.constants?.numberOf(object), temporalText(name, object)];
  if (name === 'ArrayBuffer') return bytesText(new Uint8Array(object as ArrayBuffer), walk);
  if (name !== undefined && ArrayBuffer.isView(object)) {
    return bytesText(new Uint8Array(object.buffer, object.byteOffset, object.byteLength), walk);
  }
  if (name === 'RegExp') return [String(object), (object as RegExp).lastIndex];
  if (name === 'Date') return object.valueOf();
  return refuse(walk, `an instance of ${object.constructor?.name || 'a class'}`);
}

/** A write through one view changes an overlapping view, but not in the search's copies of them. */
function bytesText(bytes: Uint8Array, walk: Walk): string {
  walk.bytes ??= new Map();
  const others = getOrAdd(walk.bytes, bytes.buffer, () => []);
  const startsBeforeEnd = (a: Uint8Array, b: Uint8Array) => a.byteOffset < b.byteOffset + b.length;
  if (others.some((it) => startsBeforeEnd(it, bytes) && startsBeforeEnd(bytes, it))) {
    refuse(walk, 'two views of the same bytes');
  }
  others.push(bytes);
  return bytes.join();
}

function refuse({ owner }: Walk, what: string): never {
  throw new UnsupportedModule(`${owner} holds ${what}, which the search cannot compare`);
}

/** Numbers the distinct values of one kind. */
export class Interned<T> {
  readonly all: T[] = [];
  readonly #byKey = new Map<string, T>();

  of(key: string, create: (id: number) => T): T {
    let value = this.#byKey.get(key);
    if (value === undefined) {
      value = create(this.all.length);
      this.#byKey.set(key, value);
      this.all.push(value);
    }
    return value;
  }
}
