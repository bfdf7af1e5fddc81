/** Groups the failures of many runs, and orders them by severity. */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Violation } from '../sim/index.js';
import { LAB_CHECK, TOOL_LIMIT } from './lab-world.js';
import { CODE_ERROR } from './own/misuse.js';
import { paperRuleOf } from './paper-rules.js';

export type Failure = Pick<Violation, 'invariant' | 'detail'>;

export function headlineOf({ invariant }: Pick<Failure, 'invariant'>): string {
  const rule = paperRuleOf(invariant);
  if (rule !== undefined) return `Violation of ${rule.name}`;
  if (invariant === TOOL_LIMIT) return 'Cannot run';
  return invariant === CODE_ERROR ? 'Error in the code' : 'Failed check';
}

/** Equal for failures that break the same rule, crash at the same line, or fail the same check. */
export function failureKind({ invariant, detail }: Failure): string {
  if (invariant !== 'liveness' && paperRuleOf(invariant) !== undefined) return invariant;
  // The caller's line distinguishes the panics of a shared helper.
  const lines = detail.match(/\S+\.\w+:\d+/g)?.slice(0, 2);
  // This removes the event that has caused the step, further servers, the numbers, and the advice.
  return `${invariant} ${lines ?? detail.replace(/^s\d, .*?, | and s\d|\d+|\. .*/gs, '')}`;
}

/** Returns the failures of each kind: errors in the code first, then safety, then the others. */
export function distinctFailures<T extends Failure>(failures: readonly T[]): [T, ...T[]][] {
  const groups = new Map<string, T[]>();
  for (const it of failures) getOrAdd(groups, failureKind(it), () => []).push(it);
  const rank = ({ invariant }: Failure): number =>
    invariant === CODE_ERROR ? 0 : 2 + [LAB_CHECK, 'liveness', TOOL_LIMIT].indexOf(invariant);
  return ([...groups.values()] as [T, ...T[]][]).sort(([a], [b]) => rank(a) - rank(b));
}
