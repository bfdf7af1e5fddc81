/**
 * Measures durable statecharts on three replicas that sync their logs: `send` compared with the
 * store's own `put`, the cost of history, and the cost of idle instances that each have a timer.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { createMachine } from 'xstate';
import { startDurable } from '../src/entry/durable.js';
import { startStore } from '../src/services/kv/index.js';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { durationOption } from './framework/options.js';
import { drive, type Operation } from './peers/numbered-operations.js';
import { workerHeapBytes } from './peers/worker-heaps.js';
import { Sandbox } from './systems/sandbox.js';

const REPLICAS = 3;
const INSTANCES = 1_000;
const SENDERS = 50;
/** `put` and `send` take turns, so that a change in the machine's speed affects both. */
const ROUNDS = 9;
/** Both operations keep getting faster for several seconds, while V8 optimizes four threads. */
const WARM_UP_ROUNDS = 6;
/** About the size of a stored instance of `light`. */
const VALUE = new Uint8Array(100);
/** The default of `history.maxSteps`. */
const HISTORY_STEPS = 100;
const CREATORS = 2_000;
/** Background work continues after the load: for about half this time, on two cores. */
const SETTLE_MS_PER_INSTANCE = 0.06;
const CPU_SAMPLES = 5;
const CPU_SAMPLE_MS = 400;
/** A long timeout, so that a disk stall does not trigger an election during the measurement. */
const ELECTION_MS = [2_000, 4_000] as const;
const MONTH_MS = 30 * 86_400_000;

const light = createMachine({
  initial: 'green',
  states: {
    green: { on: { next: 'yellow' } },
    yellow: { on: { next: 'red' } },
    red: { on: { next: 'green' } },
  },
});

const trial = createMachine({
  initial: 'running',
  states: { running: { after: { [MONTH_MS]: 'expired' } }, expired: { type: 'final' } },
});

async function timed(operation: Operation, senders: number, ms: number) {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const goesOn = (): boolean => performance.now() < startMs + ms;
  await drive(senders, goesOn, async (number) => {
    const sentMs = performance.now();
    await operation(number % INSTANCES);
    latenciesMs.push(performance.now() - sentMs);
  });
  const perSecond = (1000 * latenciesMs.length) / (performance.now() - startMs);
  return { perSecond, medianMs: median(latenciesMs) };
}

function median(values: readonly number[]): number {
  return Float64Array.from(values).sort()[values.length >> 1] as number;
}

function optionsIn(sandbox: Sandbox) {
  return { dataDir: sandbox.directory(), replicas: REPLICAS, electionMs: ELECTION_MS };
}

async function compare(operations: Record<string, Operation>, context: RunContext): Promise<Row[]> {
  const turns = 2 * Object.keys(operations).length * (WARM_UP_ROUNDS + ROUNDS);
  const ms = (1000 * context.option('duration')) / turns;
  const results = Object.entries(operations).map(([name, operation]) => {
    return { name, operation, rates: [] as number[], mediansMs: [] as number[] };
  });
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'warm-up' : `put and send, round ${round} of ${ROUNDS}`);
    for (const { operation, rates, mediansMs } of results) {
      context.signal.throwIfAborted();
      const { perSecond } = await timed(operation, SENDERS, ms);
      const { medianMs } = await timed(operation, 1, ms);
      if (round < 1) continue;
      rates.push(perSecond);
      mediansMs.push(medianMs);
    }
  }
  return results.flatMap(({ name, rates, mediansMs }) => {
    const row = (column: string, unit: string, samples: readonly number[]): Row => {
      return { ...cellRow(name, column, unit, median(samples)), samples };
    };
    return [row('50 senders', 'writes/s', rates), row('1 sender, p50', 'ms', mediansMs)];
  });
}

