/** The keys of a partition's members in sorted order, so that a page of `list` needs no scan. */
import { firstIndex } from '../../../../actors/kv/key-order.js';
import type { Address } from '../../../../actors/ports.js';
import { keyOf } from '../messaging/peers.js';

/** A leaf with more keys is split in half. */
const LEAF_MEMBERS_MAX = 256;

export class MemberOrder {
  /** Short sorted lists, none of which is empty. A change moves the keys of only one list. */
  readonly #leaves: string[][] = [];

  add(key: string): void {
    const { leafAt, leaf, end } = this.#find(key);
    if (leaf[end - 1] === key) return;
    if (leaf.length === 0) this.#leaves.push(leaf);
    leaf.splice(end, 0, key);
    if (leaf.length <= LEAF_MEMBERS_MAX) return;
    this.#leaves.splice(leafAt + 1, 0, leaf.splice(LEAF_MEMBERS_MAX / 2));
  }

  delete(key: string): void {
    const { leafAt, leaf, end } = this.#find(key);
    if (leaf[end - 1] !== key) return;
    leaf.splice(end - 1, 1);
    if (leaf.length === 0) this.#leaves.splice(leafAt, 1);
  }

  /** Yields the larger keys, or all keys. The order may change between two steps. */
  *after(key: string | undefined): Generator<string> {
    for (let last = key; ;) {
      const { leafAt, leaf, end } = this.#find(last);
      const keys = end < leaf.length ? leaf.slice(end) : this.#leaves[leafAt + 1]?.slice();
      if (keys === undefined) return;
      yield* keys;
      last = keys.at(-1);
    }
  }

  /** Returns the leaf for a key, and the number of that leaf's keys up to the key. */
  #find(key: string | undefined): { leafAt: number; leaf: string[]; end: number } {
    const isLarger = (other: string): boolean => key === undefined || other > key;
    const leafAt = Math.max(0, firstIndex(this.#leaves, (it) => isLarger(it[0] as string)) - 1);
    const leaf = this.#leaves[leafAt] ?? [];
    return { leafAt, leaf, end: firstIndex(leaf, isLarger) };
  }
}

/** Like `keyOf`, but faster for a key without escapes. */
export function memberKey(name: Address): string {
  return name.includes('%') ? keyOf(name) : name.slice(name.indexOf('#') + 1);
}
