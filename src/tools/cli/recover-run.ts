/** Runs `conclave recover`: shows what may be lost, asks for confirmation, and recovers. */
import { createInterface } from 'node:readline';
import { usage } from '../../runtime/support/errors.js';
import { recover } from '../../services/recovery/recover.js';
import type { RecoveryReport } from '../../services/recovery/stopped-store.js';
import { backupDestination } from './backup-destination.js';
import { nextSteps } from './backup-text.js';
import type { ExitCode } from './command.js';
import type { RecoverInvocation } from './commands/recover.js';

const OLD_CLUSTER =
  'If the store had other servers, they must never start with their old data. A majority of them ' +
  'that cannot reach this server would still form the old cluster, and accept writes.';

export async function runRecover({ values, output, signal }: RecoverInvocation): Promise<ExitCode> {
  const { data: dataDir, yes, output: file, stateMachine, codeVersion, certs } = values;
  if (dataDir === undefined) throw usage('give --data, the data directory of a surviving server');
  if (file === '-') throw usage('--output must be the path of a file');
  const confirm = async (report: RecoveryReport): Promise<boolean> => {
    output.print(`${textOf(dataDir, report)}\n${OLD_CLUSTER}`);
    if (yes) return true;
    if (!process.stdin.isTTY || output.settings.json) {
      throw usage('nothing was changed: add --yes to confirm the recovery without a terminal');
    }
    return askForYes(signal);
  };
  const result = await recover({
    dataDir,
    signal,
    ...(file === undefined ? { confirm } : { output: backupDestination(file, output) }),
    ...(certs !== undefined && { certs }),
    ...(stateMachine !== undefined && { stateMachine }),
    ...(codeVersion !== undefined && { codeVersion }),
  });
  output.report(result);
  const { report, keptIn } = result;
  if (keptIn !== undefined) {
    output.print(`recovered; the old files are in ${keptIn}\n${nextSteps(dataDir)}`);
  } else if (report !== undefined) output.print(`${textOf(dataDir, report)}\nwrote ${file}`);
  return 0;
}

/** The end of the input and Ctrl-C count as no. */
function askForYes(signal: AbortSignal): Promise<boolean> {
  const lines = createInterface({ input: process.stdin, output: process.stderr, signal });
  return new Promise((resolve) => {
    lines.once('close', () => resolve(false));
    lines.question(
      "Are all other servers stopped? Type 'yes' to start a new cluster: ",
      (answer) => {
        resolve(['y', 'yes'].includes(answer.trim().toLowerCase()));
        lines.close();
      },
    );
  });
}

function textOf(dataDir: string, report: RecoveryReport): string {
  const { content, groups, missingGroups, missingShards, movingShards, warnings } = report;
  const lineAbout = (numbers: readonly number[], line: (list: string) => string): string[] =>
    numbers.length === 0 ? [] : [line(numbers.join(', '))];
  return [
    `${dataDir} holds a '${content}' store:`,
    ...groups.map(({ gid, replica, lastIndex, lastEntryAt }) => {
      return `  group ${gid}: ${replica} ends with log entry ${lastIndex}, at ${lastEntryAt}`;
    }),
    'Acknowledged writes after that point may be lost. Writes that were in flight may take effect.',
    ...lineAbout(missingGroups, (list) => `This server has no usable replica of group ${list}.`),
    ...lineAbout(
      missingShards,
      (list) =>
        `DATA LOSS: shards ${list} will be empty. If another survivor has them, recover there.`,
    ),
    ...lineAbout(movingShards, (list) => {
      return `Shards ${list} were moving: writes that another group accepted for them may be lost.`;
    }),
    ...warnings,
  ].join('\n');
}
