/**
 * One end of a session with the active server. It delivers each message once and in order, although
 * a broken connection loses frames. The messages of one turn of the event loop are a batch, which
 * is cut into numbered frames:
 *
 *     direction | session | flags | number of this frame | number of frames received | bytes
 *
 * A frame without bytes has the number of the next one. Each tick sends such a frame, so the other
 * end notices a loss, and asks for the missing frames. Nothing is resent merely for being slow.
 */
import { ByteReader, ByteWriter, concatenate } from '../../../../../actors/codec/bytes.js';
import { assert } from '../../../../../machines/assert.js';
import { limit } from '../../../../../machines/limits.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import { decodeBatch, encodeBatch, type FromActive, type ToActive } from './messages.js';

/**
 * The first byte of all traffic between the servers of a system. After `fromCaller` and `toCaller`
 * come the number of a remote caller's connection, and a frame that a standby forwards.
 */
export const TRAFFIC = {
  status: 0,
  toActive: 1,
  fromActive: 2,
  fromCaller: 3,
  toCaller: 4,
} as const;

/** A session ends after this silence. The caller opens a new one, and repeats its requests. */
export const SILENCE_MS_MAX = 10_000;

const FRAME_BYTES_MAX = limit('system.frameBytes', 512 * 1024, [16, 256]);
/** While this much has no acknowledgment, further frames wait. */
const WINDOW_BYTES_MAX = limit('system.windowBytes', 4 * 1024 * 1024, [1, 1024]);
const ENDS_BATCH = 1;
const WANTS_ACK = 2;
const WANTS_RESEND = 4;
/** The receiver has no session with this number. */
const IS_UNKNOWN = 8;

export interface Frame {
  readonly session: number;
  readonly flags: number;
  readonly number: number;
  readonly received: number;
  readonly bytes: Uint8Array;
}

export function decodeFrame(payload: Uint8Array): Frame {
  const reader = new ByteReader(payload.subarray(1));
  const session = reader.number();
  const flags = reader.u8();
  return {
    session,
    flags,
    number: reader.number(),
    received: reader.number(),
    bytes: reader.rest(),
  };
}

function frameHead(direction: number, frame: Omit<Frame, 'bytes'>): Uint8Array {
  const writer = new ByteWriter(26).u8(direction).number(frame.session).u8(frame.flags);
  return writer.number(frame.number).number(frame.received).finish();
}

/** Tells a caller that its session has ended. */
export function unknownSessionFrame(session: number): Uint8Array {
  return frameHead(TRAFFIC.fromActive, { session, flags: IS_UNKNOWN, number: 0, received: 0 });
}

/** The first frame of a session is sent only once, because no receiver could ask for it again. */
export function isFirstFrame({ number, received, bytes }: Frame): boolean {
  return number === 0 && received === 0 && bytes.length > 0;
}

export function isUnknownSession({ flags }: Frame): boolean {
  return (flags & IS_UNKNOWN) !== 0;
}

export interface StreamParts<In> {
  readonly loop: EventLoop;
  readonly session: number;
  readonly direction: typeof TRAFFIC.toActive | typeof TRAFFIC.fromActive;
  /** May lose the frame, whose parts it concatenates. */
  transmit(frame: readonly Uint8Array[]): void;
  deliver(message: In): void;
}

interface UnconfirmedFrame<Out> {
  readonly bytes: Uint8Array;
  /** When the first message of its batch was given to the stream. */
  readonly sinceMs: number;
  /** Only the last frame of a batch has its messages. */
  readonly messages: readonly Out[] | undefined;
}

export class Stream<Out extends ToActive | FromActive, In extends ToActive | FromActive> {
  readonly session: number;
  /** When the other end was last heard. */
  heardMs: number;
  /** The size of the frames without an acknowledgment. */
  backlogBytes = 0;
  readonly #parts: StreamParts<In>;
  #batch: Out[] = [];
  #batchSinceMs = 0;
  /** These follow the `#confirmed` frames. The first `#sent` of them are in flight. */
  readonly #frames: UnconfirmedFrame<Out>[] = [];
  #confirmed = 0;
  #sent = 0;
  #inFlightBytes = 0;
  #received = 0;
  /** The frames of the batch that is arriving. */
  #arriving: Uint8Array[] = [];
  /** The value of `#received` at the last request for a resend in this tick. */
  #askedAt = -1;
  #onConfirmed: (() => void) | undefined;
  #isClosed = false;

  constructor(parts: StreamParts<In>) {
    this.#parts = parts;
    this.session = parts.session;
    this.heardMs = parts.loop.elapsedMs();
  }

