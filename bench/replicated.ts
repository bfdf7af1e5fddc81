/**
 * Measures a system on three processes, with callers in each or over HTTP: its rate, compared with
 * durable statecharts on three processes, and the gap after SIGKILL of the active server.
 * It also compares a remote caller with a caller on a standby.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { durationOption } from './framework/options.js';
import { summarise } from './framework/statistics.js';
import { callOverHttp, HTTP_CONNECTIONS } from './peers/http-callers.js';
import type { OrderCommand, OrderReport, OrderServerSetup } from './peers/order-server.js';
import { freePorts, Sandbox, stop } from './systems/sandbox.js';

const SERVER = fileURLToPath(new URL('./peers/order-server.js', import.meta.url));
const NAMES = { system: 'replicated actors', durable: 'durable statecharts' } as const;
const ONE_CALLER = { standby: 'caller on a standby', remote: 'remote caller' } as const;
const IN_FLIGHT = 64;
const SERVERS = ['a', 'b', 'c'];
const CALLERS_PER_SERVER = 85;
/** The systems take turns, so that a change in the machine's speed affects both. */
const ROUNDS = 5;
const WARM_UP_ROUNDS = 2;
/** The load lasts this long before a kill, and after it. */
const LOAD_MS = 2_000;

const caseOf = (count: number): string => `${count.toLocaleString('en-US')} members`;

class Cluster {
  readonly kind: keyof typeof NAMES;
  readonly #sandbox: Sandbox;
  readonly #setups: readonly OrderServerSetup[];
  readonly #children: ChildProcess[];
  count = 0;

  static async start(sandbox: Sandbox, kind: Cluster['kind']): Promise<Cluster> {
    const ports = await freePorts(SERVERS.length);
    const join = ports.map((port) => `127.0.0.1:${port}`);
    const setups = SERVERS.map((name, at) => {
      const options = { dataDir: sandbox.directory(), join, peerPort: ports[at] as number, name };
      return { kind, options, callers: CALLERS_PER_SERVER };
    });
    return new Cluster(sandbox, kind, setups);
  }

  private constructor(sandbox: Sandbox, kind: Cluster['kind'], setups: OrderServerSetup[]) {
    this.kind = kind;
    this.#sandbox = sandbox;
    this.#setups = setups;
    this.#children = setups.map((it) => this.#spawn(it));
  }

  async growTo(count: number): Promise<void> {
    const edge = (at: number) =>
      this.count + Math.round((at * (count - this.count)) / SERVERS.length);
    await Promise.all(
      this.#children.map((it, at) => ask(it, { type: 'create', from: edge(at), to: edge(at + 1) })),
    );
    this.count = count;
  }

  async round(ms: number, seed: number) {
    const startMs = performance.now();
    await this.#askAll({ type: 'start', count: this.count, seed });
    await sleep(ms);
    const reports = await this.#askAll({ type: 'stop' });
    const total = (field: 'calls' | 'cpuSeconds') =>
      reports.reduce((sum, it) => sum + it[field], 0);
    const seconds = (performance.now() - startMs) / 1000;
    return { calls: total('calls'), cpuSeconds: total('cpuSeconds'), seconds };
  }

