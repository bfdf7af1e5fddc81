/**
 * The checks and tests of `.ci/run`, which installs what they need and then starts this program:
 *
 *     node dist/test/ci.js system | extended FOLDER…
 *
 * Each folder has the `node` of another Node.js line, on which quick tests are repeated. Commands
 * and test files share one queue. The last line of the output is `N passed, N failed`.
 * `RECORD_DURATIONS=1` updates `durations.json` from this run.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expectedSeconds, recordDurations } from './durations.js';
import { type Job, runJobs } from './job-queue.js';
import { endAllOnSignal } from './run-file.js';
import { COMPILED, concurrencyOf, filesOf, ROOT } from './suites.js';
import { type Counts, resultLine, TestRun } from './test-run.js';

const RESULTS = join(COMPILED, 'results.json');
const NO_TESTS: Counts = { passed: 0, failed: 0, skipped: 0 };
const CHECK_SECONDS = 170;

const suite = process.argv[2] === 'extended' ? 'extended' : 'system';
const otherNodes = process.argv.slice(3);
/** For each change, other lines repeat only the tests of the code that calls Node's APIs most. */
const NODE_API_TESTS = ['dist/test/runtime', 'dist/test/store', 'dist/test/tools/cli'];
const isRecording = process.env['RECORD_DURATIONS'] === '1';
const counts: Counts[] = [];

/** The arguments that select the quick tests for a line. The two suites share the first line. */
function selectionFor(folder: string): string {
  if (suite === 'system') return NODE_API_TESTS.join(' ');
  return folder === otherNodes[0] ? NODE_API_TESTS.map((it) => `--except ${it}`).join(' ') : '';
}

/** Prints the output in one piece at the end, because other jobs print at the same time. */
async function runCommand(command: string, env = process.env): Promise<boolean> {
  const startedMs = performance.now();
  const child = spawn('sh', ['-c', `exec 2>&1; ${command}`], { cwd: ROOT, env });
  child.stdin.end();
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  const result = resultLine(code === 0, (performance.now() - startedMs) / 1000, command);
  console.log(`\n== ${command}\n${output.trim()}\n${result}\n`);
  return code === 0;
}

/** A check has no tests, so its failure counts as one. */
function checkJob(command: string, seconds: number): Job {
  const run = async (): Promise<void> => {
    if (!(await runCommand(command))) counts.push({ ...NO_TESTS, failed: 1 });
  };
  return { expectedSeconds: seconds, run };
}

async function runQuickTests(command: string, env = process.env): Promise<void> {
  rmSync(RESULTS, { force: true });
  const isOk = await runCommand(command, env);
  const own: Counts = existsSync(RESULTS) ? JSON.parse(readFileSync(RESULTS, 'utf8')) : NO_TESTS;
  counts.push({ ...own, failed: Math.max(own.failed, isOk ? 0 : 1) });
}

/** The runs of the quick tests are one job, because they use the same temporary folders. */
const quickTests: Job = {
  expectedSeconds:
    otherNodes.length * filesOf('quick').reduce((sum, it) => sum + expectedSeconds(it), 0),
  run: async () => {
    const flags = isRecording ? ' --record-durations' : '';
    if (suite === 'system') await runQuickTests(`npm test -- --jobs 1${flags}`);
    for (const folder of otherNodes) {
      const env = { ...process.env, PATH: folder + delimiter + process.env['PATH'] };
      // If the folder had no `node`, the tests would pass with the default one.
      const version = `"${folder}/node" --version`;
      await runQuickTests(`${version} && npm test -- --jobs 1 ${selectionFor(folder)}`, env);
    }
  },
};

endAllOnSignal();
const testRun = new TestRun();
// A release must pass both suites, so the extended one does not repeat the checks or `npm test`.
const checks = [checkJob('npm run check', CHECK_SECONDS), checkJob('node lint/audit.mjs', 1)];
const jobs = [
  quickTests,
  ...(suite === 'system' ? checks : []),
  ...testRun.jobsFor(filesOf(suite), suite),
];
await runJobs(jobs, concurrencyOf(suite));
counts.push(testRun.finish());
if (isRecording) recordDurations(testRun.runs, suite);

const sum = (key: keyof Counts): number => counts.reduce((total, it) => total + it[key], 0);
if (sum('skipped') > 0) {
  console.log(`\n${sum('skipped')} tests were skipped: see above for what they need.`);
}
const failed = sum('failed') + sum('skipped');
console.log(`\n${sum('passed')} passed, ${failed} failed`);
process.exitCode = failed === 0 && sum('passed') > 0 ? 0 : 1;
