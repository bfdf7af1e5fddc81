/** Compares a stored context with the initial context of edited code, and fills in new fields. */
import { copyData } from '../../../../actors/copy-data.js';
import type { SystemActor } from '../define.js';
import { fieldsInList, hasFields, listOfFields } from '../storage/initial-fields.js';
import { decodeInput } from '../storage/member-input.js';
import type { ActorRecord } from '../storage/records.js';

export class FieldEdit {
  /** The list for the new record. */
  readonly fields: string | undefined;
  readonly #initial: Record<string, unknown>;
  readonly #isUnchanged: boolean;
  /** The initial fields of the code that wrote the record, if it lists them, and they differ. */
  readonly #earlier: readonly string[] | undefined;

  /**
   * Calls the machine's `context`. If that throws, the edit counts as empty: unchanged code must
   * load its records, even if it could no longer create them, as without its first `input`.
   */
  constructor(spec: SystemActor, record: ActorRecord, self: () => object) {
    // The given machine may be a wrapper.
    const { context } = spec.machine.root.machine.config;
    const input = () => (record.input ? decodeInput(record.input) : copyData(spec.input));
    let initial: unknown;
    try {
      initial = typeof context === 'function' ? context({ input: input(), self: self() }) : context;
      this.fields = listOfFields(initial);
    } catch {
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
