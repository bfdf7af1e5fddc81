/**
 * Mutation testing: changes the source by rule, and reports the mutants that survive the simulator,
 * the quick tests and the system tests.
 *
 *     npm run mutants -- --count 100 --seed 7      # sample and test 100 mutants
 *     npm run mutants -- --mutant 0a1b2c3d         # test one, and show what catches it
 *     npm run mutants -- --only machines/raft --list
 *
 * A survivor points to a missing invariant, scenario or test, or to dead code. Classify it in
 * `explained/`.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Campaign } from './campaign.js';
import { readExplained, staleOf } from './explained.js';
import { knownMutants } from './known.js';
import type { Mutant } from './mutant.js';
import { scenariosFor } from './plans.js';
import { isCaught, lineOf, type Result, reportOf } from './report.js';
import { drawOrder } from './sample.js';
import { countLines } from './sources.js';
import { runTestStage } from './test-stage.js';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

const HELP = `npm run mutants -- [options]
  --count N        the number of mutants to sample (100)
  --seed S         the random seed of the sample (1)
  --only TEXT      mutants whose location, such as machines/raft/append.ts:57, contains this
  --rule TEXT      mutants of the rules whose name contains this
  --mutant ID,ID   test only these mutants
  --stages A,B     the stages to run (sim,quick,system); none only prints the report
  --tests REGEXP   the test files to run (all quick tests, and the system tests near a survivor)
  --seeds K        the maximum number of simulator seeds per mutant (400)
  --duration S     simulated seconds with faults in most seeds (5)
  --minutes M      the time after which a stage starts no further seed or test file (no limit)
  --jobs N         threads or test processes (one for each processor)
  --json FILE      save the results to this file as they arrive
  --resume         continue with the sample and the results in the --json file
  --known FILE     results of an earlier run, whose failing seeds are tried first (repeatable)
  --harmless       test only the mutants that are otherwise skipped as harmless
  --list           list the mutants without testing them
  --verbose        also print the mutants that are caught, and the test files that ran
`;

const { values } = parseArgs({
  options: {
    count: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    rule: { type: 'string', default: '' },
    mutant: { type: 'string', default: '' },
    stages: { type: 'string', default: 'sim,quick,system' },
    tests: { type: 'string' },
    seeds: { type: 'string', default: '400' },
    duration: { type: 'string', default: '5' },
    minutes: { type: 'string', default: '100000' },
    jobs: { type: 'string', default: `${availableParallelism()}` },
    json: { type: 'string' },
    resume: { type: 'boolean', default: false },
    known: { type: 'string', multiple: true, default: [] },
    harmless: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

function numberOf(name: 'count' | 'seed' | 'seeds' | 'jobs' | 'duration' | 'minutes'): number {
  const number = Number(values[name]);
  if (Number.isFinite(number) && number >= 0) return number;
  throw new RangeError(`--${name} takes a number, not '${values[name]}'`);
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** Those that were asked for, in the order in which they are taken. */
function choose(all: readonly Mutant[]): readonly Mutant[] {
  const ids = values.mutant.split(',').filter(Boolean);
  if (ids.length === 0) {
    return drawOrder(all, numberOf('seed')).filter(({ file, line, rule }) => {
      return `${file}:${line}`.includes(values.only) && rule.includes(values.rule);
    });
  }
  const chosen = all.filter(({ id }) => ids.includes(id));
  const unknown = ids.filter((id) => !chosen.some((it) => it.id === id));
  if (unknown.length > 0) throw new RangeError(`there is no mutant ${unknown.join(', ')}`);
  return chosen;
}

/** The results of an earlier run, by mutant id. */
function readResults(file: string): ReadonlyMap<string, Result> {
  const results = JSON.parse(readFileSync(file, 'utf8')) as readonly Result[];
  return new Map(results.map((it) => [it.mutant.id, it]));
}

/** The sample's results by mutant id. Untested mutants are included, and count as survivors. */
const results = new Map<string, Result>();

function isMeant({ harmless }: Mutant): boolean {
  return values.mutant !== '' || (harmless !== undefined) === values.harmless;
}

function drawSample(order: readonly Mutant[]): readonly Result[] {
  const drawn = values.mutant === '' ? order.filter(isMeant).slice(0, numberOf('count')) : order;
  const withSkipped = order.slice(0, order.indexOf(drawn.at(-1) as Mutant) + 1);
  return (values.harmless ? drawn : withSkipped).map((mutant) => {
    const isPassedOver = !isMeant(mutant);
    return { mutant, isPassedOver, draw: numberOf('seed'), runs: 0, reached: 0, differed: 0 };
  });
}

