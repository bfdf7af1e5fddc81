/**
 * Copies a pending restore between bootstrapping servers. All initial members must have the same
 * backup before they agree to create the cluster, so the operator may restore on any of them.
 */
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import {
  BACKUP_FILE,
  type PendingRestore,
  removeLeftovers,
  writePendingRestore,
} from '../backup/pending-restore.js';
import { saveToFile } from '../backup/save-backup.js';

/** In base64, a piece must fit in the answer to a question. */
const PIECE_BYTES = 180 * 1024;
const PIECE_MS = 5_000;
export const RESTORE_QUESTION = 'restore';

/** Answers a request for one piece of this server's backup. */
export async function answerRestoreQuestion(
  dataDir: string,
  { offset }: Readonly<Record<string, unknown>>,
): Promise<object> {
  if (typeof offset !== 'number' || !Number.isSafeInteger(offset) || offset < 0) {
    throw new Error('the offset is invalid');
  }
  const file = await open(join(dataDir, BACKUP_FILE));
  try {
    const buffer = Buffer.alloc(PIECE_BYTES);
    const { bytesRead } = await file.read(buffer, 0, PIECE_BYTES, offset);
    return { piece: buffer.toString('base64', 0, bytesRead) };
  } finally {
    await file.close();
  }
}

/** Makes a peer's pending restore this server's own. After an error, nothing is pending. */
export async function copyRestore(
  dataDir: string,
  restore: PendingRestore,
  ask: (question: object, timeoutMs: number) => Promise<Readonly<Record<string, unknown>>>,
  signal: AbortSignal | undefined,
): Promise<void> {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let offset = 0; offset < restore.sizeBytes;) {
      const { piece } = await ask({ type: RESTORE_QUESTION, offset }, PIECE_MS);
      if (typeof piece !== 'string' || piece === '') throw new Error('it no longer has the backup');
      const bytes = Buffer.from(piece, 'base64');
      offset += bytes.length;
      yield bytes;
    }
  }
  const path = join(dataDir, BACKUP_FILE);
  try {
    await saveToFile(pieces(), path, {
      signal,
      beforeRename: ({ info }) => {
        if (info.checksum !== restore.checksum) throw new Error('it now has another backup');
        writePendingRestore(dataDir, restore);
      },
    });
  } catch (error) {
    // The next start would refuse a description without its backup.
    if (!existsSync(path)) removeLeftovers(dataDir);
    throw error;
  }
}
