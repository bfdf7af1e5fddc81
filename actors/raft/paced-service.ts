/**
 * What is committed, handed to a service in slices, so that no turn waits for all of it: a large
 * snapshot is read and handed over piece by piece between the turns of a node, while the node goes
 * on hearing its peers. What is committed meanwhile is applied afterwards, from the log.
 */
import type { LogCache } from '../log-cache.js';
import { commandOf } from './entries.js';
import type { RaftService } from './raft-actor.js';
import { RECORD_SNAPSHOT_BYTES_MAX, type SnapshotSource } from './snapshot-store.js';

const PIECE_BYTES = 256 * 1024;
/** What an entry costs that has nothing in it. */
const ENTRY_BYTES = 64;
const GROUP_ENTRIES = 64;

/** Takes the bytes of a snapshot piece by piece. */
export interface RestoreSink {
  /** The next bytes, in pieces of any size. They may be kept. */
  take(bytes: Uint8Array): void;
  /** That was all: the state is the one that the bytes hold, and nothing else. */
  end(): void;
}

/** A service in a node's thread. */
export interface NodeService extends RaftService {
  /**
   * In the place of `restore` for a snapshot of more than 1 MiB, if it is there. It may be begun
   * anew before it has ended.
   */
  beginRestore?(index: number, term: number): RestoreSink;
}

interface Restoring {
  readonly source: SnapshotSource;
  readonly sink: RestoreSink;
  offset: number;
}

/** How long a slice is. */
export interface Slices {
  begin(): void;
  /** So many bytes of a snapshot, or of entries, have been handed over. */
  spent(bytes: number): void;
  /** Whether there may be one piece more, or one entry. */
  hasRoom(): boolean;
}

/** By what is in them: the same on every run, so that a recorded one can be had again. */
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
  /** Calls between the turns of the node, soon. */
  readonly later: (work: () => void) => void;
  readonly slices: Slices;
  /** Called when the service has been given something outside of a turn. */
  readonly afterSlice: () => void;
  /** A snapshot up to this size is restored at once; default 1 MiB. */
  readonly wholeBytesMax?: number;
  /** The pieces of a larger one; default 256 KiB. */
  readonly pieceBytes?: number;
  /** Entries that a slice applies before it looks at its time again; default 64. */
  readonly groupEntries?: number;
}

export class PacedService implements RaftService {
  readonly #service: NodeService;
  readonly #parts: PacedServiceParts;
  #restoring: Restoring | undefined;
  /** The entries that are committed and not applied to the service yet, and their terms. */
  #next = 1;
  #last = 0;
  #behind: { readonly term: number; readonly first: number }[] = [];
  #isScheduled = false;
  /** What a turn applies is a slice, too: `beginTurn` has been called. */
  #isTurnLimited = false;

  constructor(service: NodeService, parts: PacedServiceParts) {
    this.#service = service;
    this.#parts = parts;
  }

  /** Something that was committed, or a snapshot, has not all been given to the service. */
  get isBehind(): boolean {
    return this.#restoring !== undefined || this.#next <= this.#last;
  }

  /** From here on entries are applied at once for no longer than a slice. */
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
    // It may have been restored at once meanwhile.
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
