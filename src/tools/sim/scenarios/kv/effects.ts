/**
 * Observes a state machine. It hashes the results of all commands, including those that no client
 * waits for, so that replicas can be compared. It also checks that the machine is called as
 * `actors/rsm/state-machine.ts` specifies.
 */
import type { StateMachine } from '../../../../../actors/rsm/state-machine.js';
import { foldEntry } from '../raft/state-hash.js';

export const NO_EFFECTS = 1;

/** After one more command with that result. */
export function foldResult(effects: number, result: Uint8Array): number {
  return foldEntry(effects, 1, result);
}

export class Effects {
  #sum = NO_EFFECTS;
  #timeMicros = 0;

  /** `broken` is told of a promise that was not kept. */
  constructor(machine: StateMachine, broken: (what: string) => void = () => {}) {
    const apply = machine.apply.bind(machine);
    const read = machine.read.bind(machine);
    machine.apply = (command, context) => {
      const { timeMicros } = context;
      if (timeMicros < this.#timeMicros) broken(`time went back from ${this.#timeMicros}`);
      this.#timeMicros = timeMicros;
      const result = apply(command, context);
      this.#sum = foldResult(this.#sum, result);
      return result;
    };
    machine.read = (query, context) => {
      const { timeMicros, nowMicros } = context;
      if (timeMicros < this.#timeMicros) broken('a query knows less of the time than a command');
      if (nowMicros < timeMicros) broken(`a query at ${nowMicros}, the log is at ${timeMicros}`);
      return read(query, context);
    };
  }

  /** Since this was asked last. */
  take(): number {
    const sum = this.#sum;
    this.#sum = NO_EFFECTS;
    return sum;
  }
}
