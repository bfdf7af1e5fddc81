/**
 * How a machine addresses other actors. A machine may import another copy of this package than its
 * host does, so references are plain data, and the symbol is a registered one.
 */
import type { ActorRefFrom, AnyActorRef, AnyStateMachine, EventObject } from 'xstate';
import { SENDER } from '../../../../actors/copy-data.js';
import type { Address } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import { checkOptions } from '../../../runtime/support/misspelt.js';
import { memberAddress, memberOf } from './addresses.js';
import { type CreateOption, creationOf } from './creation.js';

const REFUSED_SEND = { value: refuseDirectSend };

/** A reference as events and records hold it. */
export interface Peer {
  readonly $peer: Address;
  /**
   * Set if the machine has named the server, or has received the reference under a server's name.
   * A plain exchange on one server stays plain, although `self` always includes the server.
   */
  $namesServer?: true;
  /**
   * False if a message to this reference must not create its member. Only a member's reference has
   * the field. A reference that release 0.10.0 or earlier has stored lacks it, and may create.
   */
  readonly $mayCreate?: false;
  /** The input of the member, if a message to this reference creates it. From version 8. */
  readonly $input?: unknown;
}

interface Received extends EventObject {
  readonly [SENDER]?: { readonly name: Address; isReadable: boolean };
}

/**
 * Returns a target for `sendTo`: the actor with this name, `NAME@SERVER`, or a `senderOf` result.
 * With the receiver's machine as its type argument, TypeScript checks the event. Unlike `member`,
 * it never creates a member.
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
  return targetOf(peerData(name));
}

/** Returns the stored fields of a reference that never creates a member, such as `self`. */
export function peerData(address: Address): Peer {
  return memberOf(address) ? { $peer: address, $mayCreate: false } : { $peer: address };
}

/** Returns a target for `sendTo`. If the address is that of an absent member, it creates it. */
export function creatingPeer(address: Address, input?: unknown): AnyActorRef {
  return targetOf(input === undefined ? { $peer: address } : { $peer: address, $input: input });
}

function targetOf(data: Peer): AnyActorRef {
  if (data.$peer.includes('@')) data.$namesServer = true;
  // The method is not enumerable, so an event or a stored context can hold the reference.
  return Object.defineProperty(data, 'send', REFUSED_SEND) as never;
}

/**
 * Returns a target for `sendTo`: the member with this key, in the family `NAME` or `NAME@SERVER`.
 * A message to this target creates the member if the key has none. With `create: { input }`, the
 * new member gets that input. With `create: false`, no member is created.
 *
 * @example
 * const pay = sendTo(({ event }) => member('order', event.id), { type: 'pay' });
 */
export function member(
  family: string,
  key: string,
  options?: { readonly create?: CreateOption },
): AnyActorRef;
export function member<M extends AnyStateMachine>(
  family: string,
  key: string,
  options?: { readonly create?: CreateOption<M> },
): ActorRefFrom<M>;
export function member(family: string, key: string, options?: { create?: unknown }): unknown {
  const address = memberAddress(family, key);
  checkOptions('member', options, { create: undefined });
  const { mayCreate, input } = creationOf('member', options?.create);
  return mayCreate ? creatingPeer(address, input) : peer(address);
}

/**
 * Returns the key of a family's member, given `self`, another reference, or a result of `senderOf`.
 * Throws if the actor is not a member.
 *
 * @example
 * const order = createMachine({ context: ({ self }) => ({ id: keyOf(self) }) });
 */
export function keyOf(actor: string | object): string {
  const address = typeof actor === 'string' ? actor : nameOfPeer(actor);
  const key = address === undefined ? undefined : memberOf(address)?.key;
  if (key !== undefined) return key;
  const given = address === undefined ? 'no actor' : `'${address}'`;
  throw usage(`keyOf() needs self or the address of a family's member, but got ${given}`);
}

function refuseDirectSend(): never {
  throw usage('peer(name).send() is not supported; use sendTo(peer(name), event)');
}

/** Returns undefined if the target is not a result of `peer`. */
export function nameOfPeer(target: unknown): Address | undefined {
  return (target as Partial<Peer> | undefined)?.$peer;
}

/**
 * Returns the name of the actor that sent the event, or the address of a member. For the
 * application's `ask`, it returns an address that stands for that one call. Throws if the event is
 * not a message.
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
 * A target for `sendTo`: the sender of the current event. A reply never creates a member.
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

/** Like `withSender`, and calls `onRead` when any code looks at the sender. */
export function withWatchedSender<E extends EventObject>(
  event: E,
  name: Address,
  onRead: () => void,
): E {
  const value = {
    isReadable: true,
    get name(): Address {
      onRead();
      return name;
    },
  };
  return Object.defineProperty(event, SENDER, { value });
}
