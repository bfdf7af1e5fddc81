/**
 * The rows of the benchmarks `families` and `replicated` that show whether a cost depends on the
 * number of idle members. The option `wallets` is the largest number.
 */
import { directoryNameOf } from '../src/runtime/storage/directory/actor-path.js';
import { partitionName } from '../src/services/system/messaging/addresses.js';
import { liveRowsIn } from '../src/services/system/storage/stored-records.js';
import {
  type Benchmark,
  type Comparison,
  cellRow,
  type Row,
  type RunContext,
} from './framework/benchmark.js';
import { summarise } from './framework/statistics.js';
import { Cluster, caseOf, shiftClocks } from './peers/order-cluster.js';
import type { OrderReport } from './peers/order-server.js';
import type { Sandbox } from './systems/sandbox.js';
import { DORMANT_MS } from './wallets-system.js';

export const WALLETS_OPTION: Benchmark['options'][number] = {
  name: 'wallets',
  unit: 'members',
  value: 100_000,
  quick: 2_000,
  range: [2_000, 10_000_000],
  description: 'size of the largest family of wallets; the others have 1,000 and up to 10,000',
};

export const WALLETS_NOTE =
  'A wallet has a 30-day timer and a context of 200 bytes, and each call has an idempotency key.';

/** A rate takes this share of the option `duration`, after a warm-up of half that time. */
const RATE_SHARE = 1 / 6;

const walletsOf = (count: number): string => `wallets, ${caseOf(count)}`;

function sizesOf({ option }: RunContext): [small: number, medium: number, large: number] {
  const large = option('wallets');
  return [1_000, Math.min(10_000, Math.ceil((large * 3) / 4)), large];
}

async function measureRate(cluster: Cluster, context: RunContext): Promise<Row> {
  const ms = 1000 * RATE_SHARE * context.option('duration');
  context.progress(`calls to ${walletsOf(cluster.count)}`);
  await cluster.round(ms / 2, context.seed);
  const { calls, seconds } = await cluster.round(ms, context.seed + 1);
  return cellRow(walletsOf(cluster.count), 'rate', 'calls/s', calls / seconds);
}

/** Restarts all servers, and checks that every member is in the state. */
async function restart(cluster: Cluster, state: string): Promise<OrderReport[]> {
  await cluster.restartAll();
  return expectAll(cluster, state);
}

async function expectAll(cluster: Cluster, state: string): Promise<OrderReport[]> {
  const reports = await cluster.askAll({ type: 'survey' });
  const found = reports[0]?.states[state];
  if (found === cluster.count) return reports;
  throw new Error(`after a restart, ${found} of ${cluster.count} members are '${state}'`);
}

/** The mean size of the records in one partition of a single server that is not running. */
function recordBytesOf({ setups }: Cluster): number {
  const folder = directoryNameOf(partitionName('wallet', 0));
  const rows = liveRowsIn(`${setups[0]?.options.dataDir}/actors/${folder}`, 'wallet');
  const records = [...rows].filter(([key]) => key.startsWith('wallet#'));
  return records.reduce((sum, [, record]) => sum + record.length, 0) / records.length;
}

/** The costs of a member are differences between two sizes, without the fixed cost of a process. */
export async function measureSingleServer(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const [small, medium, large] = sizesOf(context);
  const withoutKeys = { hasKeys: false };
  const server = Cluster.single(sandbox, 'wallets');
  context.progress(`creating ${walletsOf(large)}`);
  await server.growTo(small, withoutKeys);
  const [few] = (await restart(server, 'open')) as [OrderReport];
  await server.ask(0, { type: 'close' });
  const recordBytes = recordBytesOf(server);
  await restart(server, 'open');
  await server.growTo(large, withoutKeys);
  const [many] = (await restart(server, 'open')) as [OrderReport];
  const each = (field: 'uptimeSeconds' | 'residentBytes'): number => {
    return (many[field] - few[field]) / (large - small);
  };
  const name = walletsOf(large);
  const rows = [
    cellRow(name, 'restart', 's', many.uptimeSeconds),
    cellRow(name, 'restart, each', 'µs', 1e6 * each('uptimeSeconds')),
    cellRow(name, 'record', 'bytes', recordBytes),
    cellRow(name, 'memory beyond the record', 'bytes', each('residentBytes') - recordBytes),
    await measureRate(server, context),
  ];
  await server.close();
  const smaller = Cluster.single(sandbox, 'wallets');
  await smaller.growTo(medium, withoutKeys);
  rows.push(await measureRate(smaller, context));
  await smaller.close();
  return rows;
}

