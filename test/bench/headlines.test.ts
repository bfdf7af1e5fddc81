import { test } from 'tap';
import type { RatioKind, Row } from '../../bench/framework/benchmark.js';
import { figureTable, headlinesOf } from '../../bench/framework/headlines.js';
import { htmlReport } from '../../bench/framework/html-report.js';
import { lossesOf } from '../../bench/framework/losses.js';
import type { BenchmarkReport } from '../../bench/framework/runner.js';
import { summaryText } from '../../bench/framework/summary.js';
import { tablesOf } from '../../bench/framework/table.js';
import { verdictOf } from '../../bench/framework/verdict.js';
import { withResults } from '../../bench/publish/documents.js';
import { loadResults } from '../../bench/publish/files.js';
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

const lossLines = (reports: readonly BenchmarkReport[]): string[] =>
  figureTable(lossesOf(reports)).lines.map(({ label, cells }) => [label, ...cells].join(' | '));

function reportsOf(names: RegExp) {
  const reports = Object.entries(ROWS).map(([name, rows]) => {
    return reportOfRuns([rows.filter((row) => names.test(row.name))], { name });
  });
  return Promise.all(reports);
}

test('bench summary: each figure and each loss is a row that says who is faster', async (t) => {
  const lines = summaryText(await reportsOf(/./), 80)
    .split('\n')
    .slice(0, 6);
  t.same(
    lines.map((line) => line.split(/ {2,}/)),
    [
      ['', 'Conclave', 'rival', 'comparison'],
      ['Writes, 50 clients', '11,500/s', 'etcd: 5,000/s', '2.3× etcd'],
      ['Reads, 50 clients', '21,000/s', 'etcd: 6,000/s', '3.5× etcd'],
      ['Failover after a kill, 5 trials', '50 ms', 'etcd: 1,000 ms', '20× faster'],
      ['Failover after a freeze, 5 trials', '300 ms', 'etcd: 200 ms', '1.5× slower'],
      ['First writes after a start', '300/s', 'etcd: 600/s', '0.50× etcd'],
    ],
  );
});

test("bench table: a ratio does not stand under the other system's heading", async (t) => {
  const [table] = (await reportsOf(/GET/)).flatMap((report) => tablesOf(report));
  t.same(table?.columns.at(-1), { group: '', title: 'comparison' });
  t.same(table?.lines[0]?.cells, ['21,000', '6,000', '3.5× etcd']);
});

test('bench summary: the losses are those beyond noise, with the largest first', async (t) => {
  t.same(lossLines(await reportsOf(/./)), [
    'First writes after a start | 300/s | etcd: 600/s | 0.50× etcd',
    'Failover after a freeze | 300 ms | etcd: 200 ms | 1.5× slower',
  ]);
  t.same(lossLines(await reportsOf(/pipeline/)), []);
});

test('bench summary: it fits a terminal, and counts the losses that the report adds', async (t) => {
  const lost = Array.from({ length: 30 }, (_, at) => compared(`case ${at}`, 'times', 30, 20));
  const overview = loadResults().get('overview')?.benchmarks ?? [];
  const benchmarks = [...overview, await reportOfRuns([lost.flat()])];
  const text = summaryText(benchmarks, 80);
  t.match(text, /^(.{0,80}\n){15,21}.{0,80}$/);
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks });
  t.equal(page.match(/<td>Fixed /g)?.length, 30);
  const alone = summaryText(benchmarks.slice(-1), 80);
  t.equal(Number(/lists (\d+) more/.exec(alone)?.[1]) + alone.split('Fixed').length - 1, 30);
});

test('bench: the headline and the table show a ratio with the same digits', async (t) => {
  for (const ms of [10.4, 14.6, 34.4, 96.4]) {
    const runs = [compared('SIGKILL', 'times', ms, 9.54 * ms)];
    const report = await reportOfRuns(runs, { name: 'failover' });
    const tables = [figureTable(headlinesOf([report])), ...tablesOf(report)];
    const [headline, cell] = tables.map(({ lines }) => lines[0]?.cells.at(-1));
    t.equal(cell, headline);
  }
});

