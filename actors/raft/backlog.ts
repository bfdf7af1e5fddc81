/**
 * The committed entries, and the rest of a snapshot, that a service has not received yet. The
 * service works through its backlog in short slices, so that the node keeps responding to its
 * peers. The entries themselves stay in the log.
 */
import type { LogCache } from '../log-cache.js';
import { commandOf } from './entries.js';
import type { RaftService } from './raft-actor.js';
import type { SnapshotSource } from './snapshot-store.js';

/** Receives a snapshot in chunks. Returned by `NodeService.beginRestore`. */
export interface RestoreSink {
  /** Receives the next chunk, which can have any size. The service may keep the bytes. */
  take(bytes: Uint8Array): void;
  /** Called after the last chunk. The snapshot must now replace the service's whole state. */
  end(): void;
}

/** A service that runs in a node's thread and can restore large snapshots incrementally. */
export interface NodeService extends RaftService {
  /**
   * If defined, called instead of `restore` for a snapshot larger than 1 MiB. It may be called
   * again before the previous restore has ended; that restore is then abandoned.
   */
  beginRestore?(index: number, term: number): RestoreSink;
}

export class Backlog {
  readonly #log: LogCache;
  readonly #apply: RaftService['apply'];
  #restoring: { readonly source: SnapshotSource; sink: RestoreSink; offset: number } | undefined;
  /** Entries `#next … #last` are waiting. `#terms` holds the first index of each of their terms. */
  #next = 1;
  #last = 0;
  #terms: { readonly term: number; readonly first: number }[] = [];

  constructor(log: LogCache, apply: RaftService['apply']) {
    this.#log = log;
    this.#apply = apply;
  }

  get isEmpty(): boolean {
    return this.#restoring === undefined && this.#next > this.#last;
  }

  /** Adds the next committed entry. */
  add(index: number, term: number): void {
    if (this.#next > this.#last) this.#next = index;
    this.#last = index;
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ term, first: index });
  }

  /** Discards the backlog, because a snapshot has replaced it. */
  clear(): void {
    this.#restoring = undefined;
    this.#next = this.#last + 1;
    this.#terms = [];
  }

  /** Replaces the backlog with a snapshot, which `sink` will receive in chunks. */
  restore(source: SnapshotSource, sink: RestoreSink): void {
    this.clear();
    this.#restoring = { source, sink, offset: 0 };
  }

  /** Passes on the next chunk of the snapshot, or else the next entries. Returns their size. */
  step(chunkBytes: number, entriesMax: number): number {
    const restoring = this.#restoring;
    if (restoring === undefined) return this.#applyEntries(entriesMax);
    restoring.sink.take(restoring.source.read(restoring.offset, chunkBytes));
    restoring.offset += chunkBytes;
    if (restoring.offset >= restoring.source.sizeBytes) {
      this.#restoring = undefined;
      restoring.sink.end();
    }
    return chunkBytes;
  }

  #applyEntries(count: number): number {
    let bytes = 0;
    this.#log.forEach(this.#next, Math.min(this.#last, this.#next + count - 1), (index, entry) => {
      while ((this.#terms[1]?.first ?? Number.POSITIVE_INFINITY) <= index) this.#terms.shift();
      this.#next = index + 1;
      bytes += entry.byteLength;
      this.#apply(index, this.#terms[0]?.term as number, commandOf(entry));
    });
    return bytes;
  }
}
