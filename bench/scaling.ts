/** Measures how the write throughput of one server depends on replicas, groups and value size. */
import type { Benchmark, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import { durationOption } from './framework/options.js';
import { counted } from './framework/statistics.js';
import { LoadGenerator } from './load/generator.js';
import { interleave, rowsOf } from './load/interleave.js';
import { type Deployment, startServe } from './systems/deployments.js';
import { Sandbox } from './systems/sandbox.js';

const DEFAULTS = { replicas: 3, groups: 1, size: 256 };
const KEYS = 1000;
const WARM_UP_SHARE = 0.5;

/** Each sweep changes one setting and keeps the defaults of the others. */
const SWEEPS = [
  { setting: 'replicas', noun: 'replica', values: [1, 3, 5] },
  { setting: 'groups', noun: 'group', values: [1, 2, 4] },
  { setting: 'size', noun: 'byte', values: [16, 256, 4096, 16_384] },
] as const;

/** In a shorter run, the warm-up ends before V8 has compiled the code of all threads. */
const WARM_SECONDS_MIN = 30;

const SHARED_CORES =
  "All groups share this machine's cores. 'bench capacity' estimates separate machines.";

function plotsOf({ option }: RunContext): PlotSpec[] {
  const isShort = option('duration') < WARM_SECONDS_MIN;
  const warning = isShort ? ' This short run understates servers with many threads.' : '';
  const plot = (name: string, title: string, xLabel: string, caption: string): PlotSpec => {
    return { name, title: `Scaling by ${title}`, xLabel, yLabel: 'writes/s', caption };
  };
  return [
    plot('replicas', 'replicas', 'replicas', `Every replica writes its own log.${warning}`),
    plot('groups', 'groups', 'groups of 3 replicas', `${SHARED_CORES}${warning}`),
    {
      ...plot('size', 'value size', 'bytes per value', 'Every value is written three times.'),
      xScale: 'log',
    },
  ];
}

async function measure(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const { option, seed, quick } = context;
  const budget = new Budget(option('duration'));
  const load = { isWrite: true, clients: option('clients') };
  const rounds = quick ? 2 : 5;
  // Cases with the same replicas and groups share a server. The defaults are measured only once.
  const servers = new Map<string, Promise<Deployment>>();
  context.progress('starting the servers');
  const starting = SWEEPS.flatMap(({ setting, noun, values }) =>
    values
      .filter((x) => x !== DEFAULTS[setting] || setting === 'replicas')
      .map(async (x) => {
        const { size, ...layout } = { ...DEFAULTS, [setting]: x };
        const key = JSON.stringify(layout);
        const isFirst = !servers.has(key);
        const server = servers.get(key) ?? startServe(sandbox, layout);
        servers.set(key, server);
        const { connect, ports } = await server;
        const name = counted(x, noun);
        const open = () => connect(ports[0] as number);
        const generator = new LoadGenerator({ name, open, keys: KEYS, sizeBytes: size, seed });
        return { name, generator, load, rounds, setting, x, isFirst, layout };
      }),
  );
  const cases = await Promise.all(starting);
  try {
    // V8 compiles the code of each thread separately, so more threads need a longer warm-up.
    const warmUps = cases
      .filter(({ isFirst }) => isFirst)
      .map(({ generator, layout: { replicas } }) => {
        return { name: 'warm-up', generator, load, rounds: 1, weight: 2 + replicas };
      });
    await interleave(warmUps, WARM_UP_SHARE * budget.remainingMs, context);
    // Large values leave snapshots and garbage behind, so the sizes are measured last.
    const parts = [false, true].map((isSize) => {
      return cases.filter(({ setting }) => (setting === 'size') === isSize);
    });
    const rows: Row[] = [];
    for (const [part, ms] of budget.divide(parts, ({ length }) => length)) {
      for (const [{ name, setting, x }, result] of await interleave(part, ms, context)) {
        const [rate, ...latencies] = rowsOf(name, result, { case: name }) as [Row, ...Row[]];
        const series = `Conclave, ${counted(load.clients, 'client')}`;
        rows.push({ ...rate, unit: 'writes/s', plot: { plot: setting, series, x } }, ...latencies);
        if (setting !== 'replicas' || x !== DEFAULTS.replicas) continue;
        for (const other of ['groups', 'size'] as const) {
          const plot = { plot: other, series, x: DEFAULTS[other] };
          rows.push({ ...rate, unit: 'writes/s', plot, isOnlyPlotted: true });
        }
      }
    }
    return rows;
  } finally {
    for (const { generator } of cases) generator.close();
  }
}

export const scaling: Benchmark = {
  name: 'scaling',
  description: 'write throughput of one server by replicas, groups and value size',
  options: [
    durationOption(60, 20),
    { name: 'clients', unit: 'clients', value: 50, range: [1, 1000], description: 'clients' },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  plots: plotsOf,
  seconds: ({ option }) => option('duration'),
  notes: () => [
    'Each case changes one of the defaults: 3 replicas, 1 group, 256-byte values. ' +
      'All servers run at once and get a short warm-up, so ' +
      'compare these cases only with each other.',
    SHARED_CORES,
  ],
  run: (context) => Sandbox.run(context.signal, (sandbox) => measure(sandbox, context)),
};
