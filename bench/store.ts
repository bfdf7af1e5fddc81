/** Measures a remote clerk's watches, lists, transfers and writes on three servers, and etcd's. */

import { abortable } from '../src/runtime/support/aborted.js';
import { plural } from '../src/runtime/support/counts.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { summarise } from './framework/statistics.js';
import { type BenchClient, connectClerk } from './store/client.js';
import { connectEtcd } from './store/etcd-client.js';
import {
  ACCOUNTS,
  CALLERS,
  deliveryMs,
  fillList,
  listMs,
  putRate,
  type Round,
  transferRate,
  VALUE_BYTES,
} from './store/workloads.js';
import { type Deployment, startEtcd, startStoreCluster } from './systems/deployments.js';
import { titleOfPeer } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';

/** The measured rounds of a case. One more round comes first, as a warm-up. */
const ROUNDS = 3;
/** V8 needs about this many rounds of writes to optimize the servers and the clerk. */
const WARM_UP_ROUNDS = 15;
/** A lost change would otherwise make a round wait forever. */
const OVERRUN_MS = 120_000;
/** A server limits the connections that are in their handshake. */
const HANDSHAKES_MAX = 25;

interface StoreCase {
  readonly name: string;
  readonly unit: 'ms' | 'operations/s';
  readonly connections: number;
  measure(round: Round): Promise<number>;
}

interface StoreSystem {
  readonly name: string;
  readonly deployment: Pick<Deployment, 'ports' | 'ready'>;
  connect(port: number): Promise<BenchClient>;
}

/** The rates come first, because they also warm up the servers for the light loads. */
function casesOf({ option }: RunContext): StoreCase[] {
  const watchers = option('watchers');
  const keys = option('keys');
  const sharedAndSeparate = (
    name: string,
    count: number,
    rest: Pick<StoreCase, 'unit' | 'measure'>,
  ) =>
    [1, count].map((it) => ({
      ...rest,
      name: `${name}, ${plural(it, 'connection')}`,
      connections: it,
    }));
  const single = { unit: 'ms', connections: 1 } as const;
  return [
    ...sharedAndSeparate('put', CALLERS, { unit: 'operations/s', measure: putRate }),
    ...sharedAndSeparate('transfer', CALLERS, { unit: 'operations/s', measure: transferRate }),
    { ...single, name: 'write to 1 watcher', measure: (round) => deliveryMs(round, 1) },
    ...sharedAndSeparate(`write to ${plural(watchers, 'watcher')}`, watchers, {
      unit: 'ms',
      measure: (round) => deliveryMs(round, watchers / round.clients.length),
    }),
    { ...single, name: `list ${plural(keys, 'key')}`, measure: (round) => listMs(round, keys) },
  ];
}

/** Connects to the leader for one round, so that idle clients do not slow the other system. */
async function withClients<T>(
  { name, deployment, connect }: StoreSystem,
  count: number,
  { signal, option }: RunContext,
  use: (control: BenchClient, clients: readonly BenchClient[]) => Promise<T>,
): Promise<T> {
  const port = deployment.ports[await deployment.ready()] as number;
  const control = await connect(port);
  const clients: BenchClient[] = [];
  let timer: NodeJS.Timeout | undefined;
  try {
    while (clients.length < count) {
      const length = Math.min(HANDSHAKES_MAX, count - clients.length);
      await Promise.all(Array.from({ length }, async () => clients.push(await connect(port))));
    }
    const stalled = new Promise<never>((_, reject) => {
      const error = new Error(`${name} did not finish a round`);
      timer = setTimeout(reject, ROUNDS * option('round') + OVERRUN_MS, error);
    });
    return await abortable(name, signal, () => Promise.race([use(control, clients), stalled]));
  } finally {
    clearTimeout(timer);
    await Promise.all([control, ...clients].map((it) => it.close()));
  }
}

