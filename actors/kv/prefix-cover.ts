/**
 * A bounded set of prefixes that covers every key that was added, with the highest revision under
 * each prefix. When the set is full, the most similar prefixes merge. The cover can therefore
 * include keys that were never added, but it never misses one.
 */
import { limit } from '../../machines/limits.js';
import { bytesOf, stringOf } from '../codec/byte-strings.js';
import { floorIndex, isWatched } from './key-order.js';

export const PREFIXES_MAX = limit('kv.coverPrefixes', 128, [1, 4]);
/** A longer key is covered by its start. */
export const PREFIX_BYTES_MAX = limit('kv.coverPrefixBytes', 128, [1, 8]);

export class PrefixCover {
  /** Sorted. No prefix starts with another. */
  readonly prefixes: string[];
  readonly revisions: number[];

  constructor(prefixes: readonly string[] = [], revisions: readonly number[] = []) {
    this.prefixes = [...prefixes];
    this.revisions = [...revisions];
  }

  /** `revision` must be at least as high as all earlier ones. */
  add(key: string, revision = 0): void {
    const { prefixes } = this;
    const at = floorIndex(prefixes, key);
    if (at >= 0 && key.startsWith(prefixes[at] as string)) {
      this.revisions[at] = revision;
      return;
    }
    // A slice would keep the whole key in memory.
    this.#insert(at + 1, stringOf(bytesOf(key.slice(0, PREFIX_BYTES_MAX()))), revision);
    if (prefixes.length > PREFIXES_MAX()) this.#mergeClosest();
  }

  /** Whether a key that a watcher of `prefix` sees may have been added after `revision`. */
  mayHaveChanged(prefix: string, revision: number): boolean {
    return this.prefixes.some((it, at) => {
      const isNewer = (this.revisions[at] as number) > revision;
      return isNewer && (isWatched(it, prefix) || prefix.startsWith(it));
    });
  }

  /** Inserts a prefix, which replaces the longer ones that follow it. */
  #insert(at: number, prefix: string, revision: number): void {
    let end = at;
    while (this.prefixes[end]?.startsWith(prefix)) end++;
    this.prefixes.splice(at, end - at, prefix);
    this.revisions.splice(at, end - at, Math.max(revision, ...this.revisions.slice(at, end)));
  }

  #mergeClosest(): void {
    let best = { at: 0, shared: '' };
    for (let at = 0; at + 1 < this.prefixes.length; at++) {
      const prefix = this.prefixes[at] as string;
      const next = this.prefixes[at + 1] as string;
      let length = 0;
      while (prefix.charCodeAt(length) === next.charCodeAt(length)) length++;
      if (length > best.shared.length) best = { at, shared: prefix.slice(0, length) };
    }
    this.#insert(best.at, best.shared, 0);
  }
}
