/**
 * Checks that a user's `snapshot()` and `restore()` preserve the state. A snapshot replaces the
 * log, so `close()` must not write one that loses data. The check runs in a replica's thread,
 * because prototypes do not survive a copy to another thread.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ApplyContext, ReadContext } from '../../../actors/rsm/state-machine.js';
import { decodeStructured, encodeStructured } from '../../runtime/structured/structured.js';
import { messageOf } from '../../runtime/support/errors.js';
import { PlainMachine, type UserStateMachine } from './plain-machine.js';

/**
 * The query that runs the check. No encoded question of a user is empty. The result is a
 * description of the problem, or null. Only `close()` may send it: if the module keeps its state in
 * a single instance or in module variables, the check overwrites that state.
 */
export const CHECK_SNAPSHOT = new Uint8Array(0);

const encode = (value: unknown): Uint8Array => encodeStructured(value, { isStrict: false });

/** A `PlainMachine` that also answers `CHECK_SNAPSHOT`. */
export class SnapshotCheckedMachine extends PlainMachine {
  readonly #machine: UserStateMachine;
  readonly #create: () => UserStateMachine;
  /** The snapshot before the first operation. Undefined if `snapshot()` threw an exception. */
  readonly #initial: Uint8Array | undefined;
  #hasApplied = false;
  /** Null: the check has passed. The result is cached, because a client resends a slow query. */
  #problem: string | null | undefined;

  constructor(create: () => UserStateMachine) {
    const machine = create();
    super(machine);
    this.#machine = machine;
    this.#create = create;
    try {
      this.#initial = super.snapshot().slice();
    } catch {
      this.#initial = undefined;
    }
  }

  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    this.#hasApplied = true;
    return super.apply(command, context);
  }

  override read(query: Uint8Array, context: ReadContext): Uint8Array {
    if (query.length > 0) return super.read(query, context);
    try {
      if (this.#problem === undefined) this.#problem = this.#findProblem();
    } catch (error) {
      this.#problem = `snapshot() or restore() threw an exception (${messageOf(error)})`;
    }
    return encode([true, this.#problem]);
  }

  override snapshot(): Uint8Array {
    // A failed check may have corrupted the state, which must then not replace the log.
    if (this.#problem) throw new Error(`cannot write a snapshot: ${this.#problem}`);
    return super.snapshot();
  }

  #findProblem(): string | null {
    const state = this.#machine.snapshot();
    if (state === undefined) return 'snapshot() returned undefined';
    const bytes = encode(state).slice();
    const initial = this.#initial;
    if (initial !== undefined && Buffer.compare(bytes, initial) === 0) {
      return this.#hasApplied
        ? 'snapshot() returned the same value as before any operation, so it may be a stub'
        : null;
    }
    const fresh = this.#create();
    // If the new machine shares its state with the running one, a stub restore() would pass.
    const isShared = initial !== undefined && Buffer.compare(encode(fresh.snapshot()), bytes) === 0;
    if (isShared && !restores(fresh, initial)) return DIFFERS;
    return restores(fresh, bytes) && isDeepStrictEqual(fresh.snapshot(), state) ? null : DIFFERS;
  }
}

const DIFFERS = 'after restore(), snapshot() returned different data or objects of another class';

/** Restores the snapshot, and returns whether the machine then has the same data. */
function restores(machine: UserStateMachine, bytes: Uint8Array): boolean {
  machine.restore(decodeStructured(bytes.slice()));
  return isDeepStrictEqual(decodeStructured(encode(machine.snapshot())), decodeStructured(bytes));
}
