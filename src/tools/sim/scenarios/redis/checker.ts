/**
 * The reference for the `redis` scenario: one state machine that executes the committed log without
 * pauses, snapshots or crashes. Every replica must match its replies and its state. Command
 * semantics are covered by the differential test against Redis and by the client checks.
 */

import { concatenate } from '../../../../../actors/codec/bytes.js';
import { Replicated } from '../../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../../actors/rsm/state-machine.js';
import type { Simulation } from '../../simulation.js';
import type { AfterEntry } from '../kv/checker.js';
import { Effects } from '../kv/effects.js';
import { hashBytes } from '../raft/state-hash.js';
import { command, type PlainReply, replyOf } from './encoding.js';

export class RedisChecker {
  readonly #sim: Simulation;
  readonly #reference: Replicated;
  /** The reference's effects. */
  readonly #effects: Effects;
  /** Hashes of answers, and what the entries made of the state, by index. */
  readonly #expected = new Map<number, readonly [answer: number, effects: number]>();
  /** Hashes of the states at an index. */
  readonly #states = new Map<number, number>();
  #wrong: readonly [string, string] | undefined;

  constructor(sim: Simulation, sessionTtlMicros: number, machine: StateMachine) {
    this.#sim = sim;
    this.#effects = new Effects(machine);
    this.#reference = new Replicated(machine, new Sessions(sessionTtlMicros));
    sim.invariant('redis', () => this.#report());
  }

  /** How many entries anybody has executed. */
  get length(): number {
    return this.#reference.lastApplied;
  }

  /** A replica has executed an entry (S15, S19). */
  applied(name: string, index: number, entry: Uint8Array | null, after: AfterEntry): void {
    if (index === this.length + 1) {
      const answer = hashOf(this.#reference.apply(index, entry, true));
      this.#expected.set(index, [answer, this.#effects.take()]);
    }
    const [answer, effects] = this.#expected.get(index) ?? [];
    if (answer === undefined) return;
    if (after.answer !== undefined && answer !== hashOf(after.answer)) {
      this.fail('S19', `${name} answered entry ${index} otherwise than it should`);
    }
    if (effects !== after.effects) {
      this.fail('S19', `${name} executed entry ${index} otherwise than it should`);
    }
  }

  /** The state of a replica at an index, as bytes: the same on all (S18, S19). */
  snapshot(name: string, index: number, bytes: Uint8Array): void {
    const hash = hashBytes(bytes);
    if (index === this.length && !this.#states.has(index)) {
      this.#states.set(index, hashBytes(this.#state()));
    }
    const known = this.#states.get(index);
    if (known === undefined) this.#states.set(index, hash);
    else if (known !== hash) this.fail('S18', `${name} has another state at ${index} than others`);
  }

  /** What a read at the end of the ledger tells. */
  look(line: string): PlainReply {
    const { timeMicros, machine } = this.#reference;
    const result = machine.read(command(line), { index: 0, timeMicros, nowMicros: timeMicros });
    return replyOf(result as Uint8Array);
  }

  fail(invariant: string, detail: string): void {
    this.#wrong ??= [invariant, detail];
  }

  #state(): Uint8Array {
    const state = this.#reference.snapshot();
    return state instanceof Uint8Array ? state : concatenate([...state]);
  }

  #report(): undefined {
    if (this.#wrong === undefined) return undefined;
    const [invariant, detail] = this.#wrong;
    this.#wrong = undefined;
    this.#sim.violate(`redis.${invariant}`, detail);
    return undefined;
  }
}

function hashOf(bytes: Uint8Array | undefined): number {
  return bytes === undefined ? 0 : hashBytes(bytes);
}