  /** `cpuSeconds` is the CPU time of the busiest server, which limits a cluster of machines. */
  async httpRound(ms: number, seed: number): ReturnType<Cluster['round']> {
    const ports = (await this.#askAll({ type: 'reset' })).map((it) => it.httpPort);
    const startMs = performance.now();
    const calls = await callOverHttp({ ports, members: this.count, ms, seed });
    const seconds = (performance.now() - startMs) / 1000;
    const reports = await this.#askAll({ type: 'status' });
    return { calls, cpuSeconds: Math.max(...reports.map((it) => it.cpuSeconds)), seconds };
  }

  /** Returns a standby, and a new process that calls the system through that standby. */
  async callers(): Promise<Record<keyof typeof ONE_CALLER, ChildProcess>> {
    const at = (await this.#askAll({ type: 'status' })).findIndex((it) => !it.isActive);
    const { options, callers } = this.#setups[at] as OrderServerSetup;
    const join = options.join.slice(at, at + 1);
    const remote = this.#spawn({ kind: 'remote', options: { ...options, join }, callers });
    await ask(remote, { type: 'status' });
    return { standby: this.#children[at] as ChildProcess, remote };
  }

  /** Kills the active server under load, and starts it again. Returns the longer gap of the two. */
  async failOver(seed: number): Promise<number> {
    await this.#askAll({ type: 'start', count: this.count, seed });
    await sleep(LOAD_MS);
    const active = (await this.#askAll({ type: 'status' })).findIndex((it) => it.isActive);
    const survivors = this.#children.toSpliced(active, 1);
    await stop(this.#children[active] as ChildProcess, 'SIGKILL');
    await sleep(LOAD_MS);
    const reports = await Promise.all(survivors.map((it) => ask(it, { type: 'stop' })));
    this.#children[active] = this.#spawn(this.#setups[active] as OrderServerSetup);
    await this.#askAll({ type: 'status' });
    return Math.max(...reports.map(({ gapMs }) => gapMs));
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((it) => stop(it, 'SIGKILL')));
  }

  #spawn(setup: OrderServerSetup): ChildProcess {
    return this.#sandbox.spawn([process.execPath, SERVER, JSON.stringify(setup)], true);
  }

  #askAll(command: OrderCommand): Promise<OrderReport[]> {
    return Promise.all(this.#children.map((it) => ask(it, command)));
  }
}

async function ask(child: ChildProcess, command: OrderCommand): Promise<OrderReport> {
  const done = new AbortController();
  child.send(command);
  const answered = once(child, 'message', done);
  const exited = once(child, 'exit', done).then(([code, signal]) => {
    throw new Error(`a server exited with ${code ?? signal} during '${command.type}'`);
  });
  const [report] = await Promise.race([answered, exited]).finally(() => done.abort());
  return report as OrderReport;
}

type Round = Awaited<ReturnType<Cluster['round']>>;

/** Runs the rounds of a load, and returns each cluster with the rounds after the warm-up. */
async function inRounds(
  clusters: readonly Cluster[],
  load: 'round' | 'httpRound',
  context: RunContext,
): Promise<{ it: Cluster; rounds: Round[] }[]> {
  const ms = (1000 * context.option('duration')) / (clusters.length * (WARM_UP_ROUNDS + ROUNDS));
  const results = clusters.map((it) => ({ it, rounds: [] as Round[] }));
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'warm-up' : `round ${round} of ${ROUNDS}`);
    for (const { it: cluster, rounds } of results) {
      const result = await cluster[load](ms, context.seed + WARM_UP_ROUNDS + round);
      if (round >= 1) rounds.push(result);
    }
  }
  return results;
}

/** The value of all rounds together, and that of each round. */
function ratioOf(rounds: readonly Round[], of: keyof Round, to: keyof Round, scale = 1) {
  const total = (field: keyof Round): number => rounds.reduce((sum, it) => sum + it[field], 0);
  const samples = rounds.map((it) => (scale * it[of]) / it[to]);
  return { value: (scale * total(of)) / total(to), samples };
}

async function measureHttp(clusters: readonly Cluster[], context: RunContext): Promise<Row[]> {
  const results = await inRounds(clusters, 'httpRound', context);
  return results.flatMap(({ it: { kind }, rounds }): Row[] => {
    const name = `${NAMES[kind]}, HTTP`;
    const cell = { case: 'over HTTP, with keys', column: '', group: NAMES[kind] };
    const cpu = ratioOf(rounds, 'cpuSeconds', 'calls', 1e6);
    return [
      { name, unit: 'calls/s', ...ratioOf(rounds, 'calls', 'seconds'), cell },
      { name: `${name}, CPU`, unit: 'µs', ...cpu, cell: { ...cell, column: 'busiest CPU' } },
    ];
  });
}

async function measureRates(clusters: readonly Cluster[], context: RunContext): Promise<Row[]> {
  const results = await inRounds(clusters, 'round', context);
  return results.flatMap(({ it: { kind, count }, rounds }) => {
    const row = (name: string, unit: string, time: 'seconds' | 'cpuSeconds'): Row => ({
      name,
      unit,
      ...ratioOf(rounds, 'calls', time),
      cell: { case: caseOf(count), column: '', group: NAMES[kind] },
    });
    const name = NAMES[kind];
    return [row(name, 'calls/s', 'seconds'), row(`${name}, CPU`, 'calls/CPU s', 'cpuSeconds')];
  });
}

async function measureCallers(cluster: Cluster, context: RunContext): Promise<Row[]> {
  const ms = (1000 * context.option('duration')) / (4 * (WARM_UP_ROUNDS + ROUNDS));
  const callers = await cluster.callers();
  const samples = { standby: [] as number[], remote: [] as number[] };
  const kinds = ['standby', 'remote'] as const;
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'remote caller, warm-up' : `remote caller, round ${round}`);
    for (const kind of kinds) {
      const startMs = performance.now();
      const seed = context.seed + WARM_UP_ROUNDS + round;
      await ask(callers[kind], { type: 'start', count: cluster.count, seed, callers: IN_FLIGHT });
      await sleep(ms);
      const { calls } = await ask(callers[kind], { type: 'stop' });
      if (round >= 1) samples[kind].push((1000 * calls) / (performance.now() - startMs));
    }
  }
  await stop(callers.remote, 'SIGKILL');
  return kinds.map((kind) => ({
    name: ONE_CALLER[kind],
    unit: 'calls/s',
    value: summarise(samples[kind]).median,
    samples: samples[kind],
  }));
}

