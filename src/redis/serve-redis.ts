/**
 * `startServer()`: the sharded, replicated store behind a Redis port. The replicas are on threads
 * of their own, and so is the port; this is their owner's handle, through which no request passes.
 */

import { createHash } from 'node:crypto';
import type { GroupId } from '../../machines/shards/configuration.js';
import { addressOf } from '../../machines/topology/layout.js';
import { type Abortable, abortableCall, abortableOn, aborted } from '../aborted.js';
import { messageOf, usage } from '../errors.js';
import type { JoinOptions } from '../founding/found-or-join.js';
import { homeOf } from '../founding/home-of.js';
import type { ActorSystem } from '../host/actor-system.js';
import type { SystemEvent } from '../host/system-options.js';
import { type NamesOf, refuseMisspelt } from '../misspelt.js';
import { packageVersion } from '../package-version.js';
import type { Network } from '../router/network.js';
import { adviceOn, type DiskSpace, diskSpaceReader } from '../rsm/disk-space.js';
import { takeLastSnapshots } from '../rsm/last-snapshots.js';
import { type MemoryOptions, memoryAdviceOn, memoryBounds } from '../rsm/memory-space.js';
import { MemoryWatch } from '../rsm/memory-watch.js';
import { GROUP_OPTIONS } from '../rsm/replica-group.js';
import { SpaceWatch } from '../rsm/space-watch.js';
import { whyUnserved } from '../shards/group-standing.js';
import { replicaCountOf } from '../shards/sharded-layout.js';
import { type ShardedOptions, ShardedSystem } from '../shards/sharded-system.js';
import { setImmediate } from '../timers.js';
import { isLoopback, plainHost } from './addresses.js';
import { type AdminToken, createAdminToken, removeAdminToken } from './admin-token.js';
import { announcedAs } from './announce-option.js';
import type { Announced } from './announced.js';
import { assertFree } from './listening.js';
import { PORT_THREAD_NAME, PortThreadLink } from './port-thread-link.js';
import {
  CLIENTS_MAX,
  DEFAULT_TIMES,
  type PortOfGroup,
  type PortThreadInput,
  type PortTimes,
} from './port-thread-protocol.js';
import { masterNamesOf } from './sentinel.js';
import { ServerAdmin } from './server-admin.js';
import { assertLayout, groupsOfNew } from './server-layout.js';

export interface RedisServerOptions
  extends Omit<ShardedOptions, 'content' | 'home'>,
    MemoryOptions,
    JoinOptions {
  /**
   * How many groups of replicas share the shards; default 1, with `cluster` 2 or one for each
   * server of `join`, or as in the data directory.
   */
  readonly groups?: number;
  /**
   * The address to listen at; default 127.0.0.1. `localhost` is ::1, too. Beyond loopback it needs
   * a password.
   */
  readonly host?: string;
  /** 0 takes any that is free; default 6380. With `cluster` it is group 1's, and others follow. */
  readonly port?: number;
  /** The redirects of Redis Cluster, between a port for each group or server; default false. */
  readonly cluster?: boolean;
  /**
   * What clients are told of where the port is, `HOST[:PORT]`: behind a container or NAT. Default:
   * where they reach it, and among servers also the host in `join`.
   */
  readonly announce?: string;
  /**
   * The master names that `SENTINEL MASTERS` lists, for clients such as redis-py that look for
   * theirs there. Default: `conclave` and `mymaster`.
   */
  readonly sentinelNames?: readonly string[];
  /** What clients must say (`AUTH`); default: none. */
  readonly password?: string;
  /**
   * Lets any loopback client run `CONCLAVE.ADMIN` without the password, which includes every
   * client of a local proxy; default false.
   */
  readonly adminTrustLoopback?: boolean;
  /** Connections beyond so many are refused; default 10 000. */
  readonly clientsMax?: number;
  /** How long the port waits for its clients and for the store (`PortTimes`). */
  readonly times?: Partial<PortTimes>;
  /**
   * Tells the free space, about once a second: while there is too little, commands that add data
   * are refused. Default: the file system of `dataDir`.
   */
  readonly diskSpace?: () => Promise<DiskSpace>;
}

