/** A client's connection to one server: the handshake, the heartbeats and the calls in flight. */
import { FRAME_BYTES_MAX, FrameReader, HELLO, parseObject } from '../../runtime/gateway/frames.js';
import type { Connection, Place, Transport } from '../../runtime/gateway/transport.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import {
  clientFrame,
  HEARTBEAT_MS,
  messageIn,
  type RelayedCall,
  type ServerStatus,
  TO_CLIENT,
  TO_SERVER,
  type ToClient,
  type ToServer,
} from './client-protocol.js';

/** A server that sends nothing for this many heartbeats counts as dead. */
const SILENT_TICKS_MAX = 6;
const CLOSED =
  'it closed the connection; it may be starting, serve only Redis, or run an older release';
const OTHER_PROTOCOL =
  'it did not answer as a peer port: check the address, and pass certs if it has certificates';

export interface ServerListener {
  status(status: ServerStatus): void;
  notified(ticket: string): void;
}

export class ServerConnection {
  /** Rejects with the error of `ended`. */
  readonly welcomed: Promise<Extract<ToClient, { type: 'welcome' }>>;
  /** Resolves with `REFUSED` if another attempt would fail too, and else with `UNREACHABLE`. */
  readonly ended: Promise<ConclaveError>;
  /** The client sets this once it has accepted the server's welcome. */
  listener: ServerListener | undefined;
  readonly #connection: Connection;
  readonly #reader = new FrameReader((body) => this.#handle(body));
  readonly #calls = new Map<number, (reply: Uint8Array | undefined) => void>();
  readonly #heartbeat = setInterval(() => this.#tick(), HEARTBEAT_MS);
  #welcome = (_: Extract<ToClient, { type: 'welcome' }>): void => {};
  #end = (_: ConclaveError): void => {};
  #lastId = 0;
  #silentTicks = 0;

  constructor(transport: Transport, place: Place, hello: ToServer) {
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    this.welcomed = new Promise((resolve, reject) => {
      this.#welcome = resolve;
      void this.ended.then(reject);
    });
    this.#connection = transport.dial(place, {
      opened: () => this.#send(hello),
      received: (bytes) => {
        this.#silentTicks = 0;
        if (!this.#reader.tryRead(bytes)) this.close(OTHER_PROTOCOL, true);
      },
      drained: () => {},
      closed: (reason = CLOSED) => {
        // An open connection also ends over a certificate, during the rotation of an authority.
        this.close(reason, this.listener === undefined && /its certificate|use TLS/.test(reason));
      },
    });
  }

  /** Calls `done` once. The server enforces the call's timeout. */
  call(call: Omit<RelayedCall, 'type' | 'id'>, done: (reply?: Uint8Array) => void): void {
    this.#calls.set(++this.#lastId, done);
    this.#send({ ...call, type: 'call', id: this.#lastId });
  }

  close(reason = 'the client was closed', isFinal = false): void {
    this.listener = undefined;
    clearInterval(this.#heartbeat);
    this.#connection.destroy();
    // The transport words its reasons for a server that dials another server.
    const message = reason.replace('this server', 'this client').replace('--certs', 'certs');
    this.#end(new ConclaveError(isFinal ? 'REFUSED' : 'UNREACHABLE', message));
    for (const id of this.#calls.keys()) this.#settle(id, undefined);
  }

  #handle(body: Buffer): void {
    if (body[0] === HELLO) {
      // The gateway has refused the connection before it reached the relay.
      this.close(String(parseObject(body.toString('utf8', 1))['refused']), true);
      return;
    }
    const it = messageIn(TO_CLIENT, body);
    if (it.type === 'reply') this.#settle(it.id, it.payload.length > 0 ? it.payload : undefined);
    else if (it.type === 'notification') this.listener?.notified(it.ticket);
    else if (it.type === 'status') this.listener?.status(it.status);
    else if (it.type === 'refused') this.close(it.reason, it.isFinal);
    else {
      this.#reader.limitBytes = FRAME_BYTES_MAX;
      this.#welcome(it);
    }
  }

  #settle(id: number, reply: Uint8Array | undefined): void {
    const done = this.#calls.get(id);
    this.#calls.delete(id);
    done?.(reply);
  }

  #tick(): void {
    if (++this.#silentTicks > SILENT_TICKS_MAX) this.close('it does not answer');
    else if (this.listener !== undefined) this.#send({ type: 'ping' });
  }

  #send(message: ToServer): void {
    this.#connection.write([clientFrame(TO_SERVER, message)]);
  }
}
