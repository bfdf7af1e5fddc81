/**
 * The format of messages between threads. All frames that one turn sends to one thread are packed
 * into one buffer. A frame is seven little-endian words followed by the payload, padded to a
 * multiple of four bytes:
 *
 *     payload length | from id | to id | kind, flags, incarnation |
 *     correlation (two words) | delay µs
 *
 * While the system is being traced, two more words hold the message's number. If the sender or
 * receiver is on another server, its length-prefixed name comes next, before the payload. Names
 * (`address-id.ts`) and kinds are small integers, which the directory and the table of kinds
 * translate back.
 */
import { codeOfKind, knownKind, type MessageKind } from '../../../actors/message-kinds.js';
import type { Address, Micros, Rpc } from '../../../actors/ports.js';
import { copyPayload, payloadBytes } from './payload.js';

const HEADER_WORDS = 7;
const TWO_32 = 2 ** 32;
/**
 * A delay must fit in one unsigned word (71 minutes). Longer delays on a congested link are capped.
 */
const DELAY_MICROS_MAX = TWO_32 - 1;
const FRAME_HEADER_BYTES = HEADER_WORDS * 4;
const FIRST_CAPACITY_BYTES = 64 * 1024;
/** A buffer that has grown beyond this size for one large message is not reused. */
const KEPT_CAPACITY_BYTES = 1024 * 1024;

const RPCS: readonly Rpc[] = ['none', 'request', 'reply'];
const RPC_MASK = 0b11;
/** The frame is not a message. It notifies a requester that its request or the reply was lost. */
const LOST_FLAG = 0b100;
const IN_ORDER_FLAG = 0b1000;
/** Two more words with the message's number follow the header. */
const NUMBERED_FLAG = 0b1_0000;
const NUMBER_BYTES = 8;
/** The name of an actor on another server precedes the payload. */
const REMOTE_FLAG = 0b10_0000;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * Buffers up to this size are copied by `postMessage` instead of transferred. That is cheaper (the
 * measured break-even point is 3 KiB) and lets the sender reuse them.
 */
export const COPIED_BYTES_MAX = 1024;

/** Reusable buffers, one per length, because `postMessage` copies a view's whole buffer. */
export class CopiedBuffers {
  readonly #buffers: (CopiedBuffer | undefined)[] = [];

  /** Returns the buffer of `length` words. Its previous contents are not cleared. */
  ofWords(length: number): CopiedBuffer {
    let buffer = this.#buffers[length];
    if (buffer === undefined) {
      buffer = makeBuffer(length);
      this.#buffers[length] = buffer;
    }
    return buffer;
  }
}

interface CopiedBuffer {
  readonly words: Int32Array<ArrayBuffer>;
  /** A view of the same memory as `words`. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

function makeBuffer(length: number): CopiedBuffer {
  const words = new Int32Array(length);
  return { words, bytes: new Uint8Array(words.buffer) };
}

/** The fields of a frame other than its payload. */
export interface FrameHeader {
  readonly from: number;
  readonly to: number;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  /**
   * This is a loss notice instead of a message. Only the labs' networks send them (`presets.ts`).
   */
  readonly lost: boolean;
  /** The frame must not overtake earlier frames on its link. */
  readonly inOrder: boolean;
  /** The sender's incarnation, modulo 2^16. */
  readonly incarnation: number;
  /** Unsigned, below 2^53. */
  readonly correlation: number;
  /** How long the receiving thread holds the message before delivering it. */
  readonly delayMicros: Micros;
  /** The message's number in the trace, or 0 if the system is not being traced. */
  readonly message: number;
  /**
   * The name of the sender or receiver if that actor is on another server. `from` or `to` is then
   * only the id of its server. Empty if both are local.
   */
  readonly elsewhere: Address;
}

/**
 * The size of the cache of encoded remote names. Encoding a name costs more than the rest of a
 * frame.
 */
const KNOWN_NAMES_MAX = 1024;

/** Collects the frames of one turn for one destination thread. */
export class FramePacker {
  #words = new Int32Array(FIRST_CAPACITY_BYTES / 4);
  #bytes = new Uint8Array(this.#words.buffer);
  #used = 0;
  readonly #copied: CopiedBuffers;
  readonly #names = new Map<Address, Uint8Array>();

  /** The packers of one thread may share `copied`. */
  constructor(copied = new CopiedBuffers()) {
    this.#copied = copied;
  }

  get sizeBytes(): number {
    return this.#used;
  }

