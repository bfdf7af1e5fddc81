/**
 * `SCAN` across shards, one shard after another. The cursor encodes the shard and the position
 * within it: `shard cursor × number of shards + shard`.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Outcome } from '../../../../actors/rsm/requests.js';
import { DeferredReply } from '../clients/deferred-reply.js';
import { bulk, wordAt } from '../protocol/arguments.js';
import { encodePipeline, repliesIn } from '../store/pipeline.js';
import { decodeReply, heldReply, type Reply } from '../store/reply.js';
import { type Argv, encodeCommand } from '../store/request.js';
import { errorOf, type Store } from './store.js';

export interface ScanPlan {
  readonly argv: Argv;
  /** The shards to scan, in ascending order. */
  readonly shards: readonly number[];
  /** The total number of shards in the store. */
  readonly count: number;
  readonly database: number;
}

/** The number of shards that are queried in parallel when the first returns too few keys. */
const AHEAD_MAX = 32;
/** The default `COUNT`, as in Redis. */
const KEYS_WANTED = 10;

type Done = (reply: Reply) => void;

export function scanShards(store: Store, plan: ScanPlan): DeferredReply {
  const { argv, shards } = plan;
  const cursor = /^\d{1,15}$/.test(wordAt(argv, 1)) ? Number(wordAt(argv, 1)) : undefined;
  return new DeferredReply((done) => {
    // An invalid cursor goes to the first shard, which returns the error.
    if (cursor === undefined) scanOne(store, shards[0] ?? 0, plan, done);
    else new Scan(store, plan, cursor, done).next();
  });
}

class Scan {
  readonly #store: Store;
  readonly #plan: ScanPlan;
  readonly #done: Done;
  /** The shards from the cursor onwards. Those before `#at` are done. */
  readonly #left: readonly number[];
  readonly #wanted: number;
  readonly #names: Reply[] = [];
  #at = 0;
  /** The cursor within the first of these shards. */
  #inner: number;

  constructor(store: Store, plan: ScanPlan, cursor: number, done: Done) {
    const { argv, shards, count } = plan;
    const start = cursor % count;
    this.#store = store;
    this.#plan = plan;
    this.#done = done;
    this.#left = shards.filter((shard) => shard >= start);
    this.#wanted = keysWanted(argv);
    this.#inner = this.#left[0] === start ? Math.floor(cursor / count) : 0;
  }

  /** Queries the next shards: one at first, then a batch in parallel. */
  next(): void {
    const at = this.#at;
    if (at >= this.#left.length || at >= AHEAD_MAX) {
      this.#end(0, this.#left[at]);
      return;
    }
    const batch = this.#left.slice(at, at === 0 ? 1 : at + AHEAD_MAX);
    const replies: Reply[] = [];
    let missing = batch.length;
    for (const [place, shard] of batch.entries()) {
      const from = place === 0 ? this.#inner : 0;
      const [name, , ...options] = this.#plan.argv as [Uint8Array, ...Uint8Array[]];
      const page = [name, bulk(String(from)), ...options];
      const { database } = this.#plan;
      scanOne(this.#store, shard, { argv: page, database }, (reply) => {
        replies[place] = reply;
        missing--;
        if (missing === 0) this.#answered(batch, replies);
      });
    }
  }

  #answered(batch: readonly number[], replies: readonly Reply[]): void {
    this.#inner = 0;
    for (const [place, reply] of replies.entries()) {
      if (!Array.isArray(reply)) {
        this.#done(reply);
        return;
      }
      const [next, found] = reply as unknown as readonly [Uint8Array, readonly Reply[]];
      this.#names.push(...found);
      const innerNext = Number(stringOf(next));
      if (innerNext !== 0) {
        this.#end(innerNext, batch[place]);
        return;
      }
      this.#at++;
      if (this.#names.length >= this.#wanted) {
        this.#end(0, this.#left[this.#at]);
        return;
      }
    }
    this.next();
  }

  #end(inner: number, shard: number | undefined): void {
    this.#done([bulk(cursorText(inner, shard, this.#plan.count)), this.#names]);
  }
}

/** Encodes a cursor. `shard` is undefined when the scan is complete. */
function cursorText(inner: number, shard: number | undefined, count: number): string {
  return shard === undefined ? '0' : String(inner * count + shard);
}

function keysWanted(argv: Argv): number {
  const at = argv.findIndex(
    (_, index) => index > 1 && wordAt(argv, index).toLowerCase() === 'count',
  );
  const wanted = at < 0 ? KEYS_WANTED : Number(wordAt(argv, at + 1));
  return Number.isNaN(wanted) ? KEYS_WANTED : wanted;
}

function scanOne(
  store: Store,
  shard: number,
  { argv, database }: Pick<ScanPlan, 'argv' | 'database'>,
  done: Done,
): void {
  const answered = (outcome: Outcome): void => {
    if (outcome.ok) done(heldReply(decodeReply(repliesIn(outcome.result)[0] as Uint8Array)));
    else done({ error: errorOf(store, 'read', outcome) });
  };
  const query = encodePipeline([encodeCommand(argv, 0, database)]);
  store.client.ask('read', query, answered, shard, store.timeout);
}
