import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import type { Row } from '../../bench/framework/benchmark.js';
import { headlinesOf } from '../../bench/framework/headlines.js';
import { htmlReport } from '../../bench/framework/html-report.js';
import { lossesOf, pairsOf } from '../../bench/framework/losses.js';
import { formatMedian, summarise } from '../../bench/framework/statistics.js';
import { publishedLosses, type StepResult, withResults } from '../../bench/publish/documents.js';
import { generatedFiles, loadResults, ROOT } from '../../bench/publish/files.js';
import { publishedReport } from '../../bench/publish/report.js';
import { SECONDS_MAX, STEPS } from '../../bench/publish/steps.js';
import { MACHINE, reportOfRuns } from './reports.js';

test('bench: the documents show the saved results of every published step', async (t) => {
  const results = loadResults();
  const page = readFileSync(join(ROOT, 'docs/start/benchmarks.md'), 'utf8');
  for (const { name } of STEPS) t.match(page, `(../benchmarks/report.html#${name})`);
  for (const [path, text] of generatedFiles(results)) {
    const message = `${path} is current (npm run bench:publish -- --render)`;
    t.equal(readFileSync(join(ROOT, path), 'utf8'), text, message);
    t.notMatch(text, /undefined|NaN/);
  }
});

test('bench:publish: every step has a command, and the main steps always get their time', async (t) => {
  const report = publishedReport(new Map());
  for (const { full } of STEPS) t.match(report, `<pre>npm start -- bench ${full}</pre>`);
  const main = ['overview', 'cluster', 'election', 'failover', 'mailbox', 'mapreduce'];
  const first = STEPS.slice(0, 1 + STEPS.findLastIndex(({ name }) => main.includes(name)));
  t.ok(first.reduce((sum, { secondsMax }) => sum + secondsMax, 0) < SECONDS_MAX);
});

test('bench:publish: the saved results have all seven headline figures', async (t) => {
  const reports = loadResults().get('overview')?.benchmarks ?? [];
  const ratings = headlinesOf(reports).map(({ rivals }) => rivals.filter((it) => it.rating).length);
  t.same(ratings, [1, 1, 2, 2, 2, 2, 0]);
});

test('bench:publish: the README has at most four lines of conditions', async (t) => {
  const passage = withResults('<!-- results: summary -->\n<!-- end -->', loadResults());
  const prose = passage.replace(/```.*```/s, '').match(/^[^|<\n].*/gm) ?? [];
  t.ok(prose.length <= 4, prose.join('\n'));
});

test('bench:publish: the README has replicated actors, and the figures that lose', async (t) => {
  const passage = withResults('<!-- results: summary -->\n<!-- end -->', loadResults());
  t.match(passage, /^\| Calls to replicated actors³ +\| +[\d,]+\/s \|/m);
  t.match(passage, /^\| Idle memory².*etcd: /m);
});

test("bench:publish: the report's losses have the slowest failover and its worst trial", async (t) => {
  const [losses] = /<a id="losses">.*?<\/section>/s.exec(publishedReport(loadResults())) ?? [];
  t.match(losses, '<td>Failover when each new leader freezes</td>');
  t.match(losses, '<td>Failover when each new leader freezes, worst</td>');
});

test("bench:publish: a larger loss in a percentile does not hide a case's lost rate", async (t) => {
  const results = loadResults();
  const listed = publishedLosses(results).filter(({ ours }) => ours.text.endsWith('/s'));
  const rates = ['cluster', 'server']
    .flatMap((step) => lossesOf(results.get(step)?.benchmarks ?? []))
    .filter(({ ours }) => ours.text.endsWith('/s'));
  t.ok(rates.length > 0);
  for (const { title, rivals } of rates) {
    const { label } = rivals[0];
    const isListed = listed.some(
      (it) => it.title.startsWith(title) && it.rivals[0]?.label === label,
    );
    t.ok(isListed, `${title}, against ${label}`);
  }
});

test('bench: a report explains a grey badge, and names a failover that it lacks', async (t) => {
  const results = loadResults();
  const reportOf = (step: string): string => htmlReport(results.get(step) as StepResult);
  for (const page of [reportOf('overview'), publishedReport(results)]) {
    t.match(page, 'A grey badge has no verdict');
  }
  t.match(reportOf('overview'), 'slowest failover');
  t.notMatch(reportOf('failover'), 'slowest failover');
});

test('bench:publish: an unknown marker is an error', async (t) => {
  const markdown = '<!-- results: cluster -->\n<!-- end -->';
  t.throws(() => withResults(markdown, new Map()), /unknown marker 'cluster'/);
});

