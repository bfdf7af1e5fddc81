/**
 * An independent model of what a disk's log must contain: every record that was synced and not
 * truncated. After a restart the log must return exactly those records. A batch whose sync was
 * still in flight must be either complete or absent.
 */
import type { Kernel } from './kernel.js';

export interface SyncedCopy {
  readonly durable: readonly Uint8Array[];
  readonly firstSequence: number;
  readonly forgotten: number;
  readonly ghosts: readonly Uint8Array[];
}

export const NOTHING_SYNCED: SyncedCopy = {
  durable: [],
  firstSequence: 1,
  forgotten: 1,
  ghosts: [],
};

export class SyncedRecords {
  /** The records whose sync a crash has interrupted. The log may have all of them or none. */
  uncertain: readonly Uint8Array[] = [];
  /** The log may have split the uncertain records into batches, so any prefix can survive. */
  isSplit = false;
  readonly #name: string;
  readonly #kernel: Kernel;
  #durable: Uint8Array[] = [];
  #firstSequence = 1;
  /** Records below this sequence number may be missing, because a truncation was attempted. */
  #forgotten = 1;
  /** Records dropped by a truncation that failed partway. A power failure may restore them. */
  #ghosts: Uint8Array[] = [];
  readonly #watchers: ((record: Uint8Array) => void)[] = [];

  constructor(name: string, kernel: Kernel) {
    this.#name = name;
    this.#kernel = kernel;
  }

  /** The durable records, oldest first. */
  get durable(): readonly Uint8Array[] {
    return this.#durable;
  }

  /** The sequence number of the next record to be written. */
  get nextSequence(): number {
    return this.#firstSequence + this.#durable.length + this.uncertain.length;
  }

  watch(watcher: (record: Uint8Array) => void): void {
    this.#watchers.push(watcher);
  }

  /** Marks a record as durable. */
  keep(record: Uint8Array): void {
    this.#durable.push(record);
    for (const watcher of this.#watchers) watcher(record);
  }

  /** Called before the log tries to drop the records below `sequence`. */
  forget(sequence: number): void {
    this.#forgotten = Math.max(this.#forgotten, sequence);
  }

  /** Called after a successful truncation. The log now starts at `first`. */
  truncated(first: number): void {
    if (first <= this.#firstSequence) return;
    this.#dropBefore(first);
    this.#ghosts = [];
  }

  /** Checks the recovered records against the model, and learns whether the last batch survived. */
  recovered(first: number, found: readonly Uint8Array[]): void {
    if (first <= this.#forgotten) this.#dropBefore(first);
    this.#restoreDropped(first);
    const all = [...this.#durable, ...this.uncertain];
    const isKept = found.length > this.#durable.length;
    const kept = this.isSplit ? all.slice(0, found.length) : all;
    if (!isSame(found, isKept ? kept : this.#durable)) {
      const wanted = `${this.#durable.length} or ${all.length}`;
      this.#kernel.violate(
        'disk.recovery',
        `'${this.#name}' read ${found.length} records, not the ${wanted} that were written`,
      );
    }
    if (this.uncertain.length > 0) {
      const what = isKept ? 'survived a crash' : 'lost';
      this.#kernel.sometimes(`disk: un-synced write ${what}`);
    }
    if (isKept) for (const record of kept.slice(this.#durable.length)) this.keep(record);
    this.uncertain = [];
  }

  /** Returns the sequence number of the first durable record that a log lacks but still needs. */
  firstMissing(first: number, found: readonly Uint8Array[]): number | undefined {
    for (const [at, record] of this.#durable.entries()) {
      const sequence = this.#firstSequence + at;
      if (sequence < this.#forgotten) continue;
      const other = found[sequence - first];
      if (other === undefined || !isEqual(record, other)) return sequence;
    }
    return undefined;
  }

  copy(): SyncedCopy {
    return {
      durable: [...this.#durable],
      firstSequence: this.#firstSequence,
      forgotten: this.#forgotten,
      ghosts: [...this.#ghosts],
    };
  }

  putBack(copy: SyncedCopy): void {
    this.#durable = [...copy.durable];
    this.#firstSequence = copy.firstSequence;
    this.#forgotten = copy.forgotten;
    this.#ghosts = [...copy.ghosts];
    this.uncertain = [];
  }

  #dropBefore(first: number): void {
    this.#ghosts.push(...this.#durable.splice(0, Math.max(0, first - this.#firstSequence)));
    this.#firstSequence = Math.max(first, this.#firstSequence);
  }

  #restoreDropped(first: number): void {
    const count = this.#firstSequence - first;
    if (count <= 0 || count > this.#ghosts.length) return;
    this.#kernel.sometimes('disk: dropped records came back');
    this.#durable.unshift(...this.#ghosts.splice(this.#ghosts.length - count));
    this.#firstSequence = first;
  }
}

function isSame(a: readonly Uint8Array[], b: readonly Uint8Array[]): boolean {
  return a.length === b.length && a.every((bytes, at) => isEqual(bytes, b[at] as Uint8Array));
}

function isEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}
