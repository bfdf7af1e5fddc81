/**
 * The frames of reliable links (`links/links.ts`). The router carries them with the kind `custom`,
 * and their first byte tells them from the messages of `messages.ts`:
 *
 *     PACKET_FRAME  | flags | packet
 *     CONTROL_FRAME | kind | position | received | name
 *
 * A packet has the messages of one turn to one receiver. The sender stores it in this form:
 *
 *     previous | first | count (two bytes) | per message: flags | length (four bytes) | message
 *
 * The numbers of messages are doubles. Like all integers here, they are little-endian.
 */
import type { Address } from '../../../../actors/ports.js';

const PACKET_FRAME = 0xe7;
const CONTROL_FRAME = 0xe8;
const PACKET_AT = 2;
const NAME_AT = 18;
export const MESSAGES_AT = 18;
const MESSAGE_HEADER_BYTES = 5;

/** The flags of a packet's frame. The sender has no older packet, or may have sent this before. */
export const OLDEST = 1;
export const RESENT = 2;
const PACKET_HEADS = [0, 1, 2, 3].map((flags) => Uint8Array.of(PACKET_FRAME, flags));

/** The flags of a message. When it was sent, its receiver had a transition for its type. */
export const EXPECTED = 1;
/** The message was held, or was a dead letter. A receiver that has finished must not ignore it. */
export const DELAYED = 2;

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
  /** Asks for a status. Sent to the application of a server, it asks whether `name` exists. */
  'probe',
  /** The server's module has no actor or partition `name`. */
  'unknown',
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

export function encodePacket(
  previous: number,
  first: number,
  messages: readonly LinkMessage[],
): Buffer {
  let length = MESSAGES_AT;
  for (const { payload } of messages) length += MESSAGE_HEADER_BYTES + payload.length;
  // A packet may wait for long, and must not keep a whole slab of the pool in memory.
  const packet = Buffer.allocUnsafeSlow(length);
  packet.writeDoubleLE(first, packet.writeDoubleLE(previous));
  let at = packet.writeUInt16LE(messages.length, 16);
  for (const { payload, flags } of messages) {
    packet[at] = flags;
    packet.set(payload, packet.writeUInt32LE(payload.length, at + 1));
    at += MESSAGE_HEADER_BYTES + payload.length;
  }
  return packet;
}

export function numbersOf(packet: Buffer): PacketNumbers {
  const first = packet.readDoubleLE(8);
  return { previous: packet.readDoubleLE(0), first, last: first + packet.readUInt16LE(16) - 1 };
}

/** The payloads are views of the packet. */
export function messagesOf(packet: Buffer): LinkMessage[] {
  const messages: LinkMessage[] = [];
  for (let at = MESSAGES_AT; at < packet.length; ) {
    const start = at + MESSAGE_HEADER_BYTES;
    const length = packet.readUInt32LE(at + 1);
    const payload = new Uint8Array(packet.buffer, packet.byteOffset + start, length);
    messages.push({ payload, flags: packet[at] as number });
    at = start + length;
  }
  return messages;
}

export function packetFrame(packet: Uint8Array, flags: number): Uint8Array[] {
  return [PACKET_HEADS[flags] as Uint8Array, packet];
}

/** Returns a copy of a frame's packet, or undefined for a control frame. */
export function packetOf(frame: Uint8Array): { packet: Buffer; flags: number } | undefined {
  if (frame[0] !== PACKET_FRAME) return undefined;
  return { packet: Buffer.from(frame.subarray(PACKET_AT)), flags: frame[1] as number };
}

export function encodeControl({ kind, position, received, name = '' }: Control): Uint8Array {
  const frame = Buffer.allocUnsafe(NAME_AT + Buffer.byteLength(name));
  frame[0] = CONTROL_FRAME;
  frame[1] = CONTROL_KINDS.indexOf(kind);
  frame.writeDoubleLE(received, frame.writeDoubleLE(position, 2));
  if (name !== '') frame.write(name, NAME_AT);
  return frame;
}

/** Returns undefined if the payload is not a control frame. */
export function controlOf(payload: Uint8Array): Control | undefined {
  const kind = CONTROL_KINDS[payload[1] as number];
  if (payload[0] !== CONTROL_FRAME || kind === undefined) return undefined;
  const frame = bufferOf(payload);
  const name = frame.length > NAME_AT ? frame.toString('utf8', NAME_AT) : '';
  return { kind, position: frame.readDoubleLE(2), received: frame.readDoubleLE(10), name };
}

/** Returns a view of the same memory. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
