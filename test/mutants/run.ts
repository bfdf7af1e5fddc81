/**
 * Mutation testing: changes the source by rule, runs the simulator, and reports the survivors.
 *
 *     npm run mutants -- --count 100 --seed 7      # sample and test 100 mutants
 *     npm run mutants -- --mutant 0a1b2c3d         # test one, and show what catches it
 *     npm run mutants -- --only machines/raft --list
 *
 * A survivor points to a missing invariant, a missing scenario or dead code. If it is equivalent
 * to the original, add the reason to `explained/`.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Campaign } from './campaign.js';
import { type Explained, readExplained, staleOf } from './explained.js';
import { knownMutants } from './known.js';
import type { Mutant } from './mutant.js';
import { lineOf, type Result, reportOf } from './report.js';
import { drawOrder } from './sample.js';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

const HELP = `npm run mutants -- [options]
  --count N        the number of mutants to sample (100)
  --seed S         the random seed of the sample (1)
  --only TEXT      mutants whose location, such as machines/raft/append.ts:57, contains this
  --rule TEXT      mutants of the rules whose name contains this
  --mutant ID,ID   test these mutants, even if they are listed in explained/
  --seeds K        the maximum number of simulator seeds per mutant (400)
  --duration S     simulated seconds with faults in most seeds (5)
  --minutes M      stop after this time and report the results so far, as Ctrl-C does (no limit)
  --jobs N         threads (one for each processor)
  --json FILE      save the results to this file after each mutant
  --resume         continue the run in the --json file
  --known FILE     results of an earlier run, whose failing seeds are tried first (repeatable)
  --harmless       test only the mutants that are otherwise skipped as harmless
  --list           list the mutants without testing them
  --verbose        also print the mutants that are caught
`;

const { values } = parseArgs({
  options: {
    count: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    rule: { type: 'string', default: '' },
    mutant: { type: 'string', default: '' },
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
function readResults(file: string | undefined): ReadonlyMap<string, Result> {
  if (file === undefined) return new Map();
  const results = JSON.parse(readFileSync(file, 'utf8')) as readonly Result[];
  return new Map(results.map((it) => [it.mutant.id, it]));
}

async function evaluateAll(
  chosen: readonly Mutant[],
  passed: readonly Mutant[],
  explained: Explained,
): Promise<readonly Result[]> {
  const { json } = values;
  const isResumed = values.resume && json !== undefined && existsSync(json);
  const before = readResults(isResumed ? json : undefined);
  // All stand there from the beginning: a file without those at large would flatter the score.
  const results = new Map<string, Result>(
    chosen.map((mutant) => {
      return [mutant.id, { runs: 0, reached: 0, differed: 0, ...before.get(mutant.id), mutant }];
    }),
  );
  const keep = (result: Result): void => {
    // A mutant that fails to load could never be released.
    if (result.caught?.invariant === 'at load') results.delete(result.mutant.id);
    else results.set(result.mutant.id, result);
    if (json === undefined) return;
    const all = [...results.values(), ...passed.map((mutant) => ({ mutant, isPassedOver: true }))];
    const drawn = all.map((it) => ({ ...it, draw: numberOf('seed') }));
    writeFileSync(json, `${JSON.stringify(drawn, null, 1)}\n`);
  };
  const open: Mutant[] = [];
  for (const mutant of chosen) {
    const known = before.get(mutant.id);
    const why = explained.get(mutant.id);
    if (why !== undefined) keep({ mutant, explained: why, runs: 0, reached: 0, differed: 0 });
    else if (known?.caught !== undefined) keep({ ...known, mutant });
    else open.push(mutant);
  }
  const end = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => end.abort());
  setTimeout(() => end.abort(), Math.min(2 ** 31 - 1, numberOf('minutes') * 60_000)).unref();
  const campaign = new Campaign({
    known: new Map(
      values.known.flatMap((it) => [...readResults(it)]).filter(([, it]) => it.caught),
    ),
    begun: before,
    signal: end.signal,
    root: ROOT,
    seeds: numberOf('seeds'),
    durationMicros: Math.round(numberOf('duration') * 1_000_000),
    jobs: Math.max(1, numberOf('jobs')),
    onResult: (result) => {
      keep(result);
      if (values.verbose || !result.caught) say(lineOf(result));
    },
    onSpoilt: ({ scenario, seed }, { invariant, detail }) => {
      say(`${scenario}, seed ${seed} fails without any change: ${invariant}: ${detail}`);
    },
  });
  await campaign.run(open);
  return [...results.values()];
}

async function main(): Promise<void> {
  if (values.help) return say(HELP);
  const started = performance.now();
  const all = knownMutants(ROOT);
  const explained = readExplained(ROOT);
  const isNamed = values.mutant !== '';
  const order = choose(all);
  const isMeant = (it: Mutant) => isNamed || (it.harmless !== undefined) === values.harmless;
  const chosen = order.filter(isMeant);
  if (values.list) {
    for (const { id, file, line, rule, before, after } of chosen) {
      say(`${id}  ${file}:${line}  ${rule}\n    - ${before}\n    + ${after}`);
    }
    return say(`${chosen.length} mutants of ${all.length}`);
  }
  const drawn = isNamed ? chosen : chosen.slice(0, numberOf('count'));
  const way = order.slice(0, order.indexOf(drawn.at(-1) as Mutant) + 1);
  const passed = values.harmless ? [] : way.filter((it) => !isMeant(it));
  const results = await evaluateAll(drawn, passed, isNamed ? new Map() : explained);
  const seconds = (performance.now() - started) / 1000;
  const stale = staleOf(explained, all);
  say(reportOf(results, { possible: all.length, passed: passed.length, stale, seconds }));
}

await main();
