/** Starts the systems that benchmarks compare. Each server is a process on a loopback port. */
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { askServer } from '../../src/services/redis/admin/admin-client.js';
import type { LinkFaults } from '../framework/options.js';
import { type Connect, writeOnce } from '../load/connection.js';
import { connectGrpc } from '../load/grpc-connection.js';
import { connectResp } from '../load/resp-connection.js';
import { ask } from '../peers/resp-ask.js';
import type { ControlledSetup } from './controlled-server.js';
import { freePorts, type Sandbox } from './sandbox.js';

const program = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const MAIN = program('../../src/cli/main.js');
const STATUS_MS = 5000;

export interface DeploymentSettings {
  /** The number of copies of the data. */
  readonly replicas: number;
  /** The number of processes of a Conclave cluster. Default: one per copy. */
  readonly processes?: number;
  /** Default 1. */
  readonly groups?: number;
  /** Default: that of `serve`. */
  readonly shards?: number;
  /** Default true. */
  readonly fsync?: boolean;
  /** The minimum election timeout. The maximum is twice as long. Default: the system's own. */
  readonly electionMs?: number | undefined;
  /** The one-way delay between the processes of a cluster. Clients have none. Default 0. */
  readonly latencyMs?: number;
  /** The servers log their elections to standard error, as JSON. Default false. */
  readonly logsElections?: boolean;
}

export interface Deployment {
  /** The client port of each server. */
  readonly ports: readonly number[];
  /** The current process of each server. */
  readonly processes: readonly ChildProcess[];
  readonly connect: Connect;
  /** Waits until every server acknowledges a write. Resolves with the index of the leader. */
  ready(): Promise<number>;
  /** Resolves with the index of the leader, without a write. Waits for the end of an election. */
  leader(): Promise<number>;
  /** Resolves with the Raft term of the leader. */
  term(): Promise<number>;
  /** Starts a server again, on its data, after its process has exited. */
  restart(server: number): void;
}

interface Recipe {
  readonly name: string;
  readonly ports: readonly number[];
  /** The command line of each server. */
  readonly commands: readonly (readonly (string | number)[])[];
  readonly connect?: Connect;
  readonly hasChannel?: boolean;
  /** Resolves if the server accepts writes. Default: writes one key. */
  probe?(server: number): Promise<unknown>;
  /** Asks who leads the first group. Default: server 0, in term 0. */
  leadership?(): Promise<Leadership>;
}

interface Leadership {
  /** The leader's index, or -1 during an election. */
  readonly server: number;
  readonly term: number;
}

async function deploy(sandbox: Sandbox, recipe: Recipe): Promise<Deployment> {
  const { name, ports, commands, connect = connectResp, hasChannel } = recipe;
  const { probe = (server) => writeOnce(connect, ports[server] as number) } = recipe;
  const spawn = (server: number) => sandbox.spawn(commands[server]?.map(String) ?? [], hasChannel);
  const processes = commands.map((_, server) => spawn(server));
  const askLeadership = async (): Promise<Leadership> => {
    const leadership = (await recipe.leadership?.()) ?? { server: 0, term: 0 };
    if (leadership.server < 0) throw new Error('there is no leader');
    return leadership;
  };
  const ready = () =>
    sandbox.until(name, async () => {
      await Promise.all(ports.map((_, server) => probe(server)));
      return (await askLeadership()).server;
    });
  await ready();
  const leader = async () => (await sandbox.until(name, askLeadership)).server;
  const term = async () => (await sandbox.until(name, askLeadership)).term;
  const restart = (server: number): void => {
    processes[server] = spawn(server);
  };
  return { ports, processes, connect, ready, leader, term, restart };
}

function serveCommand(sandbox: Sandbox, port: number, settings: DeploymentSettings) {
  const { replicas, groups = 1, fsync = true, electionMs, shards } = settings;
  return [
    ...[process.execPath, MAIN, 'serve', '--no-http', '--port', port],
    ...['--data', sandbox.directory(), '--replicas', replicas, '--groups', groups],
    ...['--fsync', fsync ? 'always' : 'never'],
    ...(shards === undefined ? [] : ['--shards', shards]),
    ...(electionMs === undefined ? [] : ['--election', electionMs]),
    ...(settings.logsElections ? ['--log-format', 'json'] : []),
  ];
}

/** Starts one `conclave serve` process that holds all replicas. */
export async function startServe(sandbox: Sandbox, settings: DeploymentSettings) {
  const ports = await freePorts(1);
  const commands = ports.map((port) => serveCommand(sandbox, port, settings));
  return deploy(sandbox, { name: 'Conclave', ports, commands });
}

/** Like `startServe`, but runs `controlled-server.ts`. */
export async function startControlled(
  sandbox: Sandbox,
  { replicas, groups = 1, fsync = true, electionMs }: DeploymentSettings,
  faults?: LinkFaults,
) {
  const [port] = (await freePorts(1)) as [number];
  const times = electionMs !== undefined && { electionMs: [electionMs, 2 * electionMs] as const };
  const server = { port, dataDir: sandbox.directory(), replicas, groups, fsync, ...times };
  const setup: ControlledSetup = { server, faults };
  const commands = [[process.execPath, program('./controlled-server.js'), JSON.stringify(setup)]];
  return deploy(sandbox, { name: 'Conclave', ports: [port], commands, hasChannel: true });
}

