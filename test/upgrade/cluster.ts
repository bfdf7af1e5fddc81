/** Three servers under load, each of which runs this release or the previous one. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import type { MeasuredServer } from '../../src/store/topology/server-report.js';
import { commandsUnder } from '../docs/procedures.js';
import { WireClient } from '../services/redis/wire-client.js';
import { ask, type Fleet } from '../store/bootstrap/fleet.js';
import { MAIN } from '../tools/cli/child.js';
import { conclaveHere } from '../tools/cli/in-process.js';
import { until } from '../until.js';
import { Load } from './load.js';
import { previousRelease } from './previous-release.js';

export const NAMES = ['a', 'b', 'c'];
/** How either release reports a replica that has crashed. */
const CRASH = /^.*(MalformedMessage|entry (of )?kind|snapshot (of )?version|TypeError).*$/m;

export const [SERVERS = [], STOP = [], STATUS = [], FINISH = []] = commandsUnder(
  'Rolling upgrade',
).map((command) => command.split(' ').slice(1));

interface Status {
  readonly groups: readonly {
    readonly group: number;
    readonly replicas: readonly { readonly node: string; readonly snapshotIndex: number | null }[];
  }[];
}

export class Cluster {
  readonly fleet: Fleet;
  readonly load: Load;
  readonly #running = new Set<string>();

  constructor(t: Test, fleet: Fleet) {
    this.fleet = fleet;
    this.load = new Load(NAMES, (name) => (this.#running.has(name) ? fleet.get(name).port : 0));
    t.teardown(() => Promise.all([this.load.stop(), fleet.killAll()]));
  }

  async start(release: 'old' | 'new', ...names: string[]): Promise<void> {
    const main = release === 'new' ? MAIN : previousRelease('src/cli/main.js');
    for (const name of names) this.fleet.start(name, { main });
    for (const name of names) this.#running.add(name);
    await this.until(async () => names.every((name) => this.fleet.get(name).port > 0));
    await this.progress();
  }

  /** Stops a server as the guide says. */
  async stop(name: string): Promise<void> {
    const { code, stderr } = await this.run(name, STOP);
    if (code !== 0) throw new Error(stderr);
    this.#running.delete(name);
    await this.fleet.get(name).ended;
  }

  async kill(name: string): Promise<void> {
    this.#running.delete(name);
    await this.fleet.get(name).end('SIGKILL');
  }

  /** Runs a command line of this release against a server, in the test's process. */
  run(name: string, words: readonly string[]) {
    return conclaveHere([...words, '--port', String(this.fleet.get(name).port)]);
  }

  async admin(name: string, ...words: string[]): Promise<string> {
    return String(await ask(this.fleet.get(name).port, 'CONCLAVE.ADMIN', ...words));
  }

  async status(name: string): Promise<Status> {
    return JSON.parse(await this.admin(name, 'status'));
  }

  dataVersion(name: string): number {
    const path = join(this.fleet.dataOf(name), 'conclave-data.json');
    return JSON.parse(readFileSync(path, 'utf8')).version;
  }

  /** Like `until`, but fails as soon as a server crashes. */
  until(isSo: () => Promise<boolean>): Promise<void> {
    return until(async () => {
      for (const name of this.#running) {
        const { stderr, hasEnded } = this.fleet.get(name);
        if (hasEnded || CRASH.test(stderr)) throw new Error(`${name} has crashed: ${stderr}`);
      }
      return isSo();
    });
  }

  /** Waits until the clients of every running server have completed more operations. */
  progress(): Promise<void> {
    const count = (name: string) => this.load.counts.get(name) ?? 0;
    const goals = [...this.#running].map((name) => [name, count(name) + 15] as const);
    return this.until(async () => goals.every(([name, goal]) => count(name) >= goal));
  }

  /** Makes a server lead a group, and waits for writes and for an expiry. */
  async lead(name: string, gid: number): Promise<void> {
    const servers: MeasuredServer[] = JSON.parse(await this.admin(name, 'servers'));
    const { replicas = [] } = servers.find(({ server }) => server === name) ?? {};
    const node = replicas.find((it) => it.startsWith(gid === 0 ? 'c' : `g${gid}`)) ?? '';
    await this.until(async () => (await this.admin(name, 'transfer', `${gid}`, node)) === 'OK');
    const { port } = this.fleet.get(name);
    await this.until(async () => (await ask(port, 'SET', 'brief', 'x', 'PX', '100')) === 'OK');
    await this.progress();
    await this.until(async () => (await ask(port, 'GET', 'brief')) === null);
  }

  /** Repeats a command at one server until a subscriber at another receives its message. */
  async deliver(from: string, command: string[], to: string, channel: string): Promise<void> {
    const subscriber = new WireClient(this.fleet.get(to).port);
    try {
      await subscriber.ask('SUBSCRIBE', channel);
      await this.until(async () => {
        await ask(this.fleet.get(from).port, ...command);
        return subscriber.rest.includes(channel);
      });
    } finally {
      subscriber.close();
    }
  }

  /** Starts a stopped server after the other two have compacted the entries that it lacks. */
  async startBehind(release: 'old' | 'new', name: string): Promise<void> {
    await this.progress();
    let index = Number.POSITIVE_INFINITY;
    for (const other of this.#running) {
      for (const gid of ['0', '1', '2']) await this.admin(other, 'snapshot', gid);
      index = Math.min(index, await this.#snapshotIndex(other));
    }
    if (index === 0) throw new Error('a replica has written no snapshot');
    await this.start(release, name);
    await this.until(async () => (await this.#snapshotIndex(name)) >= index);
  }

  /** The last entry in the snapshot of the server's replica of group 1. */
  async #snapshotIndex(name: string): Promise<number> {
    const replicas = (await this.status(name)).groups[0]?.replicas;
    return replicas?.find(({ node }) => node.endsWith(`@${name}`))?.snapshotIndex ?? 0;
  }
}
