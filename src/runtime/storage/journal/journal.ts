/**
 * Makes the batches of many logs durable with one sync. Each log still writes a batch to its own
 * segment, but does not sync it. The journal appends a copy, and syncs all copies together.
 *
 * A checkpoint syncs the segments and deletes the copies. After a crash, `replayJournal` writes the
 * remaining copies back. A log never changes a batch, so a replay can be repeated at any time.
 *
 * The journal is itself a segmented log. Each record is one batch of another log:
 *
 *     segment seed 4 · offset 4 · path length 2 · path (ASCII, `ACTOR/SEGMENT`) · batch
 *
 * The journal syncs in the background, because a stall would otherwise depose all leaders of the
 * thread. A checkpoint and a log sync the same file through two handles, so the system must report
 * a failed sync to both, as Linux does since 4.13.
 *
 * A replay skips the copies of a deleted segment, and syncs that deletion before the journal is
 * removed. If the disk is too full for that, the journal stays until the next start.
 */

import { limit } from '../../../../machines/limits.js';
import { codeOf } from '../../support/errors.js';
import { longTask } from '../../support/long-task.js';
import { isCorruption } from '../corruption.js';
import type { LogFiles, SegmentFile } from '../log/log-files.js';
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES, segmentSeed } from '../log/log-format.js';
import {
  type Disk,
  isPlaceholder,
  type OpenSegment,
  openSegments,
  recoverRecords,
  secureDeletions,
} from '../log/log-recovery.js';
import type { SegmentedLog, WrittenBatch } from '../log/segmented-log.js';

const OFFSET_AT = 4;
const PATH_LENGTH_AT = 8;
const PATH_AT = 10;
/** While checkpoints lag by this much, the journal takes no copies. It bounds the replay time. */
const BACKLOG_BYTES_MAX = limit('journal.backlogBytes', 64 * 1024 * 1024, [512, 8192]);

/** The logs of all actors. */
export interface Segments {
  /** Opens a segment by the path `ACTOR/SEGMENT`. */
  open(path: string): SegmentFile;
  /** The files of one log. A replay needs them if the journal is deleted afterward. */
  readonly filesOf?: (actor: string) => LogFiles;
  /** The actors whose copies a replay leaves out. */
  readonly skipped?: readonly string[] | undefined;
}

type Done = (isDurable: boolean) => void;

/** A segment with batches that may be durable only in the journal. */
interface DirtySegment {
  readonly actor: string;
  readonly segment: OpenSegment;
  /** Open from the first copy on, so that its sync reports every failed write since then. */
  readonly file: SegmentFile;
  /** The reusable start of this segment's records. */
  readonly header: Uint8Array;
  readonly view: DataView;
  /** The callbacks that wait for the segment's sync. Undefined until that sync starts. */
  waiting?: (() => void)[];
}

export class Journal {
  readonly #log: SegmentedLog;
  readonly #segments: Segments;
  readonly #defer: (run: () => void) => void;
  /** The segments whose sync has not finished. */
  readonly #dirty = new Set<DirtySegment>();
  /** Those of them whose sync has not started. */
  readonly #current = new Map<OpenSegment, DirtySegment>();
  /** The copies that are not durable, oldest first. Each log has at most one. */
  readonly #waiting: Done[] = [];
  #appendedCount = 0;
  /** The size of the copies that no finished checkpoint covers. */
  #backlogBytes = 0;
  #isSyncing = false;
  /** The journal's own log has failed. */
  #hasFailed = false;
  #mustKeep = false;
  #corruption: Error | undefined;

  /** `log` must be new. `defer` runs its argument once the other logs have had their turn. */
  constructor(log: SegmentedLog, segments: Segments, defer: (run: () => void) => void) {
    this.#log = log;
    this.#segments = segments;
    this.#defer = defer;
  }

  /** A segment's sync has failed, so the journal may hold the only copy of a batch. */
  get mustKeep(): boolean {
    return this.#mustKeep;
  }

  /** The journal takes no more copies. */
  get hasStopped(): boolean {
    return this.#hasFailed || this.#mustKeep;
  }

  /** The error that has shown the journal's own files to be corrupt, missing or unreadable. */
  get corruption(): Error | undefined {
    return this.#corruption;
  }

  /** Stops the journal because of an error of its own files. */
  stop(error: unknown): void {
    this.#hasFailed = true;
    if (isCorruption(error)) this.#corruption ??= error;
  }

  /** Sets `mustKeep`. The journal then neither grows nor shrinks. */
  keep(): void {
    this.#mustKeep = true;
  }

  /** See `LogJournal.commit`. `actor` is the name of the log's directory. */
  commit(actor: string, batch: WrittenBatch, done: Done): void {
    if (!this.#append(actor, batch)) {
      done(false);
      return;
    }
    this.#waiting.push(done);
    this.#schedule();
  }

  /** Syncs and closes the segments of one actor. */
  release(actor: string, done: () => void): void {
    const own = [...this.#dirty].filter((dirty) => dirty.actor === actor);
    this.#syncSegments(own, done);
  }

  /** Deletes the copies made so far, in whole segments. Checkpoints must not overlap. */
  checkpoint(done: () => void): void {
    // The syncs may miss the batches that are copied from now on, so those copies must stay.
    const end = this.#appendedCount + 1;
    const coveredBytes = this.#backlogBytes;
    this.#syncSegments([...this.#dirty], () => {
      this.#backlogBytes -= coveredBytes;
      if (this.#mustKeep || this.#corruption !== undefined) done();
      else this.#deleteBefore(end, done);
    });
  }

