/**
 * Connects the Redis server to the store. It limits the bytes in flight (backpressure), and turns
 * failures into error replies that say whether the command may have taken effect. Routing and
 * retries are in `actors/client/client.ts`.
 */

import type { Client } from '../../../actors/client/client.js';
import type { Micros } from '../../../actors/ports.js';
import type { Outcome } from '../../../actors/rsm/requests.js';
import { timeWithDisk } from '../../rsm/disk-time.js';
import { type EventLoop, THREAD_LOOP } from '../../support/event-loop.js';
import { STORE_BYTES_MAX } from '../protocol/limits.js';
import { CrossShardHint } from './cross-shard-hint.js';

export type AskKind = 'read' | 'write';

/** The outcome of a pipeline: its encoded replies, or one error for all of its requests. */
export type Answer = { readonly result: Uint8Array } | { readonly error: string };

/** The subset of the sharded client that `StoreLink` uses. */
export type AskedShards = Pick<Client, 'ask' | 'giveUp'>;

export interface StoreLinkOptions {
  readonly shards: AskedShards;
  readonly requestMs: number;
  /** The limit on the size of all requests in flight. Beyond it, connections wait. */
  readonly bytesMax?: number;
  /** Defaults to this thread's event loop. */
  readonly loop?: EventLoop;
  /** Allows atomic cross-shard requests. False in cluster mode. Default: true. */
  readonly isWhole?: boolean;
}

/** The approximate overhead of one request. */
const ASK_BYTES = 512;

export class StoreLink {
  readonly #options: StoreLinkOptions;
  readonly #loop: EventLoop;
  readonly #bytesMax: number;
  readonly #tries = new CrossShardHint();
  #openCount = 0;
  #openBytes = 0;
  /** The callbacks of the connections that wait for capacity, in FIFO order. */
  #waiting: (() => void)[] = [];
  #isWaking = false;
  #isAdmitting = false;
  /** The request timeout. It is shared by reference, so changes apply to requests in flight. */
  readonly #limit: { micros: Micros };

  constructor(options: StoreLinkOptions) {
    this.#options = options;
    this.#loop = options.loop ?? THREAD_LOOP;
    this.#bytesMax = options.bytesMax ?? STORE_BYTES_MAX;
    this.#limit = { micros: 1000 * options.requestMs };
  }

  get openCount(): number {
    return this.#openCount;
  }

  /** The total size of the requests in flight. */
  get openBytes(): number {
    return this.#openBytes;
  }

  /** False if the limit is reached or other connections are waiting. Use `whenRoom` then. */
  get hasRoom(): boolean {
    return !this.isFull && (this.#waiting.length === 0 || this.#isAdmitting);
  }

  protected get isFull(): boolean {
    return this.#openBytes >= this.#bytesMax;
  }

  /** Adjusts the request timeout to the sync latency of the slowest disk. */
  setSyncLatency(syncMicros: Micros): void {
    this.#limit.micros = 1000 * timeWithDisk(this.#options.requestMs, syncMicros);
  }

  whenRoom(go: () => void): void {
    this.#waiting.push(go);
  }

  /** See `CrossShardHint`. */
  mayTryCrossShard(isNeeded: boolean): boolean {
    const { isWhole = true } = this.#options;
    return isWhole && this.#tries.mayTry(isNeeded, this.#loop.elapsedMs());
  }

  recordCrossShardResult(isRefused: boolean): void {
    this.#tries.learn(isRefused, this.#loop.elapsedMs());
  }

  /** Sends a pipeline to a shard and calls `done` exactly once. Returns a cancel function. */
  ask(shard: number, kind: AskKind, bytes: Uint8Array, done: (answer: Answer) => void): () => void {
    const { shards } = this.#options;
    const sizeBytes = ASK_BYTES + bytes.length;
    this.#openCount++;
    this.#openBytes += sizeBytes;
    const ended = (outcome: Outcome): void => {
      this.#makeRoom(sizeBytes);
      done(outcome.ok ? outcome : { error: errorOf(kind, outcome, this.#limit.micros / 1000) });
    };
    const request = shards.ask(kind === 'read' ? 'read' : 'once', bytes, ended, shard, this.#limit);
    return () => shards.giveUp(request);
  }

  #makeRoom(sizeBytes: number): void {
    this.#openCount--;
    this.#openBytes -= sizeBytes;
    if (this.#waiting.length === 0 || this.#isWaking || this.isFull) return;
    this.#isWaking = true;
    this.#loop.soon(() => this.#admit());
  }

  /** Resumes the waiting connections in FIFO order, ahead of those that were just answered. */
  #admit(): void {
    this.#isWaking = false;
    this.#isAdmitting = true;
    while (!this.isFull) {
      const go = this.#waiting.shift();
      if (go === undefined) break;
      go();
    }
    this.#isAdmitting = false;
  }
}

type Failure = Extract<Outcome, { ok: false }>;

const WHY: Partial<Readonly<Record<Failure['error'], string>>> = {
  closed: 'The server is shutting down',
  expired: 'The session of this server in the store expired because it was idle for too long',
};

/**
 * Returns `TRYAGAIN` only if a retry is safe. Popular clients retry automatically after `TRYAGAIN`,
 * `CLUSTERDOWN`, `LOADING`, `READONLY`, `MASTERDOWN`, `NOREPLICAS` and `BUSY`, so a command that
 * may have taken effect must never fail with one of these prefixes.
 */
function errorOf(kind: AskKind, { error, isUnknown }: Failure, limitMs: number): string {
  if (error === 'tooLarge') return 'ERR the pipelined commands are too large; send fewer at a time';
  const why = WHY[error] ?? `No leader answered within ${limitMs} ms`;
  if (kind === 'read') return `TRYAGAIN ${why}; the command only reads`;
  if (!isUnknown) return `TRYAGAIN ${why}; the command has had no effect`;
  return `ERR ${why}; the outcome is unknown: it may have taken effect, or may still`;
}
