/**
 * The way out of one lane: dials the other server, and again when the connection ends, says who it
 * is, and writes what has gathered. Nobody waits for it: a message that finds the lane full, or the
 * other server gone, is dropped and counted, as on any network.
 */

import type { Address, Envelope } from '../../actors/ports.js';
import type { Lane } from '../router/lanes.js';
import { queueMicrotask, unixMs } from '../timers.js';
import { BadFrame, FrameReader, frameOf, HELLO, PING, RECEIVED, readReceived } from './frames.js';
import { decodeAnswer, encodeGreeting, helloOf, type Identity } from './hello.js';
import type { ClockSample } from './majority-clock.js';
import { MessageWriter, PAYLOAD_BYTES_MAX } from './messages.js';
import type { Connection, Place, Transport } from './transport.js';
import { SenderWatch, TICK_MS } from './watch.js';

/** A message that finds more than this waiting is dropped. */
const QUEUE_BYTES_MAX: Readonly<Record<Lane, number>> = {
  control: 4 * 1024 * 1024,
  log: 64 * 1024 * 1024,
  bulk: 64 * 1024 * 1024,
};
/** So much is given to the socket ahead: the rest can still be counted, and dropped. */
const AHEAD_BYTES = 256 * 1024;
/** Two thirds of a link of 100 Mbit/s, so that something is left for the other lanes. */
const BULK_BYTES_PER_TICK = Math.floor((8 * 1024 * 1024 * TICK_MS) / 1000);
/** Ticks that pass after so many attempts have failed, from none on; the last one stays. */
const PAUSES = [0, 0, 1, 2, 3];
/** While the other server is away, what waits longer than this many ticks is dropped. */
const PATIENCE_TICKS = 5;
/** An attempt that has come to nothing after so many ticks is over: 5 s. */
const DIAL_TICKS_MAX = 15;
/** A ping tells the other's clock to within half of its round trip: a slower one tells little. */
const SLOW_PING_MICROS = 500_000;
/** A clock sample loses this fraction of its age in accuracy, as two clocks drift apart. */
const CLOCK_DRIFT = 1 / 1000;

const ENDED = 'it has ended the connection';
const UNANSWERED = 'it closed the connection during the handshake; it may be starting or stopping';

export interface OutgoingLaneOptions {
  readonly lane: Lane;
  readonly server: string;
  readonly place: Place;
  readonly self: Identity;
  readonly transport: Transport;
  readonly now: () => number;
  /** Why whoever has answered is not the server that is meant; undefined: he is. */
  readonly judge: (answer: Identity) => string | undefined;
  /** The lane is up, or down with a reason: called at each change, and for each failed attempt. */
  readonly onChange: (isUp: boolean, reason: string | undefined) => void;
  /** The first sample of the other server's clock has arrived on this connection. */
  readonly onClockSample?: () => void;
}

export interface LaneStats {
  readonly isUp: boolean;
  readonly sentCount: number;
  /**
   * Messages that found the lane full, or the other server gone. Of a burst that the end of a
   * connection has cut, all count, also those that had left.
   */
  readonly droppedCount: number;
  readonly waitingBytes: number;
  /** How long the last ping took, in microseconds; undefined before the first. */
  readonly roundTripMicros: number | undefined;
  /** How far the clock of the other server was ahead then, in microseconds. */
  readonly clockMicros: number | undefined;
}

export class OutgoingLane {
  readonly #options: OutgoingLaneOptions;
  #connection: Connection | undefined;
  #isUp = false;
  /** The process that answered last. */
  #instance: string | undefined;
  #isClosed = false;
  #onClosed = (): void => {};
  #writer = new MessageWriter();
  #watch = new SenderWatch();
  /** On this connection; all before it have arrived or are lost. */
  #sentBytes = 0;
  #arrivedBytes = 0;
  #earlierBytes = 0;
  /** When a ping left that is not answered, and how much had been sent with it. */
  #ping: { readonly at: number; readonly bytes: number } | undefined;
  #roundTripMicros: number | undefined;
  #clockMicros: number | undefined;
  /** The most accurate recent sample of the other server's clock, on this connection. */
  #sample: (ClockSample & { readonly at: number }) | undefined;
  #isPumpScheduled = false;
  #allowanceBytes: number;
  #attempts = 0;
  /** Since the last connection, or since the last attempt began. */
  #ticksDown = 0;
  #ticksInState = 0;
  #reason: string | undefined;
  #waitingCount = 0;
  #sentCount = 0;
  #droppedCount = 0;

