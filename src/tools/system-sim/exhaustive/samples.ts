/** The random numbers of a step. The search tries a low, a middle and a high value of each. */

/** Only this many numbers of a step take all three values. The others take one. */
const BRANCHING_NUMBERS = 4;
const BASES = [0, 0.5, 0.999];
/** A number is less than this above its base. */
const SPREAD = 0.0009;

export interface Sample {
  /** Selects the low digits, so that the random ids of two actors differ. */
  readonly salt: number;
  /** An index into `BASES` for each of the first numbers. */
  readonly choices: readonly number[];
}

/** Returns the step's random number at this position, as an unsigned 32-bit integer. */
export function sampledNumber({ salt, choices }: Sample, position: number): number {
  let hash = Math.imul(salt + 1, 0x9e3779b1) ^ Math.imul(position + 1, 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35);
  const share = ((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32;
  const base = BASES[choices[position] ?? 0] as number;
  const value = position < BRANCHING_NUMBERS ? base + SPREAD * share : (1 - SPREAD) * share;
  return Math.floor(value * 2 ** 32);
}

/** Returns the choices that are still untried, after a run with `choices` used `count` numbers. */
export function otherChoices(choices: readonly number[], count: number): number[][] {
  const others: number[][] = [];
  for (let at = choices.length; at < Math.min(count, BRANCHING_NUMBERS); at++) {
    const before = Array.from({ length: at }, (_, position) => choices[position] ?? 0);
    for (let choice = 1; choice < BASES.length; choice++) others.push([...before, choice]);
  }
  return others;
}
