/** The copies of the actors' snapshots that the checks get. */
import type { AnyMachineSnapshot } from 'xstate';
import { copyData, isShared, replaceParts, shallowCopy } from '../../../actors/copy-data.js';
import { copyChildrenOnRead } from './child-copies.js';

/** Deeper data, which includes all cyclic data, gets a new copy for each check. */
const DEPTH_MAX = 500;
const TOO_DEEP = Symbol('too deep');

type Fields = Record<string, unknown>;

/**
 * Copies data for the checks of one run. An object keeps its copy for as long as both are
 * unchanged, so a check can use `===` between two actors, or between two steps.
 */
export class StableCopies {
  /** The number of values that were copied or compared, as a measure of time. */
  work = 0;
  /** `pass` is the call of `of` that last found the copy to be current. */
  readonly #known = new WeakMap<object, { readonly copy: object; pass: number }>();
  #pass = 0;

  of<T>(value: T): T {
    this.#pass++;
    try {
      return this.#copyOf(value, 0) as T;
    } catch (error) {
      if (error !== TOO_DEEP) throw error;
      const copies = new Map<object, object>();
      const copy = copyData(value, copies);
      this.work += copies.size;
      return copy;
    }
  }

  #copyOf(value: unknown, depth: number): unknown {
    this.work++;
    if (typeof value !== 'object' || value === null) return value;
    const known = this.#known.get(value);
    if (known?.pass === this.#pass) return known.copy;
    if (depth > DEPTH_MAX) throw TOO_DEEP;
    if (known !== undefined && this.#isCurrent(value, known.copy, depth + 1)) {
      known.pass = this.#pass;
      return known.copy;
    }
    const copy = shallowCopy(value);
    if (copy === value) return value;
    replaceParts(copy, (part) => this.#copyOf(part, depth + 1));
    this.#known.set(value, { copy, pass: this.#pass });
    return copy;
  }

  /** The actor may have changed the value in place, and a check may have changed the copy. */
  #isCurrent(value: object, copy: object, depth: number): boolean {
    if (Object.getPrototypeOf(value) === Object.prototype) {
      const keys = Object.keys(copy);
      let at = 0;
      for (const key in value) {
        const part = this.#copyOf((value as Fields)[key], depth);
        if (key !== keys[at++] || !Object.is(part, (copy as Fields)[key])) return false;
      }
      return at === keys.length;
    }
    const parts = partsOf(value);
    const copied = partsOf(copy);
    if (parts.length !== copied.length) return false;
    for (let at = 0; at < parts.length; at++) {
      if (!Object.is(this.#copyOf(parts[at], depth), copied[at])) return false;
    }
    return true;
  }
}

/** Most checks change nothing, so the copy is reused until one does, for example with `sort()`. */
export class SnapshotCopy {
  readonly #source: AnyMachineSnapshot;
  readonly #data: object;
  readonly #methods: object;
  readonly #copies: StableCopies;
  #last: { readonly data: object; readonly snapshot: AnyMachineSnapshot } | undefined;

  /** `methods` replace those of the snapshot. */
  constructor(source: AnyMachineSnapshot, methods: object, copies: StableCopies) {
    this.#source = source;
    this.#data = { context: source.context, output: source.output, value: source.value };
    this.#methods = methods;
    this.#copies = copies;
  }

  get(): AnyMachineSnapshot {
    const data = this.#copies.of(this.#data);
    if (this.#last?.data !== data) {
      const tags = new Set(this.#source.tags);
      const snapshot = Object.assign({ ...this.#source, tags }, this.#methods, data);
      copyChildrenOnRead(snapshot, (it) => this.#copies.of(it), this.#methods);
      this.#last = { data, snapshot };
    }
    return this.#last.snapshot;
  }
}

/** Compares by value. The parts that `copyData` shares are compared by identity. */
export function isSameData(first: unknown, second: unknown): boolean {
  const pairs = [[first, second]];
  const seen = new Set<unknown>();
  for (const [a, b] of pairs) {
    if (Object.is(a, b) || seen.has(a)) continue;
    if (isShared(a) || isShared(b)) return false;
    seen.add(a);
    const parts = partsOf(a as object);
    const others = partsOf(b as object);
    if (parts.length !== others.length) return false;
    for (const [at, part] of parts.entries()) {
      if (!Object.is(part, others[at])) pairs.push([part, others[at]]);
    }
  }
  return true;
}

/** Lists the direct contents of an object. */
function partsOf(object: object): readonly unknown[] | Uint8Array {
  if (Array.isArray(object)) return object;
  if (object instanceof Map) return [...object.keys(), ...object.values()];
  if (object instanceof Set) return [...object];
  if (object instanceof ArrayBuffer) return new Uint8Array(object);
  if (ArrayBuffer.isView(object)) {
    return new Uint8Array(object.buffer, object.byteOffset, object.byteLength);
  }
  const isDate = typeof (object as { getTime?: unknown }).getTime === 'function';
  return isDate ? [object.valueOf()] : Object.entries(object).flat();
}
