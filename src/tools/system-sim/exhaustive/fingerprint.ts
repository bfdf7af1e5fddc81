/** Turns the user's data into a text, so that the search recognizes a state that it has seen. */
import { builtInClassOf } from '../../../runtime/structured/structured-writer.js';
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
  const walk = { owner, order, constants, seen: new Map(), isShared: false };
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
    return `{${origin} ${fieldsText(value, walk, depth)}}`;
  }
  if (prototype === Array.prototype) {
    let text = '[';
    for (const part of value as unknown[]) text += `${textOf(part, walk, depth + 1)},`;
    return `${text}]`;
  }
  if (prototype === Map.prototype || prototype === Set.prototype) {
    const isMap = prototype === Map.prototype;
    const texts: string[] = [];
    prototype.forEach.call(value, (part: unknown, key: unknown) => {
      const keyText = textOf(key, walk, depth + 1);
      texts.push(isMap ? `${keyText}:${textOf(part, walk, depth + 1)}` : keyText);
    });
    return `${isMap ? 'Map' : 'Set'}[${walk.order === 'kept' ? texts : texts.sort()}]`;
  }
  return `${value.constructor?.name}(${textOf(contentsOf(value, walk), walk, depth + 1)})`;
}

function fieldsText(object: object, walk: Walk, depth: number): string {
  let text = '';
  for (const key in object) {
    text += `${key.length}"${key}${textOf(Reflect.get(object, key), walk, depth + 1)},`;
  }
  return text;
}

/** Returns the state of an instance of a built-in class. An error's stack does not count. */
function contentsOf(object: object, walk: Walk): unknown {
  if (object instanceof Error) return [object.name, object.message, object.cause, { ...object }];
  if (object instanceof ArrayBuffer) return new Uint8Array(object).join();
  if (ArrayBuffer.isView(object)) {
    return new Uint8Array(object.buffer, object.byteOffset, object.byteLength).join();
  }
  if (object instanceof RegExp) return [String(object), object.lastIndex];
  if (builtInClassOf(object) === 'Date') return object.valueOf();
  return refuse(walk, `an instance of ${object.constructor?.name || 'a class'}`);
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
