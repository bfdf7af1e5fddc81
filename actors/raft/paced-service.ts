/**
 * Passes committed entries and snapshots to a service in short slices, so that the node keeps
 * responding to its peers. A large snapshot is restored chunk by chunk between turns. Entries that
 * commit in the meantime are applied afterwards, from the log.
 */
import type { LogCache } from '../log-cache.js';
import { commandOf } from './entries.js';
import type { RaftService } from './raft-actor.js';
import { RECORD_SNAPSHOT_BYTES_MAX, type SnapshotSource } from './snapshot-store.js';

const PIECE_BYTES = 256 * 1024;
/** The fixed cost that each entry adds to a slice, in addition to its size. */
const ENTRY_BYTES = 64;
const GROUP_ENTRIES = 64;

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

interface Restoring {
  readonly source: SnapshotSource;
  readonly sink: RestoreSink;
  offset: number;
}

/** Decides when a slice of work ends. */
export interface Slices {
  begin(): void;
  /** Records that this many bytes of entries or of a snapshot were passed to the service. */
  spent(bytes: number): void;
  /** Whether the slice has capacity for another chunk or entry. */
  hasRoom(): boolean;
}

/** Limits slices by bytes instead of time, so that a recorded run can be replayed exactly. */
export class CountedSlices implements Slices {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  begin(): void {
    this.#bytes = 0;
  }

  spent(bytes: number): void {
    this.#bytes += ENTRY_BYTES + bytes;
  }

  hasRoom(): boolean {
    return this.#bytes < this.#bytesMax;
  }
}

export interface PacedServiceParts {
  readonly log: LogCache;
  /** Schedules work to run soon, between the node's turns. */
  readonly later: (work: () => void) => void;
  readonly slices: Slices;
  /** Called after each slice that ran outside a turn. */
  readonly afterSlice: () => void;
  /** A snapshot up to this size is restored in one call; default 1 MiB. */
  readonly wholeBytesMax?: number;
  /** The chunk size for larger snapshots; default 256 KiB. */
  readonly pieceBytes?: number;
  /** The number of entries applied between checks of the slice limit; default 64. */
  readonly groupEntries?: number;
}

export class PacedService implements RaftService {
  readonly #service: NodeService;
  readonly #parts: PacedServiceParts;
  #restoring: Restoring | undefined;
  /** Entries `#next … #last` are committed but not applied yet. `#behind` holds their terms. */
  #next = 1;
  #last = 0;
  #behind: { readonly term: number; readonly first: number }[] = [];
  #isScheduled = false;
  /**
   * Set by `beginTurn`. While it is true, entries applied during a turn also count toward the slice
   * limit.
   */
  #isTurnLimited = false;

  constructor(service: NodeService, parts: PacedServiceParts) {
    this.#service = service;
    this.#parts = parts;
  }

  /** Whether committed entries or part of a snapshot still wait to be passed to the service. */
  get isBehind(): boolean {
    return this.#restoring !== undefined || this.#next <= this.#last;
  }

  /** Starts a slice for this turn. Entries that do not fit are applied after the turn. */
  beginTurn(): void {
    this.#isTurnLimited = true;
    this.#parts.slices.begin();
  }

  apply(index: number, term: number, command: Uint8Array | null): void {
    this.#last = index;
    const isOver = this.#isTurnLimited && !this.#parts.slices.hasRoom();
    if (isOver || this.#restoring !== undefined || this.#next < index) {
      if (this.#behind.at(-1)?.term !== term) this.#behind.push({ term, first: index });
      this.#schedule();
      return;
    }
    this.#next = index + 1;
    this.#parts.slices.spent(command?.byteLength ?? 0);
    this.#service.apply(index, term, command);
  }

  restore(index: number, term: number, bytes: Uint8Array): void {
    this.#restoring = undefined;
    this.#startAt(index);
    this.#service.restore(index, term, bytes);
  }

  elected(term: number): void {
    this.#service.elected?.(term);
  }

  resigned(): void {
    this.#service.resigned?.();
  }

  #startAt(index: number): void {
    this.#next = index + 1;
    this.#last = index;
    this.#behind = [];
  }

  restoreFrom(index: number, term: number, source: SnapshotSource): void {
    const { sizeBytes } = source;
    const { wholeBytesMax = RECORD_SNAPSHOT_BYTES_MAX } = this.#parts;
    const isLarge = sizeBytes > wholeBytesMax;
    if (!isLarge || this.#service.beginRestore === undefined) {
      this.restore(index, term, source.read(0, sizeBytes));
      return;
    }
    this.#startAt(index);
    const sink = this.#service.beginRestore(index, term);
    this.#restoring = { source, sink, offset: 0 };
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#parts.later(this.#slice);
  }

  readonly #slice = (): void => {
    this.#isScheduled = false;
    // A synchronous `restore` may have cleared the backlog since this slice was scheduled.
    if (!this.isBehind) return;
    const { slices, afterSlice } = this.#parts;
    slices.begin();
    do {
      if (this.#restoring !== undefined) this.#restorePiece(this.#restoring);
      else this.#applyGroup();
    } while (this.isBehind && slices.hasRoom());
    afterSlice();
    if (this.isBehind) this.#schedule();
  };

  #restorePiece(restoring: Restoring): void {
    const { source, sink } = restoring;
    const { slices, pieceBytes = PIECE_BYTES } = this.#parts;
    slices.spent(pieceBytes);
    sink.take(source.read(restoring.offset, pieceBytes));
    restoring.offset += pieceBytes;
    if (restoring.offset < source.sizeBytes) return;
    this.#restoring = undefined;
    sink.end();
  }

  #applyGroup(): void {
    const { log, slices, groupEntries = GROUP_ENTRIES } = this.#parts;
    const last = Math.min(this.#last, this.#next + groupEntries - 1);
    log.forEach(this.#next, last, (index, entry) => {
      slices.spent(entry.byteLength);
      while ((this.#behind[1]?.first ?? Number.POSITIVE_INFINITY) <= index) this.#behind.shift();
      const term = this.#behind[0]?.term as number;
      this.#next = index + 1;
      this.#service.apply(index, term, commandOf(entry));
    });
  }
}
