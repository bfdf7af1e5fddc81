/**
 * Decides when a client suspects its server. A frozen server closes no connection, and a slow call
 * proves nothing about the connection. The client therefore sends a probe, which a running server
 * answers at once. The server is _silent_ from when that answer is late until any byte arrives.
 *
 * The detector counts ticks instead of elapsed time. A pause of the client's own event loop thus
 * counts as one tick, and the bytes that arrived during the pause are read before the next.
 */
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';

const TICK_MS = 50;
/** The client probes when calls wait and nothing has arrived for this long, plus one round trip. */
const PROBE_AFTER_MS = 100;
/**
 * The latency of a slow store replaces that round trip, up to this time. The server's heartbeats
 * then arrive before a probe is due.
 */
const LATENCY_MS_MAX = 500;
/** `min` applies on a fast, idle link. `max` leaves time to renew a lease with the default TTL. */
const PROBE_TIMEOUT_MS = { min: 150, max: 1_200 };
/** A probe or its answer may be queued behind other bytes. The client allows for 1 Mbit/s. */
const BYTES_PER_MS = 125;
/** The longest recent round trip counts up to `max`, and halves after each `halfLife`. */
const ROUND_TRIP_MS = { max: 300, halfLife: 5_000 };

export interface ProbedConnection {
  hasCalls(): boolean;
  /** Whether the client waits for the server even without a call, as a watcher does. */
  expectsNotifications(): boolean;
  /** An upper bound on the size of the calls and the reply that are being transferred. */
  transferBytes(): number;
  sendProbe(): void;
  silenceChanged(): void;
}

interface Probe {
  readonly sentMs: number;
  timeoutMs: number;
}

export class SilenceDetector {
  isSilent = false;
  readonly #loop: EventLoop;
  readonly #connection: ProbedConnection;
  /** It runs only while a call or a probe waits. */
  #ticker: Timer | undefined;
  /** It fires if the server's next status is late. */
  #statusTimer: Timer | undefined;
  /** The ticks since the last received byte or the probe, in milliseconds. */
  #waitedMs = 0;
  /** The probe that has not been answered yet. */
  #probe: Probe | undefined;
  #roundTrip = { ms: 0, measuredMs: 0 };
  /** `usual` is the shorter latency of the last two calls, so one slow call changes nothing. */
  readonly #latencyMs = { last: 0, usual: 0 };

  constructor(loop: EventLoop, connection: ProbedConnection) {
    this.#loop = loop;
    this.#connection = connection;
  }

  /** Call this for each call. */
  start(): void {
    this.#ticker ??= this.#loop.every(TICK_MS, () => this.#tick());
  }

  bytesReceived(): void {
    this.#waitedMs = 0;
    // If these bytes are not the answer, the server runs, and a transfer delays the probe.
    if (this.#probe !== undefined) this.#probe.timeoutMs = PROBE_TIMEOUT_MS.max;
    this.#setSilent({ isSilent: false });
  }

  /** The heartbeats replace the probes of an idle watcher, which would cost the server CPU. */
  statusReceived(heartbeatMs: number): void {
    this.#loop.cancel(this.#statusTimer);
    this.#statusTimer = this.#loop.after(heartbeatMs + TICK_MS, () => {
      if (this.#probe === undefined && this.#connection.expectsNotifications()) this.#sendProbe();
    });
  }

  callAnswered(startedMs: number): void {
    const sampleMs = Math.min(this.#loop.elapsedMs() - startedMs, LATENCY_MS_MAX);
    this.#latencyMs.usual = Math.min(sampleMs, this.#latencyMs.last);
    this.#latencyMs.last = sampleMs;
  }

  probeAnswered(): void {
    if (this.#probe !== undefined) this.recordRoundTrip(this.#probe.sentMs);
    this.#probe = undefined;
  }

  /** Records that a message which was sent at `sentMs` has just been answered. */
  recordRoundTrip(sentMs: number): void {
    const measuredMs = this.#loop.elapsedMs();
    const sampleMs = Math.min(measuredMs - sentMs, ROUND_TRIP_MS.max);
    if (sampleMs >= this.#roundTripMs) this.#roundTrip = { ms: sampleMs, measuredMs };
  }

  close(): void {
    this.#loop.cancel(this.#ticker);
    this.#loop.cancel(this.#statusTimer);
  }

  get #roundTripMs(): number {
    const { ms, measuredMs } = this.#roundTrip;
    const halvings = Math.floor((this.#loop.elapsedMs() - measuredMs) / ROUND_TRIP_MS.halfLife);
    return Math.floor(ms / 2 ** halvings);
  }

  get #probeAfterMs(): number {
    return PROBE_AFTER_MS + Math.max(this.#roundTripMs, this.#latencyMs.usual);
  }

  #tick(): void {
    this.#waitedMs += TICK_MS;
    if (this.#probe !== undefined) {
      if (this.#waitedMs >= this.#probe.timeoutMs) this.#setSilent({ isSilent: true });
    } else if (!this.#connection.hasCalls()) {
      this.#loop.cancel(this.#ticker);
      this.#ticker = undefined;
      this.#waitedMs = 0;
    } else if (this.#waitedMs > this.#probeAfterMs) this.#sendProbe();
  }

  #sendProbe(): void {
    const transferMs = this.#connection.transferBytes() / BYTES_PER_MS;
    const neededMs = PROBE_TIMEOUT_MS.min + 2 * this.#roundTripMs + transferMs;
    const timeoutMs = Math.min(TICK_MS * Math.round(neededMs / TICK_MS), PROBE_TIMEOUT_MS.max);
    this.#probe = { sentMs: this.#loop.elapsedMs(), timeoutMs };
    this.#waitedMs = 0;
    this.start();
    this.#connection.sendProbe();
  }

  #setSilent({ isSilent }: { readonly isSilent: boolean }): void {
    if (isSilent === this.isSilent) return;
    this.isSilent = isSilent;
    this.#connection.silenceChanged();
  }
}