  #deleteBefore(end: number, done: () => void): void {
    try {
      if (this.#log.truncateSoon(end, () => this.#deleteBefore(end, done))) return;
    } catch (error) {
      this.stop(error);
    }
    done();
  }

  #append(actor: string, { segment, offset, bytes }: WrittenBatch): boolean {
    if (this.hasStopped || this.#backlogBytes > BACKLOG_BYTES_MAX()) return false;
    try {
      const { header, view } = this.#current.get(segment) ?? this.#open(actor, segment);
      view.setUint32(OFFSET_AT, offset, true);
      this.#log.append([header, bytes], this.#appendedCount + 1);
      this.#appendedCount++;
      this.#backlogBytes += bytes.length;
      return true;
    } catch {
      // The log's own sync reports any problem with its segment.
      return false;
    }
  }

  #open(actor: string, segment: OpenSegment): DirtySegment {
    const path = `${actor}/${segment.name}`;
    const header = new Uint8Array(PATH_AT + path.length);
    const view = new DataView(header.buffer);
    view.setUint32(0, segment.seed, true);
    view.setUint16(PATH_LENGTH_AT, path.length, true);
    header.set(new TextEncoder().encode(path), PATH_AT);
    const dirty = { actor, segment, header, view, file: this.#segments.open(path) };
    this.#dirty.add(dirty);
    this.#current.set(segment, dirty);
    return dirty;
  }

  #schedule(): void {
    if (this.#isSyncing || this.#waiting.length === 0) return;
    this.#isSyncing = true;
    this.#defer(this.#sync);
  }

  readonly #sync = (): void => {
    try {
      this.#log.flush();
      this.#log.settleSoon(this.#synced);
    } catch (error) {
      this.#fail(error);
    }
  };

  readonly #synced = (): void => {
    let laterCount: number;
    try {
      laterCount = this.#appendedCount - this.#log.settle();
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#isSyncing = false;
    for (const done of this.#waiting.splice(0, this.#waiting.length - laterCount)) done(true);
    this.#schedule();
  };

  #fail(error: unknown): void {
    this.stop(error);
    for (const done of this.#waiting.splice(0)) done(false);
  }

  /** Syncs one segment at a time, to leave the disk to the syncs that clients wait for. */
  #syncSegments(segments: readonly DirtySegment[], done: () => void): void {
    const dirty = segments.find((it) => this.#dirty.has(it));
    const next = (): void => this.#syncSegments(segments, done);
    if (dirty === undefined) done();
    else if (dirty.waiting !== undefined) dirty.waiting.push(next);
    else {
      dirty.waiting = [next];
      this.#current.delete(dirty.segment);
      (dirty.file as Required<SegmentFile>).syncSoon((error) => this.#segmentSynced(dirty, error));
    }
  }

  #segmentSynced(dirty: DirtySegment, error: Error | null): void {
    if (error !== null) this.keep();
    try {
      dirty.file.close();
    } catch {
      this.keep();
    }
    this.#dirty.delete(dirty);
    for (const next of dirty.waiting ?? []) next();
  }
}

/**
 * Writes a journal's copies back to the segments of one actor, or of all, and syncs them. Throws
 * `CorruptLogError` after it has written the copies before the corruption. Returns true if the
 * journal may be deleted.
 */
export function replayJournal(journal: Disk, segments: Segments, actor?: string): boolean {
  const own = openSegments(journal);
  if (own.length === 0) return true;
  const targets = new Map<string, { file: SegmentFile; seed?: number } | undefined>();
  const open = (path: string): void => {
    const file = openIfPresent(segments, path);
    targets.set(path, file && { file });
    if (file === undefined) return;
    const header = decodeSegmentHeader(file.read(0, SEGMENT_HEADER_BYTES), journal.crc);
    // A placeholder has the seed of the deleted segment, but its name may not be durable.
    if (typeof header === 'string' || isPlaceholder(header)) return;
    targets.set(path, { file, seed: segmentSeed(header, journal.crc) });
  };
  const actorsWithDeletions = new Set<string>();
  const decoder = new TextDecoder();
  const options = { durable: false, isNew: false, clearedBytesMax: 0 };
  try {
    for (const record of recoverRecords(journal, own, options)) {
      longTask.progress();
      const view = new DataView(record.buffer, record.byteOffset, record.byteLength);
      const batchAt = PATH_AT + view.getUint16(PATH_LENGTH_AT, true);
      const path = decoder.decode(record.subarray(PATH_AT, batchAt));
      const owner = path.slice(0, path.indexOf('/'));
      if ((actor !== undefined && owner !== actor) || segments.skipped?.includes(owner)) continue;
      if (!targets.has(path)) open(path);
      const target = targets.get(path);
      // The segment may have been deleted, or belong to a new log of an actor with the same name.
      if (target?.seed === view.getUint32(0, true)) {
        target.file.write(view.getUint32(OFFSET_AT, true), record.subarray(batchAt));
      } else actorsWithDeletions.add(owner);
    }
    for (const target of targets.values()) target?.file.sync();
  } finally {
    for (const target of targets.values()) target?.file.close();
  }
  const { filesOf } = segments;
  if (actor !== undefined || filesOf === undefined) return false;
  // A power failure could bring a deleted segment back, without the batches that were skipped.
  return [...actorsWithDeletions].every((name) => {
    return secureDeletions({ files: filesOf(name), crc: journal.crc });
  });
}

function openIfPresent(segments: Segments, path: string): SegmentFile | undefined {
  try {
    return segments.open(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
