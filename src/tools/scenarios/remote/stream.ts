/**
 * One end of a simulated TCP connection. Bytes arrive in order, joined or split anywhere. During a
 * silence they stall, and so does the news that the other end has closed.
 */
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Micros } from '../../../../actors/ports.js';
import type { Connection } from '../../../runtime/gateway/transport.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import type { RemoteProcess, Silence } from './process.js';

/** A `ConnectionHandler` for plain bytes, because a browser has no `Buffer`. */
export interface StreamHandler {
  received(bytes: Uint8Array): void;
  closed(reason: string | undefined): void;
}

export interface StreamObserver {
  /** The first packet from the other end has arrived. */
  connected(): void;
  writing(frame: Uint8Array): void;
  /** Must call `deliver`, which passes the bytes to the handler. */
  receiving(bytes: Uint8Array, deliver: () => void): void;
  /** The process destroys this end while it is open. */
  dropping(): void;
}

const LATENCY_MICROS_MAX = 4_000;

export class StreamEnd implements Connection {
  readonly process: RemoteProcess;
  readonly silence: Silence = { deafUntil: 0, muteUntil: 0 };
  peer: StreamEnd = this;
  handler: StreamHandler | undefined;
  /** Whether a silence has ever delayed a packet from this end. */
  hasStalled = false;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #observer: StreamObserver;
  /** `ending` means that the process has sent its last bytes, but still reads. */
  #state: 'connecting' | 'open' | 'ending' | 'closed' = 'connecting';
  #unsent: Uint8Array = new Uint8Array(0);
  #isSending = false;

  constructor(sim: Simulation, random: Prng, process: RemoteProcess, observer: StreamObserver) {
    this.#sim = sim;
    this.#random = random;
    this.process = process;
    this.#observer = observer;
  }

  /** Whether a running process holds this end. */
  get isHeld(): boolean {
    return this.handler !== undefined && !this.process.isOver;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  get waitingBytes(): number {
    return this.#stalledUntil > this.#sim.now ? this.#unsent.length : 0;
  }

  write(parts: readonly Uint8Array[]): void {
    if (this.#state !== 'open') return;
    this.#observer.writing(concatenate(parts));
    this.#unsent = concatenate([this.#unsent, ...parts]);
    this.sendPacket();
  }

  end(last: Uint8Array): void {
    this.write([last]);
    if (this.#state === 'open') this.#state = 'ending';
  }

  destroy(): void {
    if (this.#state !== 'closed') this.#observer.dropping();
    this.close();
  }

  /** Closes this end. Any prefix of its unsent bytes may still arrive, even much later. */
  close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#unsent = this.#unsent.subarray(0, this.#random.below(2 * this.#unsent.length + 1));
    this.sendPacket();
    this.process.later(0, () => {
      this.handler?.closed(undefined);
      this.handler = undefined;
    });
  }

  /** Schedules the arrival of a packet. The first packet in each direction has no bytes. */
  sendPacket(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    const micros = 1 + this.#link.latencyMicros + this.#random.below(LATENCY_MICROS_MAX);
    this.#sim.after(micros, () => this.#deliverPacket());
  }

  /** The slower link of the two machines. */
  get #link(): RemoteProcess['link'] {
    const own = this.process.link;
    const other = this.peer.process.link;
    return own.latencyMicros > other.latencyMicros ? own : other;
  }

  get #stalledUntil(): Micros {
    const { peer } = this;
    const muteUntil = Math.max(this.silence.muteUntil, this.process.silence.muteUntil);
    return Math.max(muteUntil, peer.silence.deafUntil, peer.process.silence.deafUntil);
  }

  #deliverPacket(): void {
    const { peer } = this;
    const until = this.#stalledUntil;
    if (until > this.#sim.now) {
      this.hasStalled = true;
      if (until < Infinity) this.#sim.kernel.at(until, () => this.#deliverPacket());
      return;
    }
    this.#isSending = false;
    const isOver = this.#state === 'ending' || this.#state === 'closed';
    if (peer.#state === 'closed') return;
    if (peer.process.isOver || (isOver && this.#unsent.length === 0)) peer.close();
    else if (peer.#state === 'connecting') {
      peer.#state = 'open';
      peer.process.turn(() => peer.#observer.connected());
    } else this.#deliverBytes();
    if (isOver || this.#unsent.length > 0) this.sendPacket();
  }

  #deliverBytes(): void {
    const { peer } = this;
    const length = Math.min(this.#unsent.length, this.#link.packetBytes);
    const count = this.#random.bernoulli(1, 5) ? this.#random.uniform(1, length) : length;
    const bytes = this.#unsent.slice(0, count);
    this.#unsent = this.#unsent.subarray(count);
    peer.process.turn(() => peer.#observer.receiving(bytes, () => peer.handler?.received(bytes)));
  }
}
