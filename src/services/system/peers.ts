/**
 * How a machine addresses other actors. A machine may import another copy of this package than its
 * host does, so references are plain data, and the symbol is a registered one.
 */
import type { ActorRefFrom, AnyActorRef, AnyStateMachine, EventObject } from 'xstate';
import type { Address } from '../../../actors/ports.js';
import { usage } from '../../runtime/support/errors.js';

/** The name from which the application sends its events. */
export const APPLICATION = 'application';

const SENDER = Symbol.for('conclave.sender');

interface Received extends EventObject {
  readonly [SENDER]?: { readonly name: Address; isReadable: boolean };
}

/**
 * Returns a target for `sendTo`: the actor with this name, or `NAME@SERVER`. With the receiver's
 * machine as its type argument, TypeScript checks the event.
 *
 * @example
 * const prepare = sendTo(peer('a'), { type: 'prepare' });
 */
export function peer(name: string): AnyActorRef;
export function peer<M extends AnyStateMachine>(name: string): ActorRefFrom<M>;
export function peer(name: string): unknown {
  if (typeof name !== 'string') {
    throw usage(`peer() needs the name of an actor, but got a value of type ${typeof name}`);
  }
  // Only the name is enumerable, so an event or a stored context can hold the reference.
  return Object.defineProperty({ $peer: name }, 'send', { value: refuseDirectSend });
}

function refuseDirectSend(): never {
  throw usage('peer(name).send() is not supported; use sendTo(peer(name), event)');
}

/** Returns undefined if the target is not a result of `peer`. */
export function nameOfPeer(target: unknown): Address | undefined {
  return (target as { readonly $peer?: Address } | undefined)?.$peer;
}

/**
 * Returns the name of the actor that sent the event. For the application's `ask`, it returns an
 * address that stands for that one call. Throws if the event is not a message.
 *
 * @example
 * const count = assign({ votes: ({ context, event }) => [...context.votes, senderOf(event)] });
 */
export function senderOf(event: EventObject): string {
  const origin = (event as Received)[SENDER];
  if (origin?.isReadable) return origin.name;
  throw usage(
    `the event '${event.type}' has no sender, because it is not the current message; ` +
      'to reply later, keep senderOf(event) in the context when the message arrives',
  );
}

/**
 * A target for `sendTo`: the sender of the current event.
 *
 * @example
 * const reply = sendTo(sender, { type: 'pong' });
 */
export function sender(args: object): AnyActorRef {
  // With a more precise parameter, TypeScript would infer the action's event type from this one.
  return peer(senderOf((args as { readonly event: EventObject }).event));
}

export function senderIfAny(event: EventObject): Address | undefined {
  return (event as Received)[SENDER]?.name;
}

/** A record omits the sender, so a later `senderOf` must always fail, not only after a crash. */
export function hideSender(event: EventObject): void {
  const origin = (event as Received)[SENDER];
  if (origin !== undefined) origin.isReadable = false;
}

/** Records the sender in a hidden property, so that the event's own fields stay as they are. */
export function withSender<E extends EventObject>(event: E, name: Address): E {
  return Object.defineProperty(event, SENDER, { value: { name, isReadable: true } });
}
