/**
 * Measures the throughput and latency of `conclave serve` over the network, with closed-loop
 * clients and at fixed arrival rates. With `--against`, the same loads run on etcd and Redis.
 * Every system goes through the same phases: cold start, warm-up, the measured loads, and idle.
 *
 * The detail rows add pipelined loads, two Node.js servers without a disk, and the layers below the
 * server (`throughput-layers.ts`).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { usage } from '../src/runtime/support/errors.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import { HEADLINE_CLIENTS } from './framework/headlines.js';
import {
  describeFaults,
  durationOption,
  LOSS_OPTION,
  linkFaultsOf,
  SERVER_OPTIONS,
  validateServerOptions,
} from './framework/options.js';
import { counted, summarise } from './framework/statistics.js';
import { TRIALS_MIN } from './framework/verdict.js';
import { type Load, LoadGenerator, Measurement } from './load/generator.js';
import { type Case, interleave, rowsOf } from './load/interleave.js';
import { CLIENTS_OPTION, FSYNC_OPTION, REPLICAS_OPTION } from './peers/measure-loads.js';
import { cpuMsBetween, usageOf } from './process-tree.js';
import {
  type Deployment,
  startBaseline,
  startCluster,
  startControlled,
  startEtcd,
  startRedis,
  startServe,
} from './systems/deployments.js';
import { titleOfPeer } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';
import { COMMITS_PLOT, layerComparisons, measureLayers } from './throughput-layers.js';

const ONE_PROCESS = 'conclave, one process';
const REDIS = 'redis alone';
const CLIENTS = [1, 50, 256];
/** A full run on a cluster also measures this many writers. */
const MANY_WRITERS: Load = { isWrite: true, clients: 1000 };
const RATE_CONNECTIONS = 50;
/** The arrival rates of the latency plot, as shares of a system's best closed-loop write rate. */
const RATE_SHARES = [0.1, 0.3, 0.5, 0.7];
/** The cold start is this many writes of one client. */
const COLD_WRITES = 1500;
/** The idle CPU use is the median of this many samples, which leaves out the end of the load. */
const IDLE_SAMPLES = 3;
/** Each phase's share of the time that remains when it begins. For `cold`, it is a limit. */
const SHARE = { cold: 0.2, warmUp: 0.3, closedLoop: 0.6, beforeIdle: 0.85 };
const IDLE_SAMPLE_MS_MIN = 300;
const IDLE_MS_MAX = 9000;
/** V8 optimizes the code for a message after thousands of messages. Many clients share few. */
const WARM_UP_CLIENTS = [4, 50];

interface Target {
  /** The prefix of the target's row names. */
  readonly name: string;
  /** The heading of the target's columns. Undefined if the table does not show the target. */
  readonly title: string | undefined;
  readonly port: number;
  readonly pids: readonly number[];
  readonly generator: LoadGenerator;
}

interface TargetCase extends Case {
  readonly target: Target;
  /** The label of the case's line in the table. */
  readonly label: string;
  readonly isDetail: boolean;
}

/**
 * Each replica gets its own process in a comparison with etcd, whose members are processes too. So
 * it does in the overview if the servers are distant, where a lease would favour one process.
 */
function serversOf({ option, isSet, isOverview, against }: RunContext): number {
  const isDistant = option('latency') > 0 && option('loss') === 0 && option('fsync') !== 0;
  const isCluster = against.includes('etcd') || (isOverview && isDistant);
  return option(isCluster && !isSet('servers') ? 'replicas' : 'servers');
}

function replicasOf(context: RunContext): number {
  return serversOf(context) > 1 ? serversOf(context) : context.option('replicas');
}

function hasDetails({ option, isSet, isDetailed }: RunContext): boolean {
  return isSet('details') ? option('details') !== 0 : isDetailed;
}

const isShort = ({ quick, isOverview }: RunContext): boolean => quick || isOverview;

const hasFaults = (context: RunContext): boolean =>
  describeFaults(linkFaultsOf(context)).length > 0;

function titleOfTarget(name: string): string | undefined {
  if (name === 'conclave') return 'Conclave';
  if (name === 'etcd') return titleOfPeer('etcd');
  return name === REDIS ? titleOfPeer('Redis') : undefined;
}

