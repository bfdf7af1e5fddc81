/**
 * One round of publish and subscribe (S97). A publisher pipelines increments, each followed by a
 * message. A subscriber on the same server must receive every message once and in order, and a read
 * that follows a message must see the increment before it.
 */
import { bytesOf } from '../../../../../actors/codec/byte-strings.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Simulation } from '../../../sim/simulation.js';
import type { PlainReply } from '../encoding.js';
import type { PortHost } from './host.js';
import { MalformedReply, ReplyStream } from './replies.js';
import type { SimSocket } from './socket.js';

/** The keys are in different shards, so their replies overtake each other. */
const KEYS = ['news1', 'news2', 'news3'];
const SOCKET = { delayMicros: 100, pieceBytes: 0, readMicros: 0, weight: 1 };

export class PubSubRound {
  readonly #sim: Simulation;
  readonly #host: PortHost;
  readonly #keys: readonly string[];
  readonly #channel: string;
  readonly #subscriber: SimSocket | undefined;
  readonly #received: string[] = [];
  /** By key: the reply to the increment, and the value that was read after the message. */
  readonly #written = new Map<string, number>();
  readonly #read = new Map<string, number>();

  constructor(sim: Simulation, host: PortHost, random: Prng) {
    this.#sim = sim;
    this.#host = host;
    this.#keys = random.shuffle([...KEYS]).slice(random.below(KEYS.length));
    this.#channel = `channel${sim.now}`;
    this.#subscriber = this.#open('subscriber', [`SUBSCRIBE ${this.#channel}`], (reply) => {
      const [type, , key = ''] = reply as readonly string[];
      if (type === 'subscribe') this.#publish();
      else if (type === 'message') this.#receive(key);
      else this.#checkMessages();
    });
  }

  #publish(): void {
    const commands = this.#keys.flatMap((key) => [
      `INCR ${key}`,
      `PUBLISH ${this.#channel} ${key}`,
    ]);
    this.#open('publisher', commands, (reply, at) => {
      const key = this.#keys[at / 2];
      if (key !== undefined && typeof reply === 'number') this.#record(this.#written, key, reply);
      // The reply to this PING follows all of the messages.
      if (at === commands.length - 1) this.#subscriber?.send(bytesOf('PING\r\n'));
    })?.hangUp();
  }

  #receive(key: string): void {
    this.#received.push(key);
    this.#open('subscriber', [`GET ${key}`], (reply) => {
      if (Number.isInteger(Number(reply))) this.#record(this.#read, key, Number(reply));
    })?.hangUp();
  }

  #record(values: Map<string, number>, key: string, value: number): void {
    values.set(key, value);
    const [read = Infinity, written = 0] = [this.#read.get(key), this.#written.get(key)];
    if (read >= written) return;
    const found = `after a message, a subscriber read ${read} from '${key}'`;
    this.#sim.violate('port.S97', `${found}, but the publisher's earlier INCR returned ${written}`);
  }

  #checkMessages(): void {
    this.#subscriber?.hangUp();
    this.#sim.sometimes('port: all messages received');
    if (`${this.#received}` === `${this.#keys}`) return;
    this.#sim.violate('port.S97', `a subscriber received [${this.#received}], not [${this.#keys}]`);
  }

  /** Sends commands on a new connection. Returns undefined if the server is not listening. */
  #open(
    client: string,
    commands: readonly string[],
    onReply: (reply: PlainReply, at: number) => void,
  ): SimSocket | undefined {
    const stream = new ReplyStream();
    let count = 0;
    const received = (bytes: Uint8Array): void => {
      stream.push(bytes);
      try {
        for (let it = stream.next(); it !== undefined; it = stream.next()) onReply(it, count++);
      } catch (error) {
        if (!(error instanceof MalformedReply)) throw error;
        this.#sim.violate('port.S14', `the ${client} got a malformed reply: ${error.message}`);
      }
    };
    const socket = this.#host.connect({ received, ended: () => {} }, SOCKET);
    for (const it of commands) this.#sim.kernel.choices.require('operation', client, `sends ${it}`);
    socket?.send(bytesOf(`${commands.join('\r\n')}\r\n`));
    return socket;
  }
}
