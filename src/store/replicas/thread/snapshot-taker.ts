/**
 * Writes a service's snapshot in short slices between the node's turns, so that taking a snapshot
 * does not stall the node.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import type { SnapshotTaken } from '../../../../actors/raft/inbox.js';
import {
  RECORD_SNAPSHOT_BYTES_MAX,
  type SnapshotStore,
  type SnapshotWriter,
} from '../../../../actors/raft/snapshot-store.js';
import type { PortContext } from '../../../runtime/host/binding.js';
import { performance, setImmediate, setTimeout } from '../../../runtime/support/timers.js';

/** A slice ends at this time limit or byte limit, whichever comes first. */
const SLICE = { ms: 2, bytes: 256 * 1024 } as const;
/**
 * The limits of a large slice. Large slices are used once the log's growth exceeds the snapshot
 * bytes written so far by `OUTRUN_BYTES`. They run without pauses, because the in-memory log could
 * otherwise grow to several times the size of the state.
 */
const LARGE_SLICE = { ms: 6, bytes: 4 * 1024 * 1024 } as const;
/**
 * If writing a slice takes longer than this, the next large slice is half the size, because the
 * log's syncs share the same disk.
 */
const WRITTEN_MS_MAX = 50;
const OUTRUN_BYTES = 16 * 1024 * 1024;
/** The node counts as busy if other work takes more than this share of a `SAMPLE_MS` interval. */
const WANTED_SHARE = 0.5;
const SAMPLE_MS = 50;
/**
 * After each slice, a busy node pauses for this multiple of the slice's duration, including its
 * write. The pause matters because the snapshots of a group's replicas can overlap.
 * After `LATE_AFTER_MS` the pauses get shorter, so that the snapshot finishes before the log grows
 * too large.
 */
const PAUSES_PER_SLICE = 9;
const LATE_AFTER_MS = 15_000;
const PAUSES_PER_LATE_SLICE = 1;
const PIECE_BYTES = 256 * 1024;

/** Schedules work between the node's turns, as soon as possible or after `delayMs`. */
export type Later = (work: () => void, delayMs?: number) => void;

/** Creates a `Later`. An exception in the scheduled work fails the actor, as it would in a turn. */
export function laterIn({ thread }: Pick<PortContext, 'thread'>): Later {
  return (work, delayMs = 0) => {
    const guarded = () => (thread === undefined ? work() : thread.guard(work));
    if (delayMs < 1) setImmediate(guarded);
    else setTimeout(guarded, delayMs);
  };
}

interface Taking {
  readonly begunMs: number;
  readonly demand: Demand;
  /** The log's size when the snapshot started. `writtenBytes` counts the snapshot's bytes. */
  readonly logBytes: number;
  writtenBytes: number;
  /** The byte limit of the next large slice. */
  largeBytes: number;
  readonly index: number;
  /** `next` receives the previous chunk for reuse, as described at `StateMachine.snapshot`. */
  readonly chunks: Iterator<Uint8Array, unknown, Uint8Array | undefined>;
  /** Undefined if there is no disk; the chunks are then collected in `pieces`. */
  readonly writer: SnapshotWriter | undefined;
  readonly pieces: Uint8Array[];
  chunk: Uint8Array | undefined;
  /** The unwritten part of `chunk`. */
  rest: Uint8Array;
}

/** The dependencies of a `SnapshotTaker`. */
interface SnapshotTakerParts {
  readonly snapshots: SnapshotStore;
  /** The log that the snapshot will compact. */
  readonly log: { readonly sizeBytes: number };
  readonly later: Later;
  readonly done: (event: SnapshotTaken) => void;
}

export class SnapshotTaker {
  readonly #parts: SnapshotTakerParts;
  #taking: Taking | undefined;

  constructor(parts: SnapshotTakerParts) {
    this.#parts = parts;
  }

  /** Whether a snapshot is being written. */
  get isTaking(): boolean {
    return this.#taking !== undefined;
  }

  /** Starts a snapshot. Returns false if an earlier one is still being written. */
  take(index: number, state: Uint8Array | Iterable<Uint8Array>): boolean {
    if (this.#taking !== undefined) return false;
    if (state instanceof Uint8Array && state.byteLength <= RECORD_SNAPSHOT_BYTES_MAX()) {
      this.#parts.done({ type: 'snapshotTaken', index, bytes: state });
      return true;
    }
    const chunks = state instanceof Uint8Array ? [state] : state;
    const writer = this.#parts.snapshots.begin();
    this.#taking = {
      begunMs: performance.now(),
      demand: new Demand(),
      logBytes: this.#parts.log.sizeBytes,
      writtenBytes: 0,
      largeBytes: LARGE_SLICE.bytes,
      index,
      chunks: chunks[Symbol.iterator](),
      writer,
      pieces: [],
      chunk: undefined,
      rest: new Uint8Array(0),
    };
    this.#parts.later(this.#slice);
    return true;
  }

