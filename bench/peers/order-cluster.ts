/** Runs one or three processes of `order-server.ts`, and measures them under their own load. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { freePorts, type Sandbox, stop } from '../systems/sandbox.js';
import { callOverHttp } from './http-callers.js';
import type { OrderCommand, OrderReport, OrderServerSetup } from './order-server.js';

const SERVER = fileURLToPath(new URL('./order-server.js', import.meta.url));
const SHIFTED_CLOCK = fileURLToPath(new URL('./shifted-clock.cjs', import.meta.url));
const NAMES = ['a', 'b', 'c'];
export const CALLERS_PER_SERVER = 85;
/** The load lasts this long before a fault, and after it. */
const LOAD_MS = 2_000;

export interface Round {
  readonly calls: number;
  readonly cpuSeconds: number;
  readonly seconds: number;
}

export const caseOf = (count: number): string => `${count.toLocaleString('en-US')} members`;

/** Moves the clocks of the processes that start from now on. */
export function shiftClocks({ environment }: Sandbox, shiftMs: number): void {
  // Actor threads inherit a `--require` only from the environment.
  environment['NODE_OPTIONS'] = `--require ${JSON.stringify(SHIFTED_CLOCK)}`;
  environment['CLOCK_SHIFT_MS'] = String(shiftMs);
}

export class Cluster {
  readonly setups: readonly OrderServerSetup[];
  readonly #sandbox: Sandbox;
  readonly #children: ChildProcess[];
  count = 0;
  #version = 0;

  static async start(sandbox: Sandbox, kind: OrderServerSetup['kind']): Promise<Cluster> {
    const ports = await freePorts(NAMES.length);
    const join = ports.map((port) => `127.0.0.1:${port}`);
    const setups = NAMES.map((name, at) => {
      const options = { dataDir: sandbox.directory(), join, peerPort: ports[at] as number, name };
      return { kind, options, callers: CALLERS_PER_SERVER };
    });
    return new Cluster(sandbox, setups);
  }

  /** A single server with the callers of three. */
  static single(sandbox: Sandbox, kind: OrderServerSetup['kind']): Cluster {
    const callers = NAMES.length * CALLERS_PER_SERVER;
    return new Cluster(sandbox, [{ kind, options: { dataDir: sandbox.directory() }, callers }]);
  }

  private constructor(sandbox: Sandbox, setups: OrderServerSetup[]) {
    this.#sandbox = sandbox;
    this.setups = setups;
    this.#children = setups.map((_, at) => this.#spawn(at));
  }

