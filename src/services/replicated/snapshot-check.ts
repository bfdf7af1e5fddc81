/**
 * Checks that a user's `snapshot()` and `restore()` preserve the state. A snapshot replaces the
 * log, so one that loses data must not be written. A replica takes a sample of its state, and
 * another copy of the module restores that sample.
 */
import { isDeepStrictEqual } from 'node:util';
import { crc32 } from 'node:zlib';
import type { ClusterVersionSource } from '../../../actors/cluster-version.js';
import {
  decodeComparable,
  decodeStructured,
  NotCloneable,
  SeenObjects,
} from '../../runtime/structured/structured.js';
import { messageOf } from '../../runtime/support/errors.js';
import { encodeState, type UserStateMachine } from './plain-machine.js';

/** A state as plain data, which can be sent to another thread. */
interface EncodedState {
  readonly bytes: Uint8Array;
  readonly kinds: Kinds;
}

/** How often each type or class occurs in a state, by its name. */
type Kinds = ReadonlyMap<string, number>;

/** A running replica's state, or the reason why its `snapshot()` is unusable. */
export type Sample =
  | { readonly problem: string }
  | (EncodedState & {
      /** The state equals the one before the first operation, so it proves little. */
      readonly isInitial: boolean;
      /** The replica has applied an operation since it started. */
      readonly hasApplied: boolean;
    });

/** Bounds the size of `Kinds`. */
const FIELD_BUCKETS = 1024;
const DIFFERS = 'after restore(), snapshot() returned different data or objects of another class';
export const MAY_BE_STUB =
  'snapshot() returned the same value as before any operation, so it may be a stub';

/** The snapshot of a new machine. Undefined if `snapshot()` throws an exception. */
export function initialOf(machine: UserStateMachine): Uint8Array | undefined {
  try {
    return encodeState(machine.snapshot());
  } catch {
    return undefined;
  }
}

/** Calls only `snapshot()`, so the machine may be a running one. */
export function sampleOf(
  machine: UserStateMachine,
  { initial, hasApplied }: { initial: Uint8Array | undefined; hasApplied: boolean },
  cluster?: ClusterVersionSource,
): Sample {
  try {
    const state = machine.snapshot();
    if (state === undefined) return { problem: 'snapshot() returned undefined' };
    const bytes = encodeState(state, cluster);
    const isInitial = initial !== undefined && Buffer.compare(bytes, initial) === 0;
    return { bytes, kinds: kindsIn(state), isInitial, hasApplied };
  } catch (error) {
    if (error instanceof NotCloneable)
      return { problem: `in the result of snapshot(), ${error.message}` };
    return { problem: `snapshot() threw an exception (${messageOf(error)})` };
  }
}

export function isInitial(sample: Sample): boolean {
  return 'bytes' in sample && sample.isInitial;
}

export function mayBeStub(sample: Sample): boolean {
  return 'bytes' in sample && sample.isInitial && sample.hasApplied;
}

/**
 * Restores a sample in one copy of a module. If the module keeps its state in a single instance or
 * in module variables, that overwrites the state of all its machines.
 */
export class RestoreCheck {
  readonly #create: () => UserStateMachine;
  readonly #initial: Uint8Array | undefined;

  constructor(create: () => UserStateMachine, initial: Uint8Array | undefined) {
    this.#create = create;
    this.#initial = initial;
  }

  /** Returns null if the sample passes. A state that the machines share then equals the sample. */
  problemOf(sample: Sample): string | null {
    if ('problem' in sample) return sample.problem;
    return this.reset() ?? verdictOf(() => this.#restores(sample));
  }

  /**
   * Returns the machines' shared state, if they have one, to the initial state. Otherwise a
   * `restore()` that omits a field would pass, because the field would still have its value.
   */
  reset(): string | null {
    return verdictOf(() => {
      const initial = this.#initial;
      const machine = this.#create();
      if (initial === undefined || isSame(encodeState(machine.snapshot()), initial)) return true;
      machine.restore(decodeStructured(initial.slice()));
      return isSame(encodeState(machine.snapshot()), initial);
    });
  }

  #restores({ bytes, kinds }: EncodedState): boolean {
    const machine = this.#create();
    machine.restore(decodeStructured(bytes.slice()));
    const state = machine.snapshot();
    return isSame(encodeState(state), bytes) && hasKinds(kindsIn(state), kinds);
  }
}

function verdictOf(passes: () => boolean): string | null {
  try {
    return passes() ? null : DIFFERS;
  } catch (error) {
    return `snapshot() or restore() threw an exception (${messageOf(error)})`;
  }
}

/** Equal values may differ in the order of their keys, and so in their bytes. */
function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0 || isDeepStrictEqual(decodeComparable(a), decodeComparable(b));
}

/** A count may grow, because `restore()` may copy an immutable object that the state shared. */
function hasKinds(found: Kinds, wanted: Kinds): boolean {
  const hasAll = [...wanted].every(([kind, count]) => (found.get(kind) ?? 0) >= count);
  return hasAll && found.size === wanted.size;
}

/**
 * Reveals the losses that equal encodings hide: classes, functions, and the fields that an error or
 * a `toJSON()` omits. Each copy of a module has its own classes, so only names can be compared.
 */
function kindsIn(state: unknown): Kinds {
  const kinds = new Map<string, number>();
  const count = (kind: string): void => void kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  const seen = new SeenObjects();
  const pending: object[] = [];
  const visit = (value: unknown): void => {
    const isObject = typeof value === 'object' && value !== null;
    count(isObject ? `class ${Object.getPrototypeOf(value)?.constructor?.name}` : typeof value);
    if (isObject && !ArrayBuffer.isView(value) && seen.add(value)) pending.push(value);
  };
  visit(state);
  for (let value = pending.pop(); value !== undefined; value = pending.pop()) {
    if (value instanceof Map) for (const key of value.keys()) visit(key);
    const parts = value instanceof Map || value instanceof Set ? value : Object.values(value);
    for (const part of parts.values()) visit(part);
    if (!('toJSON' in value || value instanceof Error)) continue;
    for (const [key, part] of Object.entries(value)) {
      if (Object(part) !== part) count(`field ${crc32(key + String(part)) % FIELD_BUCKETS}`);
    }
  }
  return kinds;
}