test('bench:publish: the README and the manual take idle memory from one run', async (t) => {
  const results = loadResults();
  // Two runs may agree by accident, so give the rows of each run a value of their own.
  for (const [at, { benchmarks }] of [...results.values()].entries()) {
    for (const row of benchmarks.flatMap(({ rows }) => rows)) {
      if (row.name === 'etcd: idle, memory') Object.assign(row, { median: at + 1 });
    }
  }
  const [readme, manual] = ['summary', 'losses'].map((name) => {
    const passage = withResults(`<!-- results: ${name} -->\n<!-- end -->`, results);
    return /Idle memory.*?(\d+ MB).*(etcd: [\d.]+ MB)/.exec(passage)?.slice(1);
  });
  t.ok(readme);
  t.same(readme, manual);
});

/** The names of the published rows that are compared with no other system, by benchmark. */
const WITHOUT_RIVAL: Readonly<Record<string, RegExp>> = {
  amplification: /^(filling|overwriting), /,
  capacity: /^\d+ servers, /,
  durable: /^(put|send|send with history|(no|idle) instances), /,
  // The paper's times are quoted from other hardware, so they are neither wins nor losses.
  election: /^(serve, |(paper, )?\d+–\d+ ms, )/,
  exhaustive: /^Paxos, /,
  failover: /^conclave: (thread|SIGSTOP (after a slow sync|of a clerk's server)), |trials$|load$/,
  families:
    /^family: 1(00)?,000 members|, memory each$|^(restart|no call|count|list|backup|transfers|wallets)/,
  mapreduce: /^conclave mapreduce wc, (a quarter of|four times) the text/,
  replicated: /^SIGKILL, |wallets, /,
};

test('bench:publish: each compared row has a declared rival and a better direction', async (t) => {
  for (const { step, benchmarks } of loadResults().values()) {
    for (const report of benchmarks) {
      const pairs = pairsOf(report).filter(({ better }) => better !== undefined);
      const declared = new Set(pairs.flatMap(({ ours, theirs }) => [ours, theirs]));
      const undeclared = report.rows
        .filter((row) => row.cell !== undefined && !row.cell.ratio && !declared.has(row))
        .map(({ name }) => name)
        .filter((name) => !WITHOUT_RIVAL[report.name]?.test(name));
      t.same(undeclared, [], `${step}: add these to the rivalries of ${report.name}`);
    }
  }
});

test('bench:publish: a figure or a chart with fewer than three runs is left out', async (t) => {
  for (const { full, quick } of STEPS) t.match([full, quick], [/--runs 3$/, /--runs 3$/]);
  const row = (name: string, value: number, x: number): Row => {
    const cell = { case: name, column: '' };
    return { name, unit: 'ms', value, cell, plot: { plot: 'p', series: 's', x } };
  };
  const passageOf = async (lastRun: Row[]): Promise<string> => {
    const runs = [[row('a', 111, 1), row('b', 5, 2)], [row('a', 123, 1), row('b', 5, 2)], lastRun];
    const plots = [{ name: 'p', title: 'chart', xLabel: '', yLabel: '' }];
    const benchmarks = [await reportOfRuns(runs, { plots })];
    const result = { command: 'c', isQuick: false, machine: MACHINE, versions: {}, benchmarks };
    return publishedReport(new Map([['store', { ...result, step: 'store' }]]));
  };
  const whole = await passageOf([row('a', 135, 1), row('b', 5, 2)]);
  t.match(whole, /<td>b<\/td><td>5<\/td>.*<figure>/s);
  const partial = await passageOf([row('a', 135, 1)]);
  t.match(partial, '<td>a</td><td>120 ±10%</td>');
  t.notMatch(partial, /<td>b<|<figure>/);
});

test('bench:publish: a third digit needs runs that agree', async (t) => {
  const format = (median: number, error: number) =>
    formatMedian(summarise([median - error, median, median + error]));
  t.same(
    [0, 100, 500, 9000, 12_000].map((error) => format(23_456, error)),
    ['23,500', '23,500', '23,000', '23,000', '23,000'],
  );
  t.same([format(0.855, 0.02), format(0.855, 0.2), format(0, 0)], ['0.86', '0.86', '0']);
});

test('bench:publish: the report lists commits with commas, and omits advice on flags', async (t) => {
  const notes = ['Three nodes.', 'Each needs 100: raise --duration.'];
  const report = await reportOfRuns(Array(3).fill([{ name: 'a', unit: 'ms', value: 1 }]), {});
  const result = { command: 'c', isQuick: false, machine: MACHINE, versions: {} };
  const benchmarks = [{ ...report, notes }];
  const results = new Map(
    Object.entries({ store: 'a', memory: 'b', restart: 'c' }).map(([step, commit]) => {
      return [step, { ...result, step, commit, benchmarks }];
    }),
  );
  const page = publishedReport(results);
  t.match(page, 'commits a, b and c');
  t.match(page, '<p>Three nodes.</p>');
  t.notMatch(page, 'raise --duration');
});
