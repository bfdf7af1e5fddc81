/**
 * Fills an empty log and its snapshot files with an actor's saved state. The code is pure:
 * `replica-repair.ts` gives it real files, and the simulator gives it a disk with faults.
 */

import type { NewFiles } from '../../../../actors/define-actor.js';
import type { SnapshotFiles } from '../../../../actors/raft/snapshot-store.js';
import { limit } from '../../../../machines/limits.js';
import type { ActorLog } from './actor-log.js';

/** A snapshot is written in pieces of at most this size, with a report of progress after each. */
const PIECE_BYTES = limit('repair.pieceBytes', 1024 * 1024, [512, 8192]);

/** Calls `ActorBehaviour.save` with the given files. */
export type SaveState = (files: NewFiles) => void;

/** The files are durable when this returns. Throws `STORAGE`, or the error of `save`. */
export function writeNewFiles(
  save: SaveState,
  { log, snapshots }: { readonly log: ActorLog; readonly snapshots: SnapshotFiles },
  onProgress: () => void,
): void {
  let token = 0;
  save({
    write: (record) => {
      log.append(record, ++token);
      onProgress();
    },
    writeSnapshot: (chunks) => {
      const writer = snapshots.create();
      for (const chunk of chunks) {
        for (let at = 0; at < chunk.byteLength; at += PIECE_BYTES()) {
          writer.append(chunk.subarray(at, at + PIECE_BYTES()));
          onProgress();
        }
      }
      return writer.finish();
    },
  });
  log.sync();
}
