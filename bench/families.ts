/**
 * Measures a persistent family at three sizes: its rate under random events, compared with durable
 * statecharts, and the memory, the backup and the restart of the largest size. Another family
 * measures transfers between members.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { startDurable } from '../src/entry/durable.js';
import { stream } from '../src/runtime/random/prng.js';
import { startSystem } from '../src/services/system/index.js';
import type accounts from './families-accounts.js';
import type { FamilyRestart } from './families-restart.js';
import type orders from './families-system.js';
import { EXPIRY_MS, order } from './families-system.js';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { durationOption } from './framework/options.js';
import { drive, type Operation } from './peers/numbered-operations.js';
import { caseOf, shiftClocks } from './peers/order-cluster.js';
import { workerHeapBytes } from './peers/worker-heaps.js';
import { Sandbox } from './systems/sandbox.js';
import { measureSingleServer, rateComparison, WALLETS_NOTE, WALLETS_OPTION } from './wallets.js';

const FAMILY = 'family';
const WITH_HISTORY = 'family with history';
const DURABLE = 'durable statecharts';
const CALLERS = 256;
/** The systems take turns, so that a change in the machine's speed affects all of them. */
const ROUNDS = 5;
const WARM_UP_ROUNDS = 2;
/** The transfers take this share of the option `duration` in addition, as much as each rate. */
const TRANSFER_SHARE = 1 / 4;
/** A long timeout, so that a disk stall does not trigger an election during the measurement. */
const ELECTION_MS = [2_000, 4_000] as const;
/** The slowest answer without an operator's call is measured over this time. */
const IDLE_MS = 500;
const MODULE = new URL('./families-system.js', import.meta.url);
const HISTORY_MODULE = new URL('./families-history.js', import.meta.url);
const ACCOUNTS = new URL('./families-accounts.js', import.meta.url);
const RESTART = fileURLToPath(new URL('./families-restart.js', import.meta.url));

/** A running system whose orders all exist. */
interface Orders extends AsyncDisposable {
  readonly system: typeof FAMILY | typeof WITH_HISTORY | typeof DURABLE;
  readonly count: number;
  send(key: string, event: { readonly type: 'add' | 'check' }): Promise<unknown>;
}

const keyAt = (number: number): string => `order-${number}`;
const rateName = (system: string, count: number): string => `${system}: ${caseOf(count)}`;

function sizesOf({ option }: RunContext): [small: number, medium: number, large: number] {
  const large = option('members');
  return [Math.ceil(large / 100), Math.ceil(large / 10), large];
}

async function createAll(count: number, create: (key: string) => Promise<unknown>): Promise<void> {
  await drive(
    CALLERS,
    (number) => number < count,
    (number) => create(keyAt(number)),
  );
}

/** The result also has `emptyBytes`, the memory of all threads before the first member existed. */
async function startFamily(dataDir: string, count: number, context: RunContext, module = MODULE) {
  context.progress(`creating ${caseOf(count)}`);
  const running = await startSystem<typeof orders>({ module, dataDir });
  const send: Orders['send'] = (key, event) => running.families.order.get(key).send(event);
  const emptyBytes = await workerHeapBytes(context.signal);
  await createAll(count, (key) => send(key, { type: 'add' }));
  const close = (): Promise<void> => running.close();
  return {
    system: module === MODULE ? FAMILY : WITH_HISTORY,
    count,
    send,
    running,
    emptyBytes,
    [Symbol.asyncDispose]: close,
  } as const;
}

async function startInstances(dataDir: string, count: number): Promise<Orders> {
  const options = { dataDir, replicas: 3, electionMs: ELECTION_MS };
  const durable = await startDurable({ machines: { order }, ...options });
  await createAll(count, (key) => durable.create('order', key));
  const send: Orders['send'] = (key, event) => durable.get('order', key).send(event);
  return { system: DURABLE, count, send, [Symbol.asyncDispose]: () => durable.close() };
}

/** Each caller repeats `call` for the given time. Its argument counts the calls. */
async function timeRound(ms: number, call: Operation) {
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  let events = 0;
  const goesOn = (): boolean => performance.now() < startMs + ms;
  await drive(CALLERS, goesOn, () => {
    return call(events++);
  });
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    events,
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: (user + system) / 1e6,
  };
}

