/**
 * `npm run bench:publish`: measures the published benchmarks, saves the results, and rewrites the
 * tables and charts in the documentation.
 *
 *     npm run bench:publish                  # at most 13 minutes
 *     npm run bench:publish -- --quick       # short settings, marked as preliminary
 *     npm run bench:publish -- failover      # measure some steps again, and keep the others
 *     npm run bench:publish -- --render      # rewrite the documents from the saved results
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeCommit } from '../framework/machine.js';
import type { StepResult } from './documents.js';
import { CHARTS_FOLDER, generatedFiles, loadResults, ROOT, saveResults } from './files.js';
import { STEPS, type Step } from './steps.js';

/** After this time, the running step is stopped and later steps are skipped. */
const SECONDS_MAX = 770;
const OUTPUT_BYTES_MAX = 2 ** 28;

/** Runs a step in its own process, exactly as the documentation prints it. */
function measure(step: Step, isQuick: boolean): StepResult | undefined {
  const command = (isQuick && step.quick) || step.full;
  const timeout = Math.ceil(1000 * (SECONDS_MAX - process.uptime()));
  if (timeout <= 0) return undefined;
  console.error(`[${Math.round(process.uptime())} s] bench ${command}`);
  const words = [join(ROOT, 'dist/src/cli/main.js'), 'bench', ...command.split(' '), '--json'];
  const { status, stdout } = spawnSync(process.execPath, words, {
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
    timeout,
  });
  return status === 0 ? { step: step.name, command, isQuick, ...JSON.parse(stdout) } : undefined;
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
  const result = measure(step, words.includes('--quick'));
  if (result === undefined) {
    console.error(`error: '${step.name}' failed or ran out of time; its old results are kept.`);
    console.error(`Repeat it with: npm run bench:publish -- ${step.name}`);
    process.exitCode = 1;
  } else {
    saveResults(results.set(step.name, { ...result, ...(commit !== undefined && { commit }) }));
  }
}
const files = generatedFiles(loadResults());
rmSync(join(ROOT, CHARTS_FOLDER), { recursive: true, force: true });
mkdirSync(join(ROOT, CHARTS_FOLDER));
for (const [path, text] of files) writeFileSync(join(ROOT, path), text);
console.error(`[${Math.round(process.uptime())} s] wrote the documents and ${CHARTS_FOLDER}/`);
