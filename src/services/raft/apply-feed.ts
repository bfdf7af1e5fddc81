/**
 * Streams applied entries to consumers in other threads. Each consumer has a position in the log,
 * and receives entries from the log cache. The node sends at most one flow-control window of
 * entries that the consumer has not processed yet. A slow consumer therefore neither blocks the
 * node nor uses extra memory. If the log is compacted past its position, the consumer gets the
 * snapshot instead, like a lagging Raft follower.
 */

import { concatenate } from '../../../actors/codec/bytes.js';
import type { LogCache } from '../../../actors/log-cache.js';
import { Backlog, type NodeService } from '../../../actors/raft/backlog.js';
import type { RaftService } from '../../../actors/raft/raft-actor.js';
import {
  RECORD_SNAPSHOT_BYTES_MAX,
  type SnapshotSource,
  type SnapshotStore,
  type StoredSnapshot,
} from '../../../actors/raft/snapshot-store.js';
import type { TermCount } from '../../../machines/raft/log-metadata.js';
import { performance } from '../../runtime/support/timers.js';
import type { Later } from '../../store/replicas/thread/snapshot-taker.js';
import type { FromNode, Outcome, ToNode, Wait } from './node-protocol.js';

/** The approximate size limit of a message of entries, and the size of a snapshot chunk. */
const MESSAGE_BYTES = 256 * 1024;
const MESSAGE_ENTRIES = 4096;
/** The duration of one slice of the backlog, and the entries between two readings of the clock. */
const SLICE_MS = 2;
const STEP_ENTRIES = 64;

/** The channel to one owner of the node. */
export interface FeedPort {
  postMessage(message: FromNode, transfer: ArrayBuffer[]): void;
}

interface Feed {
  readonly id: number;
  readonly port: FeedPort;
  /** The next entry to send. */
  next: number;
  /** Flow control: the bytes that may be sent before the consumer grants more. */
  creditBytes: number;
  /** The pinned snapshot being sent to this consumer, and the bytes sent so far. */
  sending: { readonly snapshot: StoredSnapshot; offset: number } | undefined;
}

interface Waiting {
  readonly id: number;
  readonly term: number;
  readonly port: FeedPort;
}

export class ApplyFeed implements RaftService {
  readonly #service: NodeService;
  /** A large snapshot that is being restored between turns, and the entries that follow it. */
  readonly #backlog: Backlog;
  readonly #later: Later;
  readonly #log: LogCache;
  readonly #snapshots: SnapshotStore;
  /** The last entry that was applied or restored from a snapshot. */
  #applied = 0;
  /** The first applied index of each term since the last restore, oldest first. */
  #terms: { readonly term: number; readonly first: number }[] = [];
  /** The first index after the last restored snapshot. */
  #floor = 1;
  readonly #feeds = new Set<Feed>();
  readonly #waiting = new Map<number, Waiting[]>();
  readonly #settled = new Map<FeedPort, (readonly [number, Outcome])[]>();

  constructor(service: NodeService, log: LogCache, snapshots: SnapshotStore, later: Later) {
    this.#service = service;
    this.#backlog = new Backlog(log, (...entry) => this.#execute(...entry));
    this.#later = later;
    this.#log = log;
    this.#snapshots = snapshots;
  }

  /** The last entry that the service has applied. */
  get applied(): number {
    return this.#applied;
  }

