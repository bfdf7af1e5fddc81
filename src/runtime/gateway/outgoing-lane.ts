/**
 * The outgoing connection of one lane. It dials the peer, reconnects with backoff, performs the
 * handshake and writes the queued messages. Senders never block: if the queue is full or the peer
 * is unreachable, the message is dropped and counted, as on any network.
 */

import { CLUSTER_VERSION, isSupportedVersion } from '../../../actors/cluster-version.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import type { Lane } from '../router/lanes.js';
import type { OverflowListener } from '../router/overflow.js';
import { clearTimeout, setTimeout, unixMs } from '../support/timers.js';
import {
  FrameReader,
  frameOf,
  HELLO,
  PING,
  RECEIVED,
  readReceived,
  VERSION,
  VERSION_STAGES,
  type VersionStage,
} from './frames.js';
import { decodeAnswer, encodeGreeting, helloOf, type Identity } from './hello.js';
import type { ClockSample } from './majority-clock.js';
import { MessageWriter, PAYLOAD_BYTES_MAX } from './messages.js';
import { type Connection, type Place, REFUSED, type Transport } from './transport.js';
import { SenderWatch } from './watch.js';

/** New messages are dropped while more than this is queued. */
const QUEUE_BYTES_MAX: Readonly<Record<Lane, number>> = {
  control: 4 * 1024 * 1024,
  log: 64 * 1024 * 1024,
  bulk: 64 * 1024 * 1024,
};
/** The most data passed to the socket at once. The rest stays queued, where it can be dropped. */
const AHEAD_BYTES = 256 * 1024;
/** The reconnect backoff in ticks, indexed by the number of attempts. The last value repeats. */
const BACKOFF_TICKS = [0, 0, 1, 2, 3];
/**
 * After a lane loses its connection, it redials with these delays before it falls back to the
 * backoff. A dying process may still accept the first attempt.
 */
const PROBE_DELAYS_MS = [0, 5, 15, 40, 80, 160];
/** Queued messages are dropped once the peer has been unreachable for more ticks than this. */
const QUEUE_TIMEOUT_TICKS = 5;
/** The timeout for connecting and the handshake, about 5 s. */
const DIAL_TICKS_MAX = 15;
/** These pings, 3.5 s apart, keep the state of firewalls and detect the loss of a single lane. */
const COVERED_PING_TICKS = 10;
/** A ping measures the peer's clock to within half its round trip, so a slower one is imprecise. */
const SLOW_PING_MICROS = 500_000;
/** The error of a clock sample grows by this fraction of its age, because clocks drift apart. */
const CLOCK_DRIFT = 1 / 1000;

export const ENDED = 'it closed the connection; it may have stopped or crashed';
const UNANSWERED = 'it closed the connection during the handshake; it may be starting or stopping';

export interface OutgoingLaneOptions {
  readonly lane: Lane;
  readonly server: string;
  /** Undefined if the peer must not be contacted. The lane then stays down. */
  readonly place: Place | undefined;
  /** Returns this server's identity, whose cluster version can rise. */
  readonly self: () => Identity;
  readonly transport: Transport;
  readonly now: () => number;
  /** Returns a reason if the server that answered is not the expected one. */
  readonly authenticate: (answer: Identity) => string | undefined;
  /** Called when the lane goes up or down, and after each failed connection attempt. */
  readonly onChange: (isUp: boolean, reason: string | undefined) => void;
  /**
   * Called when the peer refuses one of the quick redials that follow a lost connection, or closes
   * it without an answer. The port of a dying process stays open a little longer than its sockets.
   */
  readonly onRefused?: () => void;
  /** The first sample of the other server's clock has arrived on this connection. */
  readonly onClockSample?: () => void;
  /** Called when the peer announces that it has stored a newer cluster version. */
  readonly onVersion?: (version: number) => void;
  /** Called for each message that is too large or finds the queue full. */
  readonly onOverflow?: OverflowListener;
}

export interface LaneStats {
  readonly isUp: boolean;
  readonly sentCount: number;
  /**
   * Messages dropped because the queue was full or the peer was unreachable. If a connection closes
   * in the middle of a burst, the whole burst counts, including messages that were already sent.
   */
  readonly droppedCount: number;
  readonly waitingBytes: number;
  /** The round-trip time of the last ping. Undefined before the first one. */
  readonly roundTripMicros: number | undefined;
  /** How far the peer's clock was ahead of this server's at that ping. */
  readonly clockMicros: number | undefined;
}