const OPTIONS: NamesOf<RedisServerOptions> = {
  ...GROUP_OPTIONS,
  groups: 0,
  shards: 0,
  balanceMs: 0,
  mover: 0,
  maxMemory: 0,
  diskSpace: 0,
  host: 0,
  port: 0,
  cluster: 0,
  announce: 0,
  sentinelNames: 0,
  password: 0,
  adminTrustLoopback: 0,
  clientsMax: 0,
  times: 0,
  join: 0,
  certs: 0,
  peerPort: 0,
  name: 0,
  advertise: 0,
};

type BoundedOptions = RedisServerOptions & {
  readonly maxMemory: number;
  readonly announced: Announced;
  readonly adminToken?: AdminToken | undefined;
  readonly sentinelNames: readonly string[];
};

const CONTENT = { name: 'redis', module: new URL('./redis-group.js', import.meta.url) };
const OPEN_PEER_PORT =
  'the password does not protect the peer port: without --certs, any user of this machine can ' +
  'join the cluster and read its data';
export const DEFAULT_HOST = '127.0.0.1';
export const DEFAULT_PORT = 6380;

/**
 * Starts the replicas and the port, and resolves when every shard accepts reads and writes. Rejects
 * with `USAGE`, with `LISTEN` when the port cannot be opened, and with what `startStore` rejects
 * with.
 */
export async function startServer(options: RedisServerOptions = {}): Promise<RedisServer> {
  refuseMisspelt('startServer', options, OPTIONS);
  refuseMisspelt('times', options.times, DEFAULT_TIMES);
  const { password, dataDir, signal, replicas, shards, cluster } = options;
  const host = plainHost(options.host ?? DEFAULT_HOST);
  if (!isLoopback(host) && password === undefined) {
    throw usage(`'${host}' can be reached from other machines: give a password`);
  }
  const sentinelNames = masterNamesOf(options.sentinelNames);
  if (password === '') throw usage('a password must not be empty');
  if (dataDir !== undefined) assertLayout(dataDir, { groups: options.groups, replicas, shards });
  await assertFree(host, options.port ?? DEFAULT_PORT);
  const groupsNow = () => options.groups ?? groupsOfNew(dataDir, cluster, options.join?.length);
  const home = await homeOf({ ...options, groups: groupsNow() });
  // Whoever has joined others has their layout by now.
  const groups = groupsNow();
  const count = replicaCountOf(dataDir, { groups, replicas });
  const servers = home === undefined ? 1 : home.members.length;
  const bounds = memoryBounds(options, Math.ceil(count / servers));
  const announced = announcedAs(
    options.announce,
    host,
    home?.members.find(({ name }) => name === home.name)?.place,
  );
  const bounded = { ...options, ...bounds, host, announced, sentinelNames };
  let server: RedisServer | undefined;
  const onEvent = (event: SystemEvent): void => {
    server?.hear(event);
    options.onEvent?.(event);
  };
  const store = await ShardedSystem.open({
    ...bounded,
    content: CONTENT,
    onEvent,
    ...(home !== undefined && { home }),
    ...(groups !== undefined && { groups }),
  });
  const warn = (message: string): void => onEvent(store.warning(PORT_THREAD_NAME, message));
  if (password !== undefined && home !== undefined && home.certs === undefined)
    warn(OPEN_PEER_PORT);
  const adminToken = password === undefined ? undefined : tryAdminToken(dataDir, warn);
  try {
    server = new RedisServer(store, { ...bounded, adminToken });
    await Promise.race([server.open(), aborted(signal)]);
    return server;
  } catch (error) {
    if (adminToken !== undefined) removeAdminToken(adminToken);
    // What has been started must be over before anybody may use the directory.
    await store.close().catch(() => {});
    throw error;
  }
}

/** A server that cannot write its token still serves, because the password works without it. */
function tryAdminToken(
  dataDir: string | undefined,
  warn: (message: string) => void,
): AdminToken | undefined {
  try {
    return createAdminToken(dataDir);
  } catch (error) {
    const effect = "'conclave admin' needs --password-file";
    warn(`cannot write the admin token, so ${effect}: ${messageOf(error)}`);
    return undefined;
  }
}

