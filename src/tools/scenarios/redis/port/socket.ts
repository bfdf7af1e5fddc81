/**
 * A simulated TCP connection between a client and the Redis front end. Bytes arrive in order unless
 * the connection breaks, but they are delayed and split anywhere, and a slow client causes
 * backpressure. To the front end it behaves like a Node.js socket.
 */
import type { Micros } from '../../../../../actors/ports.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { ClientSocket } from '../../../../services/redis/clients/client-socket.js';
import type { Simulation } from '../../../sim/simulation.js';
import type { SimThread } from '../../sim-thread.js';

export interface SocketOptions {
  /** The mean one-way latency. */
  readonly delayMicros: Micros;
  /** The maximum size of a chunk of request bytes. 0 disables splitting. */
  readonly pieceBytes: number;
  /** The mean delay before the client reads. With 0, it reads at once. */
  readonly readMicros: Micros;
  /** Each reply byte counts as this many, so that small replies fill the buffers. */
  readonly weight: number;
}

/** The client's end. */
export interface SocketListener {
  received(bytes: Uint8Array): void;
  /** The server has closed the connection. */
  ended(): void;
}

type Listener = (chunk: Uint8Array) => void;

const NOTHING: Uint8Array = new Uint8Array(0);
/** As in Node.js, `drain` is emitted after this many buffered bytes have been flushed. */
const HIGH_WATER_BYTES = 16 * 1024;

export class SimSocket implements ClientSocket {
  writableLength = 0;
  writableEnded = false;
  destroyed = false;
  /** Set if a fault broke the connection, so that missing replies are no violation. */
  isCut = false;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #thread: SimThread;
  readonly #options: SocketOptions;
  readonly #user: SocketListener;
  readonly #listeners = new Map<string, Listener>();
  readonly #toPort: OrderedChannel;
  readonly #toClient: OrderedChannel;
  /** The unread chunks. Undefined marks the end of the stream. */
  readonly #arrived: (Uint8Array | undefined)[] = [];
  #leaving: Uint8Array[] = [];
  #isPaused = false;
  #isLeaving = false;
  #isInputOver = false;
  #isDrainDue = false;
  #left = (): void => {};

