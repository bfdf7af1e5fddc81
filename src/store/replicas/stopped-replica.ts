/** Rebuilds the state of a stopped replica from its snapshot and its log. No file is changed. */

import { basename, dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { LogCache } from '../../../actors/log-cache.js';
import { commandOf } from '../../../actors/raft/entries.js';
import { type Recovered, recover } from '../../../actors/raft/records.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import { readLogIdentity } from '../../runtime/storage/disk/disk-log-identity.js';
import { SEGMENT_NAME } from '../../runtime/storage/disk/node-files.js';
import {
  NO_REPAIR,
  ReadOnlyFiles,
  readOnlySnapshots,
} from '../../runtime/storage/disk/read-only-files.js';
import { journalsIn } from '../../runtime/storage/journal/disk-journal.js';
import { replayJournal } from '../../runtime/storage/journal/journal.js';
import {
  checkJournal,
  journalsOf,
  readJournalRecord,
} from '../../runtime/storage/journal/journal-record.js';
import type { SegmentFile } from '../../runtime/storage/log/log-files.js';
import {
  CorruptLogError,
  type Disk,
  type OpenSegment,
  openSegments,
  recoverRecords,
} from '../../runtime/storage/log/log-recovery.js';
import { codeOf } from '../../runtime/support/errors.js';

const PIECE_BYTES = 1024 * 1024;

/**
 * The session timeout of the old store is not on its disk. With a shorter timeout, a replay would
 * skip acknowledged commands, so no session expires during a replay.
 */
export class LastingSessions extends Sessions {
  constructor() {
    super(0);
  }

  override expire(): void {}
}

/** Keeps the writes to a log's segments in memory, where later reads see them. */
class PatchedFiles extends ReadOnlyFiles {
  readonly #patches = new Map<string, { readonly at: number; readonly bytes: Uint8Array }[]>();

  override open(name: string): SegmentFile {
    const file = super.open(name);
    const patches = this.#patches.get(name) ?? [];
    this.#patches.set(name, patches);
    return {
      ...file,
      sizeBytes: () =>
        patches.reduce(
          (size, { at, bytes }) => Math.max(size, at + bytes.length),
          file.sizeBytes(),
        ),
      write: (at, bytes) => void patches.push({ at, bytes: bytes.slice() }),
      read: (offset, length) => {
        const result = file.read(offset, length);
        for (const { at, bytes } of patches) {
          const [from, to] = [Math.max(at, offset), Math.min(at + bytes.length, offset + length)];
          if (from < to) result.set(bytes.subarray(from - at, to - at), from - offset);
        }
        return result;
      },
    };
  }
}

export class StoppedReplica {
  readonly state: Recovered;
  /** The position of corruption in the log. The entries after it are not read. */
  corruptAt: string | undefined;
  /** The journals that are missing, or could not be read to their end. */
  readonly corruptJournals: string[] = [];
  readonly #cache = new LogCache();
  readonly #snapshots: SnapshotStore;

  /** Reads the log. Throws if the log or the snapshot cannot be used. */
  constructor(directory: string) {
    this.#snapshots = new SnapshotStore({ files: readOnlySnapshots(directory) });
    this.state = recover(this.#records(directory), NO_MEMBERS, this.#cache, this.#snapshots);
  }

  /**
   * Applies the whole log. The commit index is not on disk, and the last entries may have been
   * acknowledged, so entries that were never committed are applied too.
   */
  replay(machine: StateMachine): Replicated {
    const replicated = new Replicated(machine, new LastingSessions());
    const { snapshot, lastIndex } = this.state.log;
    const source = this.#snapshots.latest?.source;
    if (source !== undefined) {
      const sink = replicated.beginRestore(snapshot.index);
      for (let at = 0; at < source.sizeBytes; at += PIECE_BYTES) {
        sink.take(source.read(at, PIECE_BYTES));
      }
      sink.end();
    }
    if (lastIndex > snapshot.index) {
      this.#cache.forEach(snapshot.index + 1, lastIndex, (index, entry) => {
        replicated.apply(index, commandOf(entry), false);
      });
    }
    return replicated;
  }

  close(): void {
    (this.#snapshots.latest?.source as { close?(): void } | undefined)?.close?.();
  }

  #withJournals(directory: string): PatchedFiles {
    const files = new PatchedFiles(directory, SEGMENT_NAME);
    const open = (path: string) => files.open(basename(path));
    const present = journalsIn(dirname(directory));
    for (const path of new Set([...present, ...journalsOf(directory)])) {
      try {
        const journal = { files: new ReadOnlyFiles(path, SEGMENT_NAME), crc: crc32 };
        const segments = { open, skipped: readJournalRecord(path)?.rebuilt };
        if (present.includes(path)) replayJournal(journal, segments, basename(directory));
        if (checkJournal(path) !== undefined) this.corruptJournals.push(path);
      } catch (error) {
        if (!(error instanceof CorruptLogError) && codeOf(error) !== 'EIO') throw error;
        this.corruptJournals.push(path);
      }
    }
    return files;
  }

  /** The segments before the first one that is missing or has a corrupt header. */
  #leadingSegments(disk: Disk): readonly OpenSegment[] {
    const names = disk.files.list();
    try {
      return openSegments(disk, names);
    } catch (error) {
      if (!(error instanceof CorruptLogError) || basename(error.path) === names[0]) throw error;
      this.corruptAt = `byte 0 of ${error.path}`;
      return openSegments(disk, names.slice(0, names.indexOf(basename(error.path))));
    }
  }

  *#records(directory: string): Generator<Uint8Array> {
    const disk = { files: this.#withJournals(directory), crc: crc32 };
    const segments = this.#leadingSegments(disk);
    if (segments.length === 0) return;
    const syncedEnd = readLogIdentity(directory)?.syncedEnd;
    try {
      yield* recoverRecords(disk, segments, { ...NO_REPAIR, syncedEnd });
    } catch (error) {
      if (!(error instanceof CorruptLogError)) throw error;
      this.corruptAt = `byte ${error.offset} of ${error.path}`;
    }
  }
}