/** Returns the ports at which the servers reach each other. With a latency, a relay has them. */
async function linkPorts(
  sandbox: Sandbox,
  peerPorts: readonly number[],
  { latencyMs = 0 }: DeploymentSettings,
): Promise<readonly number[]> {
  if (latencyMs === 0) return peerPorts;
  const ports = await freePorts(peerPorts.length);
  const routes = ports.map((port, index) => `${port}:${peerPorts[index]}`);
  sandbox.spawn([process.execPath, program('./delay-relay.js'), `${latencyMs}`, ...routes]);
  return ports;
}

/** The ports and the command lines of one `conclave serve --join` process per server. */
async function planCluster(sandbox: Sandbox, settings: DeploymentSettings) {
  const { processes = settings.replicas } = settings;
  const [ports, peerPorts] = [await freePorts(processes), await freePorts(processes)];
  const linked = await linkPorts(sandbox, peerPorts, settings);
  const members = linked.map((port) => `127.0.0.1:${port}`);
  const commands = ports.map((port, index) => [
    ...serveCommand(sandbox, port, settings),
    ...['--join', members.join(), '--name', `s${index}`, '--peer-port', peerPorts[index] as number],
    ...(linked === peerPorts ? [] : ['--advertise', members[index] as string]),
  ]);
  return { name: 'the Conclave cluster', ports, peerPorts, commands };
}

function leadershipIn(status: string): Leadership {
  const server = /"groups":.*?"leader":(?:null|"[^"]*@s(\d+)")/s.exec(status)?.[1] ?? -1;
  const term = /"groups":.*?"term":(\d+)/s.exec(status)?.[1] ?? 0;
  return { server: Number(server), term: Number(term) };
}

/** Starts a cluster for Redis clients. */
export async function startCluster(sandbox: Sandbox, settings: DeploymentSettings) {
  const plan = await planCluster(sandbox, settings);
  const leadership = () => ask(plan.ports[0] as number, ['CONCLAVE.STATUS']).then(leadershipIn);
  return deploy(sandbox, { ...plan, leadership });
}

/** Starts a cluster for clerks. Its `ports` are the peer ports, which `connect` cannot use. */
export async function startStoreCluster(sandbox: Sandbox, settings: DeploymentSettings) {
  const { name, ports, peerPorts, commands } = await planCluster(sandbox, settings);
  // A server opens its admin port once it accepts writes.
  const status = (server: number) =>
    askServer({ host: '127.0.0.1', port: ports[server] as number }, ['status'], sandbox.signal);
  return deploy(sandbox, {
    name,
    ports: peerPorts,
    commands: commands.map((command) => [...command, '--store']),
    probe: status,
    leadership: () => status(0).then(leadershipIn),
  });
}

interface EtcdStatus {
  readonly leader?: string;
  readonly raftTerm: string;
  readonly header: { readonly member_id: string };
}

/** Starts an etcd cluster with one member per replica. */
export async function startEtcd(sandbox: Sandbox, settings: DeploymentSettings) {
  const { replicas, fsync = true, electionMs } = settings;
  const [ports, peerPorts] = [await freePorts(replicas), await freePorts(replicas)];
  const url = (port: number | undefined): string => `http://127.0.0.1:${port}`;
  const linked = await linkPorts(sandbox, peerPorts, settings);
  const members = linked.map((port, index) => `m${index}=${url(port)}`).join();
  const logLevel = settings.logsElections ? 'info' : 'error';
  const heartbeatMs = Math.ceil((electionMs ?? 0) / 10);
  const commands = ports.map((port, index) => [
    ...['etcd', '--name', `m${index}`, '--data-dir', sandbox.directory()],
    ...['--listen-client-urls', url(port), '--advertise-client-urls', url(port)],
    ...['--listen-peer-urls', url(peerPorts[index]), '--initial-cluster', members],
    ...['--initial-advertise-peer-urls', url(linked[index])],
    ...['--logger', 'zap', '--log-level', logLevel, ...(fsync ? [] : ['--unsafe-no-fsync'])],
    ...(electionMs ? ['--election-timeout', electionMs, '--heartbeat-interval', heartbeatMs] : []),
  ]);
  const statusOf = async (port: number): Promise<EtcdStatus> => {
    const request = { method: 'POST', body: '{}', signal: AbortSignal.timeout(STATUS_MS) };
    const reply = await fetch(`${url(port)}/v3/maintenance/status`, request);
    return (await reply.json()) as EtcdStatus;
  };
  const leadership = async (): Promise<Leadership> => {
    const all = await Promise.all(ports.map(statusOf));
    const server = all.findIndex(({ leader, header }) => leader === header.member_id);
    return { server, term: Number(all[server]?.raftTerm) };
  };
  return deploy(sandbox, { name: 'etcd', ports, commands, connect: connectGrpc, leadership });
}

/** Starts one Redis server that appends every write to a file. Redis does not replicate. */
export async function startRedis(sandbox: Sandbox, { fsync = true }: DeploymentSettings) {
  const ports = await freePorts(1);
  const commands = ports.map((port) => [
    ...['redis-server', '--bind', '127.0.0.1', '--port', port, '--dir', sandbox.directory()],
    ...['--appendonly', 'yes', '--appendfsync', fsync ? 'always' : 'no', '--save', ''],
  ]);
  return deploy(sandbox, { name: 'Redis', ports, commands });
}

/** Starts a Node.js server without a disk, which shows the limit of Node.js on this machine. */
export async function startBaseline(sandbox: Sandbox, kind: 'bare' | 'map', sizeBytes: number) {
  const ports = await freePorts(1);
  const file = program(`../peers/${kind}-port.js`);
  const commands = ports.map((port) => [process.execPath, file, port, sizeBytes]);
  return deploy(sandbox, { name: `the ${kind} baseline`, ports, commands });
}