export class OutgoingLane {
  readonly #options: OutgoingLaneOptions;
  #connection: Connection | undefined;
  #isUp = false;
  /** The instance id of the process that last answered. */
  #instance: string | undefined;
  #versions = { stored: CLUSTER_VERSION, ready: CLUSTER_VERSION };
  #isClosed = false;
  #onClosed = (): void => {};
  #writer = new MessageWriter();
  #watch = new SenderWatch();
  /** Bytes sent on the current connection. Data from earlier connections has arrived or is lost. */
  #sentBytes = 0;
  #arrivedBytes = 0;
  #earlierBytes = 0;
  /** The pending ping: when it was sent, and the value of `#sentBytes` just after it. */
  #ping: { readonly at: number; readonly bytes: number } | undefined;
  #roundTripMicros: number | undefined;
  #clockMicros: number | undefined;
  /** The most accurate recent sample of the other server's clock, on this connection. */
  #sample: (ClockSample & { readonly at: number }) | undefined;
  #isPumpScheduled = false;
  #attempts = 0;
  /** The number of quick redials since the connection was lost; undefined once they are over. */
  #probeCount: number | undefined;
  #probeTimer: NodeJS.Timeout | undefined;
  /** Ticks since the lane was last up. `#ticksInState` counts from the last dial or close. */
  #ticksDown = 0;
  #ticksInState = 0;
  #reason: string | undefined;
  #waitingCount = 0;
  #sentCount = 0;
  #droppedCount = 0;