/** The systems take turns, in an order that alternates between the rounds. */
async function measureCase(
  { name, unit, connections, measure }: StoreCase,
  systems: readonly StoreSystem[],
  context: RunContext,
): Promise<Row[]> {
  const results = systems.map((system) => ({ system, samples: [] as number[] }));
  // Opening many connections takes seconds, so such a case runs its rounds as a single one.
  const isJoined = connections > CALLERS;
  for (let round = isJoined ? ROUNDS : 0; round <= ROUNDS; round++) {
    const settings = {
      prefix: `${name}/${round}/`,
      ms: context.option('round') * (isJoined ? ROUNDS : 1),
      seed: context.seed,
    };
    for (const { system, samples } of round % 2 === 0 ? results : [...results].reverse()) {
      context.progress(`${system.name}: ${name}`);
      const value = await withClients(system, connections, context, (control, clients) =>
        measure({ ...settings, control, clients }),
      );
      if (round > 0) samples.push(value);
    }
  }
  const rows = results.map(({ system, samples }): Row => {
    const cell = { case: name, column: system.name };
    return {
      name: `${system.name}: ${name}`,
      unit,
      value: summarise(samples).median,
      samples,
      cell,
    };
  });
  const [ours, etcd] = rows;
  if (ours === undefined || etcd === undefined) return rows;
  const value = unit === 'ms' ? etcd.value / ours.value : ours.value / etcd.value;
  const cell = { case: name, column: 'etcd', ratio: unit === 'ms' ? 'times' : 'rates' } as const;
  return [...rows, { name: `${name}, ratio`, unit: '×', value, cell }];
}

async function measureAll(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const settings = { replicas: 3 };
  const deployment = await startStoreCluster(sandbox, settings);
  const systems: StoreSystem[] = [{ name: 'Conclave', deployment, connect: connectClerk }];
  if (context.against.includes('etcd')) {
    const etcd = await startEtcd(sandbox, settings);
    systems.push({ name: 'etcd', deployment: etcd, connect: connectEtcd });
  }
  for (const system of systems) {
    await withClients(system, 0, context, async (control) => {
      // After this watch, the change log keeps the values of all measured writes, as etcd does.
      await new Promise((resolve, reject) => control.watch('', [() => {}], reject).then(resolve));
      await fillList(control, context.option('keys'));
    });
    context.progress(`${system.name}: warm-up`);
    const warmUp = { ms: context.option('round'), seed: context.seed };
    for (let round = 0; round < WARM_UP_ROUNDS; round++) {
      await withClients(system, 1, context, (control, clients) => {
        return putRate({ ...warmUp, prefix: 'warm-up/', control, clients });
      });
    }
  }
  const rows: Row[] = [];
  for (const each of casesOf(context)) rows.push(...(await measureCase(each, systems, context)));
  return rows;
}

export const storeBenchmark: Benchmark = {
  name: 'store',
  description: 'watches, lists, transfers and writes of a remote clerk, on three servers',
  options: [
    {
      name: 'round',
      unit: 'ms',
      value: 1000,
      quick: 200,
      range: [10, 60_000],
      description: 'length of a round',
    },
    {
      name: 'watchers',
      unit: 'watchers',
      value: 1000,
      range: [2, 5000],
      description: 'watchers of one prefix',
    },
    {
      name: 'keys',
      unit: 'keys',
      value: 10_000,
      range: [1, 1_000_000],
      description: 'keys in the list',
    },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  rivalries: [
    { ours: 'Conclave', rivals: ['etcd'], better: { 'operations/s': 'higher', ms: 'lower' } },
  ],
  comparisons: (context) =>
    (context.against.includes('etcd') ? casesOf(context) : []).map(({ name, unit }) => ({
      of: `Conclave: ${name}`,
      to: `etcd: ${name}`,
      ...(unit === 'ms' ? { atMost: 1 } : { atLeast: 1 }),
    })),
  notes: ({ against }) => [
    `Times are medians. Rates have ${CALLERS} callers. Values have ${VALUE_BYTES} bytes, apart ` +
      `from the balances of the ${plural(ACCOUNTS, 'account')}.`,
    ...(against.includes('etcd') ? [`${titleOfPeer('etcd')}: 3 members, gRPC.`] : []),
  ],
  run: (context) => Sandbox.run(context.signal, (sandbox) => measureAll(sandbox, context)),
};
