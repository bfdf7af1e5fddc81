/** The actor logic that replaces promises, callbacks and observables. */
import type { AnyActorLogic } from 'xstate';

export type Outcome = 'resolve' | 'reject' | 'emit';

export const OUTCOME_EVENT = 'conclave.outcome';

export const STUB: AnyActorLogic = {
  getInitialSnapshot: (_, input) => ({ status: 'active', input }),
  getPersistedSnapshot: (snapshot) => snapshot,
  transition(snapshot, { type, outcome, value }) {
    if (type === 'xstate.stop') return { ...snapshot, status: 'stopped' };
    return type === OUTCOME_EVENT ? { ...snapshot, ...fieldsAfter(outcome, value) } : snapshot;
  },
};

/** Returns the changes to the stub's snapshot. A rejection with a `message` becomes an `Error`. */
export function fieldsAfter(outcome: Outcome, value: unknown): object {
  if (outcome === 'emit') return { context: value };
  if (outcome === 'resolve') return { status: 'done', output: value };
  const isError = typeof Object(value).message === 'string';
  return { status: 'error', error: isError ? Object.assign(new Error(), value) : value };
}

/** Returns the outcomes that the real logic can have, each with the verb for its button. */
export function outcomesOf(logic: AnyActorLogic): Partial<Record<Outcome, string>> {
  // XState does not mark the kinds of logic. These property names survive a minifier.
  const start = String(logic.start);
  if (start.includes('sendBack')) return { reject: 'fail' };
  if (start.includes('.subscribe(')) return { emit: 'emit', resolve: 'complete', reject: 'fail' };
  return { resolve: 'resolve', reject: 'reject' };
}