type Round = Awaited<ReturnType<typeof timeRound>>;

/** A median would hide the rounds that have a compaction or a major garbage collection. */
function rateOf(rounds: readonly Round[], time: 'seconds' | 'cpuSeconds') {
  const total = (field: keyof Round) => rounds.reduce((sum, it) => sum + it[field], 0);
  return {
    value: total('events') / total(time),
    samples: rounds.map((it) => it.events / it[time]),
  };
}

async function measureRates(all: readonly Orders[], context: RunContext): Promise<Row[]> {
  const ms = (1000 * context.option('duration')) / (all.length * (WARM_UP_ROUNDS + ROUNDS));
  const results = all.map((it) => ({ it, rounds: [] as Round[] }));
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'warm-up' : `round ${round} of ${ROUNDS}`);
    for (const { it: orders, rounds } of results) {
      context.signal.throwIfAborted();
      const random = stream(context.seed + WARM_UP_ROUNDS + round, 'keys');
      const result = await timeRound(ms, (number) => {
        const type = number % 2 === 0 ? 'add' : 'check';
        return orders.send(keyAt(random.below(orders.count)), { type });
      });
      if (round >= 1) rounds.push(result);
    }
  }
  return results.flatMap(({ it: { system, count }, rounds }) => {
    const row = (name: string, unit: string, time: 'seconds' | 'cpuSeconds'): Row => {
      const cell = { case: caseOf(count), column: '', group: system };
      return { name, unit, ...rateOf(rounds, time), cell };
    };
    const name = rateName(system, count);
    return [row(name, 'events/s', 'seconds'), row(`${name}, CPU`, 'events/CPU s', 'cpuSeconds')];
  });
}

async function compareWith(largest: Orders, sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const [small, medium] = sizesOf(context);
  await using smallest = await startFamily(sandbox.directory(), small, context);
  await using middle = await startFamily(sandbox.directory(), medium, context);
  await using recorded = await startFamily(sandbox.directory(), medium, context, HISTORY_MODULE);
  await using durable = await startInstances(sandbox.directory(), medium);
  return await measureRates([smallest, middle, recorded, largest, durable], context);
}

/** A transfer is a call that debits one member, and a message that credits another. */
async function measureTransfers(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  context.progress('transfers');
  const [count] = sizesOf(context);
  await using running = await startSystem<typeof accounts>({
    module: ACCOUNTS,
    dataDir: sandbox.directory(),
  });
  const accountAt = (number: number) => running.families.account.get(keyAt(number));
  const random = stream(context.seed, 'keys');
  const transfer = (): Promise<unknown> => {
    const from = random.below(count);
    const to = keyAt((from + random.uniform(1, Math.max(1, count - 1))) % count);
    return accountAt(from).send({ type: 'transfer', to });
  };
  const ms = (1000 * TRANSFER_SHARE * context.option('duration')) / (WARM_UP_ROUNDS + ROUNDS);
  const rounds: Round[] = [];
  while (rounds.length < WARM_UP_ROUNDS + ROUNDS) {
    context.signal.throwIfAborted();
    rounds.push(await timeRound(ms, transfer));
  }
  const row = (column: string, unit: string, time: 'seconds' | 'cpuSeconds'): Row => {
    const rate = rateOf(rounds.slice(WARM_UP_ROUNDS), time);
    return { ...cellRow(`transfers among ${caseOf(count)}`, column, unit, rate.value), ...rate };
  };
  return [row('rate', 'transfers/s', 'seconds'), row('CPU', 'transfers/CPU s', 'cpuSeconds')];
}

/** Times an operator's calls under the usual load, with the slowest answer during each call. */
async function measureOperations(
  { running, count, send }: Awaited<ReturnType<typeof startFamily>>,
  sandbox: Sandbox,
  context: RunContext,
): Promise<Row[]> {
  const orders = running.families.order;
  const random = stream(context.seed, 'keys');
  const rows: Row[] = [];
  const backup = async (): Promise<void> => {
    const { pausedMs } = await running.backup(sandbox.directory());
    rows.push(cellRow('backup', 'pause', 'ms', pausedMs));
  };
  for (const [name, call] of [
    ['no call', () => sleep(IDLE_MS)],
    ['count', () => orders.count()],
    ['list, one page', () => orders.list({ state: 'open', limit: 100 })],
    ['list, all members', () => orders.list({ state: 'open' })],
    ['backup', backup],
  ] as const) {
    context.progress(name);
    let isCalling = true;
    let slowestMs = 0;
    const load = drive(
      CALLERS,
      () => isCalling,
      async () => {
        const sentMs = performance.now();
        await send(keyAt(random.below(count)), { type: 'add' });
        slowestMs = Math.max(slowestMs, performance.now() - sentMs);
      },
    );
    const startMs = performance.now();
    await call();
    const ms = performance.now() - startMs;
    isCalling = false;
    await load;
    rows.push(cellRow(name, 'duration', 'ms', ms), cellRow(name, 'slowest send', 'ms', slowestMs));
  }
  return rows;
}

