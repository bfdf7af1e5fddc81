/**
 * A connection that a peer has opened. Until its hello is accepted the peer is unauthenticated: it
 * may send only small frames, and is disconnected after about two seconds.
 */

import type { Envelope } from '../../../actors/ports.js';
import { unixMs } from '../support/timers.js';
import {
  BadFrame,
  CLIENT,
  FRAME_BYTES_MAX,
  FrameReader,
  frameOf,
  HELLO,
  PING,
  QUESTION,
  receivedFrame,
  VERSION,
  VERSION_STAGES,
  type VersionStage,
} from './frames.js';
import { decodeHello, encodeGreeting, type Hello, type Identity } from './hello.js';
import { MessageReader } from './messages.js';
import type { Connection, ConnectionHandler } from './transport.js';
import { ReceiverWatch } from './watch.js';

export interface IncomingOptions {
  readonly connection: Connection;
  readonly self: () => Identity;
  /** Returns the reason for refusing a hello, or undefined to accept it. */
  readonly authenticate: (hello: Hello) => string | undefined;
  /** Called if the peer sends a question instead of a hello; see `questions.ts`. */
  readonly asked: (question: Buffer) => void;
  /** Called if the peer is a remote client. Returns its handler, or the reason for refusing it. */
  readonly acceptClient: () => ConnectionHandler | string;
  /** Called when the hello is accepted. `hello` is set from then on. */
  readonly welcomed: () => void;
  readonly deliver: (server: string, message: Envelope) => void;
  /** Called after all the messages of one received chunk have been delivered. */
  readonly delivered: () => void;
  /** Called once. The argument is true if the peer sent neither a valid hello nor a question. */
  readonly closed: (wasUnauthenticated: boolean) => void;
}

/** About 10 s, because answering a question may require a round of consensus. */
const ANSWER_TICKS_MAX = 30;

export class IncomingConnection implements ConnectionHandler {
  readonly #options: IncomingOptions;
  readonly #reader = new FrameReader((body) => this.#handleFrame(body));
  readonly #messages: MessageReader;
  readonly #watch = new ReceiverWatch();
  #hello: Hello | undefined;
  /** Receives all the data of a remote client, and detects its failure. */
  #client: ConnectionHandler | undefined;
  /** The ticks since the peer sent its question. Undefined if it has not sent one. */
  #ticksSinceQuestion: number | undefined;
  #receivedBytes = 0;
  #acknowledgedBytes = 0;

  constructor(options: IncomingOptions) {
    this.#options = options;
    this.#messages = new MessageReader((message) =>
      options.deliver(this.#hello?.server ?? '', message),
    );
  }

  /** The peer's hello. Undefined until it is accepted. */
  get hello(): Hello | undefined {
    return this.#hello;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** The number of messages of kinds that this version does not know. */
  get unknownCount(): number {
    return this.#messages.unknownCount;
  }

  received(bytes: Buffer): void {
    if (this.#hello !== undefined) this.#receivedBytes += bytes.byteLength;
    if (this.#client !== undefined) this.#client.received(bytes);
    else if (!this.#reader.tryRead(bytes)) this.destroy();
    this.#options.delivered();
  }

  drained(): void {}

  closed(): void {
    this.#client?.closed(undefined);
    this.#options.closed((this.#hello ?? this.#client ?? this.#ticksSinceQuestion) === undefined);
  }

  /** An idle connection stays open while `Peer.controlBytes` grows. */
  tick(controlBytes = 0): void {
    if (this.#client !== undefined) return;
    if (this.#ticksSinceQuestion !== undefined) {
      if (++this.#ticksSinceQuestion > ANSWER_TICKS_MAX) this.destroy();
    } else if (this.#watch.isSilent(this.#receivedBytes + controlBytes)) this.destroy();
    else if (this.#receivedBytes > this.#acknowledgedBytes) this.#acknowledge();
  }

  /** Repeats the last acknowledgement. */
  keepAlive(): void {
    if (this.#hello !== undefined) this.#acknowledge();
  }

  /** Notifies the peer of this server's progress toward a newer cluster version. */
  announceVersion(version: number, stage: VersionStage): void {
    this.#options.connection.write([
      frameOf(VERSION, Uint8Array.of(version, VERSION_STAGES[stage])),
    ]);
  }

  destroy(): void {
    this.#options.connection.destroy();
  }

  #handleFrame(body: Buffer): void {
    if (this.#hello === undefined) this.#handshake(body);
    else if (body[0] === PING) this.#acknowledge();
    else this.#messages.read(body);
  }

  #handshake(body: Buffer): void {
    if (this.#client !== undefined) throw new BadFrame('a client did not wait for its welcome');
    if (body[0] === CLIENT) {
      this.#handOver(body);
      return;
    }
    if (body[0] === QUESTION) {
      if (this.#ticksSinceQuestion !== undefined) throw new BadFrame('more than one question');
      this.#ticksSinceQuestion = 0;
      this.#options.asked(body);
      return;
    }
    if (body[0] !== HELLO) throw new BadFrame('expected a hello');
    const hello = decodeHello(body.subarray(1));
    const { connection, self, authenticate } = this.#options;
    const refused = authenticate(hello);
    if (refused !== undefined) {
      connection.end(frameOf(HELLO, encodeGreeting({ refused })));
      return;
    }
    this.#hello = hello;
    this.#reader.limitBytes = FRAME_BYTES_MAX;
    connection.write([frameOf(HELLO, encodeGreeting(self()))]);
    this.#options.welcomed();
  }

  #handOver(hello: Buffer): void {
    const client = this.#options.acceptClient();
    if (typeof client === 'string') {
      this.#options.connection.end(frameOf(HELLO, encodeGreeting({ refused: client })));
      return;
    }
    this.#client = client;
    client.received(Buffer.from(frameOf(CLIENT, hello.subarray(1))));
  }

  #acknowledge(): void {
    this.#acknowledgedBytes = this.#receivedBytes;
    this.#options.connection.write([receivedFrame(this.#receivedBytes, unixMs() * 1000)]);
  }
}
