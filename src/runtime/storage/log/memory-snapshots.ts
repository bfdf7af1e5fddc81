/**
 * Large snapshots of an actor without a data directory. They are kept in the chunks in which they
 * were written. Joining the chunks and copying them into the log could block the actor for longer
 * than an election timeout.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import type {
  SnapshotFile,
  SnapshotFiles,
  SnapshotSource,
  SnapshotWriter,
} from '../../../../actors/raft/snapshot-store.js';

interface Piece {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class MemorySnapshots implements SnapshotFiles {
  readonly #finished = new Map<string, readonly Piece[]>();
  #count = 0;

  create(): SnapshotWriter {
    const pieces: Piece[] = [];
    let sizeBytes = 0;
    return {
      get sizeBytes() {
        return sizeBytes;
      },
      append: (bytes) => {
        pieces.push({ offset: sizeBytes, bytes: new Uint8Array(bytes) });
        sizeBytes += bytes.byteLength;
      },
      whenWritten: () => false,
      end: () => {},
      finish: () => {
        const file = `memory-${++this.#count}`;
        this.#finished.set(file, pieces);
        return { file, sizeBytes };
      },
      discard: () => {},
    };
  }

  open({ file, sizeBytes }: SnapshotFile): SnapshotSource & { close(): void } {
    const pieces = this.#finished.get(file);
    if (pieces === undefined) throw new Error(`there is no snapshot '${file}'`);
    return { sizeBytes, read: (from, length) => between(pieces, from, from + length), close() {} };
  }

  keepOnly(names: readonly string[]): void {
    for (const name of this.#finished.keys())
      if (!names.includes(name)) this.#finished.delete(name);
  }
}

function between(pieces: readonly Piece[], from: number, to: number): Uint8Array {
  const touched = pieces.filter(({ offset, bytes }) => offset < to && offset + bytes.length > from);
  return concatenate(
    touched.map(({ offset, bytes }) => bytes.subarray(Math.max(0, from - offset), to - offset)),
  );
}
