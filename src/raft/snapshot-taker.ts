/**
 * The service's own state, pulled and written a slice at a time between the turns of a node, so
 * that no turn waits for a whole one.
 */

import type { SnapshotTaken } from '../../actors/raft/inbox.js';
import type { Slices } from '../../actors/raft/paced-service.js';
import {
  concatenate,
  RECORD_SNAPSHOT_BYTES_MAX,
  type SnapshotStore,
  type SnapshotWriter,
} from '../../actors/raft/snapshot-store.js';
import type { PortContext } from '../host/binding.js';
import { performance, setImmediate, setTimeout } from '../timers.js';

/** A slice ends after this long, or after so many bytes, whichever comes first. */
const SLICE = { ms: 2, bytes: 256 * 1024 } as const;
/**
 * For a snapshot that the log, which is in memory too, has outrun by so much: it would grow several
 * times as large as the state. Then there are no pauses either.
 */
const LARGE_SLICE = { ms: 6, bytes: 4 * 1024 * 1024 } as const;
/** The log's own syncs wait for the same disk: after a slice that took longer, one is smaller. */
const WRITTEN_MS_MAX = 50;
const OUTRUN_BYTES = 16 * 1024 * 1024;
/** A node that has other things to do for a larger share of this time is wanted by somebody. */
const WANTED_SHARE = 0.5;
const LOOK_MS = 50;
/**
 * Then there is no slice for so many times as long as the last one took, its writing included: all
 * replicas of a group write their snapshots at about the same time. One that takes long is written
 * faster, before the log has grown too much.
 */
const PAUSES_PER_SLICE = 9;
const PATIENCE_MS = 15_000;
const PAUSES_PER_LATE_SLICE = 1;
const PIECE_BYTES = 256 * 1024;

/** Runs something between the turns of a node: soon, or after so many milliseconds. */
export type Later = (work: () => void, delayMs?: number) => void;

/** What is thrown there is the actor's failure, as what is thrown in a turn. */
export function laterIn({ thread }: Pick<PortContext, 'thread'>): Later {
  return (work, delayMs = 0) => {
    const guarded = () => (thread === undefined ? work() : thread.guard(work));
    if (delayMs < 1) setImmediate(guarded);
    else setTimeout(guarded, delayMs);
  };
}

/** Slices of some milliseconds. */
export function timedSlices(): Slices {
  let endMs = 0;
  return {
    begin: () => {
      endMs = performance.now() + SLICE.ms;
    },
    spent: () => {},
    hasRoom: () => performance.now() < endMs,
  };
}

interface Taking {
  readonly begunMs: number;
  readonly demand: Demand;
  /** What the log had then, and what has been written since, in bytes. */
  readonly logBytes: number;
  writtenBytes: number;
  /** What the next large slice has. */
  largeBytes: number;
  readonly index: number;
  /** Given back what is not needed any more, as `StateMachine.snapshot` has it. */
  readonly chunks: Iterator<Uint8Array, unknown, Uint8Array | undefined>;
  /** Undefined: there is no disk, the state is gathered in memory. */
  readonly writer: SnapshotWriter | undefined;
  readonly pieces: Uint8Array[];
  chunk: Uint8Array | undefined;
  /** What is left of it. */
  rest: Uint8Array;
}

/** What a snapshot is taken with. */
interface Parts {
  readonly snapshots: SnapshotStore;
  /** That the snapshot will shorten. */
  readonly log: { readonly sizeBytes: number };
  readonly later: Later;
  readonly done: (event: SnapshotTaken) => void;
}

export class SnapshotTaker {
  readonly #parts: Parts;
  #taking: Taking | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** One that was begun is not written yet. */
  get isTaking(): boolean {
    return this.#taking !== undefined;
  }

  /** Begins; false while one that was begun before is still being written. */
  take(index: number, state: Uint8Array | Iterable<Uint8Array>): boolean {
    if (this.#taking !== undefined) return false;
    if (state instanceof Uint8Array && state.byteLength <= RECORD_SNAPSHOT_BYTES_MAX) {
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

  /** The node has stopped: what is being written is wanted no more. */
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

  /** Whether far more has come into the log than into the snapshot. */
  #isOutrun({ logBytes, writtenBytes }: Taking): boolean {
    return this.#parts.log.sizeBytes - logBytes > writtenBytes + OUTRUN_BYTES;
  }

  /** Between two turns, unless the node has stopped meanwhile. */
  #whenWritten(taking: Taking, then: () => void): void {
    const next = (): void => {
      this.#parts.later(() => {
        if (this.#taking === taking) then();
      });
    };
    if (taking.writer?.whenWritten(next) !== true) next();
  }

  #finish({ index, writer, pieces }: Taking): void {
    this.#taking = undefined;
    const bytes = writer === undefined ? concatenate(pieces) : writer.finish();
    this.#parts.done({ type: 'snapshotTaken', index, bytes });
  }
}

/** How much of its time a thread gives to others than the one who asks. */
class Demand {
  #sinceMs = performance.now();
  #activeMs = performance.eventLoopUtilization().active;
  #isHigh = false;

  /** The asker has had the thread for so long. */
  used(ms: number): void {
    this.#activeMs += ms;
  }

  isHigh(): boolean {
    const nowMs = performance.now();
    const passedMs = nowMs - this.#sinceMs;
    if (passedMs < LOOK_MS) return this.#isHigh;
    const { active } = performance.eventLoopUtilization();
    this.#isHigh = active - this.#activeMs > WANTED_SHARE * passedMs;
    this.#sinceMs = nowMs;
    this.#activeMs = active;
    return this.#isHigh;
  }
}

/** After the slice that began then. */
function pauseAfter({ begunMs }: Taking, startedMs: number): number {
  const nowMs = performance.now();
  const isLate = nowMs > begunMs + PATIENCE_MS;
  return (isLate ? PAUSES_PER_LATE_SLICE : PAUSES_PER_SLICE) * (nowMs - startedMs);
}

/** At most `PIECE_BYTES`, or undefined at the end. */
function nextPiece(taking: Taking): Uint8Array | undefined {
  while (taking.rest.byteLength === 0) {
    // What is gathered in memory is needed until the end.
    const next = taking.chunks.next(taking.writer && taking.chunk);
    if (next.done === true) return undefined;
    taking.chunk = next.value;
    taking.rest = next.value;
  }
  const piece = taking.rest.subarray(0, PIECE_BYTES);
  taking.rest = taking.rest.subarray(PIECE_BYTES);
  return piece;
}
