/**
 * The store as the connections of the port see it: is there room for what they ask, and in which
 * words are they told that it has failed, and whether it may have taken effect. The way of a
 * request is the client's (`actors/shards/sharded-client.ts`).
 */
import type { Micros } from '../../actors/ports.js';
import type { Outcome } from '../../actors/rsm/requests.js';
import { type EventLoop, THREAD_LOOP } from '../event-loop.js';
import { timeWithDisk } from '../rsm/disk-time.js';
import type { ShardEndpoint } from '../shards/shard-endpoint.js';
import { STORE_BYTES_MAX } from './limits.js';
import { WholeTries } from './whole-tries.js';

export type AskKind = 'read' | 'write';

/** What became of a run of requests: one reply for each, as bytes, or one error for all of them. */
export type Answer = { readonly result: Uint8Array } | { readonly error: string };

/** What it uses of the client of the shards. */
export type AskedShards = Pick<ShardEndpoint, 'request' | 'giveUp' | 'close'>;

export interface StoreLinkOptions {
  readonly shards: AskedShards;
  readonly requestMs: number;
  /** What requests on their way may take; beyond that connections wait. */
  readonly bytesMax?: number;
  /** Default: this thread's. */
  readonly loop?: EventLoop;
  /** Whether commands may be on several shards at once: not on ports of a cluster; default true. */
  readonly isWhole?: boolean;
}

/** What the head of each ask takes. */
const ASK_BYTES = 512;

export class StoreLink {
  readonly #options: StoreLinkOptions;
  readonly #loop: EventLoop;
  readonly #bytesMax: number;
  readonly #tries = new WholeTries();
  #openCount = 0;
  #openBytes = 0;
  /** Who waits for room, in their order. */
  #waiting: (() => void)[] = [];
  #isWaking = false;
  #isAdmitting = false;
  /** What a request has now, also one that is under way. */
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

  /** What those under way take. */
  get openBytes(): number {
    return this.#openBytes;
  }

  /** False: too much is on its way, or others wait for room: `whenRoom` calls in turn. */
  get hasRoom(): boolean {
    return !this.isFull && (this.#waiting.length === 0 || this.#isAdmitting);
  }

  protected get isFull(): boolean {
    return this.#openBytes >= this.#bytesMax;
  }

  /** What a sync takes where it takes longest: requests have the time that disks need. */
  hearOfDisks(syncMicros: Micros): void {
    this.#limit.micros = 1000 * timeWithDisk(this.#options.requestMs, syncMicros);
  }

  whenRoom(go: () => void): void {
    this.#waiting.push(go);
  }

  /** See `WholeTries`. */
  mayAskWhole(isNeeded: boolean): boolean {
    const { isWhole = true } = this.#options;
    return isWhole && this.#tries.mayTry(isNeeded, this.#loop.elapsedMs());
  }

  heardOfWhole(isRefused: boolean): void {
    this.#tries.learn(isRefused, this.#loop.elapsedMs());
  }

  /** `done` is called once. Returns how to wait no longer. */
  ask(shard: number, kind: AskKind, bytes: Uint8Array, done: (answer: Answer) => void): () => void {
    const { shards } = this.#options;
    const sizeBytes = ASK_BYTES + bytes.length;
    this.#openCount++;
    this.#openBytes += sizeBytes;
    const ended = (outcome: Outcome): void => {
      this.#makeRoom(sizeBytes);
      done(outcome.ok ? outcome : { error: errorOf(kind, outcome, this.#limit.micros / 1000) });
    };
    const request = shards.request(
      shard,
      kind === 'read' ? 'read' : 'once',
      bytes,
      ended,
      this.#limit,
    );
    return () => shards.giveUp(request);
  }

  close(): void {
    this.#options.shards.close();
  }

  #makeRoom(sizeBytes: number): void {
    this.#openCount--;
    this.#openBytes -= sizeBytes;
    if (this.#waiting.length === 0 || this.#isWaking || this.isFull) return;
    this.#isWaking = true;
    this.#loop.soon(() => this.#admit());
  }

  /** Who has waited longest comes first, and before those who have just been answered. */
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
  expired: 'The store has forgotten what this port had asked, because it was silent for too long',
};

/**
 * What had no effect may be tried again; of what may have had one the client must think. After
 * `TRYAGAIN`, `CLUSTERDOWN`, `LOADING`, `READONLY`, `MASTERDOWN`, `NOREPLICAS` and `BUSY` popular
 * clients send a command again by themselves: none of them may be said of such a one.
 */
function errorOf(kind: AskKind, { error, isUnknown }: Failure, limitMs: number): string {
  if (error === 'tooLarge') return 'ERR the commands have too many bytes together';
  const why = WHY[error] ?? `No leader answered within ${limitMs} ms`;
  if (kind === 'read') return `TRYAGAIN ${why}; the command only reads`;
  if (!isUnknown) return `TRYAGAIN ${why}; the command has had no effect`;
  return `ERR ${why}; the outcome is unknown: it may have taken effect, or may still`;
}
