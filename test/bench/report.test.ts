import { join } from 'node:path';
import { test } from 'tap';
import { statisticsOf } from '../../bench/election.js';
import type { Benchmark, Row, RunContext } from '../../bench/framework/benchmark.js';
import { changesOf } from '../../bench/framework/compare.js';
import { type Flags, optionsFor } from '../../bench/framework/flags.js';
import { svgPlot } from '../../bench/framework/svg-plot.js';
import { plainTable, RATIO_TITLE, renderTable, tablesOf } from '../../bench/framework/table.js';
import { headerText, textReport } from '../../bench/framework/text-report.js';
import type { Connection } from '../../bench/load/connection.js';
import { LoadGenerator } from '../../bench/load/generator.js';
import { interleave } from '../../bench/load/interleave.js';
import { type BenchRequest, bench } from '../../bench/main.js';
import { longestGap } from '../../bench/peers/steady-writer.js';
import { loadResults } from '../../bench/publish/files.js';
import { BENCHMARKS } from '../../bench/registry.js';
import { MACHINE, reportOf, reportOfRuns } from './reports.js';

const { signal } = new AbortController();

test('bench header: the overview has one line for any CPU and kernel name', async (t) => {
  const run = { date: '2026-01-02T03:04:05Z', versions: { node: '22.1.0' }, benchmarks: [] };
  for (const cpu of ['AMD EPYC', '11th Gen Intel(R) Core(TM) i7-1185G7 @ 3.00GHz']) {
    for (const system of ['linux 6.1 x64', 'linux 5.15.167.4-microsoft-standard-WSL2 x64']) {
      const document = { ...run, machine: { ...MACHINE, cpu, system } };
      const start = `2026-01-02, node 22.1.0, ${cpu}, 2 cores, 4 GB`;
      const brief = headerText(document, { isBrief: true });
      t.match(brief, /^.{1,100}$/);
      t.ok(brief.startsWith(start), brief);
      t.ok(brief.endsWith(system) || brief.endsWith('…'), 'a cut is marked');
      for (const options of [{}, { isBrief: true, verbose: true }]) {
        t.equal(headerText(document, options).replace(/\s+/g, ' '), `${start}, ${system}`);
      }
    }
  }
});

test('bench table: three systems fit in 100 columns on a fast and on a busy machine', async (t) => {
  const load = ['ops/s', 'p50 ms'];
  const titles = [...load, 'p99 ms', ...load, ...load, RATIO_TITLE, RATIO_TITLE];
  for (const cells of [
    [
      '120,000',
      '0.105',
      '1.20',
      '45,000',
      '0.950',
      '250,000',
      '0.0150',
      '2.7× etcd',
      '0.097× Redis',
    ],
    [
      '12.1',
      '1,200',
      '12,000',
      '1,390',
      '7.15',
      '11,000',
      '0.0920',
      '0.0087× etcd',
      '0.00076× Redis',
    ],
  ]) {
    const lines = renderTable(plainTable(titles, [['write, first ≤1,500', ...cells]]), 100);
    t.same(
      lines.slice(1).map((line) => line.replace(/ +/g, ' ')),
      [`write, first ≤1,500 ${cells.join(' ')}`],
    );
    t.ok(lines.every(({ length }) => length <= 100));
  }
});

test('bench table: a row per case, a column per statistic, three significant digits', async (t) => {
  const row = (name: string, column: string, unit: string, value: number): Row => {
    return { name: `${name} ${column}`, unit, value, cell: { case: name, column } };
  };
  const report = await reportOf([
    row('few', '', 'writes/s', 987.65),
    row('few', 'max', 'ms', 0.5),
    row('many', '', 'writes/s', 12_345),
    row('many', 'p99', 'ms', 4.5678),
    row('many', 'max', 'ms', 20),
    { name: 'hidden', unit: 'ms', value: 1, isDetail: true },
  ]);
  t.same(textReport(report).split('\n').slice(2), [
    '      writes/s  p99 ms  max (ms)',
    'few        988       –     0.500',
    'many    12,300    4.57        20',
  ]);
  t.match(textReport(report, { verbose: true }), /^hidden +1 +1 +1 +ms$/m);
});

