/**
 * A client's connection to one server: the handshake, the heartbeats and the calls in flight.
 *
 * The server sends its status every 500 ms, with the members' addresses and its unserved groups,
 * and every 250 ms while the client receives notifications. The client closes a connection that is
 * silent for 3 s.
 */
import { RUNNING_VERSION_MIN } from '../../../actors/cluster-version.js';
import { FrameReader, HELLO, parseObject } from '../../runtime/gateway/frames.js';
import { placeText } from '../../runtime/gateway/place.js';
import type { Connection, Place, Transport } from '../../runtime/gateway/transport.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import {
  CALLS_MAX,
  clientFrame,
  GREETING_HEAD,
  HEARTBEAT_MS,
  messageIn,
  PROBE,
  type RelayedCall,
  type ServerStatus,
  TO_CLIENT,
  TO_SERVER,
  type ToServer,
  type Welcome,
  WINDOW_BYTES,
} from './client-protocol.js';
import { SilenceDetector } from './silence-detector.js';

/** A server that sends nothing for this many heartbeats counts as dead. */
const SILENT_TICKS_MAX = 6;
/**
 * A handshake counts as stalled after this many heartbeats. With fewer, the clients of a failed
 * server would double the TLS handshakes of the other servers just when those are busiest.
 */
const STALLED_TICKS = 2;
/** A server waits 12 s for a silent client, so more frequent pings would only cost it CPU. */
const PING_INTERVAL_MS = 2_000;
const CLOSED = 'it closed the connection; it may be starting or stopping';
const OTHER_PROTOCOL =
  'it did not answer as a peer port: use the --peer-port (6370 by default) of a server with ' +
  '--store, --durable or --system, and pass certs if it has certificates';

export interface ServerListener {
  status(status: ServerStatus): void;
  notified(ticket: string): void;
  frame?(payload: Uint8Array): void;
  /** See `ProbedConnection.expectsNotifications`. */
  expectsNotifications(): boolean;
  /** `ServerConnection.isSilent` has changed. */
  silenceChanged(): void;
  /** The code is `REFUSED` if another attempt would fail too, and else `UNREACHABLE`. */
  ended(cause: ConclaveError): void;
}

export interface Handshake {
  readonly hello: Omit<Extract<ToServer, { type: 'hello' }>, 'type'>;
  /** The connection has an `endpoint`. Closing it now costs the server no TLS handshake. */
  reached(): void;
  /** Must either set the connection's `listener`, or close the connection. */
  welcomed(welcome: Welcome, status: ServerStatus): void;
  /** The server has not answered within `STALLED_TICKS`. Called once; the handshake continues. */
  stalled(): void;
  /** The connection has ended before it had a listener. See `ServerListener.ended`. */
  failed(cause: ConclaveError): void;
}

interface PendingCall {
  readonly call: RelayedCall;
  readonly startedMs: number;
  done(reply?: Uint8Array): void;
}

/** The callback of a call that has moved to another connection. */
const MOVED = (): void => {};

export class ServerConnection {
  /** The client sets this once it has accepted the server's welcome. */
  listener: ServerListener | undefined;
  /** The address that the client has dialled. */
  readonly place: string;
  /** The IP address and port behind `place`, or '' until TCP has connected. */
  endpoint = '';
  readonly #connection: Connection;
  readonly #reader = new FrameReader((body) => this.#handle(body));
  readonly #inFlight = new Map<number, PendingCall>();
  /** The calls that wait for space in the send window, oldest first. */
  readonly #queued = new Set<PendingCall>();
  readonly #loop: EventLoop;
  readonly #handshake: Handshake;
  readonly #heartbeat: Timer;
  readonly #detector: SilenceDetector;
  #helloMs: number;
  #isSpare: boolean;
  #hasEnded = false;
  #hasStalled = false;
  #lastId = 0;
  #inFlightBytes = 0;
  #silentTicks = 0;
  #nextPingMs = 0;