function labelOf({ isWrite, clients, pipeline = 1, isOneKey, rate }: Load): string {
  const command = isWrite ? 'SET' : 'GET';
  if (rate !== undefined) return `${command}, ${rate}/s`;
  const keys = isOneKey ? ', one key' : '';
  return `${command}, ${counted(clients, 'client')}, pipeline ${pipeline}${keys}`;
}

function caseOf({ isWrite, clients, rate }: Load): string {
  const number = (rate ?? clients).toLocaleString('en-US');
  const load = rate ? `at ${number}/s` : `${number} ${clients === 1 ? 'client' : 'clients'}`;
  return `${isWrite ? 'write' : 'read'}, ${load}`;
}

/** Returns the closed-loop loads. Pipelined loads are details of a single process. */
function loadsOf(context: RunContext): Load[] {
  const counts = context.option('clients') > 0 ? [context.option('clients')] : CLIENTS;
  const isPipelined = hasDetails(context) && serversOf(context) === 1;
  const hasManyWriters = counts === CLIENTS && serversOf(context) > 1 && !isShort(context);
  return [true, false].flatMap((isWrite) => [
    ...counts.map((clients) => ({ isWrite, clients })),
    ...(isWrite && hasManyWriters ? [MANY_WRITERS] : []),
    ...(isPipelined ? [false, true] : []).map((isOneKey) => {
      return { isWrite, clients: 50, pipeline: 16, isOneKey };
    }),
  ]);
}

/** Starts all systems. Clients connect to the leader unless the target's name says otherwise. */
async function startTargets(sandbox: Sandbox, context: RunContext): Promise<Target[]> {
  const { option, against, seed } = context;
  const [keys, sizeBytes] = [option('keys'), option('size')];
  const fsync = option('fsync') !== 0;
  const settings = {
    replicas: replicasOf(context),
    groups: option('groups'),
    fsync,
    electionMs: option('from') || undefined,
    latencyMs: option('latency'),
  };
  const target = async (name: string, starting: Promise<Deployment>, offset = 0) => {
    const { ports, processes, connect, ready } = await starting;
    const port = ports[((await ready()) + offset) % ports.length] as number;
    const open = () => connect(port);
    const generator = new LoadGenerator({ name, open, keys, sizeBytes, seed });
    const pids = processes.flatMap(({ pid }) => pid ?? []);
    return { name, title: titleOfTarget(name), port, pids, generator };
  };
  const single = () =>
    hasFaults(context)
      ? startControlled(sandbox, settings, linkFaultsOf(context))
      : startServe(sandbox, settings);
  const cluster = serversOf(context) > 1 ? startCluster(sandbox, settings) : undefined;
  const targets = [target('conclave', cluster ?? single())];
  if (against.includes('etcd')) targets.push(target('etcd', startEtcd(sandbox, settings)));
  if (against.includes('redis')) targets.push(target(REDIS, startRedis(sandbox, settings)));
  if (hasDetails(context) && cluster !== undefined) {
    targets.push(target('conclave, at a follower', cluster, 1), target(ONE_PROCESS, single()));
  } else if (hasDetails(context)) {
    targets.push(target('bare port', startBaseline(sandbox, 'bare', sizeBytes)));
    targets.push(target('a Map', startBaseline(sandbox, 'map', sizeBytes)));
  }
  return Promise.all(targets);
}

function caseFor(target: Target, load: Load, context: RunContext): TargetCase {
  const { name, title, port, generator } = target;
  const isDetail = title === undefined || load.pipeline !== undefined;
  // A single client's latency must be measured without a second client.
  const isCheckable = /^(conclave|redis)/.test(name) && load.clients > 1 && load.rate === undefined;
  const operations = Math.ceil(context.option('operations') * (load.clients === 1 ? 0.05 : 0.5));
  // Snapshots and disk stalls make concurrent writes the noisiest loads, so they get the most time.
  const isNoisy = load.isWrite && load.clients > 1 && load.rate === undefined;
  const isHeadline = load.clients === HEADLINE_CLIENTS && load.rate === undefined;
  const isBrief = context.quick || (context.isOverview && !isNoisy && !isHeadline);
  return {
    name: `${name}: ${labelOf(load)}`,
    label: caseOf(load),
    ...{ target, generator, load, isDetail },
    rounds: isDetail ? 1 : isBrief ? 3 : TRIALS_MIN,
    // Redis completes several times as many requests in a round, so its rounds can be shorter.
    weight: (isNoisy ? 2.5 : 1) * (name === REDIS && context.isOverview ? 0.5 : 1),
    operations: operations > 0 && load.rate === undefined ? operations : undefined,
    checkedPort: isCheckable && context.option('check') !== 0 ? port : undefined,
  };
}

