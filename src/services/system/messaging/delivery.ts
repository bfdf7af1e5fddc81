/** Decodes a message that has arrived, and names its two ends as the machines do. */
import type { Address, Envelope } from '../../../../actors/ports.js';
import { replyAddress, senderAddress } from './addresses.js';
import { decodeMessage, routeOf, type SystemMessage, traceparentIn } from './messages.js';

export interface Delivery extends SystemMessage {
  readonly from: Address;
  readonly to: Address;
  /** The `replyAddress`, if the message is a call. */
  readonly caller: Address | undefined;
  /** Only for a message of a reliable link: its flags (`frames.ts`). */
  readonly linkFlags: number | undefined;
  readonly traceparent: string | undefined;
}

/** The parts of an envelope that a stored message has too. */
type Addressed = Pick<Envelope, 'from' | 'to' | 'payload'>;

/**
 * Returns undefined if the payload is not a message of a system. `server` is the suffix of this
 * server.
 */
export function deliveryOf(envelope: Envelope, server: string): Delivery | undefined {
  const caller = envelope.rpc === 'request' ? replyAddress(envelope, server) : undefined;
  return decode(envelope, caller, undefined);
}

export function linkedDeliveryOf(
  message: Addressed,
  link: { readonly flags: number; readonly mayCreate: boolean },
): Delivery | undefined {
  return decode(message, undefined, link);
}

function decode(
  addressed: Addressed,
  caller: Address | undefined,
  link: { readonly flags: number; readonly mayCreate: boolean } | undefined,
): Delivery | undefined {
  const message = decodeMessage(addressed.payload);
  if (message === undefined) return undefined;
  const { kind, event, isStrict, input } = message;
  const mayCreate = message.mayCreate && link?.mayCreate !== false;
  const route = routeOf(addressed.payload);
  const from = senderAddress(addressed, route);
  const to = route?.to ?? addressed.to;
  const traceparent = traceparentIn(addressed.payload);
  const linkFlags = link?.flags;
  return { kind, event, isStrict, mayCreate, input, from, to, caller, linkFlags, traceparent };
}
