/**
 * The frames of reliable links (`links/links.ts`). The router carries them with the kind `custom`,
 * and their first byte tells them from the messages of `messages.ts`:
 *
 *     PACKET_FRAME  | flags | packet
 *     CONTROL_FRAME | kind | position | received | length of the name | name
 *
 * A packet has the messages of one turn to one receiver. The sender stores it in this form:
 *
 *     previous | first | count | per message: flags | length | message
 *
 * The numbers of messages are doubles. Counts and lengths have four bytes. All are little-endian.
 */
import { ByteReader, ByteWriter, briefBytes } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';

const PACKET_FRAME = 0xe7;
const CONTROL_FRAME = 0xe8;
export const FRAME_MARKS: readonly number[] = [PACKET_FRAME, CONTROL_FRAME];
const FRAME_HEAD_BYTES = 2;
/** The size of a control frame with an empty name. */
const CONTROL_BYTES = 22;
const MESSAGES_AT = 20;
const MESSAGE_HEADER_BYTES = 5;

/** The flags of a packet's frame. The sender has no older packet, or may have sent this before. */
export const OLDEST = 1;
export const RESENT = 2;
const PACKET_HEADS = [0, 1, 2, 3].map((flags) => Uint8Array.of(PACKET_FRAME, flags));

/** The flags of a message. When it was sent, its receiver had a transition for its type. */
export const EXPECTED = 1;
/** The message was held, or was a dead letter. A receiver that has finished must not ignore it. */
export const DELAYED = 2;

/** The `previous` of a packet after messages that the sender has given up. */
export const INTERRUPTED = 1;

export interface LinkMessage {
  /** A message of `messages.ts`. */
  readonly payload: Uint8Array;
  readonly flags: number;
}

/** The messages of a packet have the numbers from `first` to `last`. */
export interface PacketNumbers {
  /** The number of the link's message before `first`, or 0 if there is none. */
  readonly previous: number;
  readonly first: number;
  readonly last: number;
}

/** A kind's position is its code. The first four go from the receiver to the sender. */
const CONTROL_KINDS = [
  /** The steps of all messages up to `position` are stored. */
  'ack',
  /** The same, and a later packet has arrived, but not the one after `received`. */
  'gap',
  /** The same, in answer to a probe. The receiver has no packet after `received`. */
  'status',
  /** The receiver's links are lossy. It will never take the packets up to `received`. */
  'declined',
  /** Asks for a status. Sent to an application, it asks whether `name` or its server exists. */
  'probe',
  /** The server's module has no actor or partition `name`. */
  'unknown',
  /** An application has pending calls, and asks whether their receiver has restarted. */
  'callProbe',
  /**
   * The application must send its pending calls again; see `calls/calls.ts`. `position` is the id
   * of a remote caller, or 0.
   */
  'resend',
] as const;

export interface Control {
  readonly kind: (typeof CONTROL_KINDS)[number];
  readonly position: number;
  readonly received: number;
  readonly name?: Address;
}

export function isFrame(payload: Uint8Array): boolean {
  return payload[0] === PACKET_FRAME || payload[0] === CONTROL_FRAME;
}

export function isCallProbe(payload: Uint8Array): boolean {
  return payload[0] === CONTROL_FRAME && CONTROL_KINDS[payload[1] as number] === 'callProbe';
}

export function encodePacket(
  previous: number,
  first: number,
  messages: readonly LinkMessage[],
): Uint8Array {
  let length = MESSAGES_AT;
  for (const { payload } of messages) length += MESSAGE_HEADER_BYTES + payload.length;
  const writer = new ByteWriter(length).number(previous).number(first).u32(messages.length);
  for (const { payload, flags } of messages) writer.u8(flags).bytes(payload);
  return writer.finish();
}

export function numbersOf(packet: Uint8Array): PacketNumbers {
  const reader = new ByteReader(packet);
  const previous = reader.number();
  const first = reader.number();
  return { previous, first, last: first + reader.u32() - 1 };
}

/** The payloads are views of the packet. */
export function messagesOf(packet: Uint8Array): LinkMessage[] {
  const reader = new ByteReader(packet.subarray(MESSAGES_AT));
  const messages: LinkMessage[] = [];
  while (!reader.isAtEnd) messages.push({ flags: reader.u8(), payload: reader.bytes() });
  return messages;
}

export function packetFrame(packet: Uint8Array, flags: number): Uint8Array[] {
  return [PACKET_HEADS[flags] as Uint8Array, packet];
}

/** Returns a short-lived copy of a frame's packet, or undefined for a control frame. */
export function packetOf(frame: Uint8Array): { packet: Uint8Array; flags: number } | undefined {
  if (frame[0] !== PACKET_FRAME) return undefined;
  const packet = briefBytes(frame.length - FRAME_HEAD_BYTES);
  packet.set(frame.subarray(FRAME_HEAD_BYTES));
  return { packet, flags: frame[1] as number };
}

export function encodeControl({ kind, position, received, name = '' }: Control): Uint8Array {
  const writer = new ByteWriter(CONTROL_BYTES).u8(CONTROL_FRAME).u8(CONTROL_KINDS.indexOf(kind));
  return writer.number(position).number(received).text(name).finish();
}

/** Returns undefined if the payload is not a control frame. */
export function controlOf(payload: Uint8Array): Control | undefined {
  const kind = CONTROL_KINDS[payload[1] as number];
  if (payload[0] !== CONTROL_FRAME || kind === undefined) return undefined;
  const reader = new ByteReader(payload.subarray(FRAME_HEAD_BYTES));
  return { kind, position: reader.number(), received: reader.number(), name: reader.text() };
}
