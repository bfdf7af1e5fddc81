/**
 * The Redis server's access to the store, which all connections share, and the error replies for
 * failed requests. Routing and retries are in `actors/client/client.ts`.
 */
import type { Client } from '../../../../actors/client/client.js';
import type { Micros } from '../../../../actors/ports.js';
import type { Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import { type EventLoop, THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import { STORE_BYTES_MAX } from '../protocol/limits.js';
import { Backpressure } from './backpressure.js';
import { CrossShardHint } from './cross-shard-hint.js';

export type StoreClient = Pick<Client, 'ask' | 'giveUp' | 'pending'>;

export interface Store {
  readonly client: StoreClient;
  /** The timeout of every request. It is shared, so a change applies to requests in flight. */
  readonly timeout: { micros: Micros };
  readonly backpressure: Backpressure;
  readonly crossShard: CrossShardHint;
}

export interface StoreOptions {
  readonly requestMs: number;
  /** The limit on the size of all requests in flight. Beyond it, connections wait. */
  readonly bytesMax?: number;
  /** Defaults to this thread's event loop. */
  readonly loop?: EventLoop;
  /** Allows atomic cross-shard requests. False in cluster mode. Default: true. */
  readonly isWhole?: boolean;
}

export function createStore(client: StoreClient, options: StoreOptions): Store {
  const { requestMs, bytesMax = STORE_BYTES_MAX(), loop = THREAD_LOOP, isWhole = true } = options;
  return {
    client,
    timeout: { micros: 1000 * requestMs },
    backpressure: new Backpressure(client.pending, bytesMax, loop),
    crossShard: new CrossShardHint(isWhole, loop),
  };
}

/** Sends a query to a shard. Resolves with a copy of its result, or undefined if it failed. */
export function queryShard(
  store: Store,
  shard: number,
  bytes: Uint8Array,
): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    const done = (outcome: Outcome): void =>
      resolve(outcome.ok ? outcome.result.slice() : undefined);
    store.client.ask('read', bytes, done, shard, store.timeout);
  });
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
export function errorOf(
  { timeout }: Store,
  kind: RequestKind,
  { error, isUnknown }: Failure,
): string {
  if (error === 'tooLarge') return 'ERR the pipelined commands are too large; send fewer at a time';
  if (error === 'replyTooLarge') {
    const effect = kind === 'read' ? '' : '; the command has taken effect';
    return `ERR the reply exceeds the 64 MiB that can pass between servers; ask for less${effect}`;
  }
  const why = WHY[error] ?? `No leader answered within ${timeout.micros / 1000} ms`;
  if (kind === 'read') return `TRYAGAIN ${why}; the command only reads`;
  if (!isUnknown) return `TRYAGAIN ${why}; the command has had no effect`;
  return `ERR ${why}; the outcome is unknown: it may have taken effect, or may still`;
}
