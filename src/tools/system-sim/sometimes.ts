/** Tracks which conditions of `sometimes` have been true, independently of the simulator. */
import type { SystemCheck } from '../../services/system/define.js';

export class Sometimes {
  /** The names of the conditions that have been true. */
  readonly reached = new Set<string>();
  readonly #conditions: readonly (readonly [string, SystemCheck])[];

  constructor(conditions: Readonly<Record<string, SystemCheck>> = {}) {
    this.#conditions = Object.entries(conditions);
  }

  /** Calls `evaluate` for each condition that is not reached yet. Only `true` reaches it. */
  update(evaluate: (name: string, condition: SystemCheck) => unknown): void {
    for (const [name, condition] of this.#conditions) {
      if (!this.reached.has(name) && evaluate(name, condition) === true) this.reached.add(name);
    }
  }
}