test('bench summary: it counts the losses to Redis, and the report links to them', async (t) => {
  const rows = Array.from({ length: 30 }, (_, at) => compared(`case ${at}`, 'times', 30, 20));
  const toRedis = JSON.parse(JSON.stringify(rows.slice(22)).replaceAll('etcd', 'redis'));
  const report = await reportOfRuns([[...rows.slice(0, 22), ...toRedis].flat()]);
  const rivalries = report.rivalries?.map((it) => ({ ...it, rivals: ['etcd', 'redis'] })) ?? [];
  const benchmarks = [{ ...report, rivalries }];
  t.match(summaryText(benchmarks, 80), /\d+ more losses, 8 of them against one unreplicated Redis/);
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks });
  t.match(page, /<\/header>\s*<p><a href="#losses">.*<div id="losses"><h2>Where Conclave loses/s);
});

test('bench: a printed factor is the ratio of the printed figures', async (t) => {
  for (const ms of [34.4, 96.4, 149, 1449]) {
    const runs = [0.7, 1, 1.4].map((it) => compared('SIGKILL', 'times', it * ms, it * 9.04));
    const report = await reportOfRuns(runs, { name: 'failover' });
    for (const { lines } of [figureTable(headlinesOf([report])), ...tablesOf(report)]) {
      const cells = lines[0]?.cells.map((it) => Number(it.replace(/[^\d.]/g, ''))) ?? [];
      const [ours = 0, theirs = 0, factor] = cells;
      t.equal(factor, Number((ours / theirs).toPrecision(2)));
    }
  }
});

test('bench: a card and the summary name the flags that a benchmark cannot apply', async (t) => {
  const benchmarks = (await reportsOf(/SIG/)).map((it) => ({ ...it, ignoredFlags: ['--loss'] }));
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks });
  t.equal(page.match(/cannot apply --loss/g)?.length, 2);
  t.match(summaryText(benchmarks, 200), /Failover trials: .*cannot apply --loss/);
});

test('bench report: without etcd it has four full cards, and compares with nothing', async (t) => {
  const benchmarks = await reportsOf(/^conclave/);
  const date = '2026-01-02T03:04:05.000Z';
  const page = htmlReport({ machine: MACHINE, versions: {}, date, benchmarks });
  t.same(page.match(/(?<=class="result"><span><b>)[\d,]+/g), ['11,500', '21,000', '50', '300']);
  t.match(page, /fastest trial.*?45 ms.*?slowest trial.*?55 ms/);
  t.match(page, /Writes, 1 client.*?950\/s.*?First writes after a start.*?300\/s/);
  t.match(page, '2026-01-02 03:04 UTC');
  t.notMatch(page, /etcd|undefined|NaN/);
});

test('bench summary: a loss agrees with the ratio when the speed drifts', async (t) => {
  const run = (ours: number, theirs: number) => compared('SIGKILL', 'times', ours, theirs);
  const report = await reportOfRuns([run(120, 100), run(200, 250), run(360, 300)], {
    name: 'failover',
  });
  t.match(lossLines([report]), [/^Failover after a kill/]);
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
    const result = { ...document, step: 'overview', command: '', isQuick: false };
    const thrice = { ...report, rows: report.rows.map((it) => ({ ...it, values: [1, 1, 1] })) };
    const results = new Map([['overview', { ...result, benchmarks: [thrice] }]]);
    const readme = withResults('<!-- results: summary -->\n<!-- end -->', results);
    for (const text of [summaryText([report], 200), htmlReport(document), readme]) {
      const verdicts = text.match(/too few trials|no clear winner|[\d.]+× (faster|slower)/g);
      t.same([...new Set(verdicts)], [verdict]);
      t.match(text, /Failover after a kill.*205 ms.*etcd: 100 ms/);
    }
  }
});

