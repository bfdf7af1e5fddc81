/**
 * Three machines, `a.test`, `b.test` and `c.test`, each a network namespace with one `conclave
 * serve`, certificates and the usual ports. The test is their router; see `own-network.ts`.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Test } from 'tap';
import { makeClientCertificate } from '../../../src/runtime/gateway/make-certificates.js';
import { configure, filter, setHosts } from '../../own-network.js';
import { Authority } from '../../runtime/gateway/certificates.js';
import { type Shown, WireClient } from '../../services/redis/wire-client.js';
import { MAIN } from '../../tools/cli/child.js';
import { askOn, ServerProcess } from './fleet.js';

export const NAMES = ['a', 'b', 'c'] as const;
/** With a fourth machine, which is not in the initial cluster and joins it later. */
export const NAMES_WITH_SPARE = [...NAMES, 'd'] as const;
export type Name = (typeof NAMES_WITH_SPARE)[number];

export const PASSWORD = 'of-the-test';
const subnetOf = (name: Name): string => `10.0.${NAMES_WITH_SPARE.indexOf(name)}`;

export interface MachinesOptions {
  /** Command-line options for all servers. */
  readonly words?: readonly string[];
  /** Default: `NAMES`. */
  readonly names?: readonly Name[];
  /** The CLI entry point of the build under test. Default: this build's. */
  readonly main?: string | undefined;
}

export class Machines {
  readonly #folder: string;
  readonly #words: readonly string[];
  readonly #names: readonly Name[];
  readonly #main: string | undefined;
  readonly #processes = new Map<Name, ServerProcess>();

  constructor(t: Test, { words = [], names = NAMES, main }: MachinesOptions = {}) {
    this.#folder = t.testdir({ password: PASSWORD });
    this.#words = words;
    this.#names = names;
    this.#main = main;
    const authority = new Authority(join(this.#folder, 'ca'));
    for (const name of this.#names) {
      authority.issue(this.certsOf(name), { names: `DNS:${name}.test` });
      configure(`ip netns add ${name}
        ip link add name to-${name} type veth peer name wire netns ${name}
        ip address add ${subnetOf(name)}.1/24 dev to-${name}; ip link set to-${name} up
        ip -n ${name} link set lo up; ip -n ${name} link set wire up`);
    }
    this.renumber(2);
    this.cut();
    t.teardown(async () => {
      await Promise.all([...this.#processes.values()].map((it) => it.end('SIGKILL')));
      for (const name of this.#names)
        configure(`ip link delete to-${name}; ip netns delete ${name}`);
    });
  }

  /** Each has the address that ends in that number, and no other, behind its name. */
  renumber(host: number): void {
    for (const name of this.#names) {
      configure(`ip -n ${name} address flush dev wire
        ip -n ${name} address add ${subnetOf(name)}.${host}/24 dev wire
        ip -n ${name} route add default via ${subnetOf(name)}.1`);
    }
    setHosts(this.#names.map((name) => `${subnetOf(name)}.${host} ${name}.test`));
  }

  /** Packets vanish on these ways, from the first to the second, and on no others. */
  cut(...ways: `${Name}${Name}`[]): void {
    filter(
      'forward',
      ways.map(([from, to]) => `iifname to-${from} oifname to-${to} drop`),
    );
  }

  /** No machine sends faster, to all others together. */
  limit(megabits: number): void {
    const bucket = `tbf rate ${megabits}mbit burst 256k latency 50ms`;
    for (const name of this.#names)
      configure(`tc -n ${name} qdisc replace dev wire root ${bucket}`);
  }

  dataOf(name: Name): string {
    return join(this.#folder, name);
  }

  certsOf(name: Name): string {
    return join(this.#folder, `certs-${name}`);
  }

  /** Creates the `certs` folder of a remote client. */
  async appCertificates(): Promise<string> {
    const folder = join(this.#folder, 'app');
    await makeClientCertificate(join(this.#folder, 'ca'), folder, { name: 'app', days: 1 }, 'app');
    return folder;
  }

  start(name: Name): ServerProcess {
    const path = (file: string): string => join(this.#folder, file);
    const redis = ['--host', '0.0.0.0', '--password-file', path('password')];
    const words = [
      ...['--join', 'a.test,b.test,c.test', '--name', name, '--certs', this.certsOf(name)],
      // Only the Redis server has a password.
      ...(this.#words.includes('--store') ? [] : redis),
      ...(name === 'd' ? ['--advertise', 'd.test'] : []),
      ...['--data', this.dataOf(name), '--no-http', ...this.#words],
    ];
    const server = new ServerProcess(words, '', ['ip', 'netns', 'exec', name], this.#main);
    this.#processes.set(name, server);
    return server;
  }

  async startAll(): Promise<void> {
    await Promise.all(NAMES.map((name) => this.start(name).ready()));
  }

  get(name: Name): ServerProcess {
    return this.#processes.get(name) as ServerProcess;
  }

  async connect(name: Name): Promise<WireClient> {
    const wire = new WireClient(this.get(name).port, `${name}.test`);
    await wire.ask('AUTH', PASSWORD);
    return wire;
  }

  /** See `askOn`. */
  async ask(name: Name, ...words: string[]): Promise<Shown> {
    return askOn(await this.connect(name), words);
  }

  /** The output of `conclave admin` on the machine of a server with `--store`. */
  async admin(name: Name, ...words: string[]): Promise<string> {
    const command = ['netns', 'exec', name, process.execPath, MAIN, 'admin', ...words];
    return (await promisify(execFile)('ip', command)).stdout;
  }

  /** Whether one server says that it is connected to another. */
  async reaches(name: Name, other: Name): Promise<boolean> {
    const report = String(await this.ask(name, 'CONCLAVE.ADMIN', 'servers'));
    const servers: { server: string; isConnected: boolean }[] = JSON.parse(report);
    return servers.some(({ server, isConnected }) => server === other && isConnected);
  }

  /** The leader and term of each group, as that server sees them. */
  async offices(name: Name): Promise<{ leader: string | null; term: number | null }[]> {
    const { groups } = JSON.parse(String(await this.ask(name, 'CONCLAVE.STATUS')));
    return groups.map(({ leader, term }: Record<string, unknown>) => ({ leader, term }));
  }
}
