import { test } from 'tap';
import type { RatioKind, Row } from '../../bench/framework/benchmark.js';
import { htmlReport } from '../../bench/framework/html-report.js';
import { weaknessOf } from '../../bench/framework/losses.js';
import { tablesOf } from '../../bench/framework/table.js';
import { summaryText } from '../../bench/framework/text-report.js';
import { verdictOf } from '../../bench/framework/verdict.js';
import { withResults } from '../../bench/publish/documents.js';
import { MACHINE, reportOfRuns } from './reports.js';

function compared(name: string, ratio: RatioKind, ours: number, theirs: number): Row[] {
  const unit = ratio === 'rates' ? 'operations/s' : 'ms';
  const suffix = ratio === 'rates' ? '' : ', median';
  const row = (system: string, group: string, value: number): Row => {
    const samples = [0.9, 0.95, 1, 1.05, 1.1].map((it) => it * value);
    const cell = { case: name, column: '', group };
    return { name: `${system}: ${name}${suffix}`, unit, value, samples, cell };
  };
  const value = ratio === 'rates' ? ours / theirs : theirs / ours;
  return [
    row('conclave', 'Conclave', ours),
    row('etcd', 'etcd 3', theirs),
    { name: `etcd: ${name}, ratio`, unit: '×', value, cell: { case: name, column: 'etcd', ratio } },
  ];
}

const ROWS: Record<string, Row[]> = {
  throughput: [
    ...compared('SET, 1 client, pipeline 1', 'rates', 950, 1000),
    ...compared('SET, 50 clients, pipeline 1', 'rates', 11_500, 5000),
    ...compared('GET, 50 clients, pipeline 1', 'rates', 21_000, 6000),
    ...compared('SET, cold start', 'rates', 300, 600),
  ],
  failover: [...compared('SIGKILL', 'times', 50, 1000), ...compared('SIGSTOP', 'times', 300, 200)],
};

function reportsOf(names: RegExp) {
  const reports = Object.entries(ROWS).map(([name, rows]) => {
    return reportOfRuns([rows.filter((row) => names.test(row.name))], { name });
  });
  return Promise.all(reports);
}

test('bench summary: four figures, each with a ratio that says who is faster', async (t) => {
  const lines = summaryText(await reportsOf(/./), 80)
    .split('\n')
    .slice(0, 5);
  t.same(
    lines.map((line) => line.split(/ {2,}/)),
    [
      ['', 'Conclave', 'rival', 'comparison'],
      ['Writes, 50 clients', '11,500/s', 'etcd 3: 5,000/s', '2.3× etcd'],
      ['Reads, 50 clients', '21,000/s', 'etcd 3: 6,000/s', '3.5× etcd'],
      ['Failover after a kill, 5 trials', '50 ms', 'etcd 3: 1,000 ms', '20× faster'],
      ['Failover after a freeze, 5 trials', '300 ms', 'etcd 3: 200 ms', '1.5× slower'],
    ],
  );
});

test("bench table: a ratio does not stand under the other system's heading", async (t) => {
  const [table] = (await reportsOf(/GET/)).flatMap((report) => tablesOf(report));
  t.same(table?.columns.at(-1), { group: '', title: 'comparison' });
  t.same(table?.lines[0]?.cells, ['21,000', '6,000', '3.5× etcd']);
});

test('bench summary: the sentence names the losses beyond noise, and no others', async (t) => {
  t.equal(
    weaknessOf(await reportsOf(/./)),
    'By the medians, Conclave loses to etcd in ' +
      'the first writes after a start (300/s against 600/s) and ' +
      'failover after a freeze (300 ms against 200 ms).',
  );
  t.match(weaknessOf(await reportsOf(/pipeline/)), 'not clearly behind');
});

test('bench report: without etcd it has four full cards, and compares with nothing', async (t) => {
  const benchmarks = await reportsOf(/^conclave/);
  const date = '2026-01-02T03:04:05.000Z';
  const page = htmlReport({ machine: MACHINE, versions: {}, date, benchmarks });
  t.same(page.match(/(?<=class="result"><span><b>)[\d,]+/g), ['11,500', '21,000', '50', '300']);
  t.match(page, /fastest trial.*?45 ms.*?slowest trial.*?55 ms/);
  t.match(page, 'first writes after a start (300/s, against 950/s later)');
  t.match(page, '2026-01-02 03:04 UTC');
  t.notMatch(page, /etcd|undefined|NaN/);
});

test('bench summary: the sentence agrees with the ratio when the speed drifts', async (t) => {
  const run = (ours: number, theirs: number) => compared('SIGKILL', 'times', ours, theirs);
  const report = await reportOfRuns([run(120, 100), run(200, 250), run(360, 300)], {
    name: 'failover',
  });
  t.match(summaryText([report], 100), /loses to etcd in failover after a kill/);
});