test('bench table: real results fit any terminal and keep every value', async (t) => {
  const occurrences = (text: string, cell: string) =>
    text
      .split(` ${cell}`)
      .slice(1)
      .filter((rest) => /^(\s|$)/.test(rest)).length;
  for (const report of [...loadResults().values()].flatMap(({ benchmarks }) => benchmarks)) {
    const values = tablesOf(report)
      .flatMap(({ lines }) => lines.flatMap(({ cells }) => cells))
      .filter((cell) => /^(?:[\d,.–]*\d(?:×.*)?|too few trials|no clear winner)$/.test(cell));
    t.equal(values.length, report.rows.filter(({ cell }) => cell !== undefined).length);
    for (const columns of [100, 80, 60, 40]) {
      const text = textReport(report, { columns });
      const tooLong = text.split('\n').filter(({ length }) => length > columns);
      const lost = values.filter(
        (cell) => occurrences(text, cell) < values.filter((it) => it === cell).length,
      );
      t.same([tooLong, lost], [[], []], `${report.name} in ${columns}`);
    }
  }
});

test('bench: a percentile is reported only if the sample supports it', async (t) => {
  const tailOf = (length: number) =>
    Object.keys(statisticsOf(Array.from({ length }, (_, at) => at))).filter((it) => it[0] === 'p');
  t.same([9, 20, 99, 100].map(tailOf), [[], ['p90'], ['p90'], ['p90', 'p99']]);
  t.same([999, 1000].map(tailOf), [
    ['p90', 'p99'],
    ['p90', 'p99', 'p99.9'],
  ]);
});

test('bench failover: the gap may start at the fault, or after a late reply', async (t) => {
  const gapOf = (times: number[], endMs: number) =>
    longestGap(
      times.map((doneMs) => ({ sentMs: 0, doneMs })),
      0,
      endMs,
    );
  t.same([gapOf([-500, 80, 85], 90), gapOf([2, 300], 305), gapOf([5], 400)], [80, 298, 395]);
});

test('bench --compare: a change must be large and exceed the noise', async (t) => {
  const verdictOf = async (...sides: [number[], number[]]) => {
    const [before, after] = sides.map((runs) => {
      // The rounds of a run agree, which says nothing about the noise between runs.
      const rowOf = (value: number) => ({
        name: 'x',
        unit: 'ms',
        value,
        samples: Array(5).fill(value),
      });
      return reportOfRuns(runs.map((value) => [rowOf(value)]));
    });
    return changesOf(await before, await (after as NonNullable<typeof after>))[0]?.verdict;
  };
  t.equal(await verdictOf([100, 98, 103], [150, 148, 155]), 'changed');
  t.equal(await verdictOf([100, 60, 170], [150, 90, 210]), 'noise');
  t.equal(await verdictOf([100, 100, 100], [103, 103, 103]), 'noise');
  t.equal(await verdictOf([100], [200, 201]), 'unknown');
  t.equal(await verdictOf([100], [151]), 'unknown');
  t.equal(await verdictOf([100], [101]), 'unknown');
  t.equal(await verdictOf([75, 100, 130], [150, 200, 260]), 'changed');
});

test("bench --compare: it pairs headlines across settings, and omits the paper's figures", async (t) => {
  const headline = { title: 'Election time', setup: '' };
  const paper = { name: 'paper, median', unit: 'ms', value: 171 };
  const before = await reportOfRuns([[{ name: 'near', unit: 'ms', value: 1, headline }, paper]]);
  const after = await reportOfRuns([[{ name: 'far', unit: 'ms', value: 9, headline }, paper]]);
  t.has(changesOf(before, after), [{ name: 'far', before: 1, after: 9 }]);
});

