/**
 * The messages of a system. The router carries them with the kind `custom`:
 *
 *     MARK | kind and options | length of the label | label | event
 *
 * The label is the start of the event's type. It comes first because the live view sees only the
 * first bytes of a payload. The event is in the format of `runtime/structured/`.
 *
 * A message with a `traceparent` has it at the end of its label, after the type and enough zeros to
 * fill the longest label. From cluster version 8: release 0.10.0 would print it as the type.
 *
 * If the message has the input of a new member, the pair `[event, input]` replaces the event.
 *
 * A call may have a header after its label, as a byte for the length and a `call-header.ts`.
 *
 * The router knows neither the members of a family, nor by which name an actor was addressed. Such
 * a message has a `Route` at its end:
 *
 *     ROUTED_MARK | … | event | sender | newline | receiver | length of these three, in two bytes
 */

import type { AnyEventObject } from 'xstate';
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import { encodeInPool } from '../../../../actors/codec/positional.js';
import type { Address, Envelope, Outgoing } from '../../../../actors/ports.js';
import type { Failure } from '../../../runtime/host/failure.js';
import {
  decodeStructured,
  encodeStructured,
  forCluster,
} from '../../../runtime/structured/structured.js';
import { messageOf, type RejectionReason, usage } from '../../../runtime/support/errors.js';
import { assertNoEarlyInput, type Creation, earlyCreationError } from './creation.js';
import { FLAT_BYTES_MAX, writeFlatEvent } from './flat-events.js';

/** These identify the formats. Another version needs another mark. */
const MARK = 0xe5;
const ROUTED_MARK = 0xe6;
const HEADER_BYTES = 3;
const LABEL_BYTES_MAX = 60;
const TRACED_LABEL_BYTES = LABEL_BYTES_MAX + 55;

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
  /** A `Refusal`. It is not a reply for the router, and names its request itself. */
  'refused',
  /** The request to remove a member. Its sender waits for `handled`. */
  'remove',
  /** The request to create a member. Its sender waits for `handled` or `exists`. From version 8. */
  'create',
  /** The reply to `create` if the key already had a member. */
  'exists',
] as const;

/** The kind of message that each call sends. */
export const CALL_KINDS = {
  send: 'awaited',
  ask: 'event',
  remove: 'remove',
  create: 'create',
} as const;

const KINDS_OF_CALLS: ReadonlySet<unknown> = new Set(Object.values(CALL_KINDS));

/** The `MessageOptions` are the high bits of the kind. */
const STRICT = 0x40;
const NO_CREATION = 0x80;
const HAS_HEADER = 0x20;
/** From cluster version 8. Release 0.10.0 takes such a message for one of an unknown kind. */
const HAS_INPUT = 0x10;
const KIND_MASK = 0x0f;

/**
 * A message on a reliable link must fit into a record of the log, even as a dead letter. A call has
 * the same limit.
 */
export const STORED_MESSAGE_BYTES_MAX = 15 * 1024 * 1024;

/** The event that a persistent actor receives after a restart. */
export const RESTORED = 'conclave.restored';

/** The two ends of a message as the machines name them. */
export interface Route {
  /** It has a server only if the message stays on that server. */
  readonly from: Address;
  readonly to: Address;
}

/** Says why a call has failed. */
export interface Refusal {
  readonly type: 'refused';
  /** The router's number of the request. */
  readonly correlation: number;
  readonly error: Failure;
  /** Set if the caller cannot tell the reason from the error. */
  readonly reason?: RejectionReason | undefined;
}

/** Says why an actor or a member has not handled a message. */
export interface Rejection {
  /**
   * `ignored` is for a strict call. `absent` means that the member cannot be created, and `down`
   * that it takes no steps now. `exists` is for a `create` call, which still succeeds.
   */
  readonly reason: 'finished' | 'ignored' | 'threw' | 'absent' | 'down' | 'exists';
  readonly error: Error;
  /** The exception has been reported. */
  readonly isReported?: true;
}

export interface MessageOptions extends Creation {
  /** The actor refuses the call if its event takes no transition. */
  readonly isStrict: boolean;
}

export interface SystemMessage extends MessageOptions {
  readonly kind: (typeof KINDS)[number];
  readonly event: AnyEventObject;
}

/**
 * A value must come back as it was, so functions and instances of classes are refused. The depth
 * has a fixed limit, because the decoder of a value may have less stack than its encoder had. Only
 * an error may lose parts, because the machine has no control over a library's errors.
 */
