/**
 * A byte-level Redis client. It sends commands in bursts and matches replies to them in order.
 * `workload.ts` decides what it sends and checks the replies.
 */
import { bytesOf } from '../../../../../actors/codec/byte-strings.js';
import type { Micros } from '../../../../../actors/ports.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Simulation } from '../../../sim/simulation.js';
import type { PlainReply } from '../encoding.js';
import { MalformedReply, ReplyStream } from './replies.js';
import type { SimSocket, SocketListener, SocketOptions } from './socket.js';

/** `reply` is undefined if the connection ended first. */
export type OnReply = (reply: PlainReply | undefined) => void;

export interface RespClientPlan {
  readonly thinkMicros: Micros;
  /** The maximum number of tasks that start together. */
  readonly burstMax: number;
  /** No burst starts while more than this many commands are pending. */
  readonly depthMax: number;
  /** The numbers of connection resets and half-closes per 1,000 bursts. */
  readonly resets: number;
  readonly hangUps: number;
  /** The client stops in the middle of a request. */
  readonly halves: number;
  /** The server must send a reply or an error within this time, under any fault. */
  readonly waitMicros: Micros;
  /** No session expires, so a timeout error must not arrive before its timeout. */
  readonly hasLongSessions: boolean;
  readonly socket: SocketOptions;
}

export interface RespClientWorld {
  readonly sim: Simulation;
  /** Returns undefined if the server is not listening. */
  connect(user: SocketListener, options: SocketOptions): SimSocket | undefined;
  /** Starts a task, which calls `send`. */
  begin(client: RespClient): void;
  fail(invariant: string, detail: string): void;
}

interface Sent {
  readonly at: Micros;
  readonly words: string;
  readonly onReply: OnReply;
}

const RECONNECT_MICROS = 20_000;
const TIMEOUT_ERROR = /^-.*No leader answered within (\d+) ms/;
/** An incomplete request. The server must eventually close the connection. */
const HALF = '*2\r\n$3\r\nGE';

export class RespClient implements SocketListener {
  readonly name: string;
  readonly random: Prng;
  readonly #world: RespClientWorld;
  readonly #plan: RespClientPlan;
  #socket: SimSocket | undefined;
  #stream = new ReplyStream();
  /** The pending commands, oldest first. */
  #open: Sent[] = [];
  #text = '';
  /** The retries, which are sent first in the next burst. */
  #again: (() => void)[] = [];
  /** The client has stopped sending, and waits for the connection to close. */
  #hasHungUp = false;
  /** When the last reply arrived, or the client began to wait. */
  #lastReplyAt: Micros = 0;
  #isOver = false;
  /** Set while a task of several steps needs the connection for itself. */
  isExclusive = false;
  done = 0;

  constructor(name: string, world: RespClientWorld, plan: RespClientPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    this.random = world.sim.stream(`talker.${name}`);
    this.#scheduleNext();
  }

  /** The number of pending commands and retries. */
  get pendingCount(): number {
    return this.#open.length + this.#again.length;
  }

  get isQuiet(): boolean {
    return this.pendingCount === 0 && !this.isExclusive && !this.#hasHungUp;
  }

  /** The oldest pending command, for messages. */
  get oldest(): string {
    return this.#open[0]?.words ?? 'a retry';
  }

  /** Starts no more operations. Pending operations still finish. */
  stop(): void {
    this.#isOver = true;
  }

