/**
 * Reads the durable records of an open log back from disk, so that an actor need not keep them in
 * memory. A sparse index of batch offsets finds a record without scanning the whole log.
 */

import type { RecordArchive } from '../../../../actors/ports.js';
import { limit } from '../../../../machines/limits.js';
import type { SegmentFile } from './log-files.js';
import { SEGMENT_HEADER_BYTES } from './log-format.js';
import { type Disk, type OpenSegment, SegmentReader } from './log-recovery.js';
import type { PendingBatch } from './pending-batches.js';

/** An index entry: the position of a batch. */
interface BatchMark {
  readonly segment: OpenSegment;
  readonly offset: number;
  /** The sequence number of the batch's first record. */
  readonly sequence: number;
}

/** The minimum distance between two index entries in one segment. */
const APART_BYTES = limit('log.indexSpacingBytes', 256 * 1024, [1, 1024]);

/** @internal */
export class StoredRecords implements RecordArchive {
  readonly #disk: Disk;
  /** The log's own array of segments, oldest first. */
  readonly #segments: readonly OpenSegment[];
  /** The index, sorted by sequence number. */
  #marks: BatchMark[] = [];
  #position: number;
  /** The first record that is not known to be durable. `#flushedEnd` is the first unwritten one. */
  #end: number;
  #flushedEnd = 0;

  constructor(disk: Disk, segments: readonly OpenSegment[]) {
    this.#disk = disk;
    this.#segments = segments;
    this.#end = (segments[0] as OpenSegment).header.firstSequence;
    this.#position = this.#end - 1;
  }

  get position(): number {
    return this.#position;
  }

  /** For tests: the number of index entries. */
  get markCount(): number {
    return this.#marks.length;
  }

  has(position: number): boolean {
    return position < this.#end;
  }

  /** Called for each record that recovery passes to the actor. */
  given<T>(record: T): T {
    this.#position++;
    this.#end = this.#position + 1;
    return record;
  }

  /** Called when recovery ends, with the sequence number of the next record. */
  recovered(next: number): void {
    this.#position = next;
    this.#end = next;
  }

  appended(sequence: number): number {
    this.#position = sequence + 1;
    return sequence;
  }

  /** Called when a batch has been written. */
  flushed({ firstSequence, recordCount }: PendingBatch): void {
    this.#flushedEnd = firstSequence + recordCount;
  }

  /** Called when that batch, which starts at `offset`, is durable. */
  settled(offset: number): void {
    const segment = this.#segments.at(-1) as OpenSegment;
    this.#forgetDropped();
    this.#note({ segment, offset, sequence: this.#end });
    this.#end = this.#flushedEnd;
  }

  *read(from: number, to: number): Generator<Uint8Array> {
    const mark = this.#markBefore(from);
    const segments = this.#segments.slice(this.#segments.indexOf(mark.segment));
    for (const [at, segment] of segments.entries()) {
      if (segment.header.firstSequence > to) return;
      const end = segments[at + 1]?.header.firstSequence ?? this.#end;
      const file = this.#open(segment);
      try {
        const reader = new SegmentReader(file, segment, this.#disk.crc);
        if (segment === mark.segment) reader.beginAt(mark.offset, mark.sequence);
        for (const batch of reader.batches(end)) {
          const sequence = reader.nextSequence - batch.length;
          if (sequence > to) return;
          this.#note({ segment, offset: reader.lastOffset, sequence });
          yield* batch.slice(Math.max(0, from - sequence), to + 1 - sequence);
        }
        reader.assertReaches(Math.min(end, to + 1));
      } finally {
        file.close();
      }
    }
  }

  #open({ name }: OpenSegment): SegmentFile {
    const { files } = this.#disk;
    try {
      return files.open(name);
    } catch (error) {
      throw files.asMissing?.(error) ?? error;
    }
  }

  #note(mark: BatchMark): void {
    const at = this.#countUpTo(mark.sequence);
    const [before, after] = [this.#marks[at - 1], this.#marks[at]];
    if (isApart(before, mark) && isApart(after, mark)) this.#marks.splice(at, 0, mark);
  }

  /** Returns the last known batch position at or before the given record. */
  #markBefore(sequence: number): BatchMark {
    const oldest = this.#segments[0] as OpenSegment;
    const last = this.#segments.findLast(({ header }) => header.firstSequence <= sequence);
    const segment = last ?? oldest;
    const { firstSequence } = segment.header;
    const mark = this.#marks[this.#countUpTo(sequence) - 1];
    if (mark !== undefined && mark.sequence >= firstSequence) return mark;
    return { segment, offset: SEGMENT_HEADER_BYTES, sequence: firstSequence };
  }

  #countUpTo(sequence: number): number {
    // Search from the end, because every sync looks up the newest record.
    return 1 + this.#marks.findLastIndex((mark) => mark.sequence <= sequence);
  }

  /** Drops the entries of deleted segments, so that the index does not grow without bound. */
  #forgetDropped(): void {
    const { firstSequence } = (this.#segments[0] as OpenSegment).header;
    if ((this.#marks[0]?.sequence ?? firstSequence) >= firstSequence) return;
    this.#marks.splice(0, this.#countUpTo(firstSequence - 1));
  }
}

function isApart(a: BatchMark | undefined, b: BatchMark): boolean {
  return a?.segment !== b.segment || Math.abs(a.offset - b.offset) >= APART_BYTES();
}