  constructor(
    transport: Pick<Transport, 'dial'>,
    place: Place,
    loop: EventLoop,
    handshake: Handshake,
  ) {
    this.place = placeText(place);
    this.#loop = loop;
    this.#handshake = handshake;
    this.#isSpare = handshake.hello.isSpare;
    this.#helloMs = loop.elapsedMs();
    this.#detector = new SilenceDetector(loop, {
      hasCalls: () => this.#inFlight.size > 0,
      expectsNotifications: () => this.listener?.expectsNotifications() === true,
      transferBytes: () => this.#inFlightBytes + this.#reader.incompleteBytes,
      sendProbe: () => this.#send(PROBE),
      silenceChanged: () => this.listener?.silenceChanged(),
    });
    this.#connection = transport.dial(place, {
      reached: (endpoint) => {
        this.endpoint = placeText(endpoint);
        handshake.reached();
      },
      opened: () => {
        // A server that has completed the TLS handshake is busy at worst.
        this.#silentTicks = 0;
        this.#helloMs = loop.elapsedMs();
        this.#send({ type: 'hello', ...handshake.hello });
      },
      received: (bytes) => {
        this.#silentTicks = 0;
        this.#detector.bytesReceived();
        if (!this.#reader.tryRead(bytes)) this.close(OTHER_PROTOCOL, true);
      },
      drained: () => {},
      closed: (reason = CLOSED) => {
        // An open connection also ends over a certificate, during the rotation of an authority.
        this.close(reason, this.listener === undefined && /its certificate|use TLS/.test(reason));
      },
    });
    this.#heartbeat = loop.every(HEARTBEAT_MS, () => this.#tick());
  }

  /** Whether the answer to a probe is late; see `SilenceDetector`. */
  get isSilent(): boolean {
    return this.#detector.isSilent;
  }

  /** Tells the server whether the client uses this connection, if that has changed. */
  setSpare({ isSpare }: { readonly isSpare: boolean }): void {
    if (isSpare === this.#isSpare) return;
    this.#isSpare = isSpare;
    this.#send({ type: 'ping', isSpare });
  }

  /** Calls `done` once. The server enforces the call's timeout. */
  call(call: Omit<RelayedCall, 'type' | 'id'>, done: (reply?: Uint8Array) => void): void {
    // Spreading `call` took 8% of a busy client's time.
    const { to, kind, timeoutMs, payload } = call;
    const id = ++this.#lastId;
    const startedMs = this.#loop.elapsedMs();
    this.#queued.add({ call: { type: 'call', id, to, kind, timeoutMs, payload }, startedMs, done });
    this.#detector.start();
    this.#fillWindow();
  }

  sendFrame(payload: Uint8Array): void {
    this.#send({ type: 'frame', payload });
  }

  /** The server refuses calls beyond its limits, and the client would take that for a failover. */
  #fillWindow(): void {
    for (const pending of this.#queued) {
      const [count, bytes] = [
        this.#inFlight.size,
        this.#inFlightBytes + pending.call.payload.length,
      ];
      if (count >= CALLS_MAX() || (count > 0 && bytes > WINDOW_BYTES())) return;
      this.#queued.delete(pending);
      this.#inFlight.set(pending.call.id, pending);
      this.#inFlightBytes = bytes;
      this.#send(pending.call);
    }
  }

  /**
   * Returns the unanswered calls to the selected replicas, oldest first, and ignores their replies.
   * A call in flight stays in the send window, because the server still counts it.
   */
  takeCalls(isSelected: (node: string) => boolean = () => true): readonly PendingCall[] {
    const all = [...this.#inFlight.values(), ...this.#queued];
    const taken = all.filter(({ call, done }) => done !== MOVED && isSelected(call.to));
    for (const pending of taken) {
      const { call } = pending;
      if (!this.#queued.delete(pending)) this.#inFlight.set(call.id, { ...pending, done: MOVED });
    }
    return taken;
  }

  close(reason = 'the client was closed', isFinal = false): void {
    if (this.#hasEnded) return;
    const { listener } = this;
    this.#hasEnded = true;
    this.listener = undefined;
    this.#loop.cancel(this.#heartbeat);
    this.#detector.close();
    this.#connection.destroy();
    // The transport words its reasons for a server that dials another server.
    const message = reason.replace('this server', 'this client').replace('--certs', 'certs');
    const cause = new ConclaveError(isFinal ? 'REFUSED' : 'UNREACHABLE', message);
    for (const { done } of this.takeCalls()) done();
    if (listener === undefined) this.#handshake.failed(cause);
    else listener.ended(cause);
  }

  #handle(body: Uint8Array): void {
    if (this.#hasEnded) return;
    if (body[0] === HELLO) {
      // The gateway has refused the connection before it reached the relay.
      const { refused } = parseObject(new TextDecoder().decode(body.subarray(1)));
      this.close(String(refused), true);
      return;
    }
    const outdated = this.listener === undefined ? whyOutdated(body) : undefined;
    if (outdated !== undefined) {
      this.close(outdated, true);
      return;
    }
    const it = messageIn(TO_CLIENT, body);
    if ('status' in it) this.#detector.statusReceived(it.status.heartbeatMs);
    if (it.type === 'reply' && it.id === PROBE.id) this.#detector.probeAnswered();
    else if (it.type === 'reply') this.#settle(it.id, it.payload.length ? it.payload : undefined);
    else if (it.type === 'notification') this.listener?.notified(it.ticket);
    else if (it.type === 'frame') this.listener?.frame?.(it.payload);
    else if (it.type === 'status') this.listener?.status(it.status);
    else if (it.type === 'refused') this.close(it.reason, it.isFinal);
    else if (this.listener === undefined) {
      // Appends can grow a value, and thus a reply, to any size.
      this.#reader.limitBytes = Infinity;
      this.#detector.recordRoundTrip(this.#helloMs);
      this.#handshake.welcomed(it.welcome, it.status);
    }
  }

  #settle(id: number, reply: Uint8Array | undefined): void {
    const pending = this.#inFlight.get(id);
    if (pending === undefined) return;
    this.#inFlight.delete(id);
    this.#inFlightBytes -= pending.call.payload.length;
    // A probe for the leader is empty, and is answered quickly even by a slow store.
    if (reply && pending.call.payload.length > 0) this.#detector.callAnswered(pending.startedMs);
    // The queued calls to a silent replica would block the window for one timeout after another.
    const failed = reply ? [] : [...this.#queued].filter(({ call }) => call.to === pending.call.to);
    for (const it of failed) this.#queued.delete(it);
    this.#fillWindow();
    for (const { done } of [pending, ...failed]) done(reply);
  }

  #tick(): void {
    if (++this.#silentTicks > SILENT_TICKS_MAX) this.close('it does not answer');
    else if (this.listener === undefined) {
      if (this.#hasStalled || this.#silentTicks < STALLED_TICKS) return;
      this.#hasStalled = true;
      this.#handshake.stalled();
    } else if (this.#loop.elapsedMs() >= this.#nextPingMs) {
      this.#nextPingMs = this.#loop.elapsedMs() + PING_INTERVAL_MS;
      this.#send({ type: 'ping', isSpare: this.#isSpare });
    }
  }

  #send(message: ToServer): void {
    this.#connection.write([clientFrame(TO_SERVER, message)]);
  }
}

/** Returns a reason if a server's first message shows a cluster version that is too old. */
function whyOutdated(body: Uint8Array): string | undefined {
  const greeting = messageIn(GREETING_HEAD, body);
  if (greeting.type !== 'welcome') return undefined;
  const { clusterVersion } = greeting.status;
  if (clusterVersion >= RUNNING_VERSION_MIN) return undefined;
  return (
    `it runs at cluster version ${clusterVersion}, and this client needs version ` +
    `${RUNNING_VERSION_MIN} or later: stop all servers, and start them with this release`
  );
}