  constructor(options: OutgoingLaneOptions) {
    this.#options = options;
    this.#dial();
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** The newest cluster version for which the peer has reached this stage. */
  versionAt(stage: VersionStage): number {
    return this.#versions[stage];
  }

  /** The number of ticks for which the peer has left data or a ping unacknowledged. */
  get silentTicks(): number {
    return this.#isUp ? this.#watch.missed : 0;
  }

  /** The other server's wall clock; undefined while it is unknown. */
  get clock(): ClockSample | undefined {
    return this.#isUp ? this.#sample : undefined;
  }

  /** The total number of bytes ever queued on this lane. */
  get takenBytes(): number {
    return this.#earlierBytes + this.#sentBytes + this.#writer.sizeBytes;
  }

  /** The number of bytes at the start of the stream that have been acknowledged or lost. */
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

  /** Queues a message, or drops it. `from` and `to` are names without a server part. */
  send(message: Envelope, from: Address, to: Address): void {
    const isFull = this.#writer.sizeBytes > QUEUE_BYTES_MAX[this.#options.lane];
    const isTooLarge = message.payload.byteLength > PAYLOAD_BYTES_MAX;
    if (isFull || isTooLarge) {
      this.#options.onOverflow?.(isTooLarge ? 'size' : 'connection', message);
      this.#droppedCount++;
      return;
    }
    this.#writer.add(message, from, to);
    this.#waitingCount++;
    if (this.#isUp && !this.#isPumpScheduled) {
      this.#isPumpScheduled = true;
      // `queueMicrotask` would create an async resource for each message.
      void Promise.resolve().then(this.#pump);
    }
  }

  flush(): void {
    if (this.#isPumpScheduled) this.#pump();
  }

  /** This ping measures nothing, because its answer will be read late. */
  keepAlive(): void {
    if (this.#isUp && this.#writer.sizeBytes === 0) this.#write([frameOf(PING)]);
  }

  /** Dials immediately, skipping the backoff, for example when the peer has connected to us. */
  dialNow(): void {
    if (this.#connection === undefined) this.#dial();
  }

  /** `isCovered`: the control lane shows that the peer is alive, so this lane rarely pings. */
  tick(isCovered = false): void {
    this.#ticksInState++;
    if (this.#isUp) {
      this.#checkLiveness(!isCovered || this.#ticksInState % COVERED_PING_TICKS === 1);
      return;
    }
    if (++this.#ticksDown > QUEUE_TIMEOUT_TICKS) this.#dropQueue();
    if (this.#connection === undefined) {
      const pause = BACKOFF_TICKS[Math.min(this.#attempts, BACKOFF_TICKS.length - 1)] as number;
      if (this.#ticksInState > pause) this.#dial();
    } else if (this.#ticksInState > DIAL_TICKS_MAX) {
      this.#end('it does not answer');
    }
  }

  /** Sends the queued messages if possible and closes the lane. Calls `closed` once when done. */
  close(closed: () => void = () => {}): void {
    this.#isClosed = true;
    this.#onClosed = closed;
    clearTimeout(this.#probeTimer);
    if (this.#connection === undefined) closed();
    else if (this.#isUp) this.#connection.end(Buffer.concat(this.#writer.take(Infinity)));
    else this.#connection.destroy();
  }

  /** Closes the connection immediately. */
  destroy(): void {
    this.#connection?.destroy();
  }

  #dial(): void {
    const { transport, place, self, server, lane } = this.#options;
    if (this.#isClosed || place === undefined) return;
    this.#attempts++;
    this.#ticksInState = 0;
    this.#reason = undefined;
    const reader = new FrameReader((body) => this.#handleFrame(body));
    const hello = helloOf(self(), server, lane);
    // The peer accepts the hello only if it is ready for this version.
    this.#versions = { stored: hello.protocol, ready: hello.protocol };
    const connection: Connection = transport.dial(place, {
      opened: () => connection.write([frameOf(HELLO, encodeGreeting(hello))]),
      received: (bytes) => {
        if (reader.tryRead(bytes)) return;
        this.#end('that is not the peer port of a Conclave server: check the address');
      },
      drained: () => this.#pump(),
      closed: (reason) => this.#closed(reason),
    });
    this.#connection = connection;
  }

  #handleFrame(body: Buffer): void {
    if (body[0] === HELLO && !this.#isUp) this.#handleAnswer(body.subarray(1));
    else if (body[0] === RECEIVED && this.#isUp) this.#arrived(...readReceived(body));
    else if (body[0] === VERSION && this.#isUp && isSupportedVersion(body[1])) {
      this.#versions.stored = body[1];
      if (body[2] === VERSION_STAGES.ready) this.#versions.ready = body[1];
      this.#options.onVersion?.(body[1]);
    }
  }

  #handleAnswer(body: Buffer): void {
    const answer = decodeAnswer(body);
    const refusal = 'refused' in answer ? answer.refused : this.#options.authenticate(answer);
    if (refusal !== undefined) {
      this.#end(refusal);
      return;
    }
    // The peer has restarted. Drop the queue, so that the peer does not mistake old replies for
    // replies to its new requests.
    if ('instance' in answer && answer.instance !== this.#instance) {
      if (this.#instance !== undefined) this.#dropQueue();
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
    // Sample the peer's clock now. The first leader after a restart needs the agreed time to
    // measure the downtime.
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

  /**
   * Records a sample of the peer's clock. The peer read its clock at an unknown point in the round
   * trip and in whole milliseconds, so the error is half the round trip plus 1 ms.
   */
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
    // Ping only when the queue is empty, so that a ping never splits a message.
    if (this.#writer.sizeBytes > 0) return;
    this.#write([frameOf(PING)]);
    this.#ping = { at: this.#options.now(), bytes: this.#sentBytes };
  }

  #checkLiveness(mayPing: boolean): void {
    const verdict = this.#watch.tick(this.#sentBytes);
    // Measure the round trip and the clock on the control lane. That lane must ping even when it is
    // busy, because it is always busy on an active follower.
    const isMeasuring = this.#options.lane === 'control' && this.#ping === undefined;
    if (verdict === 'silent') {
      this.#end('it stopped responding');
    } else if ((verdict === 'ping' && mayPing) || isMeasuring) this.#sendPing();
    this.#pump();
  }

  /** Moves queued data to the socket, up to `AHEAD_BYTES`. */
  readonly #pump = (): void => {
    this.#isPumpScheduled = false;
    const connection = this.#connection;
    if (!this.#isUp || connection === undefined || this.#writer.sizeBytes === 0) return;
    const budget = AHEAD_BYTES - connection.waitingBytes;
    if (budget <= 0) return;
    this.#write(this.#writer.take(budget));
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
    // A message may have been sent in part, so the rest of the queue cannot be reused.
    if (this.#isUp) this.#dropQueue();
    if (this.#isUp) this.#probeCount = 0;
    const isRefused = !this.#isUp && this.#reason === undefined;
    this.#isUp = false;
    if (this.#isClosed) {
      this.#onClosed();
      return;
    }
    this.#options.onChange(false, why);
    if (isRefused && this.#probeCount !== undefined) this.#options.onRefused?.();
    this.#probe(why);
  }

  /** Finds out quickly whether the peer's process has ended or only the connection was lost. */
  #probe(reason: string): void {
    if (this.#probeCount === undefined) return;
    // One lane is enough to watch a closed port. The others redial when the peer connects again.
    const isWatching = reason !== REFUSED || this.#options.lane === 'control';
    const delayMs = isWatching ? PROBE_DELAYS_MS[this.#probeCount++] : undefined;
    clearTimeout(this.#probeTimer);
    // The quick redials do not count toward the backoff.
    this.#attempts = 0;
    if (delayMs === undefined) this.#probeCount = undefined;
    else if (delayMs === 0) this.dialNow();
    else this.#probeTimer = setTimeout(() => this.dialNow(), delayMs);
  }

  /** Drops the queue, and with it the table of names, which a new connection does not share. */
  #dropQueue(): void {
    this.#earlierBytes = this.takenBytes;
    this.#sentBytes = 0;
    this.#arrivedBytes = 0;
    this.#droppedCount += this.#waitingCount;
    this.#waitingCount = 0;
    this.#writer = new MessageWriter();
  }
}
