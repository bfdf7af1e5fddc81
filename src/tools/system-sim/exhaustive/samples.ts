/**
 * The random numbers and the choices of a step or a stub. The search tries a low, a middle and a
 * high value of each random number, and each option of `choose`.
 */

/** Only this many numbers of a step take all three values. The others take one. */
const BRANCHING_NUMBERS = 4;
const BASES = [0, 0.5, 0.999];
/** A number is less than this above its base. */
const SPREAD = 0.0009;

export interface Sample {
  /** Selects the low digits, so that the random ids of two actors differ. */
  readonly salt: number;
  /** For each decision in turn, an index into `BASES` or into the options. The default is 0. */
  readonly choices: readonly number[];
}

/** Supplies the random numbers and the choices of one call of the user's code. */
export class Sampler {
  /** The number of random numbers that the call has used. */
  numbers = 0;
  /** The number of alternatives in each decision of the call. */
  readonly widths: number[] = [];
  readonly #sample: Sample;

  constructor(sample: Sample) {
    this.#sample = sample;
  }

  uint32(): number {
    const position = this.numbers++;
    let hash = Math.imul(this.#sample.salt + 1, 0x9e3779b1) ^ Math.imul(position + 1, 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35);
    const share = ((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32;
    const base = position < BRANCHING_NUMBERS ? BASES[this.pick(BASES.length)] : undefined;
    const value = base === undefined ? (1 - SPREAD) * share : base + SPREAD * share;
    return Math.floor(value * 2 ** 32);
  }

  /** Returns one of `count` positions. A path for other code may name one that does not exist. */
  pick(count: number): number {
    const choice = this.#sample.choices[this.widths.push(count) - 1] ?? 0;
    return Math.min(choice, count - 1);
  }

  /** Yields the choices that differ from this call's in one of the decisions that had none. */
  *untried(): Generator<number[]> {
    const { choices } = this.#sample;
    for (let at = choices.length; at < this.widths.length; at++) {
      const before = Array.from({ length: at }, (_, position) => choices[position] ?? 0);
      const width = this.widths[at] as number;
      for (let choice = 1; choice < width; choice++) yield [...before, choice];
    }
  }
}