async function measureRunning(sandbox: Sandbox, dataDir: string, context: RunContext) {
  const count = context.option('members');
  await using largest = await startFamily(dataDir, count, context);
  const rates = await compareWith(largest, sandbox, context);
  const bytes = ((await workerHeapBytes(context.signal)) - largest.emptyBytes) / count;
  const memory = cellRow(`${caseOf(count)} after the load`, 'memory each', 'bytes', bytes);
  return [...rates, memory, ...(await measureOperations(largest, sandbox, context))];
}

/** The second restart comes after all deadlines, so each member takes a step and stores it. */
async function measureRestarts(sandbox: Sandbox, dataDir: string, context: RunContext) {
  const count = context.option('members');
  const rows: Row[] = [];
  for (const [name, shiftMs, status] of [
    ['restart', 0, 'active'],
    ['restart, all timers overdue', 2 * EXPIRY_MS, 'done'],
  ] as const) {
    context.progress(name);
    shiftClocks(sandbox, shiftMs);
    const child = sandbox.spawn([process.execPath, RESTART, dataDir], true);
    let restart: FamilyRestart | undefined;
    child.once('message', (message: FamilyRestart) => {
      restart = message;
    });
    const [code] = await once(child, 'close');
    if (restart?.[status] !== count) {
      const found = `${restart?.[status] ?? 'none'} of ${count} members are ${status}`;
      throw new Error(`the ${name} failed: ${found}, and its process exited with ${code}`);
    }
    rows.push(cellRow(name, 'time', 's', restart.seconds));
    rows.push(cellRow(name, 'CPU time', 's', restart.cpuSeconds));
  }
  return rows;
}

export const familiesBenchmark: Benchmark = {
  name: 'families',
  description: 'a persistent family of actors: rate by size, memory, backup, restart, transfers',
  options: [
    { ...durationOption(28, 2), description: 'time for comparing the rates' },
    {
      name: 'members',
      unit: 'members',
      value: 100_000,
      quick: 5_000,
      range: [100, 500_000],
      description: 'size of the largest family; the others have 10% and 1% of it',
    },
    WALLETS_OPTION,
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  rivalries: [
    { ours: FAMILY, rivals: [DURABLE], better: { 'events/s': 'higher', 'events/CPU s': 'higher' } },
  ],
  comparisons: (context) => {
    const [small, medium, large] = sizesOf(context);
    return [
      { of: rateName(FAMILY, large), to: rateName(FAMILY, small), atLeast: 2 / 3 },
      { of: rateName(WITH_HISTORY, medium), to: rateName(FAMILY, medium), atLeast: 0.6 },
      { of: rateName(FAMILY, medium), to: rateName(DURABLE, medium) },
      rateComparison(context),
    ];
  },
  notes: ({ option }) => [
    'A family keeps one copy, and durable statecharts keep three. CPU time includes the callers. ' +
      "Memory is the threads' heaps and buffers after garbage collection. A restart lasts from " +
      `the start of a new process until it has listed its ${caseOf(option('members'))}.`,
    `${WALLETS_NOTE} A wallet's memory is the growth of the resident set after a restart.`,
  ],
  run: (context) => {
    return Sandbox.run(context.signal, async (sandbox) => {
      const wallets = await measureSingleServer(sandbox, context);
      const dataDir = sandbox.directory();
      const running = await measureRunning(sandbox, dataDir, context);
      const restarts = await measureRestarts(sandbox, dataDir, context);
      return [...running, ...restarts, ...(await measureTransfers(sandbox, context)), ...wallets];
    });
  },
};
