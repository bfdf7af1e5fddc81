/**
 * The checks and tests of `.ci/run`, which installs what they need and then starts this program:
 *
 *     node dist/test/ci.js system | extended
 *
 * Commands and test files share one queue. The last line of the output is `N passed, N failed`.
 * `RECORD_DURATIONS=1` updates `durations.json` from this run.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expectedSeconds, recordDurations } from './durations.js';
import { type Job, runJobs } from './job-queue.js';
import { endAllOnSignal } from './run-file.js';
import { COMPILED, concurrencyOf, filesOf, ROOT } from './suites.js';
import { type Counts, resultLine, TestRun } from './test-run.js';

const RESULTS = join(COMPILED, 'results.json');
const NO_TESTS: Counts = { passed: 0, failed: 0, skipped: 0 };
const CHECK_SECONDS = 170;
/** It is not part of `npm run check`, which needs only Node.js. */
const SHELLCHECK = "git ls-files -z '*.sh' .ci/run | xargs -0 shellcheck";

const suite = process.argv[2] === 'extended' ? 'extended' : 'system';
const isRecording = process.env['RECORD_DURATIONS'] === '1';
const counts: Counts[] = [];

/** Prints the output in one piece at the end, because other jobs print at the same time. */
async function runCommand(command: string): Promise<boolean> {
  const startedMs = performance.now();
  const child = spawn('sh', ['-c', `exec 2>&1; ${command}`], { cwd: ROOT });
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

async function runQuickTests(): Promise<void> {
  rmSync(RESULTS, { force: true });
  const isOk = await runCommand(`npm test -- --jobs 1${isRecording ? ' --record-durations' : ''}`);
  const own: Counts = existsSync(RESULTS) ? JSON.parse(readFileSync(RESULTS, 'utf8')) : NO_TESTS;
  counts.push({ ...own, failed: Math.max(own.failed, isOk ? 0 : 1) });
}

const quickTests: Job = {
  expectedSeconds: filesOf('quick').reduce((sum, it) => sum + expectedSeconds(it), 0),
  run: runQuickTests,
};

endAllOnSignal();
const testRun = new TestRun();
// A release must pass both suites, so the extended one does not repeat the checks or `npm test`.
const checks = [
  checkJob('npm run check', CHECK_SECONDS),
  checkJob('node lint/audit.mjs', 1),
  checkJob(SHELLCHECK, 1),
];
const jobs = [
  ...(suite === 'system' ? [quickTests, ...checks] : []),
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
