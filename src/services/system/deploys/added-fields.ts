/** Compares a stored context with the initial context of edited code, and fills in new fields. */
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { defineHidden } from '../child-table.js';
import { peer, peerData } from '../messaging/peers.js';
import type { SpawnOptions } from '../stepping/new-children.js';
import { fieldsInList, hasFields, listOfFields } from '../storage/initial-fields.js';
import type { ActorRecord } from '../storage/records.js';

export const SYSTEM = { get: peer };

/** The arguments of a `context` function. They are computed only if the machine has one. */
interface ContextSource {
  input(): unknown;
  self(): object;
}

/** Stands for `self` in the functions that only compute a value, such as `keyOf(self)`. */
export function selfOf(name: Address, server: string): object {
  return defineHidden(peerData(name + server), { id: name, sessionId: name, system: SYSTEM });
}

export class FieldEdit {
  /** The list for the new record. */
  readonly fields: string | undefined;
  /** The calls of `spawn`, by the object that stands for each result. They have started nothing. */
  readonly spawns = new Map<object, SpawnOptions>();
  readonly #initial: Record<string, unknown>;
  readonly #isUnchanged: boolean;
  /** The initial fields of the code that wrote the record, if it lists them, and they differ. */
  readonly #earlier: readonly string[] | undefined;

  /**
   * Calls the machine's `context`. If that throws, the edit counts as empty: unchanged code must
   * load its records, even if it could no longer create them, as without its first `input`.
   */
  constructor(machine: AnyStateMachine, record: ActorRecord, { input, self }: ContextSource) {
    // The given machine may be a wrapper.
    const { context } = machine.root.machine.config;
    const spawn = (src: string | AnyActorLogic, options?: SpawnOptions): object => {
      // With `$peer`, a copy of the context shares this object.
      const ref = { $peer: '', id: options?.id };
      this.spawns.set(ref, { input: undefined, ...options, src });
      return ref;
    };
    let initial: unknown = context;
    try {
      if (typeof context === 'function') initial = context({ input: input(), self: self(), spawn });
      this.fields = listOfFields(initial);
    } catch {
      initial = undefined;
      this.fields = record.fields;
    }
    this.#initial = hasFields(initial) ? initial : {};
    this.#isUnchanged = record.fields === this.fields;
    if (!this.#isUnchanged && record.fields !== undefined)
      this.#earlier = fieldsInList(record.fields);
  }

  /** The initial fields that the context lacks. */
  missingIn(context: unknown): string[] {
    if (!hasFields(context)) return [];
    return Object.keys(this.#initial).filter((it) => !Object.hasOwn(context, it));
  }

  /** Like `missingIn`, without the fields that the actor has had and has deleted itself. */
  addedTo(context: unknown): string[] {
    if (this.#isUnchanged) return [];
    return this.missingIn(context).filter((it) => !this.#earlier?.includes(it));
  }

  /**
   * Returns the two sides of a possible rename, if the edit both adds and removes fields. A context
   * that has a gained field may have a stale value in it, as after the rollback of a rename.
   */
  renameIn(context: unknown): { readonly from: string[]; readonly to: string[] } | undefined {
    const earlier = this.#earlier;
    if (earlier === undefined || !hasFields(context)) return undefined;
    const from = earlier.filter((it) => !Object.hasOwn(this.#initial, it) && it in context);
    const to = Object.keys(this.#initial).filter((it) => !earlier.includes(it));
    return from.length > 0 && to.length > 0 ? { from, to } : undefined;
  }

  /** Whether the field has a value at first. Otherwise it reads the same when it is missing. */
  hasValue(field: string): boolean {
    return this.#initial[field] !== undefined;
  }

  positionOf(field: string): number {
    return Object.keys(this.#initial).indexOf(field);
  }

  /** The result shares the values with the module, so only its encoded copy may be used. */
  filled(context: unknown, fields: readonly string[]): unknown {
    if (fields.length === 0) return context;
    const values = Object.fromEntries(fields.map((it) => [it, this.#initial[it]]));
    return { ...(context as object), ...values };
  }
}

/** For records that do not list their initial fields, and so cannot show a rename. */
export function filledFieldsWarning(name: string, fields: readonly string[]): string {
  return (
    `stored states of '${name}' lack ${quoted(fields)}, and get the initial value. They are from ` +
    'before release 0.10.0, so the start cannot tell a new field from a renamed one. If you have ' +
    "renamed a field, give the machine a new 'version', and copy its old value in 'migrate'"
  );
}

export function quoted(fields: readonly string[]): string {
  return fields.map((it) => `'${it}'`).join(', ');
}
