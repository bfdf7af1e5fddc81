/**
 * The reference for the `redis` scenario: one state machine that executes the committed log without
 * pauses, snapshots or crashes. Every replica must match its replies and its state. Command
 * semantics are covered by the differential test against Redis and by the client checks.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { Simulation } from '../../sim/simulation.js';
import { type AfterEntry, differenceOf } from '../kv/checker.js';
import { Effects } from '../kv/effects.js';
import { ReplicaChecker } from '../kv/store-checker.js';
import { command, type PlainReply, replyOf } from './encoding.js';

export class RedisChecker extends ReplicaChecker {
  readonly #reference: Replicated;
  readonly #effects: Effects;
  /** The reference's outcome of each entry, starting at index 1. */
  readonly #expected: AfterEntry[] = [];

  constructor(sim: Simulation, sessionTtlMicros: number, machine: StateMachine) {
    super(sim, 'redis');
    this.#effects = new Effects(machine);
    this.#reference = new Replicated(machine, new Sessions(sessionTtlMicros));
  }

  /** The highest index that any replica has applied. */
  get length(): number {
    return this.#reference.lastApplied;
  }

  applied(name: string, index: number, entry: Uint8Array | null, after: AfterEntry): void {
    if (index === this.length + 1) {
      const answer = this.#reference.apply(index, entry, true)?.slice();
      const sessions = this.#reference.sessionCount;
      this.#expected.push({ answer, effects: this.#effects.take(), sessions });
    }
    const expected = this.#expected[index - 1];
    const difference = expected && differenceOf(after, expected);
    if (difference) this.fail('S19', `${name} applied entry ${index} and ${difference}`);
  }

  override snapshot(name: string, index: number, bytes: Uint8Array): void {
    if (index === this.length) super.snapshot('the model', index, this.#state());
    super.snapshot(name, index, bytes);
  }

  /** Runs a read-only command on the reference's latest state. */
  look(line: string): PlainReply {
    const { timeMicros, machine } = this.#reference;
    const result = machine.read(command(line), { index: 0, timeMicros, nowMicros: timeMicros });
    return replyOf(result as Uint8Array);
  }

  #state(): Uint8Array {
    const state = this.#reference.snapshot();
    return state instanceof Uint8Array ? state : concatenate([...state]);
  }
}
