/**
 * The checker of the key/value scenarios. It compares what each replica executes, restores and
 * writes, and each client reply, with the reference model. Each check names its invariant.
 */
import type { RsmOptions } from '../../../../../actors/rsm/rsm.js';
import type { Simulation } from '../../simulation.js';
import { hashBytes } from '../raft/state-hash.js';
import { type KeyState, KvReference } from './reference.js';

/** The model's answer at an index, what it made of its state, and its sessions then. */
interface Expected {
  readonly answer: number;
  readonly effects: number;
  readonly sessions: number;
}

/** What an entry has done to a replica. */
export interface AfterEntry {
  /** Undefined where nobody waits for it. */
  readonly answer: Uint8Array | undefined;
  /** See `effects.ts`. */
  readonly effects: number;
  readonly sessions: number;
}

export class KvChecker {
  readonly reference: KvReference;
  readonly #sim: Simulation;
  readonly #expected = new Map<number, Expected>();
  /** Hashes of the snapshots at an index. */
  readonly #snapshots = new Map<number, number>();
  /** Writes that were said not to take place. */
  readonly #refused: (readonly [client: string, value: string])[] = [];
  #length = 0;
  #wrong: readonly [string, string] | undefined;

  constructor(sim: Simulation, { sessionTtlMicros }: RsmOptions) {
    this.#sim = sim;
    this.reference = new KvReference(sessionTtlMicros, (what) => sim.sometimes(what));
    sim.invariant('kv', () => this.#report());
  }

  /** How many entries anybody has executed. */
  get length(): number {
    return this.#length;
  }

  /** A replica has executed an entry: it has done what the model does (S15, S19). */
  applied(name: string, index: number, entry: Uint8Array | null, after: AfterEntry): void {
    if (index === this.#length + 1) {
      this.#length = index;
      const answer = hashOf(this.reference.execute(index, entry));
      const { effects, sessionCount: sessions } = this.reference;
      this.#expected.set(index, { answer, effects, sessions });
    }
    const expected = this.#expected.get(index);
    if (expected === undefined) return;
    if (after.answer !== undefined && expected.answer !== hashOf(after.answer)) {
      this.fail('S15', `${name} answered entry ${index} otherwise than the model`);
    }
    if (expected.effects !== after.effects) {
      this.fail('S15', `${name} executed entry ${index} otherwise than the model`);
    }
    if (expected.sessions !== after.sessions) {
      this.fail('S19', `${name} has ${after.sessions} sessions after ${index}, not the model's`);
    }
  }

  /** The state of a replica at an index, as bytes: the same on all (S18, S19). */
  snapshot(name: string, index: number, bytes: Uint8Array): void {
    const hash = hashBytes(bytes);
    const known = this.#snapshots.get(index);
    if (known === undefined) this.#snapshots.set(index, hash);
    else if (known !== hash) this.fail('S18', `${name} has another state at ${index} than others`);
  }

  /** A client was told that its write took effect (S13, S15). */
  acknowledged(client: string, value: string): void {
    const count = this.reference.effectsOf(value);
    if (count === 0) this.fail('S13', `${client} was told that '${value}' was written, it was not`);
    if (count > 1) this.fail('S15', `'${value}' of ${client} took effect ${count} times`);
  }

  /** A client was told that its write did not take place, and never will. */
  refused(client: string, value: string): void {
    this.#refused.push([client, value]);
  }

  /** Judged at the end: it must not take effect later either. */
  checkRefused(): string | undefined {
    for (const [client, value] of this.#refused) {
      if (this.reference.effectsOf(value) === 0) continue;
      return `S14: ${client} was told that '${value}' was not written, but it was`;
    }
    return undefined;
  }

  /** The log has the time where something ends, and nearly nowhere else. */
  checkTimes(): string | undefined {
    const { idleCount, endedCount } = this.reference;
    const isRestless = idleCount > 10 + endedCount;
    return isRestless ? `L11: ${idleCount} entries said the time for nothing` : undefined;
  }

  /** A read must tell a state that the key had between its call and its answer (S14, S16). */
  read(
    client: string,
    key: string,
    got: Pick<KeyState, 'value' | 'version'>,
    calledAt: number,
  ): void {
    const states = this.reference.statesOf(key, calledAt, this.#length);
    const isOne = states.some(({ value, version }) => {
      return value === got.value && version === got.version;
    });
    if (!isOne) this.fail('S16', `${client} read version ${got.version} of '${key}', not its own`);
  }

  /** Who holds a lock must have held it between the call and the answer (S16). */
  holds(client: string, lock: string, token: number, calledAt: number): void {
    const tokens = this.reference.tokensOf(lock, calledAt, this.#length);
    if (tokens.includes(token)) return;
    this.fail('S16', `${client} was told that ${token} holds '${lock}', not one of [${tokens}]`);
  }

  /** The value that a fetching append told was there before it. */
  fetched(client: string, key: string, before: string, calledAt: number): void {
    const states = this.reference.statesOf(key, calledAt, this.#length);
    if (states.some(({ value }) => (value ?? '') === before)) return;
    this.fail('S14', `${client} appended to '${key}' behind what was never there`);
  }

  fail(invariant: string, detail: string): void {
    this.#wrong ??= [invariant, detail];
  }

  #report(): undefined {
    if (this.#wrong === undefined) return undefined;
    const [invariant, detail] = this.#wrong;
    this.#wrong = undefined;
    this.#sim.violate(`kv.${invariant}`, detail);
    return undefined;
  }
}

function hashOf(bytes: Uint8Array | undefined): number {
  return bytes === undefined ? 0 : hashBytes(bytes);
}
