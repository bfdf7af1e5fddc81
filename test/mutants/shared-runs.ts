/** Decides which mutants share a run. Sharing can hide a failure but never causes a false catch. */
import type { Verdict } from './evaluate.js';

/** Each has so many runs for itself first. */
const FIRST_ALONE = 1;
/** Additional solo runs after a shared run has failed for an unknown cause. */
const SUSPECTED_ALONE = 6;
/** Those that left their last run as it was hardly disturb each other. */
const QUIET_MAX = 12;
const LOUD_MAX = 4;

/** A mutant's behavior in its runs so far. */
export interface Conduct {
  /** So many more runs are its own. */
  readonly alone: number;
  readonly isQuiet: boolean;
}

export const UNKNOWN: Conduct = { alone: FIRST_ALONE, isQuiet: false };

export function conductAfter(before: Conduct, { party, failure, isSame }: Verdict): Conduct {
  if (party.length === 1) return { alone: Math.max(0, before.alone - 1), isQuiet: isSame };
  return failure === undefined ? before : { ...before, alone: SUSPECTED_ALONE };
}

export function partiesOf(
  all: readonly { readonly number: number; readonly conduct: Conduct }[],
): readonly (readonly number[])[] {
  const cut = (size: number, isMeant: (conduct: Conduct) => boolean) => {
    const numbers = all.filter((it) => isMeant(it.conduct)).map((it) => it.number);
    const length = Math.ceil(numbers.length / size);
    return Array.from({ length }, (_, at) => numbers.slice(at * size, (at + 1) * size));
  };
  return [
    ...cut(1, ({ alone }) => alone > 0),
    ...cut(QUIET_MAX, ({ alone, isQuiet }) => alone === 0 && isQuiet),
    ...cut(LOUD_MAX, ({ alone, isQuiet }) => alone === 0 && !isQuiet),
  ];
}
