/** A server's end of one client's connection. It holds all that the server keeps for the client. */
import { clientAddress } from '../../../actors/client-address.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import type { Address } from '../../../actors/ports.js';
import { limit } from '../../../machines/limits.js';
import { BadFrame, FrameReader, UNSENT_BYTES_MAX } from '../../runtime/gateway/frames.js';
import type { Connection, ConnectionHandler } from '../../runtime/gateway/transport.js';
import {
  CALL_BYTES_MAX,
  CALLS_MAX,
  CLIENT_PROTOCOL,
  clientFrame,
  messageIn,
  REQUEST_BYTES_MAX,
  type RelayedCall,
  TO_CLIENT,
  TO_SERVER,
  type ToClient,
  type ToServer,
  welcomeStatus,
} from './client-protocol.js';
import type { RemotePorts } from './remote-ports.js';

/** A client that sends nothing, or stays backlogged, for this many heartbeats is disconnected. */
const SILENT_TICKS_MAX = 24;
/** A client that has missed a ping may have left, although its connection is still open here. */
const MISSED_PING_TICKS = 6;
/** A client counts as a listener for this many heartbeats after a notification. */
const LISTENER_TICKS = 3;
const BACKLOG_BYTES = limit('remote.backlogBytes', UNSENT_BYTES_MAX, [1, 500]);
const NO_REPLY = new Uint8Array(0);

export interface ConnectionOwner extends Pick<RemotePorts, 'hashSecret'> {
  /** Returns a `welcome` or a refusal. */
  greet(address: Address, hello: Extract<ToServer, { type: 'hello' }>): ToClient;
  /** Calls `done` once, or throws `MalformedMessage`. */
  relay(call: RelayedCall, address: Address, done: (reply?: Uint8Array) => void): void;
  frame?(payload: Uint8Array): void;
  /** The client has begun to use its spare connection. */
  activated(address: Address): void;
  /** `departed` is the client's address if the client, and not this server, has closed. */
  closed(departed: Address | undefined): void;
}

export class ClientConnection implements ConnectionHandler {
  /** Set while the client is accepted. */
  address: Address | undefined;
  /** Whether the client keeps this connection only for a failure of its own server. */
  isSpare = false;
  readonly #connection: Connection;
  readonly #owner: ConnectionOwner;
  readonly #reader = new FrameReader<Uint8Array>((body) =>
    this.#handle(messageIn(TO_SERVER, body)),
  );
  readonly #inFlight = { calls: 0, bytes: 0 };
  #silentTicks = 0;
  #ticksSinceNotification = Infinity;
  /** Another server has accepted this client since the client's last bytes arrived here. */
  isElsewhere = false;
  #hasEnded = false;

  constructor(connection: Connection, owner: ConnectionOwner) {
    this.#connection = connection;
    this.#owner = owner;
  }

  received(bytes: Uint8Array): void {
    if (this.#hasEnded) return;
    this.isElsewhere = false;
    if (this.address !== undefined && !this.#isBacklogged) this.#silentTicks = 0;
    try {
      this.#reader.read(bytes);
    } catch (error) {
      if (!(error instanceof BadFrame || error instanceof MalformedMessage)) throw error;
      this.#refuse(`it received an invalid request (${error.message})`);
    }
  }

  drained(): void {}

  closed(): void {
    const { address } = this;
    this.address = undefined;
    this.#owner.closed(this.isSpare ? undefined : address);
  }

  /** Encodes the message once, and sends it to each of the clients that is accepted. */
  static broadcast(clients: Iterable<ClientConnection>, message: ToClient): void {
    let parts: Uint8Array[] | undefined;
    for (const client of clients) {
      if (client.address === undefined) continue;
      parts ??= [clientFrame(TO_CLIENT, message)];
      if (message.type === 'notification') client.#ticksSinceNotification = 0;
      client.#connection.write(parts);
    }
  }

  #send(message: ToClient): void {
    if (this.address !== undefined) this.#connection.write([clientFrame(TO_CLIENT, message)]);
  }

  /** A backlogged client gets empty replies. One large reply can cause a backlog. */
  get #isBacklogged(): boolean {
    return this.#connection.waitingBytes > BACKLOG_BYTES();
  }

  get mayHaveLeft(): boolean {
    return this.isElsewhere || this.#silentTicks >= MISSED_PING_TICKS;
  }

  /** A watcher is always a listener, because its leader sends empty pushes as heartbeats. */
  get isListener(): boolean {
    return this.#ticksSinceNotification < LISTENER_TICKS;
  }

  tick(): void {
    this.#ticksSinceNotification++;
    if (++this.#silentTicks > SILENT_TICKS_MAX) this.destroy();
  }

  destroy(): void {
    this.#hasEnded = true;
    this.address = undefined;
    this.#connection.destroy();
  }

  #handle(message: ToServer): void {
    if (this.#hasEnded) return;
    if (this.address === undefined) this.#handshake(message);
    else if (message.type === 'call') this.#call(message, this.address);
    else if (message.type === 'frame') this.#owner.frame?.(message.payload);
    else if (message.type === 'ping') {
      if (this.isSpare && !message.isSpare) this.#owner.activated(this.address);
      this.isSpare = message.isSpare;
    }
  }

  #handshake(hello: ToServer): void {
    if (hello.type !== 'hello') throw new BadFrame('expected a hello');
    if (hello.protocol !== CLIENT_PROTOCOL) throw new BadFrame(`protocol ${hello.protocol}`);
    const address = clientAddress(hello.role, this.#owner.hashSecret(hello.secret));
    const greeting = this.#owner.greet(address, hello);
    if (greeting.type === 'welcome') {
      this.address = address;
      this.isSpare = hello.isSpare;
      this.#reader.limitBytes = REQUEST_BYTES_MAX;
      this.#send({ ...greeting, status: welcomeStatus(greeting.status) });
    } else this.#end(greeting);
  }

  #call(call: RelayedCall, address: Address): void {
    const [inFlight, id, sizeBytes] = [this.#inFlight, call.id, call.payload.length];
    const done = (payload: Uint8Array = NO_REPLY): void => {
      inFlight.calls--;
      inFlight.bytes -= sizeBytes;
      const reply = this.#isBacklogged ? NO_REPLY : payload;
      this.#send({ type: 'reply', id, payload: reply });
    };
    inFlight.calls++;
    inFlight.bytes += sizeBytes;
    const isTooLarge = inFlight.calls > 1 && inFlight.bytes > CALL_BYTES_MAX();
    if (inFlight.calls > CALLS_MAX() || isTooLarge) done();
    else this.#owner.relay(call, address, done);
  }

  #refuse(problem: string): void {
    const reason = `${problem}: use the servers' release of Conclave in the client`;
    this.#end({ type: 'refused', reason, isFinal: true });
  }

  #end(last: ToClient): void {
    if (!this.#hasEnded) this.#connection.end(clientFrame(TO_CLIENT, last));
    this.#hasEnded = true;
    this.address = undefined;
  }
}
