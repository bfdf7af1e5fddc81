/**
 * The files of a log with the fsync policy `never`. Batches are written but not synced, so a power
 * failure may lose any part of them. The log still syncs in four rare cases, in which skipping the
 * sync could lose more than the latest writes:
 *
 * - A segment's header and first batch are synced before the segment is published.
 * - The whole log is synced before a segment is deleted.
 * - The whole log is synced when its owner asks for that (`syncDirectory`).
 * - The whole log is synced when it is closed, and the sync mark then records that.
 */
import { type LogFiles, type SegmentFile, withFile } from './log-files.js';

/** Records whether a log without fsync is completely on disk. */
export interface SyncMark {
  /** Returns undefined if the mark has never been written. */
  read(): boolean | undefined;
  /** The mark is durable when this returns. */
  write(isSynced: boolean): void;
}

export class UnsyncedFiles implements LogFiles {
  readonly path: string;
  readonly assertPresent: LogFiles['assertPresent'];
  readonly #files: LogFiles;
  readonly #mark: SyncMark;
  /** The names of the files that may have unsynced writes. */
  readonly #unsynced: Set<string>;
  #isMarked: boolean;

  constructor(files: LogFiles, mark: SyncMark) {
    this.path = files.path;
    this.assertPresent = files.assertPresent?.bind(files);
    this.#files = files;
    this.#mark = mark;
    this.#isMarked = mark.read() === false;
    // An earlier incarnation in this process may have left unsynced writes in any file.
    this.#unsynced = new Set(this.#isMarked ? files.list() : []);
  }

  list(): readonly string[] {
    return this.#files.list();
  }

  open(name: string): SegmentFile {
    return new UnsyncedFile(this.#files.open(name), name, this);
  }

  create(sizeBytes: number): SegmentFile {
    return new UnsyncedFile(this.#files.create(sizeBytes), undefined, this);
  }

  discard(file: SegmentFile): void {
    this.#files.discard(innerOf(file));
  }

  publish(file: SegmentFile, name: string): void {
    const inner = innerOf(file);
    inner.sync();
    this.#files.publish(inner, name);
    (file as UnsyncedFile).name = name;
  }

  remove(name: string): void {
    this.#syncAll();
    this.#files.remove(name);
  }

  removeSoon(name: string): void {
    this.#syncAll();
    this.#files.removeSoon(name);
  }

  syncDirectory(): void {
    this.#syncAll();
    this.#files.syncDirectory();
  }

  asMissing(error: unknown): Error | undefined {
    return this.#files.asMissing?.(error);
  }

  hasRoomFor(sizeBytes: number): boolean {
    return this.#files.hasRoomFor(sizeBytes);
  }

  prepare(sizeBytes: number): void {
    this.#files.prepare(sizeBytes);
  }

  close(): void {
    try {
      if (!this.#isMarked) return;
      this.syncDirectory();
      this.#mark.write(true);
    } catch {
      // The mark stays `unsynced`, which is correct: the next start repairs the log if needed.
    } finally {
      this.#files.close();
    }
  }

  nowMicros(): number {
    return this.#files.nowMicros();
  }

  /** Must be called before each write to the named file. */
  willWrite(name: string | undefined): void {
    if (!this.#isMarked) this.#mark.write(false);
    this.#isMarked = true;
    if (name !== undefined) this.#unsynced.add(name);
  }

  #syncAll(): void {
    for (const name of this.#unsynced) {
      withFile(this.#files, name, (file) => file.sync());
      this.#unsynced.delete(name);
    }
  }
}

class UnsyncedFile implements SegmentFile {
  readonly inner: SegmentFile;
  /** Undefined until the file is published. */
  name: string | undefined;
  readonly #owner: UnsyncedFiles;

  constructor(inner: SegmentFile, name: string | undefined, owner: UnsyncedFiles) {
    this.inner = inner;
    this.name = name;
    this.#owner = owner;
  }

  get path(): string {
    return this.inner.path;
  }

  sizeBytes(): number {
    return this.inner.sizeBytes();
  }

  read(offset: number, length: number): Uint8Array {
    return this.inner.read(offset, length);
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#owner.willWrite(this.name);
    this.inner.write(offset, bytes);
  }

  sync(): void {
    this.inner.sync();
  }

  assertPresent(): void {
    this.inner.assertPresent?.();
  }

  close(): void {
    this.inner.close();
  }
}

function innerOf(file: SegmentFile): SegmentFile {
  return (file as UnsyncedFile).inner;
}