/** The saved overview, with changes to some of its reports. */
function overviewWith(changes: Record<string, (report: BenchmarkReport) => object> = {}) {
  const reports = loadResults().get('overview')?.benchmarks ?? [];
  return reports.map(
    (report): BenchmarkReport => ({ ...report, ...changes[report.name]?.(report) }),
  );
}

function electionTimesOf(reports: readonly BenchmarkReport[]): string[] {
  return headlinesOf(reports)
    .filter(({ title }) => title.startsWith('Election time'))
    .map(({ title, setup }) => `${title.slice('Election time '.length)}: ${setup.split(',')[0]}`);
}

const PLAIN_RAFT = 'of plain Raft: plain Raft on 5 threads';

test('bench summary: election times come from the failover trials, with plain Raft apart', async (t) => {
  const reports = overviewWith();
  t.same(electionTimesOf(reports), [
    'after a kill: 3 processes',
    'after a freeze: 3 processes',
    PLAIN_RAFT,
  ]);
  const text = summaryText(reports, 80);
  for (const fault of ['kill', 'freeze']) {
    const rivals = 'etcd: .*\\n +tuned etcd: .*\\n';
    t.match(
      text,
      new RegExp(`^Election time after a ${fault} .*${rivals}Failover after a ${fault}`, 'm'),
    );
  }
  t.match(text, /^Separately, on threads:\nElection time of plain Raft .* Raft paper: 171 ms +–$/m);
});

test('bench summary: threads stand in for a flag or a fault that the trials lack', async (t) => {
  const ignoring = (flag: string) => () => ({ ignoredFlags: [flag] });
  const [killed, frozen] = ['kill', 'freeze'].map((it) => `after a ${it}: serve on 3 threads`);
  const lossy = overviewWith({ failover: ignoring('--loss') });
  t.same(electionTimesOf(lossy), [killed, frozen, PLAIN_RAFT]);
  t.match(summaryText(lossy, 80), /on threads:\nElection time after a kill/);
  const unrelated = overviewWith({ failover: ignoring('--size'), election: ignoring('--size') });
  t.same(electionTimesOf(unrelated), electionTimesOf(overviewWith()));
  const onWindows = overviewWith({
    failover: ({ rows }) => ({ rows: rows.filter(({ name }) => !name.includes('SIGSTOP')) }),
  });
  t.same(electionTimesOf(onWindows), ['after a kill: 3 processes', frozen, PLAIN_RAFT]);
});

test('bench report: only plain Raft stands beside the paper, without a verdict', async (t) => {
  const benchmarks = overviewWith().filter(({ name }) => name === 'election');
  t.same(
    headlinesOf(benchmarks).map(({ rivals }) => rivals[0]?.text),
    [undefined, undefined, '171 ms'],
  );
  t.notMatch(htmlReport({ machine: MACHINE, versions: {}, benchmarks }), /× (faster|slower)/);
});

test('bench report: the other election times stand together, each with its setup', async (t) => {
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks: overviewWith() });
  const [top = '', others = '', rest = ''] = page.split(
    /<h2>(?:Other election times|Where Conclave loses)/,
  );
  t.match(top, /A typical trial.*election time, \d+ ms.*failover, \d+ ms/);
  t.equal(others.match(/class="card".*?Unlike above, /g)?.length, 3);
  t.notMatch(top + rest, /thread killed|thread frozen|paper setup/);
});