function idleRow({ name, title = '' }: Target, all: readonly Target[], column: string) {
  const cell = { case: 'idle, all processes', column, group: all.length > 1 ? title : '' };
  return { name: `${name}: idle, ${column}`, cell };
}

/** Measures the memory of the empty servers. It needs Linux's `/proc`. */
function idleMemory(targets: readonly Target[]): Row[] {
  if (process.platform !== 'linux') return [];
  return targets.map((it) => {
    return { ...idleRow(it, targets, 'memory'), unit: 'MB', value: usageOf(it.pids).residentMB };
  });
}

/** Measures all systems at once, after their loads. Before them, it would measure the start. */
async function idleCpu(targets: readonly Target[], ms: number, context: RunContext) {
  if (process.platform !== 'linux') return [];
  context.progress('idle servers');
  const sampleMs = Math.max(IDLE_SAMPLE_MS_MIN, ms / IDLE_SAMPLES);
  const measure = async (target: Target): Promise<Row> => {
    const samples: number[] = [];
    while (samples.length < IDLE_SAMPLES) {
      const [before, startMs] = [usageOf(target.pids), performance.now()];
      await sleep(sampleMs, undefined, { signal: context.signal });
      const cpuMs = cpuMsBetween(before, usageOf(target.pids));
      samples.push((100 * cpuMs) / (performance.now() - startMs));
    }
    const value = summarise(samples).median;
    return { ...idleRow(target, targets, 'CPU'), unit: '%', value, samples };
  };
  return Promise.all(targets.map(measure));
}

/**
 * Measures the first writes after the start. If the first system cannot finish them within `ms`,
 * the others run only as many as it did.
 */
async function measureCold(targets: readonly Target[], ms: number, context: RunContext) {
  const results = new Map<TargetCase, Measurement>();
  const load = { isWrite: true, clients: 1 };
  let limit = { ms, operations: COLD_WRITES };
  for (const target of targets) {
    const [name, result] = [`${target.name}: SET, cold start`, new Measurement()];
    context.progress(name);
    await target.generator.run(load, limit, result);
    limit = { ms: Infinity, operations: result.count };
    const label = `write, first ≤${COLD_WRITES.toLocaleString('en-US')}`;
    results.set({ ...caseFor(target, load, context), name, label }, result);
  }
  return results;
}

/** Runs the same unmeasured loads on every system, for the same time. */
async function warmUp(targets: readonly Target[], ms: number, context: RunContext): Promise<void> {
  const operations = context.isSet('warm-up') ? context.option('warm-up') : undefined;
  if (operations === 0) return;
  const counts = operations === undefined ? WARM_UP_CLIENTS : [HEADLINE_CLIENTS];
  const loads = counts.flatMap((clients) => [true, false].map((isWrite) => ({ isWrite, clients })));
  const cases = targets.flatMap((target) =>
    loads.map((load) => {
      const weight = load.isWrite ? 2 : 1;
      // This includes the client that verifies replies, whose pipelines run other server code.
      const measured = caseFor(target, load, context);
      return { ...measured, name: `${target.name}: warm-up`, rounds: 1, weight, operations };
    }),
  );
  await interleave(cases, ms, context);
}