test('bench: a verdict needs five trials, and more trials outweigh an outlier', async (t) => {
  const slow = [100, 110, 120, 130, 140];
  t.equal(verdictOf([10, 10, 10, 10], slow), 'too few trials');
  t.equal(verdictOf(slow, [10, 10, 10, 10]), 'too few trials');
  t.equal(verdictOf([50, 60, 70, 80, 90], slow), 'faster');
  t.equal(verdictOf(slow, [50, 60, 70, 80, 90]), 'slower');
  t.equal(verdictOf([50, 60, 70, 80, 105], slow), 'no clear winner');
  t.equal(verdictOf([...Array(9).fill(50), 500], [...slow, ...slow]), 'faster');
  t.equal(verdictOf(slow, slow), 'no clear winner');
});

test('bench: every output gives the same verdict, and keeps a loss without one', async (t) => {
  const cases = [
    [[200, 210], 'too few trials'],
    [[50, 90, 205, 300, 400], 'no clear winner'],
    [[190, 200, 205, 210, 220], '2.1× slower'],
  ] as const;
  for (const [samples, verdict] of cases) {
    const [ours, ...others] = compared('SIGKILL', 'times', 205, 100);
    const report = await reportOfRuns([[{ ...(ours as Row), samples }, ...others]], {
      name: 'failover',
    });
    const document = { machine: MACHINE, versions: {}, benchmarks: [report] };
    const result = { ...document, step: 'failover', command: '', isQuick: false };
    const thrice = { ...report, rows: report.rows.map((it) => ({ ...it, values: [1, 1, 1] })) };
    const results = new Map([['failover', { ...result, benchmarks: [thrice] }]]);
    const readme = withResults('<!-- results: summary -->\n<!-- end -->', results);
    for (const text of [summaryText([report], 200), htmlReport(document), readme]) {
      const verdicts = text.match(/too few trials|no clear winner|[\d.]+× (faster|slower)/g);
      t.same([...new Set(verdicts)], [verdict]);
      t.match(text.replace(/\s+/g, ' '), 'after a kill (205 ms against 100 ms)');
    }
  }
});

test('bench report: election time has a card, and the paper gets no verdict', async (t) => {
  const medians = { 'serve, leader killed': 42, '150–300 ms': 180, 'paper, 150–300 ms': 171 };
  const rows = Object.entries(medians).map(([name, value]) => {
    return { name: `${name}, median`, unit: 'ms', value };
  });
  const benchmarks = [await reportOfRuns([rows], { name: 'election' })];
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks });
  t.match(page, /class="card"><h2>Election time.*?42.*?plain Raft.*?180 ms.*?Raft paper.*?171 ms/);
  t.notMatch(page, /faster|slower/);
});

test('bench summary: losses come from every table, also from a case without a phrase', async (t) => {
  const row = (system: string, column: string, value: number): Row => {
    const cell = { case: 'scan', group: system, column };
    return { name: `${system}: scan, ${column}`, unit: 'ms', value, cell };
  };
  const tail = [row('Conclave', 'p99', 9), row('tuned etcd', 'p99', 4)];
  const reports = [
    await reportOfRuns([compared('list', 'times', 30, 20)], { name: 'store' }),
    await reportOfRuns([tail], { name: 'other' }),
  ];
  t.equal(
    weaknessOf(reports),
    'By the medians, Conclave loses to etcd in store "list" (30 ms against 20 ms). ' +
      'It loses to the tuned etcd in the p99 of other "scan" (9 ms against 4 ms).',
  );
});

test('bench summary: a rounded figure lies within the range of its runs', async (t) => {
  const runs = [130, 149, 700].map((ms) => compared('SIGKILL', 'times', ms, 1000));
  t.match(summaryText([await reportOfRuns(runs, { name: 'failover' })], 100), ' 150 ms ');
});

test('bench summary: each way to be behind is a loss', async (t) => {
  const [ours, ...others] = compared('SIGKILL', 'times', 105, 100) as [Row, Row, Row];
  const surely = { ...ours, samples: [111, 112, 113, 114, 115] };
  const byMedians = [...compared('SIGKILL', 'times', 160, 130).slice(0, 2), others[1]];
  const row = (name: string, unit: string, value: number, column = ''): Row => {
    return { name, unit, value, cell: { case: column === '' ? name : 'script', column } };
  };
  const cases: readonly (readonly [readonly Row[], RegExp])[] = [
    [[surely, ...others], /to etcd in failover after a kill \(105 ms against 100 ms\)/],
    [byMedians, /to etcd in failover after a kill \(160 ms against 130 ms\)/],
    [[row('a', 'calls/s', 10, 'conclave'), row('b', 'calls/s', 20, 'redis')], /Redis .*10\/s/],
    [[row('conclave mapreduce sort', 's', 5), row('GNU sort', 's', 3)], /to GNU sort in sorting/],
  ];
  for (const [rows, loss] of cases) t.match(weaknessOf([await reportOfRuns([rows])]), loss);
});