  constructor(options: OutgoingLaneOptions) {
    this.#options = options;
    this.#allowanceBytes = options.lane === 'bulk' ? BULK_BYTES_PER_TICK : Number.POSITIVE_INFINITY;
    this.#dial();
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** The other server's wall clock; undefined while it is unknown. */
  get clock(): ClockSample | undefined {
    return this.#isUp ? this.#sample : undefined;
  }

  /** All that it has ever taken along. */
  get takenBytes(): number {
    return this.#earlierBytes + this.#sentBytes + this.#writer.sizeBytes;
  }

  /** So many of those, from the first on, are known to have arrived, or are lost. */
  get settledBytes(): number {
    return this.#earlierBytes + this.#arrivedBytes;
  }

  stats(): LaneStats {
    return {
      isUp: this.#isUp,
      sentCount: this.#sentCount,
      droppedCount: this.#droppedCount,
      waitingBytes: this.#writer.sizeBytes + (this.#connection?.waitingBytes ?? 0),
      roundTripMicros: this.#roundTripMicros,
      clockMicros: this.#clockMicros,
    };
  }

  /** Takes a message along, or drops it. Names are as their own servers know them. */
  send(message: Envelope, from: Address, to: Address): void {
    const isFull = this.#writer.sizeBytes > QUEUE_BYTES_MAX[this.#options.lane];
    if (isFull || message.payload.byteLength > PAYLOAD_BYTES_MAX) {
      this.#droppedCount++;
      return;
    }
    this.#writer.add(message, from, to);
    this.#waitingCount++;
    if (this.#isUp && !this.#isPumpScheduled) {
      this.#isPumpScheduled = true;
      queueMicrotask(this.#pump);
    }
  }

  /** The other server has shown that it is there: no need to wait any longer. */
  hurry(): void {
    if (this.#connection === undefined) this.#dial();
  }

  tick(): void {
    this.#ticksInState++;
    if (this.#options.lane === 'bulk') this.#allowanceBytes = BULK_BYTES_PER_TICK;
    if (this.#isUp) {
      this.#watchOver();
      return;
    }
    if (++this.#ticksDown > PATIENCE_TICKS) this.#forget();
    if (this.#connection === undefined) {
      const pause = PAUSES[Math.min(this.#attempts, PAUSES.length - 1)] as number;
      if (this.#ticksInState > pause) this.#dial();
    } else if (this.#ticksInState > DIAL_TICKS_MAX) {
      this.#end('it does not answer');
    }
  }

  /** Sends what waits, if it can, and ends; `closed` is called once, when that is over. */
  close(closed: () => void = () => {}): void {
    this.#isClosed = true;
    this.#onClosed = closed;
    if (this.#connection === undefined) closed();
    else if (this.#isUp) this.#connection.end(Buffer.concat(this.#writer.take(Infinity)));
    else this.#connection.destroy();
  }

  /** Ends at once. */
  destroy(): void {
    this.#connection?.destroy();
  }

  #dial(): void {
    if (this.#isClosed) return;
    const { transport, place, self, server, lane } = this.#options;
    this.#attempts++;
    this.#ticksInState = 0;
    this.#reason = undefined;
    const reader = new FrameReader((body) => this.#hear(body));
    const connection: Connection = transport.dial(place, {
      opened: () => {
        const hello = encodeGreeting(helloOf(self, server, lane));
        connection.write([frameOf(HELLO, hello)]);
      },
      received: (bytes) => {
        try {
          reader.read(bytes);
        } catch (error) {
          if (!(error instanceof BadFrame)) throw error;
          this.#end('that is not the peer port of a Conclave server: check the address');
        }
      },
      drained: () => this.#pump(),
      closed: (reason) => this.#closed(reason),
    });
    this.#connection = connection;
  }

  #hear(body: Buffer): void {
    if (body[0] === HELLO && !this.#isUp) this.#greeted(body.subarray(1));
    else if (body[0] === RECEIVED && this.#isUp) this.#arrived(...readReceived(body));
  }

  #greeted(body: Buffer): void {
    const answer = decodeAnswer(body);
    const refusal = 'refused' in answer ? answer.refused : this.#options.judge(answer);
    if (refusal !== undefined) {
      this.#end(refusal);
      return;
    }
    // An answer to an earlier process would be taken for one to this.
    if ('instance' in answer && answer.instance !== this.#instance) {
      if (this.#instance !== undefined) this.#forget();
      this.#instance = answer.instance;
    }
    this.#isUp = true;
    this.#attempts = 0;
    this.#ticksDown = 0;
    this.#watch = new SenderWatch();
    this.#ping = undefined;
    this.#sample = undefined;
    this.#options.onChange(true, undefined);
    this.#pump();
    // The first leader after a restart needs the clocks to count the downtime.
    if (this.#options.lane === 'control') this.#sendPing();
  }

  #arrived(bytes: number, unixMicros: number): void {
    this.#watch.arrived(bytes);
    this.#arrivedBytes = bytes;
    if (this.#ping === undefined || bytes < this.#ping.bytes) return;
    this.#roundTripMicros = this.#options.now() - this.#ping.at;
    const clockMicros = unixMicros + this.#roundTripMicros / 2 - unixMs() * 1000;
    const isBeyondDoubt = Math.abs(clockMicros - (this.#clockMicros ?? 0)) > this.#roundTripMicros;
    if (this.#roundTripMicros < SLOW_PING_MICROS || isBeyondDoubt) this.#clockMicros = clockMicros;
    this.#sampleClock(unixMicros, this.#ping.at, this.#roundTripMicros);
    this.#ping = undefined;
  }

  /** The other server read its clock, in whole milliseconds, at some point of the round trip. */
  #sampleClock(unixMicros: number, at: number, roundTripMicros: number): void {
    const errorMicros = Math.ceil(roundTripMicros / 2) + 1000;
    const epochMicros = unixMicros - at - Math.floor(roundTripMicros / 2);
    if (!Number.isSafeInteger(epochMicros)) return;
    const old = this.#sample;
    if (old !== undefined) {
      const isBetter = errorMicros <= old.errorMicros + (at - old.at) * CLOCK_DRIFT;
      const hasMoved = Math.abs(epochMicros - old.epochMicros) > errorMicros + old.errorMicros;
      if (!isBetter && !hasMoved) return;
    }
    this.#sample = { epochMicros, errorMicros, at };
    if (old === undefined) this.#options.onClockSample?.();
  }

  #sendPing(): void {
    // Never between two pieces of a message: what waits is sent now, and answered as well.
    if (this.#writer.sizeBytes > 0) return;
    this.#write([frameOf(PING)]);
    this.#ping = { at: this.#options.now(), bytes: this.#sentBytes };
  }

  #watchOver(): void {
    const verdict = this.#watch.tick(this.#sentBytes);
    // Round trip and clock are those of this lane, on which a busy follower never pauses.
    const isMeasuring = this.#options.lane === 'control' && this.#ping === undefined;
    if (verdict === 'silent') {
      this.#end('nothing has come from it for too long');
    } else if (verdict === 'ping' || isMeasuring) this.#sendPing();
    this.#pump();
  }

  /** Writes as much as the socket should have. */
  readonly #pump = (): void => {
    this.#isPumpScheduled = false;
    const connection = this.#connection;
    if (!this.#isUp || connection === undefined || this.#writer.sizeBytes === 0) return;
    const room = Math.min(AHEAD_BYTES - connection.waitingBytes, this.#allowanceBytes);
    if (room <= 0) return;
    this.#allowanceBytes -= Math.min(room, this.#writer.sizeBytes);
    this.#write(this.#writer.take(room));
    if (this.#writer.sizeBytes > 0) return;
    this.#sentCount += this.#waitingCount;
    this.#waitingCount = 0;
  };

  #write(parts: readonly Uint8Array[]): void {
    for (const part of parts) this.#sentBytes += part.byteLength;
    this.#connection?.write(parts);
  }

  #end(reason: string): void {
    this.#reason ??= reason;
    this.#connection?.destroy();
  }

  #closed(reason: string | undefined): void {
    this.#connection = undefined;
    this.#ticksInState = 0;
    const why = this.#reason ?? reason ?? (this.#isUp ? ENDED : UNANSWERED);
    // A message that is cut in two is lost with those behind it.
    if (this.#isUp) this.#forget();
    this.#isUp = false;
    if (this.#isClosed) this.#onClosed();
    else this.#options.onChange(false, why);
  }

  /** Drops what waits. Names are told anew: another connection knows none. */
  #forget(): void {
    this.#earlierBytes = this.takenBytes;
    this.#sentBytes = 0;
    this.#arrivedBytes = 0;
    this.#droppedCount += this.#waitingCount;
    this.#waitingCount = 0;
    this.#writer = new MessageWriter();
  }
}