  add(header: FrameHeader, payload: Uint8Array | readonly Uint8Array[]): void {
    const length = payloadBytes(payload);
    const start = this.#used;
    const isNumbered = header.message > 0;
    const name = header.elsewhere === '' ? undefined : this.#encoded(header.elsewhere);
    const behind = start + FRAME_HEADER_BYTES + (isNumbered ? NUMBER_BYTES : 0);
    const body = name === undefined ? behind : behind + nameBytes(name.byteLength);
    const end = body + ((length + 3) & ~3);
    if (end > this.#bytes.byteLength) this.#grow(end);
    const words = this.#words;
    const at = start >> 2;
    words[at] = length;
    words[at + 1] = header.from;
    words[at + 2] = header.to;
    words[at + 3] =
      codeOfKind(header.kind) |
      ((header.rpc === 'none' ? 0 : header.rpc === 'request' ? 1 : 2) << 8) |
      (header.lost ? LOST_FLAG << 8 : 0) |
      (header.inOrder ? IN_ORDER_FLAG << 8 : 0) |
      (isNumbered ? NUMBERED_FLAG << 8 : 0) |
      (name === undefined ? 0 : REMOTE_FLAG << 8) |
      (header.incarnation << 16);
    words[at + 4] = header.correlation;
    words[at + 5] = Math.floor(header.correlation / TWO_32);
    words[at + 6] = Math.min(header.delayMicros, DELAY_MICROS_MAX);
    if (isNumbered) {
      words[at + 7] = header.message;
      words[at + 8] = header.message / TWO_32;
    }
    if (name !== undefined) {
      words[behind >> 2] = name.byteLength;
      this.#bytes.set(name, behind + 4);
    }
    copyPayload(payload, this.#bytes, body);
    this.#used = end;
  }

  /** Moves the collected frames to a ring. Returns false, and keeps them, if they do not fit. */
  moveTo(ring: { write(words: Int32Array, count: number): boolean }): boolean {
    if (!ring.write(this.#words, this.#used >> 2)) return false;
    this.#used = 0;
    return true;
  }

  /**
   * Returns the collected frames and empties the packer. A result of up to `COPIED_BYTES_MAX` is
   * valid only until the next call and must not be transferred. A larger result has its own buffer.
   */
  take(): Uint8Array<ArrayBuffer> {
    const size = this.#used;
    this.#used = 0;
    if (size <= COPIED_BYTES_MAX) return this.#takeCopy(size >> 2);
    const isWhole = size === this.#bytes.byteLength;
    const taken = isWhole ? this.#bytes : this.#bytes.slice(0, size);
    if (isWhole || this.#bytes.byteLength > KEPT_CAPACITY_BYTES) {
      this.#words = new Int32Array(FIRST_CAPACITY_BYTES / 4);
      this.#bytes = new Uint8Array(this.#words.buffer);
    }
    return taken;
  }

  #takeCopy(length: number): Uint8Array<ArrayBuffer> {
    const copy = this.#copied.ofWords(length);
    const words = this.#words;
    for (let i = 0; i < length; i++) copy.words[i] = words[i] as number;
    return copy.bytes;
  }

  #encoded(name: Address): Uint8Array {
    let bytes = this.#names.get(name);
    if (bytes === undefined) {
      bytes = encoder.encode(name);
      if (this.#names.size >= KNOWN_NAMES_MAX) this.#names.clear();
      this.#names.set(name, bytes);
    }
    return bytes;
  }

  #grow(needed: number): void {
    let capacity = this.#bytes.byteLength * 2;
    while (capacity < needed) capacity *= 2;
    if (capacity > KEPT_CAPACITY_BYTES) capacity = needed;
    const words = new Int32Array(capacity / 4);
    const bytes = new Uint8Array(words.buffer);
    bytes.set(this.#bytes.subarray(0, this.#used));
    this.#words = words;
    this.#bytes = bytes;
  }
}

/**
 * Calls `deliver` for each frame of a packed buffer, in order. Payloads are views of `packed`.
 * Skips frames of a kind that this version does not know, and returns their number.
 */
export function unpackFrames(
  packed: Uint8Array,
  deliver: (header: FrameHeader, payload: Uint8Array) => void,
): number {
  const words = new Int32Array(packed.buffer, packed.byteOffset, packed.byteLength >> 2);
  let start = 0;
  let unknown = 0;
  while (start < packed.byteLength) {
    const at = start >> 2;
    const length = words[at] as number;
    const what = words[at + 3] as number;
    const flags = (what >>> 8) & 0xff;
    const isNumbered = (flags & NUMBERED_FLAG) !== 0;
    let body = start + FRAME_HEADER_BYTES + (isNumbered ? NUMBER_BYTES : 0);
    let elsewhere = '';
    if ((flags & REMOTE_FLAG) !== 0) {
      const nameLength = words[body >> 2] as number;
      elsewhere = decoder.decode(packed.subarray(body + 4, body + 4 + nameLength));
      body += nameBytes(nameLength);
    }
    const kind = knownKind(what & 0xff);
    start = body + ((length + 3) & ~3);
    if (kind === undefined) {
      unknown++;
      continue;
    }
    const header = {
      from: words[at + 1] as number,
      to: words[at + 2] as number,
      kind,
      rpc: RPCS[flags & RPC_MASK] as Rpc,
      lost: (flags & LOST_FLAG) !== 0,
      inOrder: (flags & IN_ORDER_FLAG) !== 0,
      incarnation: what >>> 16,
      correlation: integerAt(words, at + 4),
      delayMicros: (words[at + 6] as number) >>> 0,
      message: isNumbered ? integerAt(words, at + 7) : 0,
      elsewhere,
    };
    deliver(header, packed.subarray(body, body + length));
  }
  return unknown;
}

/** The size in a frame of a name and its length prefix. */
function nameBytes(length: number): number {
  return 4 + ((length + 3) & ~3);
}

function integerAt(words: Int32Array, at: number): number {
  return ((words[at] as number) >>> 0) + (words[at + 1] as number) * TWO_32;
}