export class RedisServer {
  readonly #store: ShardedSystem;
  readonly #options: BoundedOptions;
  readonly #portThread: PortThreadLink;
  readonly #admin: ServerAdmin;
  #space: SpaceWatch | undefined;
  #memory: MemoryWatch | undefined;
  #closing: Promise<void> | undefined;
  #tellStopped = (): void => {};
  /** Resolves when the server has stopped, also when an operator has asked for it. */
  readonly stopped = new Promise<void>((resolve) => {
    this.#tellStopped = resolve;
  });

  /** Use `startServer`. */
  constructor(store: ShardedSystem, options: BoundedOptions) {
    this.#store = store;
    this.#options = options;
    this.#admin = new ServerAdmin(store, {
      openPort: (gid) => this.#openFor(gid),
      stopSoon: () => this.#stopSoon(),
    });
    this.#portThread = new PortThreadLink({
      system: store.system,
      input: this.#input(),
      ports: this.#firstPorts(),
      dead: () => store.nodes.filter((node) => store.replicas.isDead(node)),
      administer: (words) => this.#admin.execute(words),
    });
    void store.removed.then(() => this.#stopSoon());
    store.onControllers = (controllers) => this.#portThread.readdress(controllers);
    if (store.fleet !== undefined) {
      store.fleet.onTurned = (node, isAlive) => this.#portThread.turned(node, isAlive);
      store.fleet.onCutOff = (why) => this.#portThread.cutOff(why);
    }
  }

  get host(): string {
    return this.#options.host ?? DEFAULT_HOST;
  }

  /** In a cluster, the port of its first group. */
  get port(): number {
    return this.ports[0]?.port ?? 0;
  }

  /** One, or of a cluster one for each group, ascending. */
  get ports(): readonly PortOfGroup[] {
    return [...this.#portThread.ports].sort((a, b) => (a.gid ?? 0) - (b.gid ?? 0));
  }

  /** What is behind the port. */
  get store(): ShardedSystem {
    return this.#store;
  }

  /** The threads: to observe them, or to run something beside them. */
  get system(): ActorSystem {
    return this.#store.system;
  }

  /** The names of all replicas, those of the controller too. */
  get nodes(): readonly string[] {
    return this.#store.nodes;
  }

  /** How many parts the keys have. */
  get shards(): number {
    return this.#store.shards;
  }

  /** The groups with the names of their replicas. */
  get groups(): ShardedSystem['groups'] {
    return this.#store.groups;
  }

  /** Rejects when the controller or a group has lost its majority for good, with the reason. */
  get lost(): Promise<never> {
    return this.#store.replicas.lost;
  }

  /** All links, of replicas and of the port: cuts, partitions, presets, counters. */
  get network(): Network {
    return this.#store.network;
  }

  /** Who leads a group; default: the first. */
  leader(gid?: GroupId, options?: Abortable): Promise<string> {
    return abortableCall('leader', options, () => this.#store.leader(gid));
  }

  /** Why clients had better use another server now; undefined: every group serves them here. */
  async whyNotReady(): Promise<string | undefined> {
    return this.#closing === undefined ? await whyUnserved(this.#store) : 'it is stopping';
  }

  /** Ends a replica's thread at any instant. `kill(leader())` will do. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('kill', node, options, (name) => this.#store.kill(name));
  }

  /** A new life with the disk of the last. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('restart', node, options, (name) => this.#store.restart(name));
  }

  /** Called once, by `startServer`. */
  async open(): Promise<void> {
    // The port's thread starts beside the replicas, and opens when they serve.
    const [replicas, port] = [this.#store.begin(), this.#portThread.begin()];
    // Replicas that cannot start end the port's thread, and theirs is the reason.
    port.catch(() => {});
    await replicas;
    await port;
    await this.#portThread.open();
    const { dataDir, diskSpace, maxMemory } = this.#options;
    this.#memory = new MemoryWatch({
      maxBytes: maxMemory,
      groups: () => this.groups.map(({ nodes }) => nodes.filter(this.#store.isHere)),
      channel: (node) => this.system.channel(node),
      tell: (memory, syncMicros) => this.#portThread.tellMemory(memory, syncMicros),
      turned: (memory) => this.#tellOwner(memoryAdviceOn(memory)),
    });
    this.#store.memory = this.#memory;
    const { isOutOfRoom } = this.#store.replicas;
    const own = dataDir === undefined ? undefined : diskSpaceReader(dataDir, isOutOfRoom);
    const read = diskSpace ?? own;
    if (read === undefined) return;
    this.#space = new SpaceWatch({
      read,
      tell: (space) => this.#portThread.tellSpace(space),
      turned: (space) => this.#tellOwner(adviceOn(space)),
      compact: () => this.#compact(),
    });
  }

  /** What the system tells of its threads. */
  hear(event: SystemEvent): void {
    this.#portThread.hear(event);
  }

  /** Answers what was asked, and stops everything cleanly. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { dataDir, adminToken } = this.#options;
    if (adminToken !== undefined) removeAdminToken(adminToken);
    const { nodes, replicas, isHere, fleet } = this.#store;
    const living = nodes.filter((node) => isHere(node) && !replicas.isDead(node));
    const sizes = new Map(living.map((it) => [it, this.#memory?.memoryOf([it])?.dataBytes ?? 0]));
    this.#space?.close();
    this.#memory?.close();
    try {
      await fleet?.handOver();
      await this.#portThread.close();
      const space = dataDir && diskSpaceReader(dataDir, replicas.isOutOfRoom);
      if (space) await takeLastSnapshots({ sizes, replicas, space });
      await this.#store.close();
    } finally {
      this.#tellStopped();
    }
  }

  /** Lets the reply to the command that caused the stop leave first. */
  #stopSoon(): void {
    setImmediate(() => void this.close().catch(() => {}));
  }

  #tellOwner(message: string): void {
    this.#options.onEvent?.(this.#store.warning(PORT_THREAD_NAME, message));
  }

  /** Groups need room for their snapshots one after the other. */
  async #compact(): Promise<void> {
    this.#store.local.deleteRetired(0);
    for (const { gid } of this.groups) await this.#store.admin.snapshot(gid).catch(() => {});
  }

  get #hasGroupPorts(): boolean {
    return this.#options.cluster === true && this.#store.fleet === undefined;
  }

  #firstPorts(): readonly PortOfGroup[] {
    const { port = DEFAULT_PORT } = this.#options;
    if (!this.#hasGroupPorts) return [{ gid: null, port }];
    return this.#store.groups.map(({ gid }, at) => ({ gid, port: port === 0 ? 0 : port + at }));
  }

  /** A port stays when its group leaves, so that whoever knows only that one finds the others. */
  async #openFor(gid: GroupId): Promise<void> {
    const { ports } = this.#portThread;
    if (!this.#hasGroupPorts || ports.some((it) => it.gid === gid)) return;
    const { port = DEFAULT_PORT } = this.#options;
    const next = port === 0 ? 0 : Math.max(...ports.map((it) => it.port)) + 1;
    await this.#portThread
      .add({ gid, port: next })
      .catch(() => this.#portThread.add({ gid, port: 0 }));
  }

  #input(): PortThreadInput {
    const { password, clientsMax = CLIENTS_MAX, times, fsync = true, dataDir } = this.#options;
    const { placement } = this.#store;
    const digest = password && createHash('sha256').update(password).digest();
    return {
      host: this.host,
      announced: this.#options.announced,
      sentinelNames: this.#options.sentinelNames,
      controllers: this.#store.controllers.map((node) => addressOf(placement.current, node)),
      server: this.#store.fleet && this.system.servers.address,
      isCluster: this.#options.cluster ?? false,
      sessionTtlMicros: this.#store.sessionTtlMicros,
      passwordDigest: digest === undefined || digest === '' ? undefined : Uint8Array.from(digest),
      adminToken: this.#options.adminToken,
      adminTrustLoopback: this.#options.adminTrustLoopback === true,
      clientsMax,
      times: { ...DEFAULT_TIMES, ...times },
      waitsForDisks: times?.requestMs === undefined,
      about: {
        version: packageVersion(),
        pid: process.pid,
        fsync,
        dataDir: dataDir ?? null,
        shards: this.#store.shards,
        hasSeveralGroups: this.#store.groups.length > 1,
        maxMemoryBytes: this.#options.maxMemory,
      },
    };
  }
}
