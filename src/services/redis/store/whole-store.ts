/**
 * Presents the databases of all shards as one, for a group that owns them all (see
 * `RedisMachine`). Each key is still stored in its own shard, so shards can move independently.
 * Each shard also has its own clock. A command runs on the clock of the shard that received it, and
 * this module converts every time that passes between the command and another shard.
 */

import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import { commandOf, SESSION_WORDS } from './commands.js';
import type { Databases, SessionSplit, ShardAccess, Space } from './databases.js';
import { type Item, NEVER } from './keyspace/item.js';
import type { Argv } from './request.js';
import { isOfAllKeys, splitOverAll, splitOverKeys } from './splitting.js';

/** One database across all shards. */
class WholeSpace implements Space {
  readonly #shards: readonly ShardAccess[];
  readonly #index: number;

  constructor(shards: readonly ShardAccess[], index: number) {
    this.#shards = shards;
    this.#index = index;
  }

  get size(): number {
    return this.#sum(({ size }) => size);
  }

  get expiringCount(): number {
    return this.#sum(({ expiringCount }) => expiringCount);
  }

  overdueCount(nowMs: number): number {
    return this.#sum((space, aheadMs) => space.overdueCount(nowMs + aheadMs));
  }

  get(key: Uint8Array): Item | undefined {
    return this.#of(key).get(key);
  }

  put(key: Uint8Array, value: Uint8Array, expiresMs: number, before?: Item): Item {
    const { databases, aheadMs } = this.#shardOf(key);
    return databases.at(this.#index).put(key, value, expiresMs + aheadMs, before);
  }

  overwrite(key: Uint8Array, offset: number, bytes: Uint8Array): Item {
    return this.#of(key).overwrite(key, offset, bytes);
  }

  watchVersion(key: Uint8Array, nowMs: number): number {
    return this.#of(key).watchVersion(key, nowMs + this.#shardOf(key).aheadMs);
  }

  versionOf(item: Item): number {
    return this.#of(item.key).versionOf(item);
  }

  expiryOf(item: Item): number {
    return item.isTimed ? item.expiresMs - this.#shardOf(item.key).aheadMs : NEVER;
  }

  expire(item: Item, expiresMs: number): void {
    this.#of(item.key).expire(item, expiresMs + this.#shardOf(item.key).aheadMs);
  }

  remove(item: Item): void {
    this.#of(item.key).remove(item);
  }

  removeExpired(item: Item): void {
    this.#of(item.key).removeExpired(item);
  }

  flush(): void {
    for (const { databases } of this.#shards) databases.at(this.#index).flush();
  }

  *items(): Generator<Item> {
    for (const { databases } of this.#shards) yield* databases.at(this.#index).items();
  }

  /** Starts in a shard chosen in proportion to its size, so keys are about equally likely. */
  *itemsFrom(random: number): Generator<Item> {
    const count = this.#shards.length;
    let left = random % Math.max(1, this.size);
    let first = 0;
    for (; first < count - 1; first++) {
      const { size } = this.#in(first);
      if (left < size) break;
      left -= size;
    }
    for (let at = first; at < first + count; at++) {
      yield* this.#in(at % count).itemsFrom(random);
    }
  }

  /** Scans one shard after another. The cursor encodes the shard and the position within it. */
  *scan(cursor: number): Generator<Item> {
    const count = this.#shards.length;
    const first = cursor % count;
    for (let shard = first; shard < count; shard++) {
      yield* this.#in(shard).scan(shard === first ? Math.floor(cursor / count) : 0);
    }
  }

  cursorAt({ creationNumber, key }: Item): number {
    const count = this.#shards.length;
    return creationNumber * count + shardOf(slotOf(key), count);
  }

  #shardOf(key: Uint8Array): ShardAccess {
    return this.#shards[shardOf(slotOf(key), this.#shards.length)] as ShardAccess;
  }

  #of(key: Uint8Array): Space {
    return this.#shardOf(key).databases.at(this.#index);
  }

  #in(shard: number): Space {
    return (this.#shards[shard] as ShardAccess).databases.at(this.#index);
  }

  #sum(of: (space: Space, aheadMs: number) => number): number {
    let sum = 0;
    for (const { databases, aheadMs } of this.#shards)
      sum += of(databases.at(this.#index), aheadMs);
    return sum;
  }
}

export class WholeStore implements Databases {
  readonly isWhole = true;
  readonly shards: readonly ShardAccess[];
  /** Cached by database index. */
  readonly #spaces: Space[] = [];

  constructor(shards: readonly ShardAccess[]) {
    this.shards = shards;
  }

  at(index: number): Space {
    this.#spaces[index] ??= new WholeSpace(this.shards, index);
    return this.#spaces[index];
  }

  get shardCount(): number {
    return this.shards.length;
  }

  get size(): number {
    return this.shards.reduce((sum, { databases }) => sum + databases.size, 0);
  }

  sizeMeter(keys: Argv): () => number {
    const all = keys.map((key) => this.shards[this.#shardOf(key)] as ShardAccess);
    const shards = all.length > 1 ? [...new Set(all)] : all;
    return () => shards.reduce((sum, { databases }) => sum + databases.sizeBytes, 0);
  }

  flush(): void {
    for (const { databases } of this.shards) databases.flush();
  }

  swap(a: number, b: number, nowMs: number): void {
    for (const { databases, aheadMs } of this.shards) databases.swap(a, b, nowMs + aheadMs);
  }

  *libraries(): Iterable<Space> {
    for (const { databases } of this.shards) yield* databases.libraries();
  }

  shardsOf(keys: Argv): readonly ShardAccess[] {
    const shards = new Set(keys.length === 0 ? [0] : keys.map(this.#shardOf));
    return [...shards].map((shard) => this.shards[shard] as ShardAccess);
  }

  /**
   * Splits a session command by shard, exactly as the Redis server does when there are several
   * groups. Shards may move between a command and its retry, so the command and the retry must be
   * split into the same parts for deduplication.
   */
  split(argv: Argv): SessionSplit | undefined {
    const spec = commandOf(argv.slice(SESSION_WORDS));
    const split =
      spec !== undefined && isOfAllKeys(spec)
        ? splitOverAll(spec, argv, [...this.shards.keys()])
        : splitOverKeys(argv, this.#shardOf);
    if (split === undefined) return undefined;
    const parts = split.parts.map((part) => {
      return { ...(this.shards[part.shard] as ShardAccess), argv: part.argv };
    });
    return { parts, join: split.join };
  }

  readonly #shardOf = (key: Uint8Array): number => shardOf(slotOf(key), this.shards.length);
}