async function measureSends(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const machines = { light };
  await using store = await startStore(optionsIn(sandbox));
  await using plain = await startDurable({ machines, ...optionsIn(sandbox) });
  await using recorded = await startDurable({ machines, history: true, ...optionsIn(sandbox) });
  const ids = Array.from({ length: INSTANCES }, (_, at) => `light-${at}`);
  const clerk = store.clerk();
  await Promise.all(ids.map((id) => clerk.put(id, VALUE)));
  const put: Operation = (at) => clerk.put(ids[at] as string, VALUE);
  const prepare = async (durable: typeof plain): Promise<Operation> => {
    const send: Operation = (at) => durable.get('light', ids[at] as string).send({ type: 'next' });
    await Promise.all(ids.map((id) => durable.create('light', id)));
    // Fill the histories, so that each measured step also drops one.
    const goesOn = (number: number): boolean =>
      number < INSTANCES * HISTORY_STEPS && !context.signal.aborted;
    await drive(CREATORS, goesOn, (number) => send(Math.floor(number / HISTORY_STEPS)));
    return send;
  };
  const [send, sendRecorded] = [await prepare(plain), await prepare(recorded)];
  return await compare({ put, send, 'send with history': sendRecorded }, context);
}

/** The CPU use of the whole process, in percent of one core. */
async function idlePercent(signal: AbortSignal): Promise<number> {
  const samples: number[] = [];
  while (samples.length < CPU_SAMPLES) {
    const [before, startMs] = [process.cpuUsage(), performance.now()];
    await sleep(CPU_SAMPLE_MS, undefined, { signal });
    const { user, system } = process.cpuUsage(before);
    samples.push((user + system) / (10 * (performance.now() - startMs)));
  }
  return median(samples);
}

function cpuRow(name: string, percent: number): Row {
  const cell = { case: name, column: 'CPU of the whole process' };
  return { ...cellRow(name, 'CPU', '%', percent), cell };
}

async function measureIdle(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const { option, progress, signal } = context;
  const count = option('idle');
  const durable = await startDurable({ machines: { trial }, ...optionsIn(sandbox) });
  try {
    await durable.count('trial');
    const emptyBytes = await workerHeapBytes(signal);
    const emptyPercent = await idlePercent(signal);
    progress(`creating ${count} instances`);
    const goesOn = (number: number): boolean => number < count && !signal.aborted;
    await drive(CREATORS, goesOn, (number) => durable.create('trial', `trial-${number}`));
    progress('measuring the idle instances');
    await sleep(count * SETTLE_MS_PER_INSTANCE, undefined, { signal });
    const percent = await idlePercent(signal);
    const bytes = ((await workerHeapBytes(signal)) - emptyBytes) / REPLICAS / count;
    return [
      cpuRow('no instances', emptyPercent),
      cpuRow('idle instances', percent),
      cellRow('idle instances', 'memory each', 'bytes', bytes),
    ];
  } finally {
    await durable.close();
  }
}

export const durableBenchmark: Benchmark = {
  name: 'durable',
  description: 'durable statecharts: send compared with put, and the cost of idle instances',
  options: [
    { ...durationOption(60, 5), description: 'time for comparing send with put' },
    {
      name: 'idle',
      unit: 'instances',
      value: 1_000_000,
      quick: 50_000,
      range: [1_000, 10_000_000],
      description: 'idle instances, each with a timer',
    },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  comparisons: [
    { of: 'send, 50 senders', to: 'put, 50 senders', atLeast: 0.5 },
    { of: 'send, 1 sender, p50', to: 'put, 1 sender, p50', atMost: 1.3 },
    { of: 'send with history, 50 senders', to: 'send, 50 senders', atLeast: 0.85 },
  ],
  notes: ({ option }) => [
    "Memory is one replica's heap and buffers after garbage collection, divided by the " +
      `${option('idle').toLocaleString('en-US')} instances.`,
  ],
  run: (context) => {
    return Sandbox.run(context.signal, async (sandbox) => [
      ...(await measureSends(sandbox, context)),
      ...(await measureIdle(sandbox, context)),
    ]);
  },
};
