/** Runs a workflow's `invariant` or `finalCheck`, and identifies its failure for the shrinker. */

import type { AnyMachineSnapshot } from 'xstate';
import { idOf, machineOf } from '../../../actors/durable/protocol.js';
import { shortList } from '../../runtime/support/list-of.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import { changesOf, failedCondition } from '../replicated-sim/fingerprint.js';
import { runCheck } from '../sim/run-check.js';
import { inSandbox } from '../sim/user-steps.js';
import type { Check, SimulatedInstance } from './workflow.js';

/** A failed check shows the states of this many instances. */
const INSTANCES_SHOWN_MAX = 10;

type Instances = readonly SimulatedInstance[];

/** The result has no ids, because another schedule may hit the same bug in another instance. */
export type Fingerprint = (check: Check, instances: Instances) => string;

export function problemOf(name: string, check: Check, instances: Instances): string | undefined {
  return runCheck(
    name,
    () => inSandbox(undefined, () => check(instances)),
    () => summaryOf(instances),
  );
}

/** The same condition must fail after a commit that changes an instance in the same way. */
export function commitFingerprint(
  key: string,
  before: AnyMachineSnapshot | undefined,
): Fingerprint {
  return (check, instances) => {
    const changed = instances.find((it) => it.machine === machineOf(key) && it.id === idOf(key));
    const changes = changesOf(before?.context, changed?.snapshot.context);
    const outline = changed && outlineOf(changed);
    return [before === undefined, outline, changes, failedCondition(check, instances)].join();
  };
}

/**
 * The same condition must fail. No single commit is the cause, so the fingerprint describes the
 * first instance of each machine that also fails the check alone.
 */
export const finalFingerprint: Fingerprint = (check, instances) => {
  const condition = failedCondition(check, instances);
  const suspects = new Map<string, string>();
  for (const it of instances) {
    if (suspects.has(it.machine) || problemOf('finalCheck', check, [it]) === undefined) continue;
    suspects.set(it.machine, outlineOf(it));
  }
  return [condition, [...suspects.values()].sort()].join();
};

function outlineOf({ machine, snapshot }: SimulatedInstance): string {
  return `${machine} ${stateText(snapshot)} ${changesOf(undefined, snapshot.context)}`;
}

function stateText({ status, value }: AnyMachineSnapshot): string {
  return `${status} in ${leavesOf(value).join('+') || '(root)'}`;
}

function summaryOf(instances: Instances): string {
  const shown = instances.slice(0, INSTANCES_SHOWN_MAX).map(({ machine, id, snapshot }) => {
    return `${machine}/${id} (${stateText(snapshot)})`;
  });
  return shortList(shown, instances.length) || 'no instances';
}
