/** The functions that a machine's own code may call. */
import type { ActorRef, AnyEventObject, EventObject, Snapshot } from 'xstate';
import { usage } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { SHUTDOWN } from './definition.js';
import { checkedCreation, checkedKey } from './options.js';
import { referenceTo } from './xstate/isolated-system.js';

/**
 * A reference to another instance. Use it as the target of `sendTo`, keep it in the context, or put
 * it in an event. The instance receives each event exactly once, in the order of sending. With
 * the option `create`, an event first creates the instance if it does not exist.
 *
 * @example
 * const credit = sendTo(
 *   ({ event }) => instanceRef('account', event.to),
 *   ({ event }) => ({ type: 'credit', cents: event.cents }),
 * );
 */
export function instanceRef<Event extends EventObject = AnyEventObject>(
  machine: string,
  id: string,
  options: { readonly create?: boolean | { readonly input?: unknown } } = {},
): ActorRef<Snapshot<unknown>, Event> {
  const key = checkedKey(machine, id);
  checkOptions('instanceRef', options, { create: 0 });
  const create = checkedCreation(options.create);
  const reference = referenceTo({ key, actor: 0, ...(create && { create }) }, () => {
    throw usage(`cannot call send() on a reference to ${key}; use the action sendTo`);
  });
  return reference as unknown as ActorRef<Snapshot<unknown>, Event>;
}

/**
 * Whether `close()` has aborted the signal of a promise, which will therefore run again. It is
 * false if the machine has cancelled the promise.
 *
 * @example
 * const render = fromPromise(({ input, signal }) => {
 *   signal.addEventListener('abort', () => isShutdown(signal) || deleteDraft(input));
 *   return renderDraft(input, { signal });
 * });
 */
export function isShutdown(signal: AbortSignal): boolean {
  return signal.reason?.message === SHUTDOWN;
}
