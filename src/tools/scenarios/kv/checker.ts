/** Compares every entry that a replica of the key/value store applies with the reference model. */
import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import type { Simulation } from '../../sim/simulation.js';
import { KvReference } from './reference.js';
import { digestOf, StoreChecker } from './store-checker.js';

/** The outcome of applying one entry. */
export interface AfterEntry {
  /** The reply. It is undefined on a replica where no client waits for it. */
  readonly answer: Uint8Array | undefined;
  /** A hash of the results of the executed commands; see `effects.ts`. */
  readonly effects: number;
  /** The number of open sessions. */
  readonly sessions: number;
}

export class KvChecker extends StoreChecker {
  readonly reference: KvReference;
  /** The model's outcome of each entry, starting at index 1. */
  readonly #expected: AfterEntry[] = [];

  constructor(sim: Simulation, { sessionTtlMicros }: RsmOptions) {
    super(sim, 'kv');
    this.reference = new KvReference(sessionTtlMicros, (what) => sim.sometimes(what));
  }

  get length(): number {
    return this.#expected.length;
  }

  protected get models(): readonly KvReference[] {
    return [this.reference];
  }

  protected modelOfKey(): KvReference {
    return this.reference;
  }

  applied(name: string, index: number, entry: Uint8Array | null, after: AfterEntry): void {
    if (index === this.length + 1) {
      const answer = this.reference.execute(index, entry);
      const { effects, sessionCount: sessions } = this.reference;
      this.#expected.push({ answer, effects, sessions });
    }
    const expected = this.#expected[index - 1];
    const difference = expected && differenceOf(after, expected);
    if (difference === undefined) return;
    const invariant = after.sessions === expected?.sessions ? 'S15' : 'S19';
    this.fail(invariant, `${name} applied entry ${index} and ${difference}`);
  }

  /** An idle leader should append a timestamp only when a lock or a waiter expires. */
  checkTimes(): string | undefined {
    const { idleCount, endedCount } = this.reference;
    const limit = 10 + endedCount;
    if (idleCount <= limit) return undefined;
    return `L11: ${idleCount} timestamp entries expired nothing, but the limit is ${limit}`;
  }
}

/** Describes how a replica's outcome differs from the model's, if it does. */
export function differenceOf(actual: AfterEntry, expected: AfterEntry): string | undefined {
  if (actual.sessions !== expected.sessions) {
    return `has ${actual.sessions} sessions, but the model has ${expected.sessions}`;
  }
  if (actual.effects !== expected.effects) {
    return `got results with hash ${actual.effects}, but the model got ${expected.effects}`;
  }
  if (actual.answer === undefined) return undefined;
  const [reply, model] = [digestOf(actual.answer), digestOf(expected.answer)];
  return reply === model ? undefined : `replied ${reply}, but the model replied ${model}`;
}
