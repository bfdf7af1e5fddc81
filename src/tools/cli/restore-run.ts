/** Runs `conclave restore`. */

import { usage } from '../../runtime/support/errors.js';
import { restore, verifyBackup } from '../../store/backup/restore.js';
import { describeBackup, nextSteps } from './backup-text.js';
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
  const info = await (dataDir === undefined
    ? verifyBackup(source)
    : restore({ ...source, dataDir }));
  output.report(info);
  if (dataDir === undefined) output.print(`valid: ${describeBackup(info)}`);
  else output.print(`restored ${describeBackup(info)}\n${nextSteps(dataDir)}`);
  return 0;
}
