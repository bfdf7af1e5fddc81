/** Runs `conclave admin backup`: downloads a backup from a running server. */

import { onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { type ServerAddress, withServer } from '../../services/redis/admin/admin-client.js';
import { CANCEL, NEXT, START } from '../../services/redis/admin/backup-download.js';
import type { BackupInfo, BackupStream } from '../../store/backup/backup-file.js';
import { saveBackup } from '../../store/backup/save-backup.js';
import { backupDestination } from './backup-destination.js';
import { describeBackup } from './backup-text.js';
import type { ExitCode } from './command.js';
import type { Output } from './output.js';

/** After Ctrl-C, the connection stays open this long, so that the download can be cancelled. */
const CANCEL_MS = 1_000;

type Ask = (words: readonly string[]) => Promise<string>;

export async function runBackup(
  address: ServerAddress,
  file: string,
  { output, signal }: { readonly output: Output; readonly signal: AbortSignal },
): Promise<ExitCode> {
  const destination = backupDestination(file, output);
  const connection = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  const unsubscribe = onAbort(signal, () => {
    timer = setTimeout(() => connection.abort(signal.reason), CANCEL_MS);
  });
  try {
    const info = await withServer(address, connection.signal, (ask) => {
      return saveBackup(download(ask), destination, signal);
    });
    output.report(info);
    if (typeof destination !== 'string') output.note(`wrote ${describeBackup(info)}`);
    else output.print(`wrote ${file}: ${describeBackup(info)}`);
    return 0;
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    unsubscribe();
    clearTimeout(timer);
  }
}

async function* download(ask: Ask): BackupStream {
  const id = await ask([START]).catch(explain);
  let isOpen = true;
  try {
    for (;;) {
      isOpen = false;
      const reply = await ask([NEXT, id]).catch(explain);
      if (reply.startsWith('{')) return JSON.parse(reply) as BackupInfo;
      isOpen = true;
      yield Buffer.from(reply, 'base64');
    }
  } finally {
    if (isOpen) await ask([CANCEL, id]).catch(() => {});
  }
}

function explain(cause: unknown): never {
  if (cause instanceof ConclaveError && !hasCode(cause, 'CLOSED')) throw cause;
  const message = 'the server stopped before the backup was complete: repeat it at any server';
  throw new ConclaveError('CLOSED', message, { cause });
}