  /** The other end has all messages that were given to `send` before this time. */
  get confirmedMs(): number {
    const newestMs = this.#batch.length > 0 ? this.#batchSinceMs : this.#parts.loop.elapsedMs();
    return this.#frames[0]?.sinceMs ?? newestMs;
  }

  send(message: Out): void {
    if (this.#batch.push(message) > 1) return;
    this.#batchSinceMs = this.#parts.loop.elapsedMs();
    this.#parts.loop.soon(() => this.#flush());
  }

  /** Calls `done` once the other end has all messages so far. */
  whenConfirmed(done: () => void): void {
    this.#onConfirmed = done;
    this.#flush();
    this.#transmit(WANTS_ACK);
  }

  tick(): void {
    this.#askedAt = -1;
    this.#transmit(0);
  }

  /** Makes both ends notice their lost frames now, instead of at the next tick. */
  probe(): void {
    this.#askedAt = -1;
    this.#transmit(WANTS_ACK);
  }

  receive(frame: Frame): void {
    const { flags, number, bytes } = frame;
    assert(frame.session === this.session, 'a stream gets only the frames of its session');
    this.heardMs = this.#parts.loop.elapsedMs();
    this.#confirm(frame);
    const isNext = number === this.#received && bytes.length > 0;
    if (isNext) this.#received++;
    if (number > this.#received && this.#askedAt !== this.#received) {
      this.#askedAt = this.#received;
      this.#transmit(WANTS_RESEND);
    } else if (flags & WANTS_ACK) this.#transmit(0);
    if (!isNext) return;
    this.#arriving.push(new Uint8Array(bytes));
    if ((flags & ENDS_BATCH) === 0) return;
    const parts = this.#arriving;
    this.#arriving = [];
    const batch = parts.length === 1 ? (parts[0] as Uint8Array) : concatenate(parts);
    for (const message of decodeBatch<In>(batch)) if (!this.#isClosed) this.#parts.deliver(message);
  }

  /** Returns the messages that may not have arrived. */
  close(): Out[] {
    this.#isClosed = true;
    return [...this.#frames.flatMap(({ messages = [] }) => messages), ...this.#batch];
  }

  #flush(): void {
    const messages = this.#batch;
    if (messages.length === 0 || this.#isClosed) return;
    this.#batch = [];
    const batch = encodeBatch(messages);
    const step = FRAME_BYTES_MAX();
    for (let at = 0; at < batch.length; at += step) {
      const bytes = batch.subarray(at, at + step);
      const isLast = at + step >= batch.length;
      this.#frames.push({
        bytes,
        sinceMs: this.#batchSinceMs,
        messages: isLast ? messages : undefined,
      });
    }
    this.backlogBytes += batch.length;
    this.#pump();
  }

  #confirm({ received, flags }: Frame): void {
    if (received < this.#confirmed) return;
    const confirmed = this.#frames.splice(0, received - this.#confirmed);
    for (const [at, { bytes }] of confirmed.entries()) {
      this.backlogBytes -= bytes.length;
      if (at < this.#sent) this.#inFlightBytes -= bytes.length;
    }
    this.#confirmed = received;
    this.#sent = Math.max(0, this.#sent - confirmed.length);
    if (flags & WANTS_RESEND) {
      this.#sent = 0;
      this.#inFlightBytes = 0;
    }
    this.#pump();
    if (this.#frames.length > 0) return;
    assert(this.backlogBytes === 0 && this.#inFlightBytes === 0, 'no frames means no bytes');
    const done = this.#onConfirmed;
    this.#onConfirmed = undefined;
    done?.();
  }

  #pump(): void {
    const windowBytes = WINDOW_BYTES_MAX();
    while (this.#sent < this.#frames.length && this.#inFlightBytes < windowBytes) {
      const { bytes, messages } = this.#frames[this.#sent] as UnconfirmedFrame<Out>;
      this.#inFlightBytes += bytes.length;
      const wantsAck = 2 * this.#inFlightBytes >= windowBytes || this.#onConfirmed !== undefined;
      this.#transmit((messages ? ENDS_BATCH : 0) | (wantsAck ? WANTS_ACK : 0), bytes);
      this.#sent++;
    }
  }

  #transmit(flags: number, bytes: Uint8Array = new Uint8Array()): void {
    if (this.#isClosed) return;
    const { session, direction, transmit } = this.#parts;
    const number = this.#confirmed + this.#sent;
    transmit([frameHead(direction, { session, flags, number, received: this.#received }), bytes]);
  }
}
