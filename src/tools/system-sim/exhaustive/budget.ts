/**
 * Limits the search. The budget counts work and not seconds, so every machine gives the same
 * verdict. Memory has a limit of its own, which a larger budget does not raise.
 */

/** The price of each kind of work. A unit takes one or two microseconds. */
const PRICES = {
  /** A state that the search has stored. */
  state: 1,
  /** A move from one state to another, which may be known. */
  move: 0.25,
  /** A look at an echo, which has usually been sent. */
  echo: 0.03,
  /** A call of the user's code. */
  call: 32,
  /** A character in the text of the user's data. */
  character: 0.04,
  /** A lookup of an actor's state with its inbox. */
  node: 3,
  /** An event of the simulator, in the replay of a finding. */
  event: 40,
};
export type Work = keyof typeof PRICES;

/** The units of the default budget. */
const UNITS = 5_000_000;
/** The search stops when its tables have about this size. */
export const HELD_BYTES_MAX = 2 ** 30;
/** Each crash can abandon the same invoke again, so without a limit the states would never end. */
export const EQUAL_ORPHANS_MAX = 2;

/** Each state has a column for each member, so the search stops at this many keys. */
export const MEMBER_COLUMNS_MAX = 500;

/**
 * A check runs in each order of the members if they have at most `countMax` orders, until those
 * runs have used `shareMax` of the budget. Otherwise it runs in one order, which is a sample.
 */
export const MEMBER_ORDERS = { countMax: 120, shareMax: 0.2 };

export class Budget {
  /** The estimated size of the objects that the current attempt holds. */
  heldBytes = 0;
  readonly #units: number;
  #spent = 0;

  /** `factor` is a multiple of the default budget. */
  constructor(factor: number) {
    this.#units = factor * UNITS;
  }

  /** The used part, which reaches 1 at the end. */
  get share(): number {
    return this.#spent / this.#units;
  }

  spend(work: Work, count = 1): void {
    this.#spent += PRICES[work] * count;
  }
}