async function measureServers(sandbox: Sandbox, budget: Budget, context: RunContext) {
  context.progress('starting the servers');
  const targets = await startTargets(sandbox, context);
  try {
    const shown = targets.filter(({ title }) => title !== undefined);
    const memory = idleMemory(shown);
    const cold = await measureCold(shown, SHARE.cold * budget.remainingMs, context);
    await warmUp(targets, SHARE.warmUp * budget.remainingMs, context);
    const fixed = { isWrite: true, clients: RATE_CONNECTIONS, rate: context.option('rate') };
    const cases = [
      ...loadsOf(context).flatMap((load) => targets.map((it) => caseFor(it, load, context))),
      ...shown.map((target) => caseFor(target, fixed, context)),
    ];
    // A short run has too few requests at each rate for a p99, so it has no latency plot.
    const rateShares = isShort(context) || context.option('sweep') === 0 ? [] : RATE_SHARES;
    const casesMs =
      (rateShares.length > 0 ? SHARE.closedLoop : SHARE.beforeIdle) * budget.remainingMs;
    const results = await interleave(cases, casesMs, context);
    const sweep = rateShares.flatMap((share) =>
      shown.map((target) => {
        const rate = Math.ceil(share * peakWrites(results, target));
        // Rare stalls determine a p99, so every rate runs for the same time, in alternating rounds.
        return caseFor(target, { ...fixed, rate }, context);
      }),
    );
    const swept = await interleave(sweep, SHARE.beforeIdle * budget.remainingMs, context);
    for (const { generator } of targets) generator.close();
    const cpu = await idleCpu(shown, Math.min(budget.remainingMs, IDLE_MS_MAX), context);
    const idle = cpu.flatMap((row, at) => [row, memory[at] as Row]);
    const table = tableRows(new Map([...results, ...cold]), shown.length);
    return [...table, ...idle, ...barRows(results, context), ...[...swept].flatMap(latencyPoint)];
  } finally {
    for (const { generator } of targets) generator.close();
  }
}

function peakWrites(results: ReadonlyMap<TargetCase, Measurement>, target: Target): number {
  const rates = [...results]
    .filter(([it]) => it.target === target && it.load.isWrite && !it.isDetail && !it.load.rate)
    .map(([, { rates }]) => summarise(rates).median);
  return Math.max(...rates);
}

/** Plots p99 at the achieved rate. The x value is rounded, so that several runs share points. */
function latencyPoint([{ name, target }, result]: [TargetCase, Measurement]): Row[] {
  const value = result.latencyMs(0.99);
  const x = Number(summarise(result.rates).median.toPrecision(2));
  const plot = { plot: 'latency', series: target.title as string, x };
  return value === undefined ? [] : [{ name, unit: 'ms', value, plot, isOnlyPlotted: true }];
}

/** The bars compare like with like, so they leave out the unreplicated Redis if etcd ran. */
function barRows(results: ReadonlyMap<TargetCase, Measurement>, { against }: RunContext): Row[] {
  return [...results].flatMap(([{ name, target, load, isDetail }, result]) => {
    const isRedis = target.name === REDIS;
    if (isDetail || load.rate !== undefined || (isRedis && against.includes('etcd'))) return [];
    const series = `${target.title}${isRedis ? ', not replicated' : ''}`;
    const bar = (chart: string, unit: string, value: number): Row => {
      const plot = { plot: chart, series, x: load.clients };
      return { name: `${name}, ${chart}`, unit, value, plot, isOnlyPlotted: true };
    };
    const rate = summarise(result.rates).median;
    if (!load.isWrite) return [bar('reads', 'reads/s', rate)];
    return [
      bar('writes', 'writes/s', rate),
      bar('write latency', 'ms', result.latencyMs(0.5) as number),
    ];
  });
}

function tableRows(results: ReadonlyMap<TargetCase, Measurement>, systems: number): Row[] {
  return [...results].flatMap(([{ name, target, label, load, isDetail }, result]) => {
    if (isDetail) return rowsOf(name, result);
    const cell = { case: label, group: systems > 1 ? (target.title as string) : '' };
    const rows = rowsOf(name, result, cell);
    const ours = [...results].find(([it]) => it.load === load)?.[1] as Measurement;
    if (ours === result || load.rate !== undefined) return rows;
    const samples = ours.rates.map((rate, round) => rate / (result.rates[round] as number));
    const value = summarise(ours.rates).median / summarise(result.rates).median;
    const ratio = { name: `${name}, ratio`, unit: '×', value, samples };
    const column = target.name === REDIS ? 'Redis' : target.name;
    return [...rows, { ...ratio, cell: { case: label, column, ratio: 'rates' } }];
  });
}