  /** Adds a command to the current burst. Spaces separate its arguments. */
  send(words: string, onReply: OnReply): void {
    if (this.#hasHungUp) {
      onReply(undefined);
      return;
    }
    this.#world.sim.kernel.choices.require('operation', this.name, `sends ${words}`);
    if (this.#open.length === 0) this.#lastReplyAt = this.#world.sim.now;
    this.#open.push({ at: this.#world.sim.now, words, onReply });
    const isInline = !words.includes('  ') && this.random.bernoulli(1, 8);
    this.#text += isInline ? `${words}\r\n` : asArray(words.split(' '));
  }

  /** Runs `begin` in the next burst, which may use a new connection. */
  later(begin: () => void): void {
    this.#again.push(begin);
  }

  received(bytes: Uint8Array): void {
    this.#lastReplyAt = this.#world.sim.now;
    this.#stream.push(bytes);
    try {
      for (let reply = this.#stream.next(); reply !== undefined; reply = this.#stream.next()) {
        const sent = this.#open.shift();
        if (sent === undefined) {
          this.#world.fail('S14', `${this.name} got ${JSON.stringify(reply)} without a request`);
          return;
        }
        this.#world.sim.kernel.narrator?.say(
          this.name,
          `gets ${JSON.stringify(reply)} for ${sent.words}`,
        );
        this.done++;
        if (this.#plan.hasLongSessions) this.#checkTimeoutError(sent, reply);
        sent.onReply(reply);
      }
    } catch (error) {
      if (!(error instanceof MalformedReply)) throw error;
      this.#world.fail('S14', `${this.name} got a malformed reply: ${error.message}`);
    }
    this.#flush();
  }

  #checkTimeoutError({ at, words }: Sent, reply: PlainReply): void {
    const [, millis] = TIMEOUT_ERROR.exec(typeof reply === 'string' ? reply : '') ?? [];
    const waitedMicros = this.#world.sim.now - at;
    if (millis === undefined || waitedMicros >= 1000 * Number(millis)) return;
    this.#world.fail(
      'S14',
      `${this.name} got '${reply}' for '${words}' after only ${waitedMicros} µs`,
    );
  }

  ended(): void {
    const socket = this.#socket;
    if (socket === undefined) return;
    if (!socket.isCut && this.#open.length > 0) {
      const what = `'${this.#open[0]?.words}' and ${this.#open.length - 1} more`;
      this.#world.fail('L8', `the server disconnected ${this.name} without replying to ${what}`);
    }
    if (this.#hasHungUp && !socket.isCut) this.#world.sim.sometimes('port: read to the end');
    socket.hangUp();
    this.#lose();
  }

  #lose(): void {
    this.#socket = undefined;
    this.#hasHungUp = false;
    this.#stream = new ReplyStream();
    this.#text = '';
    const open = this.#open;
    this.#open = [];
    for (const { onReply } of open) onReply(undefined);
    // Discard any commands that the callbacks sent, because their connection is gone.
    this.#text = '';
    this.#open = [];
    this.isExclusive = false;
  }

  #scheduleNext(): void {
    this.#world.sim.after(1 + this.random.exponential(this.#plan.thinkMicros), () => {
      this.#checkWaitTime();
      if (!this.#isOver || this.#again.length > 0) this.#act();
      this.#scheduleNext();
    });
  }

  #checkWaitTime(): void {
    const { sim, fail } = this.#world;
    const waitedMicros = sim.now - this.#lastReplyAt;
    if (this.#open.length === 0 || waitedMicros < this.#plan.waitMicros) return;
    fail('L8', `${this.name} got no reply to '${this.oldest}' within ${this.#plan.waitMicros} µs`);
  }

  #act(): void {
    if (this.#socket === undefined) {
      this.#socket = this.#world.connect(this, this.#plan.socket);
      if (this.#socket === undefined) return;
    }
    if (this.isExclusive || this.#hasHungUp || this.#open.length > this.#plan.depthMax) return;
    const again = this.#again;
    this.#again = [];
    for (const begin of again) begin();
    for (let left = 1 + this.random.below(this.#plan.burstMax); left > 0; left--) {
      if (this.isExclusive || this.#isOver) break;
      if (this.#world.sim.kernel.choices.allowsGroup(this.name)) this.#world.begin(this);
    }
    this.#flush();
    if (!this.#isOver) this.#injectFault();
  }

  #flush(): void {
    if (this.#text === '') return;
    this.#socket?.send(bytesOf(this.#text));
    this.#text = '';
  }

  #injectFault(): void {
    const { resets, hangUps, halves } = this.#plan;
    const roll = this.random.below(1000);
    if (roll >= resets + hangUps + halves) return;
    if (!this.#world.sim.allowsFault('disconnect', this.name, 'breaks off its connection')) return;
    if (roll < resets) {
      this.#world.sim.after(this.random.below(RECONNECT_MICROS), () => {
        this.#socket?.reset();
        this.#lose();
      });
    } else if (!this.isExclusive) {
      this.#hasHungUp = true;
      if (roll < resets + hangUps) this.#socket?.hangUp();
      else this.#socket?.send(bytesOf(HALF));
    }
  }
}

function asArray(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((it) => `$${it.length}\r\n${it}\r\n`).join('')}`;
}
