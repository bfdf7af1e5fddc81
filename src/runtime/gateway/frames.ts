/**
 * The wire format between two servers: a stream of frames. Each frame is a four-byte little-endian
 * length followed by a body, whose first byte is its type:
 *
 *     hello     JSON (`hello.ts`). Each side's first frame. The answer may be a refusal.
 *     ping      Empty. Asks for an immediate `received` frame.
 *     received  The bytes received on this connection (8 bytes), and the receiver's Unix time
 *               in microseconds (8 bytes).
 *     name      A two-byte number, and the name that it stands for from now on.
 *     message   Kind, sender's incarnation, sender, receiver, correlation and payload.
 *     question  JSON (`questions.ts`), sent instead of a hello. The answer has the same type.
 *     client    Every frame on the connection of a remote client (`client-protocol.ts`).
 *     version   The cluster version that the accepting server has stored since the hello (1 byte).
 *               A second byte is 1 once that server is not connected to an outdated peer either.
 *
 * After the hello, frames of an unknown type are skipped, because a later version may send them.
 */
import { concatenate } from '../../../actors/codec/bytes.js';

export const HELLO = 0;
export const PING = 1;
export const RECEIVED = 2;
export const NAME = 3;
/** A one-way message. Type 5 is a request and type 6 a reply. */
export const MESSAGE = 4;
/** The first type after the three message types. */
export const QUESTION = 7;
export const CLIENT = 8;
export const VERSION = 9;
/** The second byte of a `VERSION` frame. */
export const VERSION_STAGES = { stored: 0, ready: 1 } as const;
export type VersionStage = keyof typeof VERSION_STAGES;

export const LENGTH_BYTES = 4;
/** A frame that declares a greater length closes the connection. */
export const FRAME_BYTES_MAX = 64 * 1024 * 1024;
/** A client that leaves this many bytes unread is disconnected. It then retries its requests. */
export const UNSENT_BYTES_MAX = 2 * FRAME_BYTES_MAX;
/** The maximum size of a frame before the peer's hello has been accepted. */
const HELLO_BYTES_MAX = 4 * 1024;

/** The peer sent data that is not a valid frame. */
export class BadFrame extends Error {}

/** The simulator also reads frames in a browser, which has no `Buffer`. */
const joinChunks: (chunks: Uint8Array[]) => Uint8Array = globalThis.Buffer?.concat ?? concatenate;

/** Copies a view that would keep a much larger buffer in memory, such as a batch of the tunnel. */
export function compacted(bytes: Uint8Array): Uint8Array {
  return 2 * bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes;
}

function lengthAt(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
  return low + high * 2 ** 16;
}

/** Whether the bytes are exactly one frame of a remote client. */
export function isClientFrame(bytes: Uint8Array): boolean {
  return bytes[LENGTH_BYTES] === CLIENT && lengthAt(bytes, 0) === bytes.length - LENGTH_BYTES;
}

/** Splits a byte stream into frame bodies, regardless of how the stream was chunked. */
export class FrameReader<Bytes extends Uint8Array = Buffer> {
  /** Longer frames are rejected before any memory is allocated for them. */
  limitBytes = HELLO_BYTES_MAX;
  readonly #take: (body: Bytes) => void;
  /** The received parts of an incomplete frame. */
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  /** The number of bytes needed before parsing can continue. */
  #neededBytes = LENGTH_BYTES;

  /** A body that arrived in one chunk is a view of that chunk. */
  constructor(take: (body: Bytes) => void) {
    this.#take = take;
  }

  /** The size of the incomplete frame, or 0 if there is none. */
  get incompleteBytes(): number {
    return this.#partBytes > 0 ? this.#neededBytes : 0;
  }

  /** Throws `BadFrame` if a frame is empty or exceeds the limit. */
  read(piece: Bytes): void {
    if (this.#partBytes + piece.byteLength < this.#neededBytes) {
      this.#keep(piece);
      return;
    }
    let bytes = piece;
    if (this.#partBytes > 0) {
      bytes = joinChunks([...this.#parts, piece]) as Bytes;
      this.#parts = [];
      this.#partBytes = 0;
    }
    const end = this.#takeWhole(bytes);
    if (end < bytes.byteLength) this.#keep(bytes.subarray(end) as Bytes);
  }

  /** Like `read`, but returns false instead of throwing `BadFrame`, also if `take` throws it. */
  tryRead(piece: Bytes): boolean {
    try {
      this.read(piece);
      return true;
    } catch (error) {
      if (error instanceof BadFrame) return false;
      throw error;
    }
  }

  #keep(piece: Bytes): void {
    if (piece.byteLength === 0) return;
    this.#parts.push(compacted(piece));
    this.#partBytes += piece.byteLength;
  }

  /** Delivers all complete frames, and returns the offset of the first incomplete one. */
  #takeWhole(bytes: Bytes): number {
    let at = 0;
    for (;;) {
      this.#neededBytes = LENGTH_BYTES;
      if (bytes.byteLength - at < LENGTH_BYTES) return at;
      const length = lengthAt(bytes, at);
      if (length === 0 || length > this.limitBytes)
        throw new BadFrame(`invalid frame length ${length}`);
      const end = at + LENGTH_BYTES + length;
      this.#neededBytes = end - at;
      if (end > bytes.byteLength) return at;
      this.#take(bytes.subarray(at + LENGTH_BYTES, end) as Bytes);
      at = end;
    }
  }
}

/** Encodes one frame. */
export function frameOf(type: number, body: Uint8Array = new Uint8Array(0)): Uint8Array {
  const frame = new Uint8Array(LENGTH_BYTES + 1 + body.byteLength);
  new DataView(frame.buffer).setUint32(0, 1 + body.byteLength, true);
  frame[LENGTH_BYTES] = type;
  frame.set(body, LENGTH_BYTES + 1);
  return frame;
}

/** Encodes an acknowledgement: the bytes received so far, and the current Unix time. */
export function receivedFrame(bytes: number, unixMicros: number): Uint8Array {
  const body = new Uint8Array(16);
  const view = new DataView(body.buffer);
  view.setFloat64(0, bytes, true);
  view.setFloat64(8, unixMicros, true);
  return frameOf(RECEIVED, body);
}

/** Decodes the body of a `receivedFrame`. Throws `BadFrame`. */
export function readReceived(body: Buffer): readonly [bytes: number, unixMicros: number] {
  if (body.byteLength !== 17) throw new BadFrame('invalid acknowledgement');
  return [body.readDoubleLE(1), body.readDoubleLE(9)];
}

/** Parses the JSON of a hello, a question or an answer. Throws `BadFrame`. */
export function parseObject(json: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(json);
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  } catch {
    // Invalid JSON is reported below, like any other invalid content.
  }
  throw new BadFrame('the handshake is not a JSON object');
}