export async function measureKills(cluster: Cluster, name: string, context: RunContext) {
  const samples: number[] = [];
  while (samples.length < context.option('kills')) {
    context.progress(`${name}: ${samples.length + 1}`);
    samples.push(await cluster.failOver(context.seed + samples.length));
  }
  const { median, max } = summarise(samples);
  const rows: Row[] = [
    { ...cellRow(name, 'gap', 'ms', median), samples, pooled: 'median' },
    { ...cellRow(name, 'longest gap', 'ms', max), pooled: 'max' },
  ];
  return rows;
}

async function measureTakeovers(cluster: Cluster, context: RunContext): Promise<Row[]> {
  const name = walletsOf(cluster.count);
  const kills = await measureKills(cluster, `SIGKILL, ${name}`, context);
  context.progress(`deploy, ${name}`);
  const { gapMs, conversionSeconds } = await cluster.deploy(context.seed);
  return [
    ...kills,
    cellRow(`deploy, ${name}`, 'gap', 'ms', gapMs),
    cellRow(`deploy, ${name}`, 'conversion', 's', conversionSeconds),
  ];
}

/** The rows of work that must cost neither a lease nor an election. */
function disturbances(name: string, before: OrderReport[], after: OrderReport[]): Row[] {
  const leases = (reports: OrderReport[]) => reports.reduce((sum, it) => sum + it.lostLeases, 0);
  const term = (reports: OrderReport[]) => Math.max(...reports.map((it) => it.term));
  return [
    cellRow(name, 'lost leases', 'leases', leases(after) - leases(before)),
    cellRow(name, 'elections', 'elections', term(after) - term(before)),
  ];
}

/** The replicas write their snapshots as their logs grow, so the growth includes several. */
async function measureGrowth(cluster: Cluster, sandbox: Sandbox, context: RunContext) {
  const [, , large] = sizesOf(context);
  const name = walletsOf(large);
  const survey = () => cluster.askAll({ type: 'survey' });
  context.progress(`creating ${name}`);
  const atFirst = await survey();
  await cluster.growTo(large);
  const rate = await measureRate(cluster, context);
  const grown = await survey();
  context.progress(`backup, ${name}`);
  const backup = () => cluster.ask(0, { type: 'backup', path: sandbox.directory() });
  const { gapMs, seconds } = await cluster.round(backup, context.seed);
  return [
    rate,
    ...disturbances(`growth and snapshots, ${name}`, atFirst, grown),
    cellRow(`backup, ${name}`, 'gap', 'ms', gapMs),
    cellRow(`backup, ${name}`, 'time', 's', seconds),
    ...disturbances(`backup, ${name}`, grown, await survey()),
  ];
}

/** The start needs elections of its own, so this counts only those after it. */
async function measureDowntime(cluster: Cluster, sandbox: Sandbox, context: RunContext) {
  const name = `all timers due, ${walletsOf(cluster.count)}`;
  context.progress(name);
  shiftClocks(sandbox, 2 * DORMANT_MS);
  const started = await cluster.restartAll();
  const ended = await expectAll(cluster, 'dormant');
  const seconds = Math.max(...ended.map((it) => it.uptimeSeconds));
  return [cellRow(name, 'time', 's', seconds), ...disturbances(name, started, ended)];
}

/** Run this last, because it moves the clocks of the sandbox. */
export async function measureCluster(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const [small, medium] = sizesOf(context);
  const store = await Cluster.start(sandbox, 'store');
  await store.growTo(small);
  const rows = await measureKills(store, 'SIGKILL, store', context);
  await store.close();
  const cluster = await Cluster.start(sandbox, 'wallets');
  await cluster.growTo(small);
  rows.push(...(await measureTakeovers(cluster, context)));
  await cluster.growTo(medium);
  rows.push(await measureRate(cluster, context));
  rows.push(...(await measureGrowth(cluster, sandbox, context)));
  rows.push(...(await measureTakeovers(cluster, context)));
  rows.push(...(await measureDowntime(cluster, sandbox, context)));
  return rows;
}

export function rateComparison(context: RunContext): Comparison {
  const [, medium, large] = sizesOf(context);
  return { of: `${walletsOf(large)}, rate`, to: `${walletsOf(medium)}, rate`, atLeast: 1 / 3 };
}

export function gapComparisons(context: RunContext): Comparison[] {
  const [small, , large] = sizesOf(context);
  const gapOf = (fault: string, count: number): string => `${fault}, ${walletsOf(count)}, gap`;
  return [
    { of: gapOf('SIGKILL', large), to: gapOf('SIGKILL', small), atMost: 1.5 },
    { of: gapOf('SIGKILL', large), to: 'SIGKILL, store, gap', atMost: 6 },
    { of: gapOf('deploy', large), to: gapOf('deploy', small), atMost: 3 },
  ];
}
