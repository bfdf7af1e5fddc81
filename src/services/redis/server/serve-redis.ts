/**
 * `startServer()`: a Redis-compatible server backed by the sharded, replicated store. The replicas
 * and the Redis front end run on worker threads. Reads and writes bypass the calling thread.
 */

import { createHash } from 'node:crypto';
import { DEFAULT_MOVER } from '../../../../actors/mover/mover.js';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import type { GroupLayout } from '../../../../machines/topology/layout.js';
import { packageVersion } from '../../../runtime/platform/package-version.js';
import { serverAddress } from '../../../runtime/router/server-address.js';
import type { Abortable } from '../../../runtime/support/aborted.js';
import { isLoopback, plainHost } from '../../../runtime/support/addresses.js';
import { messageOf, usage } from '../../../runtime/support/errors.js';
import { assertFree } from '../../../runtime/support/listening.js';
import {
  BOOLEAN,
  checkOptions,
  FUNCTION,
  type NamesOf,
  NUMBER,
  rulesOf,
  STRING,
} from '../../../runtime/support/misspelt.js';
import { clearInterval, setInterval, unixMs } from '../../../runtime/support/timers.js';
import type { ActorSystem } from '../../../runtime/system/actor-system.js';
import {
  type CertificateExpiry,
  expiryWarning,
  type TlsFiles,
  type TlsPaths,
} from '../../../runtime/tls/tls-files.js';
import { JOIN_OPTIONS, type JoinOptions } from '../../../store/bootstrap/join-check.js';
import { GROUP_OPTIONS } from '../../../store/replicas/options.js';
import type { DiskSpace } from '../../../store/replicas/shortage.js';
import { openStore, type Store } from '../../../store/store.js';
import { StoreHandle } from '../../../store/store-handle.js';
import { DEFAULT_SIZE } from '../../../store/topology/sharded-layout.js';
import type { ShardedOptions, ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { type AdminToken, createAdminToken, removeAdminToken } from '../admin/admin-token.js';
import { ServerAdmin } from '../admin/server-admin.js';
import { masterNamesOf } from '../cluster/sentinel.js';
import { CommandStats } from '../port/command-stats.js';
import {
  CLIENTS_MAX,
  DEFAULT_TIMES,
  type PortOfGroup,
  type PortThreadInput,
  type PortTimes,
} from '../port/port-thread-protocol.js';
import { announcedAs } from './announce-option.js';
import { PORT_THREAD_NAME, PortThreadLink } from './port-thread-link.js';
import { assertLayout } from './server-layout.js';
import type { ServerStore } from './server-store.js';
import { openTlsFiles, type RedisTlsOptions } from './tls-option.js';

/** The options of `startServer`. */
export interface RedisServerOptions extends Omit<ShardedOptions, 'diskSpace'>, JoinOptions {
  /**
   * The number of replica groups that share the shards. An existing data directory keeps its
   * groups. Default: 1. With `cluster`, the default is 2 on a single server, or one per server in
   * `join`.
   */
  readonly groups?: number;
  /**
   * The address to listen on. Default: 127.0.0.1. `localhost` listens on ::1 too. Any address other
   * than loopback requires a `password` or client certificates.
   */
  readonly host?: string;
  /**
   * The port to listen on; 0 selects a free one. Default: 6380. With `cluster` on a single server,
   * the first group uses this port and the other groups use the following ones.
   */
  readonly port?: number;
  /** Enables Redis Cluster mode, with one port per group or per server. Default: false. */
  readonly cluster?: boolean;
  /**
   * The address to advertise to clients, as `HOST[:PORT]`. Set it behind a NAT or in a container.
   * Default: the address that the client connected to. With `join`, the default is `host`, or this
   * server's peer host if `host` is a wildcard.
   */
  readonly announce?: string;
  /**
   * The master names that `SENTINEL MASTERS` lists. Clients such as redis-py look for their
   * master's name in that list. Default: `conclave` and `mymaster`.
   */
  readonly sentinelNames?: readonly string[];
  /**
   * The password that clients must send with `AUTH`. With `join`, it needs `certs`. Default: none.
   */
  readonly password?: string;
  /** Serves clients over TLS only. `true` uses the certificate in `certs`. Default: false. */
  readonly tls?: boolean | RedisTlsOptions;
  /**
   * Lets any loopback client run `CONCLAVE.ADMIN` without the password. That includes every client
   * that connects through a local proxy. Default: false.
   */
  readonly adminTrustLoopback?: boolean;
  /** The maximum number of client connections. Default: 10,000. */
  readonly clientsMax?: number;
  /** Overrides for the request and connection timeouts. See `PortTimes`. */
  readonly times?: Partial<PortTimes>;
  /**
   * Measures free disk space; called about once per second. While space is low, commands that add
   * data are rejected. Default: the file system of `dataDir`.
   */
  readonly diskSpace?: () => Promise<DiskSpace>;
}

const OPTIONS: NamesOf<RedisServerOptions> = {
  ...GROUP_OPTIONS,
  groups: NUMBER,
  shards: NUMBER,
  balanceMs: NUMBER,
  threads: NUMBER,
  mover: 0,
  maxMemory: 0,
  diskSpace: FUNCTION,
  host: STRING,
  port: NUMBER,
  cluster: BOOLEAN,
  announce: STRING,
  sentinelNames: 0,
  password: STRING,
  tls: 0,
  adminTrustLoopback: BOOLEAN,
  clientsMax: NUMBER,
  times: 0,
  ...JOIN_OPTIONS,
};

type CheckedOptions = RedisServerOptions & {
  readonly host: string;
  readonly tlsFiles: TlsFiles | undefined;
  readonly sentinelNames: readonly string[];
};

const CONTENT = {
  name: 'redis',
  module: new URL('../redis-replica.js', import.meta.url),
  warnsAs: PORT_THREAD_NAME,
};
const CLEAR_TEXT =
  'the password and all data cross the network in clear text: pass --tls, unless the network or ' +
  'a proxy encrypts them';
const DAY_MS = 86_400_000;
export const DEFAULT_HOST = '127.0.0.1';
export const DEFAULT_PORT = 6380;

/**
 * Starts a Redis-compatible server, and resolves when every shard accepts reads and writes. Rejects
 * with `USAGE` for invalid options, with `LISTEN` if the port cannot be opened, and with any error
 * of `startStore`.
 *
 * @example
 * const server = await startServer({ port: 0, replicas: 3, memory: true });
 * console.log(`redis://${server.host}:${server.port}`);
 * await server.close();
 */
export async function startServer(options: RedisServerOptions = {}): Promise<RedisServer> {
  checkOptions('startServer', options, OPTIONS);
  checkOptions('times', options.times, rulesOf(DEFAULT_TIMES));
  checkOptions('mover', options.mover, rulesOf(DEFAULT_MOVER));
  const { password, dataDir, replicas, shards, cluster, join } = options;
  const host = plainHost(options.host ?? DEFAULT_HOST);
  const tlsFiles = openTlsFiles(options.tls, options.certs);
  if (!isLoopback(host) && password === undefined && tlsFiles?.paths.ca === undefined) {
    const remedy = 'give a password, or require client certificates';
    throw usage(`'${host}' can be reached from other machines: ${remedy}`);
  }
  const sentinelNames = masterNamesOf(options.sentinelNames);
  if (password === '') throw usage('a password must not be empty');
  if (password !== undefined && join !== undefined && options.certs === undefined) {
    throw usage(
      'a password with --join needs --certs: without certificates, any process on this machine ' +
        "can join the cluster and read its data; create them with 'conclave cert'",
    );
  }
  if (dataDir !== undefined) assertLayout(dataDir, { groups: options.groups, replicas, shards });
  await assertFree(host, options.port ?? DEFAULT_PORT);
  announcedAs(options.announce, host, undefined);
  // With one group, multi-key commands are atomic as in Redis.
  const defaultGroups = cluster === true ? (join?.length ?? DEFAULT_SIZE.groups) : 1;
  return openStore(
    CONTENT,
    { ...options, defaultGroups, serviceUsesCerts: tlsFiles !== undefined },
    async (store: Store<ShardedTopology>) => {
      const server = new RedisServer(store, { ...options, host, sentinelNames, tlsFiles });
      await server.open();
      return server;
    },
  );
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

/**
 * A running Redis-compatible server, as returned by `startServer`.
 *
 * @example
 * const server = await startServer({ port: 0, memory: true });
 * await server.kill(server.leader()); // the other replicas elect a new leader
 * await server.close();
 */
export class RedisServer extends StoreHandle {
  /** The address that the server listens on. */
  readonly host: string;
  /** The sharded store behind the server. */
  readonly store: ServerStore;
  /** Resolves when the server has stopped, whether by `close()` or by `conclave admin stop`. */
  readonly stopped: Promise<void>;
  readonly #store: Store<ShardedTopology>;
  readonly #options: CheckedOptions;
  readonly #portThread: PortThreadLink;
  readonly #stats = new CommandStats();
  #expiryTimer: NodeJS.Timeout | undefined;

  /** Internal. Call `startServer` instead. */
  constructor(store: Store<ShardedTopology>, options: CheckedOptions) {
    super(store);
    const { host, password, dataDir, tlsFiles } = options;
    const { replicas, topology } = store;
    this.host = host;
    this.store = {
      admin: topology.admin(),
      adminWith: (it) => topology.admin(it),
      status: (node) => replicas.status(node),
    };
    this.stopped = store.stopped.catch(() => {});
    this.#store = store;
    this.#options = options;
    const warn = (message: string): void => replicas.warn(PORT_THREAD_NAME, message);
    if (!isLoopback(host) && tlsFiles === undefined) warn(CLEAR_TEXT);
    const adminToken = password === undefined ? undefined : tryAdminToken(dataDir, warn);
    const admin = new ServerAdmin(store, (gid) => this.#openFor(gid));
    this.#portThread = new PortThreadLink({
      peers: store.topology.peers,
      replicas,
      input: this.#input(adminToken),
      sharedThread: store.topology.socketThread,
      ports: this.#firstPorts(),
      administer: (words) => admin.execute(words),
    });
    replicas.health.collectors.push(this.#stats);
    replicas.health.watchCertificates('redis', tlsFiles);
    // This also runs if the start fails.
    replicas.lifecycle.onStateChange(() => {
      if (replicas.lifecycle.state !== 'draining') return;
      clearInterval(this.#expiryTimer);
      if (adminToken !== undefined) removeAdminToken(adminToken);
    });
    const afterHandOver = () => this.#portThread.close().then(() => replicas.takeLastSnapshots());
    store.onClose({ afterHandOver });
  }

  /** The internal store, for the tools. The package exports only the type of this class. */
  static storeOf(server: RedisServer): Store<ShardedTopology> {
    return server.#store;
  }

  /** The port that the server listens on. If each group has a port, that of the first group. */
  get port(): number {
    return this.ports[0]?.port ?? 0;
  }

  /** All open ports, ordered by group. There are several only in single-server cluster mode. */
  get ports(): readonly PortOfGroup[] {
    return [...this.#portThread.ports].sort((a, b) => (a.gid ?? 0) - (b.gid ?? 0));
  }

  /** The files that the Redis port uses for TLS, or undefined if it does not use TLS. */
  get tls(): TlsPaths | undefined {
    return this.#options.tlsFiles?.paths;
  }

  /**
   * The expiry of every certificate that this server currently uses or trusts, on the peer port and
   * on the Redis port.
   *
   * @example
   * const first = Math.min(...server.certificates().map(({ expiresMs }) => expiresMs));
   */
  certificates(): readonly CertificateExpiry[] {
    const ofPeerPort = this.#store.topology.member?.certificates?.expiries('peer') ?? [];
    return [...ofPeerPort, ...(this.#options.tlsFiles?.expiries('redis') ?? [])];
  }

  /** The actor system that runs the threads. Use it to observe them or to spawn more actors. */
  get system(): ActorSystem {
    return this.#store.replicas.system;
  }

  /** The number of shards. */
  get shards(): number {
    return this.#store.shards;
  }

  /** The groups with the names of their replicas. */
  get groups(): readonly GroupLayout[] {
    return this.#store.topology.groups;
  }

  /** Rejects with the cause if the controller or a group permanently loses its majority. */
  get lost(): Promise<never> {
    return this.#store.replicas.lost;
  }

  /**
   * Resolves with the name of a group's leader. `gid` defaults to the first group.
   *
   * @example
   * console.log(await server.leader());
   */
  leader(gid?: GroupId, options?: Abortable): Promise<string> {
    return this.#store.leader(gid, options);
  }

  /**
   * A readiness check. Resolves with the reason why this server cannot serve clients, or with
   * undefined if it reaches every leader and its replicas have caught up.
   *
   * @example
   * console.log((await server.whyNotReady()) ?? 'ready');
   */
  whyNotReady(): Promise<string | undefined> {
    return this.#store.replicas.health.whyNotReady();
  }

  /** Internal. Called once, by `startServer`. */
  async open(): Promise<void> {
    // The Redis thread starts in parallel with the replicas, but listens only once they are up.
    const spawned = this.#portThread.begin();
    // If the replicas fail to start, the Redis thread fails too. Report the replicas' error.
    spawned.catch(() => {});
    await this.#store.started;
    await spawned;
    await this.#portThread.open();
    this.#checkExpiry();
    this.#expiryTimer = setInterval(() => this.#checkExpiry(), DAY_MS).unref();
  }

  /** Warns of the Redis port's certificates. The gateway warns of the peer port's. */
  #checkExpiry(): void {
    const warning = expiryWarning(this.#options.tlsFiles?.expiries('redis') ?? [], unixMs());
    if (warning !== undefined) this.#store.replicas.warn(PORT_THREAD_NAME, warning);
  }

  get #clusterNodes(): PortThreadInput['clusterNodes'] {
    if (!this.#options.cluster) return undefined;
    return this.#options.join === undefined ? 'groups' : 'servers';
  }

  #firstPorts(): readonly PortOfGroup[] {
    const { port = DEFAULT_PORT } = this.#options;
    if (this.#clusterNodes !== 'groups') return [{ gid: null, port }];
    return this.groups.map(({ gid }, at) => ({ gid, port: port === 0 ? 0 : port + at }));
  }

  /** Opens a group's port. It stays open if the group leaves, to redirect its clients. */
  async #openFor(gid: GroupId): Promise<void> {
    const { ports } = this.#portThread;
    if (this.#clusterNodes !== 'groups' || ports.some((it) => it.gid === gid)) return;
    const { port = DEFAULT_PORT } = this.#options;
    const next = port === 0 ? 0 : Math.max(...ports.map((it) => it.port)) + 1;
    await this.#portThread
      .add({ gid, port: next })
      .catch(() => this.#portThread.add({ gid, port: 0 }));
  }

  #input(adminToken: AdminToken | undefined): PortThreadInput {
    const { password, clientsMax = CLIENTS_MAX, times, fsync = true, dataDir } = this.#options;
    const { layout, maxMemory, rsm } = this.#store.replicas;
    const digest = password && createHash('sha256').update(password).digest();
    return {
      host: this.host,
      announced: announcedAs(this.#options.announce, this.host, this.#store.topology.member?.place),
      sentinelNames: this.#options.sentinelNames,
      controllers: layout.controllerAddresses,
      server: layout.server && serverAddress(layout.server),
      clusterNodes: this.#clusterNodes,
      sessionTtlMicros: rsm.sessionTtlMicros,
      passwordDigest: digest === undefined || digest === '' ? undefined : Uint8Array.from(digest),
      tls: this.tls,
      adminToken,
      adminTrustLoopback: this.#options.adminTrustLoopback === true,
      clientsMax,
      times: { ...DEFAULT_TIMES, ...times },
      waitsForDisks: times?.requestMs === undefined,
      stats: this.#stats.buffer,
      about: {
        version: packageVersion(),
        pid: process.pid,
        fsync,
        dataDir: dataDir ?? null,
        shards: this.#store.shards,
        hasSeveralGroups: this.groups.length > 1,
        maxMemoryBytes: maxMemory,
      },
    };
  }
}