test('bench flags: each sets the matching option, in its unit', async (t) => {
  const optionsOf = (name: string, flags: Flags) =>
    optionsFor(BENCHMARKS.find((it) => it.name === name) as Benchmark, flags, {});
  t.same(optionsOf('election', { nodes: '7', timeout: '50-100', loss: '5%', latency: '0.01s' }), {
    ...{ nodes: 7, from: 50, to: 100, loss: 5, latency: 10 },
  });
  t.same(optionsOf('throughput', { nodes: '5', clients: '7', size: '4KB', duration: '2m' }), {
    ...{ replicas: 5, clients: 7, size: 4096, duration: 120 },
  });
  t.same(optionsOf('mapreduce', { size: '1GB' }), { size: 1000 });
  t.same(optionsOf('soak', { duration: '30' }), { seconds: 30 });
});

test('bench: bad input is refused before anything runs', async (t) => {
  const directory = t.testdir({
    'text.json': 'hello',
    'foreign.json': '{"benchmarks":[{"name":"election","rows":[{"mean":1}]}]}',
    'other.json': '{"benchmarks":[{"name":"step","rows":[]}]}',
  });
  const cases: [Partial<BenchRequest>, RegExp][] = [
    [{ names: ['throughput', 'election'], flags: { timeout: '12-24' } }, /from 50 to 60000 ms/],
    [{ flags: { nodes: '0' } }, /--nodes must be a whole number/],
    [{ flags: { nodes: '2' } }, /from 3 to 15/],
    [{ flags: { nodes: '99' } }, /--nodes must be .* to 15/],
    [{ flags: { loss: '200%' } }, /--loss must be a percentage/],
    [{ flags: { timeout: '100-50' } }, /minimum first/],
    [{ flags: { latency: 'soon' } }, /--latency must be a time/],
    [{ flags: { latency: '1s' } }, /no election can finish/],
    [{ flags: { duration: '0' } }, /--duration must be/],
    [
      { flags: { clients: '5' } },
      /--clients does not apply to election; use it with: .*throughput/,
    ],
    [{ names: ['failover'], flags: { timeout: '100-150' } }, /such as 200-400/],
    [{ names: ['throughput'], flags: { timeout: '100', latency: '50' } }, /no leader can stay/],
    [{ names: ['throughput'], flags: { loss: '5' }, options: { servers: 3 } }, /one process/],
    [{ compare: join(directory, 'missing.json') }, /ENOENT.*--json/],
    [{ compare: join(directory, 'text.json') }, /not JSON/],
    [{ compare: join(directory, 'foreign.json') }, /does not contain benchmark results/],
    [{ compare: join(directory, 'other.json') }, /has results for step/],
    [{ html: join(directory, 'missing', 'report.html') }, /cannot be written/],
  ];
  for (const [request, message] of cases) {
    const output = { write: t.fail, progress: t.fail, signal };
    await t.rejects(bench({ names: ['election'], ...request }, output), { message });
  }
});

test('bench: if time is up, every case gets one round and no more', async (t) => {
  const open = (): Connection => ({
    send: (_key, _value, done) => void setImmediate(done),
    close: () => {},
  });
  const cases = ['a', 'b'].map((name) => {
    const generator = new LoadGenerator({ name, open, keys: 1, sizeBytes: 2, seed: 1 });
    return { name, generator, load: { isWrite: true, clients: 1 }, rounds: 5 };
  });
  const context = { progress: () => {}, signal } as unknown as RunContext;
  const results = await interleave(cases, 0, context);
  t.same(
    [...results.values()].map(({ rates }) => rates.length),
    [1, 1],
  );
});

