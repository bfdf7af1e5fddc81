/**
 * A byte-level Redis client. It sends commands in bursts and matches replies to them in order.
 * `chores.ts` decides what it sends and checks the replies.
 */
import { bytesOf } from '../../../../../../actors/codec/byte-strings.js';
import type { Micros } from '../../../../../../actors/ports.js';
import type { Prng } from '../../../../../runtime/random/prng.js';
import type { Simulation } from '../../../simulation.js';
import type { PlainReply } from '../encoding.js';
import type { SimSocket, SocketOptions, SocketListener } from './socket.js';
import { MalformedReply, ReplyStream } from './replies.js';

/** Undefined: the connection has ended, and none will come. */
export type OnReply = (reply: PlainReply | undefined) => void;

export interface RespClientPlan {
  readonly thinkMicros: Micros;
  /** Chores that begin together. */
  readonly burstMax: number;
  /** Commands may be sent while so many have not been answered. */
  readonly depthMax: number;
  /** In a thousand bursts: the client goes away, or sends nothing more and reads to the end. */
  readonly resets: number;
  readonly hangUps: number;
  /** The client stops in the middle of a request. */
  readonly halves: number;
  /** However the store is, a client that waits is told something within that time. */
  readonly waitMicros: Micros;
  /** No session of the store is forgotten: who is told that nobody answered has waited for it. */
  readonly hasLongSessions: boolean;
  readonly socket: SocketOptions;
}

export interface RespClientWorld {
  readonly sim: Simulation;
  /** Undefined: nobody listens. */
  connect(user: SocketListener, options: SocketOptions): SimSocket | undefined;
  /** Begins something with `say`. */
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
/** Half a request: the port cuts whoever leaves it at that. */
const HALF = '*2\r\n$3\r\nGE';

export class RespClient implements SocketListener {
  readonly name: string;
  readonly random: Prng;
  readonly #world: RespClientWorld;
  readonly #plan: RespClientPlan;
  #socket: SimSocket | undefined;
  #stream = new ReplyStream();
  /** Not answered, in order. */
  #open: Sent[] = [];
  #text = '';
  /** What must be said again: it comes first in the next burst. */
  #again: (() => void)[] = [];
  /** It says nothing more, and waits for the end of the connection. */
  #hasHungUp = false;
  /** When it was told something, or began to wait. */
  #lastReplyAt: Micros = 0;
  #isOver = false;
  /** Several steps that belong together are under way: nothing may come between. */
  isExclusive = false;
  done = 0;

  constructor(name: string, world: RespClientWorld, plan: RespClientPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    this.random = world.sim.stream(`talker.${name}`);
    this.#scheduleNext();
  }

  /** What it waits for. */
  get pendingCount(): number {
    return this.#open.length + this.#again.length;
  }

  get isQuiet(): boolean {
    return this.pendingCount === 0 && !this.isExclusive && !this.#hasHungUp;
  }

  /** For reports: the oldest that was not answered. */
  get oldest(): string {
    return this.#open[0]?.words ?? 'what it must say again';
  }

  /** Begins nothing new; what is out still ends. */
  stop(): void {
    this.#isOver = true;
  }

  /** Sends a command with what else is said now. Words have no spaces. */
  send(words: string, onReply: OnReply): void {
    if (this.#hasHungUp) {
      onReply(undefined);
      return;
    }
    if (this.#open.length === 0) this.#lastReplyAt = this.#world.sim.now;
    this.#open.push({ at: this.#world.sim.now, words, onReply });
    const isInline = !words.includes('  ') && this.random.chance(1, 8);
    this.#text += isInline ? `${words}\r\n` : asArray(words.split(' '));
  }

  /** As part of the next burst, on this connection or another. */
  later(begin: () => void): void {
    this.#again.push(begin);
  }

  // ---- the line

  received(bytes: Uint8Array): void {
    this.#lastReplyAt = this.#world.sim.now;
    this.#stream.push(bytes);
    try {
      for (let reply = this.#stream.next(); reply !== undefined; reply = this.#stream.next()) {
        const sent = this.#open.shift();
        if (sent === undefined) {
          this.#world.fail('S14', `${this.name} was told ${JSON.stringify(reply)} unasked`);
          return;
        }
        this.done++;
        if (this.#plan.hasLongSessions) this.#checkTimeoutError(sent, reply);
        sent.onReply(reply);
      }
    } catch (error) {
      if (!(error instanceof MalformedReply)) throw error;
      this.#world.fail('S14', `${this.name} read what is no reply: ${error.message}`);
    }
    this.#flush();
  }

  #checkTimeoutError({ at, words }: Sent, reply: PlainReply): void {
    const [, millis] = TIMEOUT_ERROR.exec(typeof reply === 'string' ? reply : '') ?? [];
    const waitedMicros = this.#world.sim.now - at;
    if (millis === undefined || waitedMicros >= 1000 * Number(millis)) return;
    this.#world.fail(
      'S14',
      `${this.name} was told '${reply}' for '${words}' ${waitedMicros} µs on`,
    );
  }

  ended(): void {
    const socket = this.#socket;
    if (socket === undefined) return;
    if (!socket.isCut && this.#open.length > 0) {
      const what = `'${this.#open[0]?.words}' and ${this.#open.length - 1} more`;
      this.#world.fail('L8', `the port left ${this.name} without an answer to ${what}`);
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
    // What they had to say to that would have been part of a conversation that is over.
    this.#text = '';
    this.#open = [];
    this.isExclusive = false;
  }

  // ---- bursts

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
    fail('L8', `the port lets ${this.name} wait ${waitedMicros} µs for '${this.oldest}'`);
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
      this.#world.begin(this);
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
    if (roll < resets) {
      this.#world.sim.after(this.random.below(RECONNECT_MICROS), () => {
        this.#socket?.reset();
        this.#lose();
      });
    } else if (roll < resets + hangUps + halves && !this.isExclusive) {
      this.#hasHungUp = true;
      if (roll < resets + hangUps) this.#socket?.hangUp();
      else this.#socket?.send(bytesOf(HALF));
    }
  }
}

function asArray(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((it) => `$${it.length}\r\n${it}\r\n`).join('')}`;
}