  constructor(
    { sim, random, thread }: { sim: Simulation; random: Prng; thread: SimThread },
    options: SocketOptions,
    user: SocketListener,
  ) {
    this.#sim = sim;
    this.#random = random;
    this.#thread = thread;
    this.#options = options;
    this.#user = user;
    const { delayMicros } = options;
    this.#toPort = new OrderedChannel(sim, random, delayMicros, (piece) => {
      this.#arrived.push(piece);
      this.#read();
    });
    this.#toClient = new OrderedChannel(sim, random, delayMicros, (piece) => {
      if (piece === undefined) this.#user.ended();
      else this.#user.received(piece);
    });
  }

  // ---- the client's end

  send(bytes: Uint8Array): void {
    for (const piece of piecesOf(bytes, this.#options.pieceBytes, this.#random)) {
      this.#toPort.carry(piece);
    }
  }

  /** Half-closes the connection. The client can still read. */
  hangUp(): void {
    this.#toPort.carry(undefined);
  }

  /** Resets the connection. Bytes in flight are lost. */
  reset(): void {
    this.isCut = true;
    this.#toPort.clear();
    this.#toClient.clear();
    this.#sim.after(this.#random.below(2 * this.#options.delayMicros), () => {
      this.#thread.turn(() => {
        if (this.destroyed) return;
        if (this.#random.bernoulli(1, 2)) this.#emit('error');
        this.destroy();
      });
    });
  }

  /** Called when the server's process has crashed. */
  portDied(): void {
    this.isCut = true;
    if (this.destroyed) return;
    this.destroyed = true;
    this.#toClient.carry(undefined);
  }

  // ---- the server's end

  on(event: string, listener: (chunk: Uint8Array) => void): void {
    this.#listeners.set(event, listener);
  }

  write(bytes: Uint8Array): void {
    if (this.writableEnded) throw new Error('write after end');
    if (this.destroyed) return;
    this.#leaving.push(bytes);
    this.writableLength += this.#options.weight * bytes.byteLength;
    if (this.writableLength >= HIGH_WATER_BYTES) this.#isDrainDue = true;
    this.#leave();
  }

  end(left: () => void): void {
    this.writableEnded = true;
    this.#left = left;
    if (this.#leaving.length === 0) this.#allLeft();
  }

  pause(): void {
    this.#sim.sometimes('port: client not read');
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#sim.after(0, () => this.#read());
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#leaving = [];
    this.#toClient.carry(undefined);
    this.#sim.after(0, () => this.#thread.turn(() => this.#emit('close')));
  }

  #read(): void {
    while (!this.#isPaused && !this.destroyed && this.#arrived.length > 0) {
      const piece = this.#arrived.shift();
      this.#thread.turn(() => {
        if (piece !== undefined) this.#emit('data', piece);
        else {
          this.#isInputOver = true;
          this.#emit('end');
          this.#closeIfOver();
        }
      });
      if (this.#thread.isOver) return;
    }
  }

  #leave(): void {
    if (this.#isLeaving) return;
    const { readMicros } = this.#options;
    if (readMicros === 0) {
      for (const bytes of this.#leaving) this.#toClient.carry(bytes);
      this.#leaving = [];
      this.writableLength = 0;
      if (this.#isDrainDue) this.#sim.after(0, () => this.#thread.turn(() => this.#allLeft()));
      return;
    }
    this.#isLeaving = true;
    this.#sim.after(1 + this.#random.exponential(readMicros), () => {
      this.#isLeaving = false;
      if (this.destroyed) return;
      const count = 1 + this.#random.below(this.#leaving.length);
      for (const bytes of this.#leaving.splice(0, count)) {
        this.writableLength -= this.#options.weight * bytes.byteLength;
        this.#toClient.carry(bytes);
      }
      if (this.#leaving.length > 0) this.#leave();
      else this.#thread.turn(() => this.#allLeft());
    });
  }

  #allLeft(): void {
    if (this.destroyed || this.#leaving.length > 0) return;
    if (this.writableEnded) {
      this.#toClient.carry(undefined);
      this.#sim.after(0, () => this.#thread.turn(this.#left));
      this.#closeIfOver();
    } else if (this.#isDrainDue) {
      this.#isDrainDue = false;
      this.#sim.sometimes('port: replies drained');
      this.#emit('drain');
    }
  }

  /** A socket closes when both directions have ended. */
  #closeIfOver(): void {
    if (this.#isInputOver && this.writableEnded && this.#leaving.length === 0) this.destroy();
  }

  #emit(event: string, chunk = NOTHING): void {
    this.#listeners.get(event)?.(chunk);
  }
}

/** One direction of a connection, which delivers chunks in order. */
class OrderedChannel {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #delayMicros: Micros;
  readonly #arrive: (piece: Uint8Array | undefined) => void;
  #pieces: (Uint8Array | undefined)[] = [];
  #lastAt: Micros = 0;
  #isEnded = false;

  constructor(
    sim: Simulation,
    random: Prng,
    delayMicros: Micros,
    arrive: (piece: Uint8Array | undefined) => void,
  ) {
    this.#sim = sim;
    this.#random = random;
    this.#delayMicros = delayMicros;
    this.#arrive = arrive;
  }

  /** Sends a chunk. Undefined ends the stream. */
  carry(piece: Uint8Array | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = piece === undefined;
    this.#pieces.push(piece);
    const at = this.#sim.now + 1 + this.#random.exponential(this.#delayMicros);
    this.#lastAt = Math.max(this.#lastAt, at);
    const pieces = this.#pieces;
    this.#sim.kernel.at(this.#lastAt, () => {
      if (pieces === this.#pieces) this.#arrive(pieces.shift());
    });
  }

  /** Drops the chunks in flight, and all later ones. */
  clear(): void {
    this.#pieces = [];
    this.#isEnded = true;
  }
}

function* piecesOf(bytes: Uint8Array, pieceBytes: number, random: Prng): Generator<Uint8Array> {
  if (pieceBytes === 0) {
    yield bytes;
    return;
  }
  // Each chunk costs an event, so large requests use larger chunks.
  const most = Math.max(pieceBytes, Math.ceil(bytes.byteLength / 50));
  for (let at = 0; at < bytes.byteLength;) {
    const length = 1 + random.below(most);
    yield bytes.subarray(at, at + length);
    at += length;
  }
}