export const LOSSLESS = {
  isStrict: true,
  refusesClasses: true,
  keepsBuffers: true,
  depthMax: 1000,
  errorBytesMax: 16 * 1024 * 1024,
} as const;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const label = new Uint8Array(LABEL_BYTES_MAX);
const flatEvent = new Uint8Array(FLAT_BYTES_MAX);
const routeBytes = new Uint8Array(0xffff);

/** Throws `USAGE` if the value is not an event that code outside a machine may send to it. */
export function assertEvent(event: AnyEventObject): void {
  if (typeof event?.type !== 'string') {
    throw usage("an event must be an object with a type, as in { type: 'start' }");
  }
  // These would stop the receiver, or pass for one of its own timers or invokes.
  if (event.type.startsWith('xstate.') && event.type !== 'xstate.route') {
    throw usage(`the event '${event.type}' is internal to XState; send an event of your own`);
  }
  if (event.type === RESTORED) {
    throw usage(`only a restart causes the event '${RESTORED}'; send an event of your own`);
  }
}

/** The error for an event above `STORED_MESSAGE_BYTES_MAX`. `scope` says where it applies. */
export function oversizedError({ type }: AnyEventObject, scope: string): Error {
  const problem = `the event '${type}' exceeds ${STORED_MESSAGE_BYTES_MAX / 2 ** 20} MiB`;
  return usage(`${problem}, the limit ${scope}; send the name of a file instead`);
}

/**
 * Returns a shallow copy. A standard `Event` has its type and its data in getters, which become
 * fields. Its other members, such as `target` and `bubbles`, are left out.
 */