  async growTo(count: number, { hasKeys } = { hasKeys: true }): Promise<void> {
    const edge = (at: number) =>
      this.count + Math.round((at * (count - this.count)) / this.setups.length);
    const commandAt = (at: number): OrderCommand => {
      return { type: 'create', from: edge(at), to: edge(at + 1), hasKeys };
    };
    await Promise.all(this.#children.map((it, at) => ask(it, commandAt(at))));
    this.count = count;
  }

  /** Runs the load for this time, or until the end of this work. */
  async round(work: number | (() => Promise<unknown>), seed: number) {
    const startMs = performance.now();
    await this.askAll({ type: 'start', count: this.count, seed });
    await (typeof work === 'number' ? sleep(work) : work());
    const reports = await this.askAll({ type: 'stop' });
    const total = (field: 'calls' | 'cpuSeconds') =>
      reports.reduce((sum, it) => sum + it[field], 0);
    const seconds = (performance.now() - startMs) / 1000;
    const gapMs = Math.max(...reports.map((it) => it.gapMs));
    return { calls: total('calls'), cpuSeconds: total('cpuSeconds'), seconds, gapMs };
  }

  /** `cpuSeconds` is the CPU time of the busiest server, which limits a cluster of machines. */
  async httpRound(ms: number, seed: number): Promise<Round> {
    const ports = (await this.askAll({ type: 'reset' })).map((it) => it.httpPort);
    const startMs = performance.now();
    const calls = await callOverHttp({ ports, members: this.count, ms, seed });
    const seconds = (performance.now() - startMs) / 1000;
    const reports = await this.askAll({ type: 'stop' });
    return { calls, cpuSeconds: Math.max(...reports.map((it) => it.cpuSeconds)), seconds };
  }

  /** Returns a standby, and a new process that calls the system through that standby. */
  async callers(): Promise<Record<'standby' | 'remote', ChildProcess>> {
    const at = (await this.askAll({ type: 'status' })).findIndex((it) => !it.isActive);
    const { options, callers } = this.setups[at] as OrderServerSetup;
    const join = options.join?.slice(at, at + 1) ?? [];
    const remote = this.#spawn(at, { kind: 'remote', options: { ...options, join }, callers });
    await ask(remote, { type: 'status' });
    return { standby: this.#children[at] as ChildProcess, remote };
  }

  /** Kills the active server under load, and starts it again. Returns the longer gap of the two. */
  async failOver(seed: number): Promise<number> {
    await this.askAll({ type: 'start', count: this.count, seed });
    await sleep(LOAD_MS);
    const active = await this.#active();
    const survivors = this.#children.toSpliced(active, 1);
    await stop(this.#children[active] as ChildProcess, 'SIGKILL');
    await sleep(LOAD_MS);
    const reports = await Promise.all(survivors.map((it) => ask(it, { type: 'stop' })));
    this.#children[active] = this.#spawn(active);
    await this.askAll({ type: 'status' });
    return Math.max(...reports.map(({ gapMs }) => gapMs));
  }

  /**
   * Deploys the next version to both standbys, and then to the active server. Returns the gap of
   * the first standby's callers, and the time from the takeover until all members are converted.
   */
  async deploy(seed: number): Promise<{ gapMs: number; conversionSeconds: number }> {
    const active = await this.#active();
    const [first, second] = [...this.#children.keys()].toSpliced(active, 1) as [number, number];
    this.#version++;
    await this.#restart(first);
    await this.ask(first, { type: 'start', count: this.count, seed });
    await this.#restart(second);
    const startMs = performance.now();
    await this.ask(first, { type: 'survey' });
    const conversionSeconds = (performance.now() - startMs) / 1000;
    const { gapMs } = await this.ask(first, { type: 'stop' });
    await this.#restart(active);
    return { gapMs, conversionSeconds };
  }

  /** Kills all servers, and starts them again. */
  async restartAll(): Promise<OrderReport[]> {
    await this.close();
    for (const at of this.#children.keys()) this.#children[at] = this.#spawn(at);
    return this.askAll({ type: 'status' });
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((it) => stop(it, 'SIGKILL')));
  }

  ask(server: number, command: OrderCommand): Promise<OrderReport> {
    return ask(this.#children[server] as ChildProcess, command);
  }

  askAll(command: OrderCommand): Promise<OrderReport[]> {
    return Promise.all(this.#children.map((it) => ask(it, command)));
  }

  async #active(): Promise<number> {
    const active = (await this.askAll({ type: 'status' })).findIndex((it) => it.isActive);
    if (active < 0) throw new Error('no server is active');
    return active;
  }

  async #restart(server: number): Promise<void> {
    await this.ask(server, { type: 'close' });
    await stop(this.#children[server] as ChildProcess, 'SIGKILL');
    this.#children[server] = this.#spawn(server);
    await this.ask(server, { type: 'status' });
  }

  #spawn(server: number, setup = this.setups[server]): ChildProcess {
    this.#sandbox.environment['WALLETS_VERSION'] = String(this.#version);
    return this.#sandbox.spawn([process.execPath, SERVER, JSON.stringify(setup)], true);
  }
}

export async function ask(child: ChildProcess, command: OrderCommand): Promise<OrderReport> {
  const done = new AbortController();
  child.send(command);
  const answered = once(child, 'message', done);
  const exited = once(child, 'exit', done).then(([code, signal]) => {
    throw new Error(`a server exited with ${code ?? signal} during '${command.type}'`);
  });
  const [report] = await Promise.race([answered, exited]).finally(() => done.abort());
  return report as OrderReport;
}