  /** Abandons the current snapshot. Called when the node stops. */
  close(): void {
    const taking = this.#taking;
    this.#taking = undefined;
    taking?.writer?.discard();
  }

  readonly #slice = (): void => {
    const taking = this.#taking;
    if (taking === undefined) return;
    const startedMs = performance.now();
    const isLarge = this.#isOutrun(taking);
    const endMs = startedMs + (isLarge ? LARGE_SLICE : SLICE).ms;
    for (
      let left = isLarge ? taking.largeBytes : SLICE.bytes;
      left > 0 && performance.now() < endMs;
    ) {
      const piece = nextPiece(taking);
      if (piece === undefined) {
        taking.writer?.end();
        this.#whenWritten(taking, () => this.#finish(taking));
        return;
      }
      left -= piece.byteLength;
      taking.writtenBytes += piece.byteLength;
      if (taking.writer === undefined) taking.pieces.push(piece);
      else taking.writer.append(piece);
    }
    taking.demand.used(performance.now() - startedMs);
    this.#whenWritten(taking, () => {
      const isSlow = performance.now() > startedMs + WRITTEN_MS_MAX;
      const largeBytes = isSlow ? taking.largeBytes / 2 : taking.largeBytes * 2;
      taking.largeBytes = Math.min(Math.max(largeBytes, SLICE.bytes), LARGE_SLICE.bytes);
      if (taking.demand.isHigh() && !isLarge)
        this.#parts.later(this.#slice, pauseAfter(taking, startedMs));
      else this.#slice();
    });
  };

  /** Whether the log has grown much faster than the snapshot is being written. */
  #isOutrun({ logBytes, writtenBytes }: Taking): boolean {
    return this.#parts.log.sizeBytes - logBytes > writtenBytes + OUTRUN_BYTES;
  }

  /** Runs `then` between turns once pending writes finish, unless the snapshot was abandoned. */
  #whenWritten(taking: Taking, then: () => void): void {
    const next = (): void => this.#later(taking, then);
    if (taking.writer?.whenWritten(next) !== true) next();
  }

  #later(taking: Taking, then: () => void): void {
    this.#parts.later(() => {
      if (this.#taking === taking) then();
    });
  }

  #finish(taking: Taking): void {
    const { index, writer, pieces } = taking;
    const finish = (): void => {
      this.#taking = undefined;
      const bytes = writer === undefined ? concatenate(pieces) : writer.finish();
      this.#parts.done({ type: 'snapshotTaken', index, bytes });
    };
    if (writer?.syncSoon === undefined) finish();
    else writer.syncSoon(() => this.#later(taking, finish));
  }
}

/** Measures how busy the thread is with work other than the snapshot. */
class Demand {
  #sinceMs = performance.now();
  #activeMs = performance.eventLoopUtilization().active;
  #isHigh = false;

  /** Excludes time spent on the snapshot from the measurement. */
  used(ms: number): void {
    this.#activeMs += ms;
  }

  isHigh(): boolean {
    const nowMs = performance.now();
    const passedMs = nowMs - this.#sinceMs;
    if (passedMs < SAMPLE_MS) return this.#isHigh;
    const { active } = performance.eventLoopUtilization();
    this.#isHigh = active - this.#activeMs > WANTED_SHARE * passedMs;
    this.#sinceMs = nowMs;
    this.#activeMs = active;
    return this.#isHigh;
  }
}

/** The pause in milliseconds after the slice that began at `startedMs`. */
function pauseAfter({ begunMs }: Taking, startedMs: number): number {
  const nowMs = performance.now();
  const isLate = nowMs > begunMs + LATE_AFTER_MS;
  return (isLate ? PAUSES_PER_LATE_SLICE : PAUSES_PER_SLICE) * (nowMs - startedMs);
}

/** Returns up to `PIECE_BYTES` of the snapshot, or undefined at the end. */
function nextPiece(taking: Taking): Uint8Array | undefined {
  while (taking.rest.byteLength === 0) {
    // Without a writer the chunks are kept until the end, so they cannot be reused.
    const next = taking.chunks.next(taking.writer && taking.chunk);
    if (next.done === true) return undefined;
    taking.chunk = next.value;
    taking.rest = next.value;
  }
  const piece = taking.rest.subarray(0, PIECE_BYTES);
  taking.rest = taking.rest.subarray(PIECE_BYTES);
  return piece;
}