function resultOf(mutant: Mutant): Result {
  return { ...(results.get(mutant.id) as Result), mutant };
}

function record(result: Result): void {
  const { mutant, caught } = result;
  // A mutant that fails to load could never be released.
  if (caught?.invariant === 'at load') results.delete(mutant.id);
  else results.set(mutant.id, { ...resultOf(mutant), ...result });
  if (!isCaught(result)) return;
  save();
  if (values.verbose || values.mutant !== '') say(lineOf(result));
}

function save(): void {
  if (values.json === undefined) return;
  writeFileSync(values.json, `${JSON.stringify([...results.values()], null, 1)}\n`);
}

type Stage = (mutants: readonly Mutant[], signal: AbortSignal) => Promise<void>;

function runSimulator(mutants: readonly Mutant[], signal: AbortSignal): Promise<void> {
  const campaign = new Campaign({
    known: new Map(
      values.known.flatMap((it) => [...readResults(it)]).filter(([, it]) => it.caught),
    ),
    begun: results,
    signal,
    root: ROOT,
    seeds: numberOf('seeds'),
    durationMicros: Math.round(numberOf('duration') * 1_000_000),
    jobs: Math.max(1, numberOf('jobs')),
    onResult: record,
    onSpoilt: ({ scenario, seed }, { invariant, detail }) => {
      say(`${scenario}, seed ${seed} fails without any change: ${invariant}: ${detail}`);
    },
  });
  return campaign.run(mutants.filter(({ file }) => scenariosFor(file).length > 0));
}

function stageOf(name: string): Stage {
  if (name === 'sim') return runSimulator;
  if (name !== 'quick' && name !== 'system') {
    throw new RangeError(`--stages takes sim, quick, system or none, not '${name}'`);
  }
  return (mutants, signal) =>
    runTestStage(mutants, {
      root: ROOT,
      suite: name,
      files: values.tests === undefined ? undefined : new RegExp(values.tests),
      jobs: Math.max(1, numberOf('jobs')),
      signal,
      resultOf,
      onResult: record,
      onFileEnd: (file, seconds, failure) => {
        save();
        if (failure !== undefined) say(`fails without any change: ${failure}`);
        if (values.verbose) say(`ran          ${file} for ${seconds.toFixed(1)} s`);
      },
    });
}

/** Runs each stage against the survivors of the previous one. Ctrl-C skips to the report. */
async function runStages(chosen: readonly Mutant[]): Promise<void> {
  const stages = values.stages === 'none' ? [] : values.stages.split(',').map(stageOf);
  let isInterrupted = false;
  for (const stage of stages) {
    const open = chosen.filter((it) => results.has(it.id) && !isCaught(resultOf(it)));
    if (isInterrupted || open.length === 0) return;
    const end = new AbortController();
    for (const name of ['SIGINT', 'SIGTERM'] as const) {
      process.once(name, () => {
        isInterrupted = true;
        end.abort();
      });
    }
    setTimeout(() => end.abort(), Math.min(2 ** 31 - 1, numberOf('minutes') * 60_000)).unref();
    await stage(open, end.signal);
    save();
  }
}

async function main(): Promise<void> {
  if (values.help) return say(HELP);
  const started = performance.now();
  const all = knownMutants(ROOT);
  const order = choose(all);
  const chosen = order.filter(isMeant);
  if (values.list) {
    for (const { id, file, line, rule, before, after } of chosen) {
      say(`${id}  ${file}:${line}  ${rule}\n    - ${before}\n    + ${after}`);
    }
    return say(`${chosen.length} mutants of ${all.length}`);
  }
  const explained = readExplained(ROOT);
  const { json } = values;
  const isResumed = values.resume && json !== undefined && existsSync(json);
  for (const result of isResumed ? readResults(json).values() : drawSample(order)) {
    results.set(result.mutant.id, { ...result, ...explained.get(result.mutant.id) });
  }
  save();
  await runStages(chosen);
  const seconds = (performance.now() - started) / 1000;
  const stale = staleOf(explained, all);
  const totals = { possible: all.length, lines: countLines(ROOT), stale, seconds };
  say(reportOf([...results.values()], totals));
}

await main();
