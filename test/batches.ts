/**
 * Runs several test files in one process, because starting Node.js and loading modules takes longer
 * than most files' tests. The batches depend only on the commit, so a failure can be repeated.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type FileRun, type RunOptions, runFile, runProcess } from './run-file.js';
import { COMPILED } from './suites.js';
import { type FileReport, readBatchReport } from './tap-report.js';

const BATCH_PROCESS = fileURLToPath(new URL('batch-process.js', import.meta.url));
/** Marks a file that cannot share its process. The rest of the line gives the reason. */
const OWN_PROCESS = /^\/\/ Own process: /m;
const RELATIVE_IMPORT = /(?:from |^import |import\()'(\.[^']*\.js)'/gm;
/** The report's name for failures that belong to no file. */
const BATCH_NAME = 'a batch of files';

export interface TestFile {
  readonly path: string;
  readonly name: string;
  readonly expectedSeconds: number;
}

export interface NamedRun extends FileRun {
  readonly name: string;
}

export function secondsOf(batch: readonly TestFile[]): number {
  return batch.reduce((sum, file) => sum + file.expectedSeconds, 0);
}

/** Whether the test file has the mark, or imports a test module that has it. */
function needsOwnProcess(file: string): boolean {
  const paths = new Set([file]);
  for (const path of paths) {
    const source = existsSync(path) ? readFileSync(path, 'utf8') : '';
    if (OWN_PROCESS.test(source)) return true;
    for (const [, specifier = ''] of source.matchAll(RELATIVE_IMPORT)) {
      const imported = join(dirname(path), specifier);
      if (imported.startsWith(COMPILED)) paths.add(imported);
    }
  }
  return false;
}

/**
 * Puts consecutive files together, because the files of one folder load the same modules. The last
 * batches are smaller, so that no core is idle for a whole batch at the end of the run.
 */
export function planBatches(files: readonly TestFile[], secondsMax: number): TestFile[][] {
  const batches: TestFile[][] = [];
  let open: TestFile[] = [];
  let openSecondsMax = 0;
  for (const [at, file] of files.entries()) {
    if (file.expectedSeconds >= secondsMax || needsOwnProcess(file.path)) {
      batches.push([file]);
      continue;
    }
    if (open.length === 0 || secondsOf(open) + file.expectedSeconds > openSecondsMax) {
      const remaining = secondsOf(files.slice(at));
      openSecondsMax = Math.min(secondsMax, Math.max(secondsMax / 4, remaining / 3));
      open = [];
      batches.push(open);
    }
    open.push(file);
  }
  return batches;
}

/**
 * Returns a run for each file. If the batch fails or hangs, each file runs again alone, which shows
 * the cause of a crash or a leak. That is no retry: a failure of the batch always stays a failure.
 */
export async function runBatch(
  batch: readonly TestFile[],
  silentMs: number,
  options: RunOptions = {},
): Promise<NamedRun[]> {
  if (batch.length === 1) return runSeparately(batch, silentMs, options);
  const env = { ...options.env, CONCLAVE_TEST_BATCH: JSON.stringify(batch) };
  const ended = await runProcess(BATCH_PROCESS, silentMs, { ...options, env });
  const { whole, files } = readBatchReport({ ...ended, name: BATCH_NAME });
  const isComplete = files.length === batch.length && files.every((file) => file.failed === 0);
  if (whole.failed === 0 && isComplete) return files;

  const runs = await runSeparately(batch, silentMs, options);
  // A file that also fails alone may have caused the failures of the files after it.
  const culprit = runs.findIndex((run) => run.failed > 0);
  const unexplained: FileReport[] = files
    .slice(0, culprit < 0 ? undefined : culprit)
    .filter((file) => file.failed > 0);
  if (culprit < 0 && unexplained.length === 0) unexplained.push(whole);
  return unexplained.length === 0
    ? runs
    : [...runs, failureOfBatch(batch, unexplained, ended.stderr)];
}

async function runSeparately(
  batch: readonly TestFile[],
  silentMs: number,
  options: RunOptions,
): Promise<NamedRun[]> {
  const runs: NamedRun[] = [];
  for (const { path, name } of batch) {
    runs.push({ ...(await runFile(path, name, silentMs, options)), name });
  }
  return runs;
}

function failureOfBatch(
  batch: readonly TestFile[],
  reports: readonly FileReport[],
  stderr: string,
): NamedRun {
  const details = {
    reason: 'The test is flaky, or it depends on state that an earlier file has left behind.',
    repeat: `npm test -- --one-process ${batch.map(({ path }) => relative('.', path)).join(' ')}`,
    stderr: stderr.trim(),
  };
  const name = `${BATCH_NAME} that pass alone`;
  const failures = [...reports.flatMap((report) => report.failures), { name, details }];
  return { name, passed: 0, failed: reports.length, skipped: [], failures, seconds: 0, tap: '' };
}
