/** Passes a W3C `traceparent` from a call to the messages and invokes that the call causes. */
import type { Address } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import { withTraceparent } from '../messaging/messages.js';
import type { Effect } from '../stepping/stepper.js';

const TRACEPARENT = /^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/;

/** The runtime sets this field of an invoked actor before it starts the actor. */
export interface TracedActor {
  traceparent?: string | undefined;
}

/**
 * The `traceparent` of the call that has caused an invoked promise, callback or observable, if that
 * call had one. It stays the same when a crash or `retries` runs the invoke again.
 *
 * @example
 * const charge = fromPromise(({ input, self }) => {
 *   return payments.charge(input.cents, { traceparent: traceparentOf(self) });
 * });
 */
export function traceparentOf(self: { readonly sessionId: string }): string | undefined {
  return (self as TracedActor).traceparent;
}

/** Throws `USAGE`. */
export function checkTraceparent(traceparent: unknown): void {
  if (typeof traceparent === 'string' && TRACEPARENT.test(traceparent)) return;
  const form = "'00-TRACE-SPAN-01', with 32 and 16 lowercase hexadecimal digits";
  throw usage(`traceparent must be a W3C trace context such as ${form}; correct it, or omit it`);
}

/**
 * Adds the trace to a step's messages and new invokes. Call this before the step's record is
 * encoded. The machine's own timers start new traces, because a periodic one would never end.
 */
export function passTrace(self: Address, effects: Effect[], traceparent: string): void {
  for (const [at, effect] of effects.entries()) {
    if (effect.type === 'send') {
      effects[at] = { ...effect, payload: withTraceparent(effect.payload, traceparent) };
    } else if (effect.type === 'invoke') effect.invoke.traceparent = traceparent;
    else if (effect.type === 'setTimer' && (effect.timer.to ?? self) !== self) {
      effect.timer.traceparent = traceparent;
    }
  }
}
