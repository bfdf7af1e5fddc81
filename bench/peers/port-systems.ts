/**
 * Starts the servers to compare, each in its own processes. Three are durable: Conclave, a
 * three-member etcd, and a single Redis (`appendfsync always`). Two have no disk and show what
 * Node.js can reach on this machine (`bare-port.ts`, `map-port.ts`).
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ask } from './resp-ask.js';

const BARE_PORT = fileURLToPath(new URL('./bare-port.js', import.meta.url));
const MAP_PORT = fileURLToPath(new URL('./map-port.js', import.meta.url));
const MAIN = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));

export interface System {
  readonly name: string;
  /** The Redis-protocol port, or the client port of etcd's leader. */
  readonly port: number;
  close(): Promise<void>;
}

export interface SystemSettings {
  readonly directory: string;
  readonly replicas: number;
  readonly fsync: boolean;
  /** The number of processes in a cluster. Default 3. */
  readonly servers?: number;
  /** The size of the values that the load will use. */
  readonly sizeBytes: number;
}

export type StartSystem = (settings: SystemSettings) => Promise<System>;

const MEMBERS = 3;
const READY_MS = 30_000;
const RETRY_MS = 50;

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return port;
}

function started(command: string, args: readonly string[]): ChildProcess {
  return spawn(command, args, { stdio: ['ignore', 'ignore', 'ignore'] });
}

async function ended(children: readonly ChildProcess[]): Promise<void> {
  const closing = children.map((child) => {
    if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
    return new Promise<void>((resolve) => child.once('close', () => resolve()));
  });
  for (const child of children) child.kill('SIGTERM');
  await Promise.all(closing);
}

/** Polls until the condition holds. Throws if a process exits first or the wait times out. */
async function until(condition: () => Promise<boolean>, children: readonly ChildProcess[]) {
  const endMs = performance.now() + READY_MS;
  while (!(await condition().catch(() => false))) {
    const gone = children.find(({ exitCode }) => exitCode !== null);
    if (gone !== undefined || performance.now() > endMs) {
      await ended(children);
      throw new Error(`${children[0]?.spawnfile} did not start (exit ${gone?.exitCode})`);
    }
    await sleep(RETRY_MS);
  }
}

/** Starts Conclave with one Raft group for all keys, like the systems that it is compared with. */
export function startConclave(settings: SystemSettings): Promise<System> {
  return conclave(settings, ['--groups', '1', '--shards', '1']);
}

/** Starts Conclave with its default groups and shards. */
export function startServe(settings: SystemSettings): Promise<System> {
  return conclave(settings, []);
}

async function conclave(settings: SystemSettings, layout: readonly string[]): Promise<System> {
  const { directory, replicas, fsync } = settings;
  const port = await freePort();
  const words = ['serve', '--port', String(port), '--data', join(directory, 'conclave')];
  const rest = ['--replicas', String(replicas), '--no-http', '--fsync', fsync ? 'always' : 'never'];
  const child = started(process.execPath, [MAIN, ...words, ...layout, ...rest]);
  await until(async () => (await ask(port, ['GET', 'ready'])).startsWith('$'), [child]);
  return { name: 'conclave', port, close: () => ended([child]) };
}

/**
 * Starts one `serve --join` process per server, each with one replica. Returns two entries for the
 * same cluster. One connects to the leader's server, as the etcd load does, and the other connects
 * to a follower's server.
 */
export async function startServers(settings: SystemSettings): Promise<readonly [System, System]> {
  const { directory, servers = MEMBERS } = settings;
  const ports = await Promise.all(Array.from({ length: 2 * servers }, freePort));
  const peerPorts = ports.splice(servers);
  const list = peerPorts.map((port) => `127.0.0.1:${port}`).join();
  const children = ports.map((port, at) => {
    const identity = ['--join', list, '--name', `s${at}`, '--peer-port', String(peerPorts[at])];
    const where = ['--port', String(port), '--data', join(directory, `s${at}`), '--no-http'];
    return started(process.execPath, [
      MAIN,
      'serve',
      ...identity,
      ...where,
      '--replicas',
      `${servers}`,
    ]);
  });
  let leader = Number.NaN;
  await until(async () => {
    const [status = ''] = await Promise.all(ports.map((port) => ask(port, ['CONCLAVE.STATUS'])));
    leader = Number(/"leader":"\w+@s(\d+)"/.exec(status)?.[1]);
    return !Number.isNaN(leader);
  }, children);
  const close = () => ended(children);
  return [
    { name: 'conclave', port: ports[leader] as number, close },
    { name: 'conclave, at a follower', port: ports[(leader + 1) % servers] as number, close },
  ];
}

export function startBarePort({ sizeBytes }: SystemSettings): Promise<System> {
  return inNode('bare port', BARE_PORT, String(sizeBytes));
}

export function startMapPort(): Promise<System> {
  return inNode('a Map', MAP_PORT);
}

async function inNode(name: string, program: string, ...words: string[]): Promise<System> {
  const port = await freePort();
  const child = started(process.execPath, [program, String(port), ...words]);
  await until(async () => (await ask(port, ['SET', 'a', 'b'])) === '+OK\r\n', [child]);
  return { name, port, close: () => ended([child]) };
}

export async function startRedis({ directory, fsync }: SystemSettings): Promise<System> {
  const port = await freePort();
  const log = ['--appendonly', 'yes', '--appendfsync', fsync ? 'always' : 'no', '--save', ''];
  const child = started('redis-server', ['--port', String(port), '--dir', directory, ...log]);
  await until(async () => (await ask(port, ['PING'])) === '+PONG\r\n', [child]);
  return { name: 'redis alone', port, close: () => ended([child]) };
}

export async function startEtcd(settings: SystemSettings): Promise<System> {
  const { directory, fsync, servers = MEMBERS } = settings;
  const ports = await Promise.all(Array.from({ length: 2 * servers }, freePort));
  const url = (at: number): string => `http://127.0.0.1:${ports[at]}`;
  const members = Array.from({ length: servers }, (_, at) => `m${at}`);
  const cluster = members.map((name, at) => `${name}=${url(servers + at)}`).join(',');
  const children = members.map((name, at) => {
    const own = ['--name', name, '--data-dir', join(directory, name), '--log-level', 'error'];
    const client = ['--listen-client-urls', url(at), '--advertise-client-urls', url(at)];
    const peer = ['--listen-peer-urls', url(servers + at)];
    const advertised = ['--initial-advertise-peer-urls', url(servers + at)];
    const rest = ['--initial-cluster', cluster, ...(fsync ? [] : ['--unsafe-no-fsync'])];
    return started('etcd', [...own, ...client, ...peer, ...advertised, ...rest]);
  });
  let leader: number | undefined;
  const findLeader = async (): Promise<boolean> => {
    const statuses = await Promise.all(members.map((_, at) => etcdStatus(url(at))));
    const at = statuses.findIndex(({ leader: id, header }) => id === header.member_id);
    if (at >= 0) leader = ports[at];
    return at >= 0;
  };
  await until(findLeader, children);
  return { name: 'etcd', port: leader as number, close: () => ended(children) };
}

interface EtcdStatus {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
}

async function etcdStatus(url: string): Promise<EtcdStatus> {
  const answer = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  return (await answer.json()) as EtcdStatus;
}
