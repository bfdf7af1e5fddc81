/**
 * `npm run bench:publish`: measures the published benchmarks, saves the results, and rewrites the
 * tables in the documentation, and the HTML report.
 *
 *     npm run bench:publish                  # at most 90 minutes
 *     npm run bench:publish -- --quick       # short settings, marked as preliminary
 *     npm run bench:publish -- failover      # measure some steps again, and keep the others
 *     npm run bench:publish -- --render      # rewrite the documents from the saved results
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { messageOf } from '../../src/runtime/support/errors.js';
import { describeCommit, measureLoad } from '../framework/machine.js';
import type { StepResult } from './documents.js';
import { generatedFiles, loadResults, REPORT_FILE, ROOT, saveResults } from './files.js';
import { SECONDS_MAX, STEPS, type Step } from './steps.js';

/** A step that has not exited this long after SIGTERM is killed. */
const KILL_MS = 5000;
/** A step waits for at most this many samples of the CPU load, until the machine is idle. */
const IDLE_SAMPLES_MAX = 10;

const log = (line: string): void => console.error(`[${Math.round(process.uptime())} s] ${line}`);

/** Runs a step in its own process, as the documentation prints it. Throws if the step fails. */
async function measure(step: Step, isQuick: boolean): Promise<StepResult> {
  const command = isQuick ? step.quick : step.full;
  const seconds = Math.floor(Math.min(step.secondsMax, SECONDS_MAX - process.uptime()));
  if (seconds <= 0) throw new Error('no time was left');
  // The kernel may still be cleaning up after the previous step.
  for (let sample = 0; sample < IDLE_SAMPLES_MAX; sample++) {
    if (!(await measureLoad()).isBusy) break;
  }
  log(`bench ${command}`);
  const words = [join(ROOT, 'dist/src/cli/main.js'), 'bench', ...command.split(' '), '--json'];
  const child = spawn(process.execPath, words, {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: 1000 * seconds,
  });
  const killer = setTimeout(() => child.kill('SIGKILL'), 1000 * seconds + KILL_MS);
  const [json, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  clearTimeout(killer);
  if (code === 0) return { step: step.name, command, isQuick, ...JSON.parse(json) };
  throw new Error(child.killed ? `it exceeded ${seconds} s` : `it exited with ${code ?? signal}`);
}

const words = process.argv.slice(2);
const known = ['--quick', '--render', ...STEPS.map(({ name }) => name)];
const unknown = words.find((word) => !known.includes(word));
if (unknown !== undefined) {
  console.error(`error: unknown argument '${unknown}'; use any of: ${known.join(', ')}`);
  process.exit(2);
}
const named = STEPS.filter(({ name }) => words.includes(name));
const steps = words.includes('--render') ? [] : named.length > 0 ? named : STEPS;
const results = loadResults();
// Saving results changes the checkout, so read the commit before the first step.
const commit = describeCommit();
for (const step of steps) {
  try {
    const result = await measure(step, words.includes('--quick'));
    saveResults(results.set(step.name, { ...result, ...(commit !== undefined && { commit }) }));
  } catch (error) {
    log(`error: the step '${step.name}' failed: ${messageOf(error)}. Its old results are kept.`);
    log(`Repeat it with: npm run bench:publish -- ${step.name}`);
    process.exitCode = 1;
  }
}
const files = generatedFiles(loadResults());
for (const [path, text] of files) writeFileSync(join(ROOT, path), text);
log(`wrote the documents and ${REPORT_FILE}`);
