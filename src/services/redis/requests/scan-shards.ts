/**
 * `SCAN` across shards, one shard after another. The cursor encodes the shard and the position
 * within it: `shard cursor × number of shards + shard`.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { limit } from '../../../../machines/limits.js';
import { DeferredReply } from '../clients/deferred-reply.js';
import { bulk, wordAt } from '../protocol/arguments.js';
import { heldReply, type Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';
import { sendSingle } from './send-single.js';
import type { Store } from './store.js';

export interface ScanPlan {
  readonly argv: Argv;
  /** The shards to scan, in ascending order. */
  readonly shards: readonly number[];
  /** The total number of shards in the store. */
  readonly count: number;
  readonly database: number;
}

/** The number of shards that are queried in parallel when the first returns too few keys. */
const AHEAD_MAX = limit('redis.scanAheadShards', 32, [1, 2]);
/** The default `COUNT`, as in Redis. */
const KEYS_WANTED = 10;

export function scanShards(store: Store, plan: ScanPlan): DeferredReply {
  return new DeferredReply((done) => scan(store, plan, done));
}

function scan(store: Store, plan: ScanPlan, done: (reply: Reply) => void): void {
  const { argv, shards, count, database } = plan;
  const query = (shard: number, words: Argv, then: typeof done): void => {
    const request = { argv: words, random: 0, database };
    sendSingle(store, { shard }, 'read', request, (reply = null) => then(heldReply(reply)));
  };
  if (!/^\d{1,15}$/.test(wordAt(argv, 1))) {
    // An invalid cursor goes to the first shard, which returns the error.
    query(shards[0] ?? 0, argv, done);
    return;
  }
  const cursor = Number(wordAt(argv, 1));
  const remaining = shards.filter((shard) => shard >= cursor % count);
  const wanted = keysWanted(argv);
  const names: Reply[] = [];

  /** The reply whose cursor points into the first remaining shard, or is 0 if there is none. */
  const page = (shardCursor: number): Reply => {
    const [shard] = remaining;
    return [bulk(String(shard === undefined ? 0 : shardCursor * count + shard)), names];
  };

  /** Collects the keys of the next shards. Returns undefined if the page needs more keys. */
  const collect = (replies: readonly Reply[]): Reply | undefined => {
    for (const reply of replies) {
      if (!Array.isArray(reply)) return reply;
      const [next, found] = reply as unknown as readonly [Uint8Array, readonly Reply[]];
      names.push(...found);
      const shardCursor = Number(stringOf(next));
      if (shardCursor === 0) remaining.shift();
      if (shardCursor !== 0 || names.length >= wanted) return page(shardCursor);
    }
    return undefined;
  };

  /** Queries the next `size` shards in parallel. */
  const queryNext = (size: number, onTooFewKeys: () => void): void => {
    const batch = remaining.slice(0, size);
    const replies: Reply[] = [];
    let missing = batch.length;
    if (missing === 0) onTooFewKeys();
    for (const [at, shard] of batch.entries()) {
      const shardCursor = shard === cursor % count ? Math.floor(cursor / count) : 0;
      query(shard, argv.with(1, bulk(String(shardCursor))), (reply) => {
        replies[at] = reply;
        if (--missing !== 0) return;
        const result = collect(replies);
        if (result === undefined) onTooFewKeys();
        else done(result);
      });
    }
  };

  queryNext(1, () => queryNext(AHEAD_MAX(), () => done(page(0))));
}

function keysWanted(argv: Argv): number {
  const at = argv.findIndex(
    (_, index) => index > 1 && wordAt(argv, index).toLowerCase() === 'count',
  );
  const wanted = at < 0 ? KEYS_WANTED : Number(wordAt(argv, at + 1));
  return Number.isNaN(wanted) ? KEYS_WANTED : wanted;
}