  apply(index: number, term: number, command: Uint8Array | null): void {
    if (this.#backlog.isEmpty) this.#execute(index, term, command);
    else this.#backlog.add(index, term);
  }

  #execute(index: number, term: number, command: Uint8Array | null): void {
    this.#service.apply(index, term, command);
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ term, first: index });
    this.#applied = index;
    if (this.#waiting.size > 0) this.#settle(index, term);
  }

  restore(index: number, term: number, bytes: Uint8Array): void {
    this.#backlog.clear();
    this.#service.restore(index, term, bytes);
    this.#restored(index);
  }

  restoreFrom(index: number, term: number, source: SnapshotSource): void {
    const isLarge = source.sizeBytes > RECORD_SNAPSHOT_BYTES_MAX();
    const sink = isLarge ? this.#service.beginRestore?.(index, term) : undefined;
    if (sink === undefined) {
      this.restore(index, term, source.read(0, source.sizeBytes));
      return;
    }
    const end = (): void => {
      sink.end();
      this.#restored(index);
    };
    if (this.#backlog.isEmpty) this.#later(this.#runSlice);
    this.#backlog.restore(source, { take: (bytes) => sink.take(bytes), end });
  }

  readonly #runSlice = (): void => {
    const endMs = performance.now() + SLICE_MS;
    while (!this.#backlog.isEmpty) {
      this.#backlog.step(MESSAGE_BYTES, STEP_ENTRIES);
      if (performance.now() >= endMs) break;
    }
    this.flush();
    if (!this.#backlog.isEmpty) this.#later(this.#runSlice);
  };

  #restored(index: number): void {
    this.#terms = [];
    this.#applied = index;
    this.#floor = index + 1;
    for (const [waited, all] of this.#waiting) {
      if (waited > index) continue;
      this.#waiting.delete(waited);
      for (const { id, port } of all) this.#report(port, id, 'unknown');
    }
  }

  elected(term: number): void {
    this.#service.elected?.(term);
  }

  resigned(): void {
    this.#service.resigned?.();
  }

  /** Handles a request from the owner. */
  handle(message: Exclude<ToNode, { type: 'snapshot' }>, port: FeedPort): void {
    if (message.type === 'feed') {
      const { id, from, windowBytes: creditBytes } = message;
      this.#feeds.add({ id, port, next: Math.max(1, from), creditBytes, sending: undefined });
    } else if (message.type === 'await') {
      for (const wait of message.waits) this.#await(wait, port);
    } else {
      for (const feed of this.#feeds) {
        if (feed.port !== port || feed.id !== message.id) continue;
        if (message.type === 'more') feed.creditBytes += message.bytes;
        else this.#end(feed);
      }
    }
    this.flush();
  }

  /** Ends the feeds of an owner whose channel has closed. */
  drop(port: FeedPort): void {
    for (const feed of this.#feeds) if (feed.port === port) this.#end(feed);
    this.#settled.delete(port);
  }

  #end(feed: Feed): void {
    this.#feeds.delete(feed);
    if (feed.sending !== undefined) this.#snapshots.release(feed);
  }

  /** Sends pending outcomes and entries. Called after each turn. */
  flush(): void {
    for (const [port, settled] of this.#settled) port.postMessage({ type: 'settled', settled }, []);
    this.#settled.clear();
    for (const feed of this.#feeds) {
      while (feed.creditBytes > 0 && feed.next <= this.#applied) this.#send(feed);
    }
    this.#forgetTerms();
  }

  #send(feed: Feed): void {
    const { id, port, next } = feed;
    const latest = this.#snapshots.latest;
    const isGone = next < Math.max(this.#floor, this.#log.firstIndex);
    if (feed.sending === undefined && isGone && latest !== undefined) {
      feed.sending = { snapshot: this.#snapshots.pin(feed, latest.metadata.index), offset: 0 };
    }
    if (feed.sending !== undefined) {
      this.#sendPiece(feed, feed.sending);
      return;
    }
    let last = Math.min(this.#applied, next + MESSAGE_ENTRIES - 1);
    let pieces = this.#log.slice(next, last);
    while (last > next && sizeOf(pieces) > MESSAGE_BYTES) {
      last = next + Math.floor((last - next) / 2);
      pieces = this.#log.slice(next, last);
    }
    const packed = concatenate(pieces);
    feed.next = last + 1;
    feed.creditBytes -= packed.byteLength;
    const runs = this.#runs(next, last);
    port.postMessage({ type: 'entries', id, first: next, runs, packed }, [
      packed.buffer as ArrayBuffer,
    ]);
  }

  /** Sends one snapshot chunk. Flow control keeps a turn from reading more than one window. */
  #sendPiece(feed: Feed, sending: NonNullable<Feed['sending']>): void {
    const { metadata, source } = sending.snapshot;
    const { index, term } = metadata;
    const { sizeBytes } = source;
    const { offset } = sending;
    const bytes = source.read(offset, MESSAGE_BYTES).slice();
    sending.offset += bytes.byteLength;
    feed.creditBytes -= bytes.byteLength + 1;
    if (sending.offset === sizeBytes) {
      feed.next = index + 1;
      feed.sending = undefined;
      this.#snapshots.release(feed);
    }
    const { id, port } = feed;
    const piece: FromNode = { type: 'restored', id, index, term, sizeBytes, offset, bytes };
    port.postMessage(piece, [bytes.buffer]);
  }

  /** The terms of entries `first … last`, which must all be at or after `#floor`. */
  #runs(first: number, last: number): TermCount[] {
    const runs: TermCount[] = [];
    for (const [at, { term, first: begins }] of this.#terms.entries()) {
      const ends = (this.#terms[at + 1]?.first ?? this.#applied + 1) - 1;
      const count = Math.min(last, ends) - Math.max(first, begins) + 1;
      if (count > 0) runs.push([term, count]);
    }
    return runs;
  }

  #termAt(index: number): number | undefined {
    if (index < this.#floor) return undefined;
    return this.#terms.findLast(({ first }) => first <= index)?.term;
  }

  #await([id, index, term]: Wait, port: FeedPort): void {
    if (index > this.#applied) {
      const waiting = this.#waiting.get(index);
      if (waiting === undefined) this.#waiting.set(index, [{ id, term, port }]);
      else waiting.push({ id, term, port });
      return;
    }
    const applied = this.#termAt(index);
    if (applied === undefined) this.#report(port, id, 'unknown');
    else this.#report(port, id, applied === term ? 'committed' : 'lost');
  }

  #settle(index: number, term: number): void {
    const waiting = this.#waiting.get(index);
    if (waiting === undefined) return;
    this.#waiting.delete(index);
    for (const it of waiting) this.#report(it.port, it.id, it.term === term ? 'committed' : 'lost');
  }

  #report(port: FeedPort, id: number, outcome: Outcome): void {
    const settled = this.#settled.get(port);
    if (settled === undefined) this.#settled.set(port, [[id, outcome]]);
    else settled.push([id, outcome]);
  }

  /** Drops the terms whose entries are no longer in the log cache. */
  #forgetTerms(): void {
    while ((this.#terms[1]?.first ?? Number.POSITIVE_INFINITY) <= this.#log.firstIndex) {
      this.#terms.shift();
    }
  }
}

function sizeOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, piece) => sum + piece.byteLength, 0);
}
