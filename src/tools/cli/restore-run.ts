/** Runs `conclave restore`. */

import { statSync } from 'node:fs';
import { usage } from '../../runtime/support/errors.js';
import { restoreBackup } from '../../services/system/storage/restore-backup.js';
import type { BackupInfo } from '../../store/backup/backup-file.js';
import { restore, verifyBackup } from '../../store/backup/restore.js';
import { describeBackup, describeSystemBackup, nextSteps } from './backup-text.js';
import type { ExitCode } from './command.js';
import type { RestoreInvocation } from './commands/restore.js';

export async function runRestore(invocation: RestoreInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const [file = ''] = operands;
  const { data: dataDir, verify } = values;
  if (verify === (dataDir !== undefined)) {
    throw usage('give either --data, the directory to create, or --verify, to check the backup');
  }
  if (file === '-' && process.stdin.isTTY) {
    throw usage("'restore -' reads a backup from standard input: redirect it, or give a file");
  }
  const source = { from: file === '-' ? process.stdin : file, signal };
  const info = isDirectory(file)
    ? restoreBackup(file, dataDir)
    : await (dataDir === undefined ? verifyBackup(source) : restore({ ...source, dataDir }));
  const text = 'content' in info ? describeBackup(info as BackupInfo) : describeSystemBackup(info);
  output.report(info);
  output.print(
    dataDir === undefined ? `valid: ${text}` : `restored ${text}\n${nextSteps(dataDir)}`,
  );
  return 0;
}

/** The backup of a system is a directory. `verifyBackup` reports a path that cannot be read. */
function isDirectory(path: string): boolean {
  try {
    return path !== '-' && statSync(path).isDirectory();
  } catch {
    return false;
  }
}
