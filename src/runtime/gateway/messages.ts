/**
 * Encodes and decodes the messages on one lane. Directory ids are meaningless on another server, so
 * messages carry names. Each name is sent once and referred to by a number afterwards. A
 * `MessageReader` must therefore read everything that its `MessageWriter` wrote, from the first
 * byte.
 */
import { codeOfKind, knownKind } from '../../../actors/message-kinds.js';
import type { Address, Envelope, Rpc } from '../../../actors/ports.js';
import { BadFrame, FRAME_BYTES_MAX, LENGTH_BYTES, MESSAGE, NAME } from './frames.js';

const RPCS: readonly Rpc[] = ['none', 'request', 'reply'];
const TWO_32 = 2 ** 32;
/** Type (1 byte), kind (1), incarnation (2), sender (2), receiver (2) and correlation (8). */
const HEADER_BYTES = 16;
/** The size of the name table. When it is full, a new name reuses the oldest number. */
const NAMES_MAX = 4096;
/** Larger payloads are queued by reference instead of copied. */
const COPIED_BYTES_MAX = 16 * 1024;
const CHUNK_BYTES = 64 * 1024;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** The largest payload that can be sent to another server. */
export const PAYLOAD_BYTES_MAX = FRAME_BYTES_MAX - HEADER_BYTES;

/** Queues encoded messages as a byte stream that can be taken in pieces of any length. */
export class MessageWriter {
  readonly #numbers = new Map<Address, number>();
  readonly #names: Address[] = [];
  #nextNumber = 0;
  readonly #chunks: Uint8Array[] = [];
  #chunk = new Uint8Array(0);
  /** A view of `#chunk`. Buffer's methods check their arguments, with five calls per field. */
  #view = new DataView(this.#chunk.buffer);
  /** The end of the data in the current chunk. `#start` is where its unqueued part begins. */
  #end = 0;
  #start = 0;
  #sizeBytes = 0;

  /** The number of bytes waiting to be taken. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** `from` and `to` are names without a server part. */
  add(message: Omit<Envelope, 'from' | 'to'>, from: Address, to: Address): void {
    const { payload, correlation } = message;
    const fromNumber = this.#numberOf(from);
    const toNumber = this.#numberOf(to);
    const isCopied = payload.length <= COPIED_BYTES_MAX;
    const at = this.#reserve(LENGTH_BYTES + HEADER_BYTES + (isCopied ? payload.length : 0));
    const chunk = this.#chunk;
    const view = this.#view;
    view.setUint32(at, HEADER_BYTES + payload.length, true);
    chunk[at + 4] = MESSAGE + RPCS.indexOf(message.rpc);
    chunk[at + 5] = codeOfKind(message.kind);
    view.setUint16(at + 6, message.incarnation & 0xffff, true);
    view.setUint16(at + 8, fromNumber, true);
    view.setUint16(at + 10, toNumber, true);
    view.setUint32(at + 12, correlation % TWO_32, true);
    view.setUint32(at + 16, Math.floor(correlation / TWO_32), true);
    if (isCopied) chunk.set(payload, at + LENGTH_BYTES + HEADER_BYTES);
    else this.#addWhole(payload);
  }

  /** Removes and returns up to `bytesMax` bytes from the front of the queue. */
  take(bytesMax: number): Uint8Array[] {
    const taken: Uint8Array[] = [];
    let left = Math.min(bytesMax, this.#sizeBytes);
    this.#sizeBytes -= left;
    while (left > 0) {
      if (this.#chunks.length === 0) this.#closeChunk();
      const first = this.#chunks[0] as Uint8Array;
      const part = first.length <= left ? first : first.subarray(0, left);
      left -= part.length;
      taken.push(part);
      if (part.length === first.length) this.#chunks.shift();
      else this.#chunks[0] = first.subarray(part.length);
    }
    return taken;
  }

  #addWhole(payload: Uint8Array): void {
    this.#closeChunk();
    this.#chunks.push(payload);
    this.#sizeBytes += payload.length;
  }

  #numberOf(name: Address): number {
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    const number = this.#nextNumber;
    this.#nextNumber = (number + 1) % NAMES_MAX;
    const before = this.#names[number];
    if (before !== undefined) this.#numbers.delete(before);
    this.#names[number] = name;
    this.#numbers.set(name, number);
    const bytes = encoder.encode(name);
    const at = this.#reserve(LENGTH_BYTES + 3 + bytes.length);
    this.#view.setUint32(at, 3 + bytes.length, true);
    this.#chunk[at + 4] = NAME;
    this.#view.setUint16(at + 5, number, true);
    this.#chunk.set(bytes, at + 7);
    return number;
  }

  /** Reserves contiguous space in the current chunk and returns its offset. */
  #reserve(sizeBytes: number): number {
    if (this.#end + sizeBytes > this.#chunk.length) {
      this.#closeChunk();
      this.#chunk = new Uint8Array(Buffer.allocUnsafeSlow(CHUNK_BYTES).buffer);
      this.#view = new DataView(this.#chunk.buffer);
      this.#start = 0;
      this.#end = 0;
    }
    const at = this.#end;
    this.#end += sizeBytes;
    this.#sizeBytes += sizeBytes;
    return at;
  }

  /**
   * Queues the part of the current chunk that has been written. Later data follows in that chunk.
   */
  #closeChunk(): void {
    if (this.#end > this.#start) this.#chunks.push(this.#chunk.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}

/** Decodes the frame bodies that a `MessageWriter` produced. */
export class MessageReader {
  readonly #names: Address[] = [];
  readonly #deliver: (message: Envelope) => void;
  /** The number of messages of kinds that this version does not know. */
  unknownCount = 0;

  /** Payloads are views of the bodies passed to `read`. */
  constructor(deliver: (message: Envelope) => void) {
    this.#deliver = deliver;
  }

  /** Throws `BadFrame` if the frame is malformed. */
  read(body: Buffer): void {
    const type = body[0] as number;
    if (type === NAME) this.#readName(body);
    else if (type >= MESSAGE && type < MESSAGE + RPCS.length) this.#readMessage(body, type);
  }

  #readName(body: Buffer): void {
    const number = body.length > 3 ? body.readUInt16LE(1) : NAMES_MAX;
    if (number >= NAMES_MAX) throw new BadFrame('invalid name frame');
    this.#names[number] = decoder.decode(body.subarray(3));
  }

  #readMessage(body: Buffer, type: number): void {
    if (body.length < HEADER_BYTES) throw new BadFrame('truncated message');
    const { buffer, byteOffset, length } = body;
    const view = new DataView(buffer, byteOffset, HEADER_BYTES);
    const from = this.#names[view.getUint16(4, true)];
    const to = this.#names[view.getUint16(6, true)];
    if (from === undefined || to === undefined) throw new BadFrame('unknown name number');
    const kind = knownKind(body[1] as number);
    if (kind === undefined) {
      this.unknownCount++;
      return;
    }
    this.#deliver({
      from,
      to,
      kind,
      rpc: RPCS[type - MESSAGE] as Rpc,
      incarnation: view.getUint16(2, true),
      correlation: view.getUint32(8, true) + view.getInt32(12, true) * TWO_32,
      payload: new Uint8Array(buffer, byteOffset + HEADER_BYTES, length - HEADER_BYTES),
    });
  }
}
