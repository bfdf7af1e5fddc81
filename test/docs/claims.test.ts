import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { loadResults } from '../../bench/publish/files.js';
import { Election } from '../../src/services/kv/election.js';
import { simulate } from '../../src/tools/sim-api/index.js';
import { DOCUMENTS, linksOf, ROOT } from './documents.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

function sectionOf(page: string, heading: string): string {
  const section = read(page)
    .split(/^## /m)
    .find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${page} has no section '${heading}'`);
  return section;
}

/** The cells of each table row. */
function rowsOf(markdown: string): string[][] {
  return (markdown.match(/^\|.*\|$/gm) ?? []).map((row) => row.split(/ *\| */).slice(1, -1));
}

test('the simulator runs clerks and elections, and the manual does not deny it', async (t) => {
  const campaigns = t.capture(Election.prototype, 'campaign', Election.prototype.campaign);
  for (let seed = 1; seed <= 8 && campaigns.calls.length === 0; seed++) {
    simulate({ scenario: 'entries', seed, durationMicros: 3_000_000 });
  }
  t.ok(campaigns.calls.length > 0, 'a seed calls campaign()');
  t.notMatch(sectionOf('docs/reference/simulator.md', 'What is not simulated'), /clerk|election/);
});

test('the list of losses names each program that sorts over 15% faster', async (t) => {
  const rows = loadResults().get('mapreduce')?.benchmarks[0]?.rows ?? [];
  const secondsOf = (name: string): number =>
    rows.find(({ cell }) => cell?.case.startsWith(name) && cell.column === 'elapsed')?.median ??
    NaN;
  const losses = sectionOf('docs/start/benchmarks.md', 'Where Conclave loses');
  for (const rival of ['GNU sort', 'DuckDB']) {
    const ratio = secondsOf('conclave mapreduce sort') / secondsOf(rival);
    t.ok(ratio > 0, `${rival} has a result`);
    t.ok(ratio <= 1.15 || losses.includes(rival), `${rival}: ${ratio}`);
  }
});

test('the index lists each page exactly once', async (t) => {
  const entries = read('docs/README.md').match(/^[- ] .*/gm) ?? [];
  const listed = linksOf(entries.join('\n'))
    .filter((target) => !target.startsWith('../'))
    .map((target) => `docs/${target}`);
  const pages = DOCUMENTS.filter((page) => /^docs\/.+\//.test(page));
  t.same(listed.toSorted(), pages.toSorted());
});

test('the table of formats has one row for each cluster version', async (t) => {
  const rows = rowsOf(sectionOf('docs/inside/storage.md', 'Format changes')).slice(2);
  t.same(
    rows.map(([version]) => Number(version)),
    Array.from({ length: CLUSTER_VERSION }, (_, index) => index + 1),
  );
});