test('bench election: says when a case has too few trials for a conclusion', async (t) => {
  const election = BENCHMARKS.find(({ name }) => name === 'election') as Benchmark;
  const context = { option: (name: string) => (name === 'loss' ? 5 : 0) } as RunContext;
  const names = ['serve, leader killed', 'serve, leader frozen', '150–300 ms'];
  const notesWith = (trials: number) => {
    const rows = names.flatMap((name) => [
      { name: `${name}, median`, samples: Array(100).fill(1) },
      { name: `${name}, 5% loss, median`, samples: Array(trials).fill(1) },
    ]);
    return election.notes?.(context, rows).join();
  };
  t.match(notesWith(7), 'Too few trials for a conclusion in 3 of 6 cases (as few as 7)');
  t.notMatch(notesWith(100), 'Too few');
});

test('bench: the settings state the trials that ran, and trials are pooled over runs', async (t) => {
  const run = (...samples: number[]): Row[] => [
    { name: 'n', unit: 'trials', value: samples.length, cell: { case: 'c', column: 'trials' } },
    { name: 'median', unit: 'ms', value: samples[0] as number, samples, pooled: 'median' },
    { name: 'worst', unit: 'ms', value: Math.max(...samples), pooled: 'max' },
  ];
  const options = [{ name: 'trials', unit: 'trials', value: 50, description: '' }];
  const { rows, settings } = await reportOfRuns([run(1), run(2), run(7, 8, 9)], { options });
  t.same(settings, ['trials: 1 to 3 per case and run']);
  t.same(rows.map(({ median }) => median).slice(1), [7, 9]);
});

test('bench plot: a CDF of runs with different ranges never falls', async (t) => {
  const cdf = (fromMs: number): Row[] =>
    [0, 100].map((value, at) => {
      return { name: `${at}`, unit: '%', value, plot: { plot: 'p', series: 's', x: fromMs + at } };
    });
  const spec = { name: 'p', title: '', xLabel: '', yLabel: '', kind: 'cdf' } as const;
  const { plots } = await reportOfRuns([...[10, 20, 30].map(cdf), []], { plots: [spec] });
  t.same(
    plots[0]?.series[0]?.points.map(({ median }) => median),
    [0, 0, 0, 100, 100, 100],
  );
});

test('bench plot: ticks have one notation, and bars are proportional', async (t) => {
  const points = [5000, 20_000].map((y, x) => ({ x, values: [y], median: y, min: y, max: y }));
  const plot = { name: '', title: '', xLabel: '', yLabel: '', series: [{ name: 's', points }] };
  t.match(svgPlot(plot), />5,000<.*>10,000<.*>15,000</);
  const bars = svgPlot({ ...plot, kind: 'bars' }).matchAll(/class="bar".*?height="([\d.]+)"/g);
  const [low = 0, high = 0] = [...bars].map(([, height]) => Number(height));
  t.equal((high / low).toFixed(1), '4.0');
});

test('bench --list: the main benchmarks come first, and defaults are in words', async (t) => {
  let text = '';
  const write = (part: string): void => {
    text += part;
  };
  await bench({ names: [], list: true }, { write, progress: t.fail, signal, columns: 80 });
  const names = [...(text.match(/^[a-z-]+(?= {2})/gm) ?? [])];
  t.same(names.slice(0, 3), ['throughput', 'election', 'failover']);
  t.same(names.sort(), BENCHMARKS.map(({ name }) => name).sort());
  t.match(text.replace(/\s+/g, ' '), /warm-up=N [^(]*\(default: by time\)/);
  t.notMatch(text, /[ =]-1\b|\([01]: |^.{81}/m);
});

test('bench throughput: the settings name the servers that the overview started', async (t) => {
  const throughput = BENCHMARKS.find(({ name }) => name === 'throughput') as Benchmark;
  const overview = { isOverview: true, against: ['etcd'] };
  const { title, settings } = await reportOfRuns([[]], throughput, overview);
  t.match(title, 'in 3 processes');
  t.match(settings.join('; '), /servers: 3 processes; fsync: on; keys: 100,000;.*warm-up: by time/);
});