test('bench report: a shortfall appears only on its own card', async (t) => {
  const row = (title: string, trials: number): Row => {
    const headline = { title, setup: 'threads', trialsMin: 30 };
    return {
      name: `${title}, median`,
      unit: 'ms',
      value: 1,
      samples: Array(trials).fill(1),
      headline,
    };
  };
  const rows = [
    row('a', 29),
    row('b', 30),
    row('c', 30),
    { name: 'c, unfinished', unit: 'trials', value: 1 },
  ];
  const notes = () => ['Too few trials for a conclusion in 1 of 3 cases.'];
  const report = await reportOfRuns([rows], { name: 'election', notes });
  const page = htmlReport({ machine: MACHINE, versions: {}, benchmarks: [report] });
  t.same(
    page.match(/"card">.*?<\/p>/g)?.map((card) => /too few trials|time ran out/i.exec(card)?.[0]),
    ['too few trials', undefined, 'time ran out'],
  );
  t.match(summaryText([report], 80), /^a +1 ms +– +too few trials\nb +1 ms +– +–$/m);
});

test('bench summary: the picture shows one real trial to scale, and clamps nothing', async (t) => {
  const pictureOf = async (elections: number[], gaps: number[]) => {
    const row = (name: string, samples: number[]): Row => {
      return { name: `conclave: ${name}, median`, unit: 'ms', value: 0, samples, pooled: 'median' };
    };
    const rows = [row('SIGKILL election', elections), row('SIGKILL', gaps)];
    const text = summaryText([await reportOfRuns([rows], { name: 'failover' })], 80);
    return (text.match(/━+/g) ?? []).map(({ length }) => length);
  };
  t.same(await pictureOf([10, 50, 60], [160, 150, 20]), [7, 20]);
  t.same(await pictureOf([30], [20]), [20, 14]);
  t.same(await pictureOf([50], [20, 150]), [], 'these samples do not pair up');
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
  t.same(lossLines(reports), [
    'Store "list" | 30 ms | etcd: 20 ms | 1.5× slower',
    'Other "scan", p99 | 9 ms | tuned etcd: 4 ms | 2.3× as long',
  ]);
});

test('bench summary: a rounded figure lies within the range of its runs', async (t) => {
  const runs = [130, 149, 700].map((ms) => compared('SIGKILL', 'times', ms, 1000));
  t.match(summaryText([await reportOfRuns(runs, { name: 'failover' })], 100), ' 150 ms ');
});

test('bench summary: each way to be behind is a loss', async (t) => {
  const [ours, ...others] = compared('SIGKILL', 'times', 105, 100) as [Row, Row, Row];
  const surely = { ...ours, samples: [111, 112, 113, 114, 115] };
  const byMedians = [...compared('SIGKILL', 'times', 160, 130).slice(0, 2), others[1]];
  const cases: readonly (readonly [readonly Row[], RegExp])[] = [
    [[surely, ...others], /after a kill . 105 ms . etcd: 100 ms/],
    [byMedians, /after a kill . 160 ms . etcd: 130 ms/],
  ];
  for (const [rows, loss] of cases) t.match(lossLines([await reportOfRuns([rows])]), [loss]);
});

test('bench summary: a declaration gives the rivals, and the better direction', async (t) => {
  const row = (label: string, column: string, unit: string, value: number): Row => {
    return { name: `${label}, ${column}`, unit, value, cell: { case: label, column } };
  };
  const rows = [
    row('ping', 'a', 'µs', 20),
    row('ping', 'b', 'µs', 10),
    row('ping', 'other', 'µs', 1),
    row('quiz', 'a', 'points', 20),
    row('quiz', 'b', 'points', 10),
    row('a', 'memory', 'MB', 30),
    row('b', 'memory', 'MB', 10),
  ];
  const lossesIf = async (direction: 'higher' | 'lower') => {
    const better = { µs: 'lower', MB: 'lower', points: direction } as const;
    const rivalries = [{ ours: 'a', rivals: ['b'], better }];
    return lossLines([await reportOfRuns([rows], { rivalries })]);
  };
  t.same(await lossesIf('higher'), [
    'Fixed "a" | 30 MB | b: 10 MB | 3× as much',
    'Fixed "ping" | 20 µs | b: 10 µs | 2× as long',
  ]);
  t.match((await lossesIf('lower')).at(-1), 'Fixed "quiz" | 20 points | b: 10 points');
});
