/** Runs `conclave admin backup`: downloads a backup from a running server. */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode } from '../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { CANCEL, NEXT, START } from '../../services/redis/admin/backup-download.js';
import type { SystemBackup } from '../../services/system/options.js';
import type { BackupInfo, BackupStream } from '../../store/backup/backup-file.js';
import { saveBackup } from '../../store/backup/save-backup.js';
import { type AdminTarget, withTarget } from './admin-target.js';
import { backupDestination } from './backup-destination.js';
import { describeBackup, describeSystemBackup } from './backup-text.js';
import type { ExitCode } from './command.js';
import type { Output } from './output.js';

/** After Ctrl-C, the connection stays open this long, so that the download can be cancelled. */
const CANCEL_MS = 1_000;

type Ask = (words: readonly string[]) => Promise<string>;

export async function runBackup(
  address: AdminTarget,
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
    const info = await withTarget(address, connection.signal, async (ask) => {
      const path = typeof destination === 'string' ? [resolve(destination)] : [];
      const reply = await ask([START, ...path]).catch(explain);
      if (reply.startsWith('{')) return visible(JSON.parse(reply));
      return saveBackup(download(ask, reply), destination, signal);
    });
    output.report(info);
    if ('path' in info) output.print(`wrote ${file}: ${describeSystemBackup(info)}`);
    else if (typeof destination !== 'string') output.note(`wrote ${describeBackup(info)}`);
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

/** The server of a system writes the backup itself, and may have other mounts than this command. */
function visible(backup: SystemBackup): SystemBackup {
  if (existsSync(backup.path)) return backup;
  const problem = `the server has written ${backup.path} in its own container or private /tmp`;
  throw new ConclaveError('OUTPUT', `${problem}; choose a directory that both processes see`);
}

async function* download(ask: Ask, id: string): BackupStream {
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
