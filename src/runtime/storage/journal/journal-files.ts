/**
 * The segment files of an open journal, which keep its record (`journal-record.ts`) up to date.
 *
 * A segment enters the record after it is published, and before its first copy is acknowledged. It
 * leaves the record before it is deleted. After any crash, the record therefore names only segments
 * that exist, and all segments that are needed. If the record cannot be written, the journal stops.
 */
import { truncateSync } from 'node:fs';
import { NodeFiles } from '../disk/node-files.js';
import { writeFileAtomicSoon } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import type { SegmentFile } from '../log/log-files.js';
import {
  encodeJournalRecord,
  type JournalRecord,
  journalRecordPath,
  writeJournalRecord,
} from './journal-record.js';

type Done = (error: Error | null) => void;

export class JournalFiles extends NodeFiles {
  /** Each change replaces the object. A record without members is not written. */
  #record: JournalRecord = { members: [], rebuilt: [], hasFixedSizes: true, oldestSegment: 1 };
  #isClosed = false;

  recordMembers(members: readonly string[]): void {
    this.#update({ members });
  }

  /**
   * Gives each segment its full size at once, so that a truncated file does not look torn. A file
   * that was not preallocated still writes zeros ahead of small batches.
   */
  override create(sizeBytes: number): SegmentFile {
    const file = super.create(sizeBytes);
    if (file.sizeBytes() < sizeBytes) truncateSync(file.path, sizeBytes);
    return file;
  }

  override publish(file: SegmentFile, name: string): void {
    super.publish(file, name);
    this.#update({ newestSegment: Number.parseInt(name, 10) });
  }

  override publishSoon(file: SegmentFile, name: string, done: Done): void {
    super.publishSoon(file, name, (error) => {
      if (error !== null) done(error);
      else this.#updateSoon({ newestSegment: Number.parseInt(name, 10) }, done);
    });
  }

  override removeThen(name: string, done: Done): void {
    this.#updateSoon({ oldestSegment: Number.parseInt(name, 10) + 1 }, (error) => {
      if (error !== null) done(error);
      else super.removeThen(name, done);
    });
  }

  override close(): void {
    this.#isClosed = true;
    super.close();
  }

  #update(change: Partial<JournalRecord>): void {
    this.#record = { ...this.#record, ...change };
    if (this.#record.members.length > 0) writeJournalRecord(this.path, this.#record);
  }

  #updateSoon(change: Partial<JournalRecord>, done: Done): void {
    this.#record = { ...this.#record, ...change };
    if (this.#record.members.length > 0) this.#writeSoon(done);
    else done(null);
  }

  #writeSoon(done: Done): void {
    const record = this.#record;
    // A late write must not undo a newer one, or restore the record of a deleted journal.
    const isCurrent = (): boolean => record === this.#record && !this.#isClosed;
    const contents = { bytes: encodeJournalRecord(record), mode: PRIVATE_FILE, isCurrent };
    writeFileAtomicSoon(journalRecordPath(this.path), contents, (error) => {
      if (error !== null || isCurrent()) done(error);
      else if (this.#isClosed) done(new Error(`${this.path} was closed during a sync`));
      else this.#writeSoon(done);
    });
  }
}
