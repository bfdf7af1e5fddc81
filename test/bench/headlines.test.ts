import { test } from 'tap';
import type { RatioKind, Row } from '../../bench/framework/benchmark.js';
import { htmlReport } from '../../bench/framework/html-report.js';
import { weaknessOf } from '../../bench/framework/losses.js';
import { tablesOf } from '../../bench/framework/table.js';
import { summaryText } from '../../bench/framework/text-report.js';
import { MACHINE, reportOfRuns } from './reports.js';

function compared(name: string, ratio: RatioKind, ours: number, theirs: number): Row[] {
  const unit = ratio === 'rates' ? 'operations/s' : 'ms';
  const suffix = ratio === 'rates' ? '' : ', median';
  const row = (system: string, group: string, value: number): Row => {
    const samples = [value / 2, value, 2 * value];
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
      ['', 'Conclave', 'etcd 3', 'Conclave is'],
      ['Writes, 50 clients', '11,500/s', '5,000/s', '2.3× etcd'],
      ['Reads, 50 clients', '21,000/s', '6,000/s', '3.5× etcd'],
      ['Failover after a kill, 3 trials', '50 ms', '1,000 ms', '20× faster'],
      ['Failover after a freeze, 3 trials', '300 ms', '200 ms', '1.5× slower'],
    ],
  );
});

test("bench table: a ratio does not stand under the other system's heading", async (t) => {
  const [table] = (await reportsOf(/GET/)).flatMap((report) => tablesOf(report));
  t.same(table?.columns.at(-1), { group: '', title: 'Conclave is' });
  t.same(table?.lines[0]?.cells, ['21,000', '6,000', '3.5× etcd']);
});

test('bench summary: the sentence names the losses beyond noise, and no others', async (t) => {
  t.equal(
    weaknessOf(await reportsOf(/./)),
    'Conclave loses to etcd in the first writes after a start (300/s against 600/s) and ' +
      'failover after a freeze (300 ms against 200 ms).',
  );
  t.match(weaknessOf(await reportsOf(/pipeline/)), 'not clearly behind');
});

test('bench report: without etcd it has four full cards, and compares with nothing', async (t) => {
  const benchmarks = await reportsOf(/^conclave/);
  const date = '2026-01-02T03:04:05.000Z';
  const page = htmlReport({ machine: MACHINE, versions: {}, date, benchmarks });
  t.same(page.match(/(?<=class="result"><span><b>)[\d,]+/g), ['11,500', '21,000', '50', '300']);
  t.match(page, /fastest trial.*?25 ms.*?slowest trial.*?100 ms/);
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

test('bench table: the range of a ratio includes the quotient of the figures beside it', async (t) => {
  const cellsOf = async (...runs: [number, number][]) => {
    const report = await reportOfRuns(runs.map((it) => compared('SIGKILL', 'times', ...it)));
    return tablesOf(report)[0]?.lines[0]?.cells.slice(0, 3);
  };
  t.same(await cellsOf([62, 52], [48, 41], [66, 34]), ['62', '41', '1.2–1.9× slower']);
  t.same(await cellsOf([10, 20], [30, 20], [20, 20]), ['20', '20', '1.5× slower to 2× faster']);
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
    'Conclave loses to etcd in store "list" (30 ms against 20 ms). ' +
      'It loses to the tuned etcd in the p99 of other "scan" (9 ms against 4 ms).',
  );
});

test('bench summary: a rounded figure lies within the range of its runs', async (t) => {
  const runs = [130, 149, 700].map((ms) => compared('SIGKILL', 'times', ms, 1000));
  t.match(summaryText([await reportOfRuns(runs, { name: 'failover' })], 100), ' 150 ms ');
});
