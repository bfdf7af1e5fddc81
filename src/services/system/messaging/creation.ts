/** The option `create` of calls, of `member` and of requests, which may have a member's input. */
import type { AnyStateMachine, InputFrom } from 'xstate';
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { type ConclaveError, usage } from '../../../runtime/support/errors.js';
import { checkOptions, OBJECT } from '../../../runtime/support/misspelt.js';

/**
 * With false, no member is created. An `input` replaces the family's `input` if the key has no
 * member yet. An existing member ignores it.
 */
export type CreateOption<M extends AnyStateMachine = AnyStateMachine> =
  boolean | { readonly input?: InputFrom<M> };

export interface Creation {
  /** The message creates its member if the key has none. */
  readonly mayCreate: boolean;
  /** The input of that new member. If it is undefined, the member gets the family's `input`. */
  readonly input?: unknown;
}

/** A `create` call has no event of its own. Errors and traces name the call by this type. */
export const CREATE_EVENT = { type: 'create' };

/** The result of a `create` call for a key that has a member. The caller never gets the error. */
export const MEMBER_EXISTS = { reason: 'exists', error: new Error('the member exists') } as const;

/** Throws `USAGE` unless the value is a `CreateOption`. `where` names the function that got it. */
export function creationOf(where: string, create: unknown = true): Creation {
  if (typeof create === 'boolean') return { mayCreate: create };
  if (!OBJECT.accepts(create)) throw usage(`'create' of ${where} must be true, false or { input }`);
  checkOptions(`'create' of ${where}`, create as { input?: unknown }, { input: undefined });
  return { mayCreate: true, input: (create as { input?: unknown }).input };
}

/** A result of `member` holds its input, which release 0.10.0 would ignore in a stored value. */
export function assertNoEarlyInput(value: unknown, cluster?: ClusterVersionSource): void {
  if (hasClusterVersion8(cluster)) return;
  visitObjects(value, (object) => {
    if ('$peer' in object && '$input' in object) throw earlyCreationError();
  });
}

export function earlyCreationError(): ConclaveError {
  const features = "create() and the option 'create: { input }'";
  return usage(`${features} need cluster version 8, so upgrade all servers first`);
}
