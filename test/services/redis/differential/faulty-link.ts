/**
 * A proxy that repeatedly injects typical front-end bugs between a client and a correct server, to
 * show that the tests would detect them.
 */
import { Duplex } from 'node:stream';
import type { SocketServer } from './deep-pipelines.js';
import { FrameReader } from './resp2.js';

export const FAULTS = [
  /** A piece of what was sent is taken before the one that came before it. */
  'overtaking',
  'lost reply',
  'repeated reply',
  /** Two replies change places. */
  'swapped replies',
] as const;

export type Fault = (typeof FAULTS)[number];

/** One in so many is hit. */
const PERIOD = 20;

export function faulty(server: SocketServer, fault: Fault): SocketServer {
  return { open: async () => new FaultyLink(await server.open(), fault) };
}

class FaultyLink extends Duplex {
  readonly #inner: Duplex;
  readonly #fault: Fault;
  readonly #replies = new FrameReader();
  #sentCount = 0;
  #replyCount = 0;
  #heldRequest: Buffer | undefined;
  #heldReply: Buffer | undefined;

  constructor(inner: Duplex, fault: Fault) {
    super();
    this.#inner = inner;
    this.#fault = fault;
    inner.on('data', (chunk: Buffer) => this.#answer(chunk));
    inner.on('end', () => this.push(null));
  }

  override _read(): void {}

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    const held = this.#heldRequest;
    const isHit = this.#fault === 'overtaking' && ++this.#sentCount % PERIOD === 0;
    this.#heldRequest = isHit ? chunk : undefined;
    if (!isHit) this.#inner.write(chunk);
    if (held !== undefined) this.#inner.write(held);
    done();
  }

  #answer(chunk: Buffer): void {
    this.#replies.push(chunk);
    for (let frame = this.#replies.next(); frame !== undefined; frame = this.#replies.next()) {
      const isHit = this.#fault !== 'overtaking' && ++this.#replyCount % PERIOD === 0;
      if (isHit && this.#fault === 'swapped replies') {
        this.#heldReply = frame.raw;
        continue;
      }
      if (!isHit || this.#fault !== 'lost reply') this.push(frame.raw);
      if (isHit && this.#fault === 'repeated reply') this.push(frame.raw);
      if (this.#heldReply !== undefined) this.push(this.#heldReply);
      this.#heldReply = undefined;
    }
  }
}
