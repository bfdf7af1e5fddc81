/**
 * Observes a state machine. It hashes the results of all commands, including those that no client
 * waits for, so that replicas can be compared.
 */
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import { foldEntry } from '../raft/state-hash.js';

export const NO_EFFECTS = 1;

/** Adds a command's result to the hash. */
export function foldResult(effects: number, result: Uint8Array): number {
  return foldEntry(effects, 1, result);
}

export class Effects {
  #sum = NO_EFFECTS;

  constructor(machine: StateMachine) {
    const apply = machine.apply.bind(machine);
    machine.apply = (command, context) => {
      const result = apply(command, context);
      this.#sum = foldResult(this.#sum, result);
      return result;
    };
  }

  /** Returns the hash of the results since the last call. */
  take(): number {
    const sum = this.#sum;
    this.#sum = NO_EFFECTS;
    return sum;
  }
}
