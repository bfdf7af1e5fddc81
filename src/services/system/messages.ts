/**
 * The messages of a system. The router carries them with the kind `custom`:
 *
 *     MARK | kind | length of the label | label | event
 *
 * The label is the start of the event's type. It comes first because the live view sees only the
 * first bytes of a payload. The event is in the format of `replicated/structured.ts`.
 */
import type { AnyEventObject } from 'xstate';
import { encodeInPool } from '../../../actors/codec/positional.js';
import type { Address, Envelope, Outgoing } from '../../../actors/ports.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { decodeStructured, encodeStructured } from '../replicated/structured.js';

/** Identifies this format. Another version needs another mark. */
const MARK = 0xe5;
const HEADER_BYTES = 3;
const LABEL_BYTES_MAX = 60;

/** A kind's position is its code. */
const KINDS = [
  /** An event. If it is a request, the machine sends the reply. */
  'event',
  /** An event whose sender waits for `handled`. */
  'awaited',
  /** The reply that the step is complete and, for a persistent actor, on disk. */
  'handled',
  /** The reply of an actor that is in a final state. */
  'finished',
] as const;

export interface SystemMessage {
  readonly kind: (typeof KINDS)[number];
  readonly event: AnyEventObject;
}

/**
 * A value must come back as it was, so functions and instances of classes are refused. The depth
 * has a fixed limit, because the decoder of a value may have less stack than its encoder had.
 */
export const LOSSLESS = { isStrict: true, refusesClasses: true, depthMax: 1000 } as const;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const label = new Uint8Array(LABEL_BYTES_MAX);

/** Throws `USAGE` if the value is not an event, or cannot be encoded. */
export function encodeMessage(kind: SystemMessage['kind'], event: AnyEventObject): Uint8Array {
  if (typeof event?.type !== 'string') {
    throw usage("an event must be an object with a type, as in { type: 'start' }");
  }
  // These would stop the receiver, or pass for one of its own timers or invokes.
  if (event.type.startsWith('xstate.') && event.type !== 'xstate.route') {
    throw usage(`the event '${event.type}' is internal to XState; send an event of your own`);
  }
  let body: Uint8Array;
  try {
    body = encodeStructured(event, LOSSLESS, encodeInPool);
  } catch (error) {
    throw usage(`cannot send the event '${event.type}': ${messageOf(error)}; send plain data`);
  }
  const { written } = encoder.encodeInto(event.type, label);
  const payload = new Uint8Array(HEADER_BYTES + written + body.length);
  payload[0] = MARK;
  payload[1] = KINDS.indexOf(kind);
  payload[2] = written;
  for (let at = 0; at < written; at++) payload[HEADER_BYTES + at] = label[at] as number;
  payload.set(body, HEADER_BYTES + written);
  return payload;
}

/** Returns undefined if the payload is incomplete, or in another format. */
export function decodeMessage(payload: Uint8Array): SystemMessage | undefined {
  const kind = kindOf(payload);
  if (kind === undefined) return undefined;
  try {
    const event = decodeStructured(payload.subarray(labelEnd(payload))) as AnyEventObject;
    return typeof event.type === 'string' ? { kind, event } : undefined;
  } catch {
    return undefined;
  }
}

/** Needs only the first 64 bytes. Returns undefined if the payload is in another format. */
export function labelOf(payload: Uint8Array): string | undefined {
  return kindOf(payload) && decoder.decode(payload.subarray(HEADER_BYTES, labelEnd(payload)));
}

function kindOf(payload: Uint8Array): SystemMessage['kind'] | undefined {
  return payload[0] === MARK ? KINDS[payload[1] as number] : undefined;
}

function labelEnd(payload: Uint8Array): number {
  return HEADER_BYTES + (payload[2] ?? 0);
}

/**
 * The address of a request's reply, such as `application@shop#17`. It is a string like any name, so
 * a machine can store it, or pass it to the actor that will reply. `server` is empty or `@shop`.
 */
export function replyAddress({ from, correlation }: Envelope, server: string): Address {
  return `${from.includes('@') ? from : from + server}#${correlation}`;
}

/** Builds the message to a name or to a `replyAddress`. */
export function outgoing(address: Address, payload: Uint8Array): Outgoing {
  const at = address.lastIndexOf('#');
  if (at < 0) return { to: address, kind: 'custom', payload };
  const to = address.slice(0, at);
  const correlation = Number(address.slice(at + 1));
  return { to, kind: 'custom', payload, rpc: 'reply', correlation };
}
