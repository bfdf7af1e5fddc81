/**
 * The options that make a write conditional. Other unknown options only cause a warning. A write
 * that ignored a condition would overwrite data, so each write refuses those that it cannot honour.
 */
import { usage } from '../../runtime/support/errors.js';

/** Each condition, with the call of a clerk that honours it. */
export const CONDITIONS = {
  checks: 'use atomic({ checks, puts, deletes })',
  revision: 'use atomic with checks: [{ key, revision }]',
  ifMissing: 'use atomic with checks: [{ key, revision: null }]',
};

type Condition = keyof typeof CONDITIONS;

/** The advice of the clients whose commands run in the user's own state machine. */
export const IN_STATE_MACHINE = {
  advice: 'put the condition into the command that you submit, and test it in your state machine',
};

/** The advice of the writes of durable statecharts. */
export const IN_INSTANCE = {
  advice:
    'use create for an instance that must be new; otherwise send an event with the condition, ' +
    'and test it in a guard of the machine',
};

const NAMES = Object.keys(CONDITIONS) as Condition[];

interface ConditionRules {
  /** The condition that the write honours, if any. */
  readonly except?: Condition | undefined;
  /** Replaces the advice of `CONDITIONS`. */
  readonly advice?: string;
}

/** Throws `USAGE` if `options` sets a condition. Call it before the write has any effect. */
export function refuseConditions(write: string, options: unknown, rules?: ConditionRules): void {
  if (!options) return;
  for (const name of NAMES) {
    if (name === rules?.except || !isSet(name, (options as Record<string, unknown>)[name]))
      continue;
    throw usage(`${write} has no option '${name}': ${rules?.advice ?? CONDITIONS[name]}`);
  }
}

function isSet(name: Condition, value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  // A revision of null requires a missing key, and so does a revision of 0 in etcd.
  if (name === 'revision') return value !== undefined && value !== false && value !== '';
  return Boolean(value);
}
