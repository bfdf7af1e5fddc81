/** The options `retries` and `concurrency`, which name promises at any depth by logic or id. */
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { usage } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import {
  checkObject,
  integer,
  type RetryOptions,
  type RetryPolicy,
  retryPolicyOf,
} from '../../runtime/support/retry-policy.js';
import { kindOf } from '../../runtime/xstate/internals.js';
import { logicOf, logicsOf } from './logics.js';
import type { Invoke } from './storage/records.js';
import { isPromise } from './supported.js';

const CONCURRENCY_MAX = 10_000_000;

type Retries = Readonly<Record<string, RetryOptions>>;
export type Concurrency = Readonly<Record<string, number>>;

const policies = new WeakMap<Retries, Map<string, RetryPolicy>>();

/** Throws `USAGE`. `owner` names the actor or the family. */
export function checkRetries(owner: string, machine: AnyStateMachine, retries: Retries): void {
  checkObject(`retries of ${owner}`, retries, '{ charge: { maxAttempts: 5 } }');
  for (const name of policiesOf(retries).keys())
    checkName(`retries.${name} of ${owner}`, name, [machine]);
}

/** Throws `USAGE`. */
export function checkConcurrency(machines: readonly AnyStateMachine[], limits: Concurrency): void {
  checkObject('concurrency', limits, '{ charge: 10 }');
  for (const [name, limit] of Object.entries(limits)) {
    integer(`concurrency.${name}`, limit, 1, CONCURRENCY_MAX);
    checkName(`concurrency.${name}`, name, machines);
  }
}

export function policyOf(
  { machine, retries }: { readonly machine: AnyStateMachine; readonly retries?: Retries },
  invoke: Invoke,
): RetryPolicy | undefined {
  const name = retries && nameIn(retries, machine, invoke);
  return name === undefined ? undefined : policiesOf(retries as Retries).get(name);
}

/** Returns the key of `options` that applies to an invoke. As for stubs, an id comes first. */
export function nameIn(
  options: object,
  machine: AnyStateMachine,
  invoke: Invoke,
): string | undefined {
  const name = [invoke.id, invoke.src].find((it) => Object.hasOwn(options, it));
  return name !== undefined && !invoke.isStub && invokesPromise(machine, invoke) ? name : undefined;
}

export function invokesPromise(machine: AnyStateMachine, invoke: Invoke): boolean {
  return isPromise(logicOf(machine, invoke) as AnyActorLogic);
}

function policiesOf(retries: Retries): Map<string, RetryPolicy> {
  return getOrAdd(policies, retries, () => {
    const entries = Object.entries(retries);
    return new Map(entries.map(([name, given]) => [name, retryPolicyOf(name, given)]));
  });
}

function checkName(option: string, name: string, machines: readonly AnyStateMachine[]): void {
  const promises = machines.flatMap(logicsOf).filter(({ logic }) => {
    return kindOf(logic) === 'job' && isPromise(logic);
  });
  if (promises.some(({ ids, src }) => ids.includes(name) || src === name)) return;
  const names = promises.flatMap(({ ids, src }) => (src.startsWith('xstate.') ? ids : src));
  const advice = names.length > 0 ? `; use one of ${listOf([...new Set(names)])}` : '';
  throw usage(`${option} names no invoked promise${advice}`);
}
