/**
 * A connection that somebody else has begun. Until he has said who he is, and that is believed, he
 * is a stranger: he has one small frame and two seconds.
 */

import type { Envelope } from '../../actors/ports.js';
import type { Lane } from '../router/lanes.js';
import { unixMs } from '../timers.js';
import {
  BadFrame,
  FRAME_BYTES_MAX,
  FrameReader,
  frameOf,
  HELLO,
  PING,
  QUESTION,
  receivedFrame,
} from './frames.js';
import { decodeHello, encodeGreeting, type Hello, type Identity } from './hello.js';
import { MessageReader } from './messages.js';
import type { Connection, ConnectionHandler } from './transport.js';
import { ReceiverWatch } from './watch.js';

export interface IncomingOptions {
  readonly connection: Connection;
  readonly self: Identity;
  /** Why whoever says this is refused; undefined: he is welcome. */
  readonly judge: (hello: Hello) => string | undefined;
  /** Somebody asks, and will be gone then; see `questions.ts`. */
  readonly asked: (question: Buffer) => void;
  /** `server`, `instance` and `lane` are known from now on. */
  readonly welcomed: () => void;
  readonly deliver: (server: string, message: Envelope) => void;
  /** All that has come in one piece has been delivered. */
  readonly delivered: () => void;
  /** Called once. `isStranger`: nobody let him in. */
  readonly closed: (isStranger: boolean) => void;
}

/** The answer to a question may need other servers. */
const ANSWER_TICKS_MAX = 30;

export class IncomingConnection implements ConnectionHandler {
  readonly #options: IncomingOptions;
  readonly #reader = new FrameReader((body) => this.#hear(body));
  readonly #messages: MessageReader;
  readonly #watch = new ReceiverWatch();
  #hello: Hello | undefined;
  /** How long ago he has asked something; undefined: he has not. */
  #ticksSinceQuestion: number | undefined;
  #receivedBytes = 0;
  #toldBytes = 0;

  constructor(options: IncomingOptions) {
    this.#options = options;
    this.#messages = new MessageReader((message) =>
      options.deliver(this.#hello?.server ?? '', message),
    );
  }

  /** The server at the other end; undefined: a stranger. */
  get server(): string | undefined {
    return this.#hello?.server;
  }

  get instance(): string | undefined {
    return this.#hello?.instance;
  }

  get lane(): Lane | undefined {
    return this.#hello?.lane;
  }

  /** Messages of kinds that this version does not know. */
  get unknownCount(): number {
    return this.#messages.unknownCount;
  }

  received(bytes: Buffer): void {
    if (this.#hello !== undefined) this.#receivedBytes += bytes.byteLength;
    try {
      this.#reader.read(bytes);
    } catch (error) {
      if (!(error instanceof BadFrame)) throw error;
      this.#options.connection.destroy();
    }
    this.#options.delivered();
  }

  drained(): void {}

  closed(): void {
    this.#options.closed(this.#hello === undefined && this.#ticksSinceQuestion === undefined);
  }

  tick(): void {
    if (this.#ticksSinceQuestion !== undefined) {
      if (++this.#ticksSinceQuestion > ANSWER_TICKS_MAX) this.destroy();
    } else if (this.#watch.isSilent(this.#receivedBytes)) this.#options.connection.destroy();
    else if (this.#receivedBytes > this.#toldBytes) this.#tell();
  }

  destroy(): void {
    this.#options.connection.destroy();
  }

  #hear(body: Buffer): void {
    if (this.#hello === undefined) this.#greet(body);
    else if (body[0] === PING) this.#tell();
    else this.#messages.read(body);
  }

  #greet(body: Buffer): void {
    if (body[0] === QUESTION) {
      if (this.#ticksSinceQuestion !== undefined) throw new BadFrame('two questions');
      this.#ticksSinceQuestion = 0;
      this.#options.asked(body);
      return;
    }
    if (body[0] !== HELLO) throw new BadFrame('no hello');
    const hello = decodeHello(body.subarray(1));
    const { connection, self, judge } = this.#options;
    const refused = judge(hello);
    if (refused !== undefined) {
      connection.end(frameOf(HELLO, encodeGreeting({ refused })));
      return;
    }
    this.#hello = hello;
    this.#reader.limitBytes = FRAME_BYTES_MAX;
    connection.write([frameOf(HELLO, encodeGreeting(self))]);
    this.#options.welcomed();
  }

  #tell(): void {
    this.#toldBytes = this.#receivedBytes;
    this.#options.connection.write([receivedFrame(this.#receivedBytes, unixMs() * 1000)]);
  }
}
