/** The checks of the remote callers' identities, in the scenario `replicated-system`. */
import type { Simulation } from '../../sim/simulation.js';

interface Caller {
  readonly name: string;
}

export class CallerChecker {
  readonly #sim: Simulation;
  /** The caller that has got each id, and the current id of each caller. */
  readonly #owners = new Map<number, Caller>();
  readonly #current = new Map<Caller, number>();
  /** The ids in the table. */
  #stored: readonly number[] = [];
  /** The ids that a relay has ended, because their callers had closed or been silent. */
  readonly #ended = new Set<number>();

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  onStored(ids: readonly number[]): void {
    this.#stored = ids;
  }

  onEnded(id: number): void {
    this.#ended.add(id);
  }

  onAdmitted(caller: Caller, id: number): void {
    const sim = this.#sim;
    const last = this.#current.get(caller);
    if (last === id) return;
    if (this.#owners.has(id)) {
      sim.violate('system.identity', `${caller.name} gets an id that a caller has had before`);
    } else if (last !== undefined && !this.#ended.has(last)) {
      sim.violate('system.identity', `${caller.name} loses its id, which has not expired`);
    } else if (last !== undefined) sim.sometimes('system: a caller expires, and connects anew');
    this.#owners.set(id, caller);
    this.#current.set(caller, id);
  }

  /** Describes an id that the table keeps for no live caller. `rowIds` are those of the rows. */
  leftover(live: readonly Caller[], rowIds: readonly number[]): string | undefined {
    const ids = live.map((it) => this.#current.get(it));
    const isLeft = (id: number): boolean => !ids.includes(id);
    if (this.#stored.some(isLeft)) return 'the id of a caller that is gone has not expired';
    return rowIds.some(isLeft) ? 'a driver keeps the numbers of a caller that is gone' : undefined;
  }
}