/** Returns the project's goal for Conclave relative to another system, if there is one. */
function goalOf(load: Load, other: string, isCluster: boolean): Partial<Comparison> {
  const { isWrite, clients, pipeline } = load;
  if (other === 'etcd' && clients === 1) return isWrite ? { atMost: 1 } : {};
  if (other === 'etcd' && isCluster) return { atLeast: clients === 50 ? 2.5 : 2 };
  if (other === 'etcd' && !isWrite) return { atLeast: pipeline === undefined ? 3 : 4 };
  if (other === 'etcd' && clients === 256) return { atLeast: 1 };
  if (other === ONE_PROCESS && isWrite && clients > 1) return { atLeast: 0.5 };
  // This goal is a ratio because slow system calls slow down both servers alike.
  const isMain = clients === 50 && pipeline === undefined;
  return other === 'bare port' && isMain ? { atLeast: isWrite ? 0.2 : 0.4 } : {};
}

/** Compares latency for a single client, and otherwise throughput. */
function serverComparisons(context: RunContext): Comparison[] {
  return ['bare port', 'a Map', ONE_PROCESS, 'etcd', REDIS].flatMap((other) =>
    loadsOf(context).flatMap((load) => {
      const compare = (suffix: string): Comparison => {
        const label = labelOf(load) + suffix;
        return { of: `conclave: ${label}`, to: `${other}: ${label}`, isOptional: true };
      };
      const goal = goalOf(load, other, serversOf(context) > 1);
      const hasTail = other === REDIS && labelOf(load) === 'SET, 50 clients, pipeline 1';
      const main = { ...compare(load.clients === 1 ? ', p50' : ''), ...goal };
      return hasTail ? [main, compare(', p99')] : [main];
    }),
  );
}

function barPlots(context: RunContext): PlotSpec[] {
  const plots = [
    {
      name: 'writes',
      title: 'Write throughput',
      yLabel: 'writes/s',
      caption: `${titleOf(context)}.`,
    },
    {
      name: 'reads',
      title: 'Read throughput',
      yLabel: 'reads/s',
      caption: 'Reads are linearizable. Clients and servers share the cores of one machine.',
    },
    {
      name: 'write latency',
      title: 'Median write latency',
      yLabel: 'ms',
      caption: 'Each client waits for its reply. Lower is better.',
    },
  ];
  return plots.map((plot) => ({ ...plot, kind: 'bars', xLabel: 'clients' }));
}

const LATENCY_PLOT: PlotSpec = {
  name: 'latency',
  title: 'Write latency against throughput',
  xLabel: 'writes/s',
  yLabel: 'p99 latency (ms)',
  xScale: 'log',
  yScale: 'log',
  caption:
    "Writes arrive at a fixed rate, from 10% to 70% of each system's peak. Lower and further " +
    'right is better.',
};

function validate(context: RunContext): void {
  const { option, isSet, against } = context;
  const servers = serversOf(context);
  if (servers > 1 && option('fsync') === 0) {
    throw usage('a cluster of several servers always uses fsync: remove fsync=0');
  }
  if (servers > 1 && isSet('replicas') && option('replicas') !== servers) {
    throw usage(
      `each of the ${servers} servers has one replica: remove --nodes, or make them equal`,
    );
  }
  validateServerOptions('throughput', context);
  if (option('loss') > 0 && (servers > 1 || against.length > 0)) {
    throw usage('--loss works only within one process: remove --against and servers');
  }
  if (servers !== replicasOf(context) && against.includes('etcd')) {
    throw usage('a comparison with etcd needs a process per replica: remove the option servers');
  }
  if (option('port') === 0 && (servers > 1 || option('raft') + option('kv') === 0)) {
    throw usage('these options leave nothing to measure: remove port=0');
  }
}

function titleOf(context: RunContext): string {
  const { option } = context;
  const servers = serversOf(context);
  const processes = servers > 1 ? `${servers} processes` : 'one process';
  return [
    `${counted(replicasOf(context), 'replica')} in ${processes}`,
    ...(option('groups') > 1 ? [`${option('groups')} groups`] : []),
    `${option('size').toLocaleString('en-US')}-byte values`,
    option('fsync') === 0 ? 'no fsync' : 'fsync before every reply',
    ...(option('from') > 0 ? [`timeouts ${option('from')}–${option('to')} ms`] : []),
    ...(hasFaults(context) ? describeFaults(linkFaultsOf(context)) : ['loopback']),
  ].join(', ');
}