async function measureGaps(cluster: Cluster, context: RunContext): Promise<Row[]> {
  const samples: number[] = [];
  while (samples.length < context.option('kills')) {
    context.progress(`kill ${samples.length + 1}, ${caseOf(cluster.count)}`);
    samples.push(await cluster.failOver(context.seed + samples.length));
  }
  const { median, max } = summarise(samples);
  const name = `SIGKILL, ${caseOf(cluster.count)}`;
  return [
    { ...cellRow(name, 'gap', 'ms', median), samples, pooled: 'median' },
    { ...cellRow(name, 'longest gap', 'ms', max), pooled: 'max' },
  ];
}

export const replicatedBenchmark: Benchmark = {
  name: 'replicated',
  description: 'a system of actors on three processes: rate, and the gap after SIGKILL',
  options: [
    { ...durationOption(21, 2), description: 'time for each comparison of rates' },
    {
      name: 'members',
      unit: 'members',
      value: 100_000,
      quick: 5_000,
      range: [100, 500_000],
      description: 'size of the larger family; the rates use 10% of it',
    },
    { name: 'kills', unit: 'kills', value: 3, quick: 1, description: 'kills for each size' },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  rivalries: [
    {
      ours: NAMES.system,
      rivals: [NAMES.durable],
      better: { 'calls/s': 'higher', 'calls/CPU s': 'higher', µs: 'lower' },
    },
  ],
  comparisons: [
    { of: `${NAMES.system}, CPU`, to: `${NAMES.durable}, CPU`, atLeast: 1.1 },
    { of: ONE_CALLER.remote, to: ONE_CALLER.standby, atLeast: 0.6 },
  ],
  notes: () => [
    `Each server has ${CALLERS_PER_SERVER} callers, and every second call changes its member. ` +
      'CPU time is that of all three processes. A gap is the longest time in which a surviving ' +
      'server has completed no call.',
    `Over HTTP, ${HTTP_CONNECTIONS} connections make one call at a time, each with an ` +
      'idempotency key. "busiest CPU" is the CPU time per call of the busiest server.',
    `The caller on a standby and the remote caller take turns, each with ${IN_FLIGHT} calls in ` +
      'flight. The remote caller is a fourth process, whose calls that standby forwards.',
  ],
  run: (context) => {
    return Sandbox.run(context.signal, async (sandbox) => {
      const large = context.option('members');
      const clusters: Cluster[] = [];
      for (const kind of ['system', 'durable'] as const) {
        context.progress(`starting ${NAMES[kind]}`);
        clusters.push(await Cluster.start(sandbox, kind));
        await clusters.at(-1)?.growTo(Math.ceil(large / 10));
      }
      const [system, durable] = clusters as [Cluster, Cluster];
      const rates = await measureRates(clusters, context);
      rates.push(...(await measureHttp(clusters, context)));
      await durable.close();
      const callers = await measureCallers(system, context);
      const smallGaps = await measureGaps(system, context);
      await system.growTo(large);
      return [...rates, ...callers, ...smallGaps, ...(await measureGaps(system, context))];
    });
  },
};