export function plainEvent(event: AnyEventObject): AnyEventObject {
  if (Object.hasOwn(event, 'type')) return { ...event };
  const plain = Object.fromEntries(Object.entries(event));
  for (let owner = event; Object.getPrototypeOf(owner); owner = Object.getPrototypeOf(owner)) {
    for (const [key, { get }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (get !== undefined && !(key in Event.prototype)) plain[key] = event[key];
    }
  }
  return { ...plain, type: event.type };
}

/** Throws `USAGE` if the value is not an event, or cannot be encoded. */
export function encodeMessage(
  kind: SystemMessage['kind'],
  event: AnyEventObject,
  options?: MessageOptions & { readonly headerBytes?: number | undefined },
  cluster?: ClusterVersionSource,
): Uint8Array {
  assertEvent(event);
  const hasInput = options?.input !== undefined;
  if ((hasInput || kind === 'create') && !hasClusterVersion8(cluster)) throw earlyCreationError();
  assertNoEarlyInput(event, cluster);
  let flatBytes: number | undefined;
  let body: Uint8Array = flatEvent;
  try {
    if (!hasInput) flatBytes = writeFlatEvent(event, flatEvent);
    if (flatBytes === undefined) {
      const value = hasInput ? [event, options.input] : event;
      body = encodeStructured(value, forCluster(LOSSLESS, cluster), encodeInPool);
    }
  } catch (error) {
    const subject = `the event '${event.type}'${hasInput ? ' with its input' : ''}`;
    throw usage(`cannot send ${subject}: ${messageOf(error)}; send plain data`);
  }
  const written = writeLabel(event.type);
  const headerBytes = options?.headerBytes;
  const start = HEADER_BYTES + written + (headerBytes === undefined ? 0 : 1 + headerBytes);
  const payload = new Uint8Array(start + (flatBytes ?? body.length));
  payload[0] = MARK;
  payload[1] = KINDS.indexOf(kind) | (hasInput ? HAS_INPUT : 0);
  if (options)
    payload[1] |= (options.isStrict ? STRICT : 0) | (options.mayCreate ? 0 : NO_CREATION);
  payload[2] = written;
  if (headerBytes !== undefined) {
    payload[1] |= HAS_HEADER;
    payload[HEADER_BYTES + written] = headerBytes;
  }
  for (let at = 0; at < written; at++) payload[HEADER_BYTES + at] = label[at] as number;
  if (flatBytes === undefined) payload.set(body, start);
  else for (let at = 0; at < flatBytes; at++) payload[start + at] = body[at] as number;
  return payload;
}

/** Returns undefined if the payload is incomplete, or in another format. */
export function decodeMessage(payload: Uint8Array): SystemMessage | undefined {
  const kind = kindOf(payload);
  if (kind === undefined) return undefined;
  try {
    const bits = payload[1] as number;
    const body = decodeStructured(payload.subarray(eventStart(payload), eventEnd(payload)));
    const pair = bits & HAS_INPUT ? (body as [AnyEventObject, unknown]) : undefined;
    const event = pair?.[0] ?? (body as AnyEventObject);
    if (typeof event.type !== 'string') return undefined;
    const isStrict = (bits & STRICT) !== 0;
    return { kind, event, isStrict, mayCreate: (bits & NO_CREATION) === 0, input: pair?.[1] };
  } catch {
    return undefined;
  }
}

/** Returns the message that makes a call reject with the error. */
export function refusalOf(
  call: Pick<Envelope, 'from' | 'correlation'>,
  error: Failure,
  reason?: RejectionReason,
): Outgoing {
  const refusal: Refusal = { type: 'refused', correlation: call.correlation, error, reason };
  return { to: call.from, kind: 'custom', payload: encodeMessage('refused', refusal) };
}

/** Needs only the first 64 bytes. Returns undefined if the payload is in another format. */
export function labelOf(payload: Uint8Array): string | undefined {
  if (kindOf(payload) === undefined) return undefined;
  const end = Math.min(labelEnd(payload), HEADER_BYTES + LABEL_BYTES_MAX);
  const text = decoder.decode(payload.subarray(HEADER_BYTES, end));
  return payload[2] === TRACED_LABEL_BYTES ? text.replace(/\0+$/, '') : text;
}

/** Adds a valid `traceparent` to a result of `encodeMessage`. */
export function withTraceparent(payload: Uint8Array, traceparent: string): Uint8Array {
  const rest = payload.subarray(labelEnd(payload));
  const traced = new Uint8Array(HEADER_BYTES + TRACED_LABEL_BYTES + rest.length);
  traced.set(payload.subarray(0, labelEnd(payload)));
  traced[2] = TRACED_LABEL_BYTES;
  encoder.encodeInto(traceparent, traced.subarray(HEADER_BYTES + LABEL_BYTES_MAX));
  traced.set(rest, HEADER_BYTES + TRACED_LABEL_BYTES);
  return traced;
}

export function traceparentIn(payload: Uint8Array): string | undefined {
  if (payload[2] !== TRACED_LABEL_BYTES) return undefined;
  return decoder.decode(payload.subarray(HEADER_BYTES + LABEL_BYTES_MAX, labelEnd(payload)));
}

/** Whether the payload is a message with one of the `CALL_KINDS`. */
export function isCall(payload: Uint8Array): boolean {
  return KINDS_OF_CALLS.has(kindOf(payload));
}

/** Returns the position of a call's header, or undefined if the message has none. */
export function headerAt(payload: Uint8Array): number | undefined {
  return (payload[1] as number) & HAS_HEADER ? labelEnd(payload) + 1 : undefined;
}

/** Adds a route to a result of `encodeMessage`. */
export function withRoute(payload: Uint8Array, { from, to }: Route): Uint8Array {
  const text = `${from}\n${to}`;
  const { written } = encoder.encodeInto(text, routeBytes);
  const routed = new Uint8Array(payload.length + written + 2);
  routed.set(payload);
  routed[0] = ROUTED_MARK;
  for (let at = 0; at < written; at++) routed[payload.length + at] = routeBytes[at] as number;
  routed[routed.length - 2] = written >>> 8;
  routed[routed.length - 1] = written;
  return routed;
}

/** Returns undefined if the message has no route. */
export function routeOf(payload: Uint8Array): Route | undefined {
  if (payload[0] !== ROUTED_MARK) return undefined;
  const text = decoder.decode(payload.subarray(eventEnd(payload), -2));
  const at = text.indexOf('\n');
  return at < 0 ? { from: text, to: '' } : { from: text.slice(0, at), to: text.slice(at + 1) };
}

/** Fills `label`, and returns its length. For ASCII, a loop is faster than the encoder. */
function writeLabel(type: string): number {
  const length = Math.min(type.length, LABEL_BYTES_MAX);
  for (let at = 0; at < length; at++) {
    const code = type.charCodeAt(at);
    if (code > 0x7f) return encoder.encodeInto(type, label).written;
    label[at] = code;
  }
  return length;
}

function kindOf(payload: Uint8Array): SystemMessage['kind'] | undefined {
  const isOurs = payload[0] === MARK || payload[0] === ROUTED_MARK;
  return isOurs ? KINDS[(payload[1] as number) & KIND_MASK] : undefined;
}

function labelEnd(payload: Uint8Array): number {
  return HEADER_BYTES + (payload[2] ?? 0);
}

function eventStart(payload: Uint8Array): number {
  const end = labelEnd(payload);
  return (payload[1] as number) & HAS_HEADER ? end + 1 + (payload[end] ?? 0) : end;
}

function eventEnd(payload: Uint8Array): number {
  const { length } = payload;
  if (payload[0] !== ROUTED_MARK) return length;
  return length - 2 - (((payload[length - 2] as number) << 8) | (payload[length - 1] as number));
}
