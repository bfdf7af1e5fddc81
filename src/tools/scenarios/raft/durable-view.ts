/**
 * Tracks a node's disk contents as each record becomes durable. This is the checker's ground truth,
 * independent of the node's own state and of its recovery code.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import { array } from '../../../../actors/codec/fields.js';
import { forEachPacked } from '../../../../actors/log-cache.js';
import { splitHeader } from '../../../../actors/raft/framing.js';
import { hashBytes } from './state-hash.js';

export interface DurableEntry {
  readonly term: number;
  readonly hash: number;
}

/** Receives every change to a disk's contents. */
export interface DurableWatcher {
  stored(node: string, index: number, entry: DurableEntry, prevTerm: number | undefined): void;
  /** The entry was removed from the log, and no snapshot covers it yet. */
  dropped(node: string, index: number, entry: DurableEntry): void;
  /** The disk's term and vote change. */
  hardState(node: string, term: number, votedFor: string | null, before: DurableView): void;
  /** The last record of a snapshot is durable. */
  snapshot(node: string, snapshot: StoredSnapshot): void;
}

export interface StoredSnapshot {
  readonly index: number;
  readonly term: number;
  /** The members, as JSON of the configuration's four lists. */
  readonly members: string;
  /** Undefined if the snapshot is in a separate file. */
  readonly bytes: Uint8Array | undefined;
}

const HARD_STATE = 0;
const ENTRIES = 1;
const PIECE = 2;
const MARKER = 3;
/** Marks a snapshot that does not rewrite the entries after it. */
const LATE_MARKER = 4;

/** The fields of a snapshot marker after its index and term. */
type Marker = [
  members: unknown,
  sizeBytes: number,
  isReset: boolean,
  currentTerm: number,
  votedFor: string | null,
  file?: string,
];

type Runs = readonly (readonly [term: number, count: number])[];

export class DurableView {
  readonly node: string;
  currentTerm = 0;
  votedFor: string | null = null;
  snapshotIndex = 0;
  snapshotTerm = 0;
  /** The entries after the snapshot, by index. */
  readonly #entries: (DurableEntry | undefined)[] = [];
  #lastIndex = 0;
  #pieces: Uint8Array[] = [];
  /** The records since the last marker have only repeated entries that the disk already had. */
  #isInTail = false;

  constructor(node: string) {
    this.node = node;
  }

  /** Returns the view of a disk with these records. */
  static of(node: string, records: readonly Uint8Array[]): DurableView {
    const view = new DurableView(node);
    const ignore = (): void => {};
    const watcher = { stored: ignore, dropped: ignore, hardState: ignore, snapshot: ignore };
    for (const record of records) view.take(record, watcher);
    return view;
  }

  get lastIndex(): number {
    return Math.max(this.#lastIndex, this.snapshotIndex);
  }

  get lastTerm(): number {
    return this.termAt(this.lastIndex) ?? 0;
  }

  /** Returns undefined if the entry is missing, or is older than the snapshot's last entry. */
  termAt(index: number): number | undefined {
    if (index === this.snapshotIndex) return this.snapshotTerm;
    return this.#entries[index]?.term;
  }

  /** Whether the disk has this very entry, or a snapshot that covers it. */
  holds(index: number, term: number): boolean {
    return index <= this.snapshotIndex || this.#entries[index]?.term === term;
  }

  /** Describes the disk's entry at an index, for the message of a violation. */
  describe(index: number): string {
    const term = this.termAt(index);
    if (term === undefined) return `the log on ${this.node}'s disk ends at entry ${this.lastIndex}`;
    return `entry ${index} on ${this.node}'s disk is from term ${term}`;
  }

  /** A record has become durable. */
  take(record: Uint8Array, watcher: DurableWatcher): void {
    const { fields, rest } = splitHeader(record);
    const list = array(fields, 3) as [number, number, unknown, ...unknown[]];
    const { 0: kind, 1: a, 2: b } = list;
    if (kind === HARD_STATE) this.#hardState(a, b as string | null, watcher);
    if (kind === ENTRIES) this.#append(a, b as Runs, rest, watcher);
    if (kind === PIECE) this.#addPiece(b as number, rest);
    if (kind !== MARKER && kind !== LATE_MARKER) return;
    const [members, , isReset, term, vote, file] = list.slice(3) as Marker;
    const bytes = file === undefined ? concatenate(this.#pieces) : undefined;
    this.#pieces = [];
    this.#isInTail = kind === MARKER;
    this.#install(a, b as number, isReset, watcher);
    const stored = { index: a, term: b as number, members: JSON.stringify(members), bytes };
    watcher.snapshot(this.node, stored);
    this.#hardState(term, vote, watcher);
  }

  #addPiece(offset: number, bytes: Uint8Array): void {
    if (offset === 0) this.#pieces = [];
    this.#pieces.push(bytes);
  }

  #hardState(term: number, votedFor: string | null, watcher: DurableWatcher): void {
    watcher.hardState(this.node, term, votedFor, this);
    this.currentTerm = term;
    this.votedFor = votedFor;
  }

  #append(first: number, runs: Runs, packed: Uint8Array, watcher: DurableWatcher): void {
    const end = first + runs.reduce((sum, it) => sum + it[1], 0);
    this.#isInTail &&= end <= this.#lastIndex && this.termAt(end - 1) === runs.at(-1)?.[0];
    let run = 0;
    let { 0: term, 1: left } = runs[0] ?? [0, 0];
    forEachPacked(packed, (bytes, offset) => {
      if (left === 0) [term, left] = runs[++run] as Runs[number];
      left--;
      this.#store(first + offset, { term, hash: hashBytes(bytes) }, watcher);
    });
    if (this.#isInTail) return;
    this.#dropFrom(end, watcher);
    this.#lastIndex = end - 1;
  }

  #store(index: number, entry: DurableEntry, watcher: DurableWatcher): void {
    const old = this.#entries[index];
    this.#entries[index] = entry;
    if (old !== undefined && (old.term !== entry.term || old.hash !== entry.hash)) {
      watcher.dropped(this.node, index, old);
    }
    watcher.stored(this.node, index, entry, this.termAt(index - 1));
  }

  #dropFrom(first: number, watcher: DurableWatcher): void {
    for (let index = first; index <= this.#lastIndex; index++) {
      const entry = this.#entries[index];
      this.#entries[index] = undefined;
      if (entry !== undefined) watcher.dropped(this.node, index, entry);
    }
  }

  #install(index: number, term: number, isReset: boolean, watcher: DurableWatcher): void {
    this.#entries.fill(undefined, this.snapshotIndex + 1, index + 1);
    this.snapshotIndex = index;
    this.snapshotTerm = term;
    if (isReset) this.#dropFrom(index + 1, watcher);
    if (isReset || this.#lastIndex < index) this.#lastIndex = index;
  }
}
