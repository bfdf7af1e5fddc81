/** The members of a partition, sorted by key, so that a page of `list` needs no scan. */
import { firstIndex } from '../../../../actors/kv/key-order.js';
import type { Address } from '../../../../actors/ports.js';
import { keyOf } from '../messaging/peers.js';

/** A leaf with more members is split in half. */
const LEAF_MEMBERS_MAX = 256;

export class MemberOrder<Member extends { readonly name: Address }> {
  /** Short sorted lists, none of which is empty. A change moves the members of only one list. */
  readonly #leaves: Member[][] = [];

  constructor(members: Iterable<Member>) {
    for (const member of members) this.add(member);
  }

  add(member: Member): void {
    const { leafAt, leaf, end } = this.#find(memberKey(member));
    if (leaf.length === 0) this.#leaves.push(leaf);
    leaf.splice(end, 0, member);
    if (leaf.length <= LEAF_MEMBERS_MAX) return;
    this.#leaves.splice(leafAt + 1, 0, leaf.splice(LEAF_MEMBERS_MAX / 2));
  }

  /** The member must have been added. */
  delete(member: Member): void {
    const { leafAt, leaf, end } = this.#find(memberKey(member));
    leaf.splice(end - 1, 1);
    if (leaf.length === 0) this.#leaves.splice(leafAt, 1);
  }

  /** Yields the members with a larger key, or all members. The caller must not change them. */
  *after(key: string | undefined): Generator<Member> {
    const { leafAt, leaf, end } = this.#find(key);
    yield* leaf.slice(end);
    for (const later of this.#leaves.slice(leafAt + 1)) yield* later;
  }

  /** Returns the leaf for a key, and the number of that leaf's members up to the key. */
  #find(key: string | undefined): { leafAt: number; leaf: Member[]; end: number } {
    const isLarger = (member: Member): boolean => key === undefined || memberKey(member) > key;
    const leafAt = Math.max(0, firstIndex(this.#leaves, (it) => isLarger(it[0] as Member)) - 1);
    const leaf = this.#leaves[leafAt] ?? [];
    return { leafAt, leaf, end: firstIndex(leaf, isLarger) };
  }
}

/** Like `keyOf`, but faster for a key without escapes. */
export function memberKey({ name }: { readonly name: Address }): string {
  return name.includes('%') ? keyOf(name) : name.slice(name.indexOf('#') + 1);
}
