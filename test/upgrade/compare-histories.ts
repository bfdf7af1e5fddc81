/**
 * Runs the same generated deploy histories with this code and with earlier releases:
 *
 *     node dist/test/upgrade/compare-histories.js FIRST_SEED COUNT RELEASE...
 *
 * It prints each history in which this code breaks a guarantee, or leaves more instances stuck than
 * a release that breaks none. Only a broken guarantee fails the command.
 */
import { cpSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { describeHistory, generateHistory } from '../services/durable/histories/history.js';
import { FOCUSES } from '../services/durable/histories/releases.js';
import { runHistory } from '../services/durable/histories/run.js';
import { COMMITS, previousRelease, type Release } from './previous-release.js';

/** In the folder of a release, these test files import that release's hosts and shards. */
const HARNESS = [
  'limit-values.js',
  'services/durable/fixtures.js',
  'services/durable/test-cluster.js',
  'services/durable/histories',
];

async function runnerOf(release: Release): Promise<typeof runHistory> {
  const pathOf = (file: string): string => previousRelease(`test/${file}`, release);
  for (const file of HARNESS) {
    cpSync(new URL(`../${file}`, import.meta.url), pathOf(file), { recursive: true });
  }
  return (await import(pathToFileURL(pathOf('services/durable/histories/run.js')).href)).runHistory;
}

const [first = Number.NaN, count = Number.NaN] = process.argv.slice(2, 4).map(Number);
const releases = process.argv.slice(4) as Release[];
if (!Number.isInteger(first + count) || !releases.every((it) => it in COMMITS)) {
  throw new Error('pass the first seed, the number of seeds and releases, as in: 1 1000 0.6.0');
}
const runners = await Promise.all(releases.map(runnerOf));
/** The seeds of each finding. */
const findings = new Map<string, number[]>();
for (let seed = first; seed < first + count; seed++) {
  const add = (finding: string) => findings.set(finding, [...(findings.get(finding) ?? []), seed]);
  const history = generateHistory(seed, FOCUSES[seed % FOCUSES.length]);
  const own = await runHistory(history);
  // No release can do better than a run in which every instance works.
  if (own.violations.length + own.refusals.length === 0) continue;
  const better: string[] = [];
  for (const [at, run] of runners.entries()) {
    const { violations, refusals } = await run(history);
    for (const kind of new Set(violations.map((it) => it.kind))) add(`${releases[at]}: ${kind}`);
    if (violations.length > 0 || refusals.length >= own.refusals.length) continue;
    better.push(`${releases[at]} leaves fewer instances stuck`);
  }
  const broken = new Set(own.violations.map(({ kind }) => `this code: ${kind}`));
  if (broken.size > 0) process.exitCode = 1;
  const found = [...broken, ...better];
  if (found.length === 0) continue;
  for (const finding of found) add(finding);
  const details = [...own.violations.map(({ detail }) => detail), ...own.refusals];
  console.log(
    [`seed ${seed}: ${found.join('; ')}`, ...details, describeHistory(history), ''].join('\n'),
  );
}
console.log(`${count} histories`);
for (const [finding, seeds] of [...findings].sort())
  console.log(`${finding}: seeds ${seeds.join(' ')}`);