function notesOf(context: RunContext): string[] {
  const { against } = context;
  if (context.option('port') === 0) return [];
  const cold = 'first = one client on a new server, before the warm-up.';
  const hasLease = context.option('latency') > 0 && serversOf(context) === 1;
  const lease = 'In one process, reads use a lease. --option servers=3 measures separate servers.';
  if (against.length === 0) return hasLease ? [cold, lease] : [cold];
  const members = counted(replicasOf(context), 'member');
  const differences = [
    ...(against.includes('etcd') ? [`etcd: ${members}, gRPC.`] : []),
    ...(against.includes('redis') ? ['Redis: one copy, no replication.'] : []),
  ];
  return [[cold, 'All systems have the same fsync and warm-up.', ...differences].join(' ')];
}

const toggle = (name: string, description: string) => {
  return { name, unit: '(1: yes)', value: 1, description };
};

export const throughput: Benchmark = {
  name: 'throughput',
  description: 'writes/s, reads/s and latency of the server, compared with etcd and Redis',
  options: [
    durationOption(90, 20),
    {
      ...CLIENTS_OPTION,
      automatic: '1, 50 and 256',
      description: 'concurrent clients; a full run on a cluster adds 1,000 writers',
    },
    REPLICAS_OPTION,
    { name: 'groups', unit: 'groups', value: 1, range: [1, 16], description: 'replica groups' },
    { name: 'size', unit: 'bytes', value: 256, range: [2, 2 ** 20], description: 'value size' },
    {
      name: 'rate',
      unit: 'writes/s',
      value: 1000,
      range: [1, 1_000_000],
      description: 'arrival rate of the fixed-rate case',
    },
    // With more loss, the group has no stable leader.
    { ...LOSS_OPTION, range: [0, 30] },
    ...SERVER_OPTIONS,
    {
      name: 'servers',
      unit: 'processes',
      value: 1,
      range: [1, 9],
      description: 'server processes; with more than 1, each has one replica',
    },
    FSYNC_OPTION,
    { name: 'keys', unit: 'keys', value: 100_000, range: [1, 1e9], description: 'distinct keys' },
    toggle('check', "verify a sample of the server's replies; a wrong reply aborts the benchmark"),
    {
      name: 'operations',
      unit: 'operations',
      value: 0,
      automatic: 'by time',
      description: 'run each case for a share of this many operations',
    },
    {
      name: 'warm-up',
      unit: 'operations',
      value: -1,
      automatic: 'by time',
      description: 'warm-up writes, and as many reads, for each server',
    },
    toggle('details', 'with --verbose, --json or --check: add pipelining, baselines and layers'),
    toggle('sweep', 'in a full run: plot write latency at several arrival rates'),
    toggle('port', 'measure the server'),
    toggle('raft', 'as a detail, or if set: measure a bare pipeline and Raft alone'),
    toggle('kv', 'as a detail, or if set: measure the store as a library'),
    { name: 'reads', unit: '%', value: 0, description: 'share of linearizable reads in kv' },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  validate,
  title: titleOf,
  notes: notesOf,
  seconds: ({ option }) => option('duration'),
  configuration: (context) => {
    const servers = serversOf(context);
    if (servers === 1) return {};
    const replicas = context.option('replicas') !== servers && { replicas: servers };
    return { servers: `${servers} processes`, ...replicas };
  },
  rivalries: [
    {
      ours: 'Conclave',
      rivals: ['etcd', 'Redis'],
      better: { 'operations/s': 'higher', ms: 'lower', MB: 'lower', '%': 'lower' },
    },
  ],
  plots: (context) => [...barPlots(context), LATENCY_PLOT, COMMITS_PLOT],
  comparisons: (context) => [...layerComparisons(context), ...serverComparisons(context)],
  async run(context) {
    const budget = new Budget(context.option('duration'));
    const layers = serversOf(context) > 1 ? [] : await measureLayers(context, hasDetails(context));
    if (context.option('port') === 0) return layers;
    const rows = await Sandbox.run(context.signal, (it) => measureServers(it, budget, context));
    return [...rows, ...layers];
  },
};
