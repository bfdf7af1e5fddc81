/**
 * The one owner of replicas. It starts the actor system, opens the layout, recovers from a power
 * failure, runs each replica on a thread, forwards events, and monitors disk and memory. It also
 * tracks which replicas are running, and sends admin requests to their leaders.
 *
 * A `Store` has one, and so does a `RaftCluster`.
 */

import { EventEmitter } from 'node:events';
import { existsSync } from 'node:fs';
import { join, resolve as resolvePath } from 'node:path';
import type { MessagePort } from 'node:worker_threads';
import type { Envelope, Micros } from '../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeStatus,
  encodeAdminRequest,
  type Status,
} from '../../../actors/raft/clients.js';
import type { RsmOptions } from '../../../actors/rsm/rsm.js';
import type { Shortage } from '../../../actors/rsm/shortage.js';
import { NO_MEMBERS, simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { AdminOutcome } from '../../../machines/raft/effects.js';
import type { RaftOptions } from '../../../machines/raft/state.js';
import type { LogLine } from '../../runtime/host/control-protocol.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import type {
  ActorSystemOptions,
  SystemEvent,
  ThreadOptions,
} from '../../runtime/host/system-options.js';
import { isCorruption } from '../../runtime/storage/corruption.js';
import { CLUSTER_FILE, VERSION_FILE } from '../../runtime/storage/directory/data-directory.js';
import { LAYOUT_FILES } from '../../runtime/storage/files/layout-file.js';
import { DirectoryWatch } from '../../runtime/storage/files/missing-files.js';
import { type Abortable, abortableOn } from '../../runtime/support/aborted.js';
import {
  ConclaveError,
  environmentCodeOf,
  hasCode,
  isDiskFull,
  messageOf,
  storageError,
  usage,
} from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import {
  performance,
  queueMicrotask,
  setImmediate,
  sleep,
  unixMs,
} from '../../runtime/support/timers.js';
import { ActorSystem } from '../../runtime/system/actor-system.js';
import { BACKUP_FILE } from '../backup/pending-restore.js';
import { RsmEndpoint } from '../clients/rsm-endpoint.js';
import type { EventName, LogEvent } from '../telemetry/events.js';
import { CapacityMonitor, type CapacityMonitorOptions } from './capacity.js';
import { diskSpaceReader } from './disk-space.js';
import { takeLastSnapshots } from './last-snapshots.js';
import { Lifecycle } from './lifecycle.js';
import { LivenessMonitor } from './liveness-monitor.js';
import { repairLocalGroups } from './local-groups.js';
import { defaultMaxRaftState } from './log-budget.js';
import { defaultMaxBytes, logBytesWithin, machineBytes } from './memory-space.js';
import {
  type CapacityOptions,
  type Content,
  checkTelemetry,
  type Deployment,
  type ReplicaGroupOptions,
  raftOptions,
  rsmOptions,
  sharedSettings,
  type TimingOptions,
} from './options.js';
import type { LocalGroup } from './rebuild-replicas.js';
import { noticeOf, ReplicaHealth } from './replica-health.js';
import { pinSessionTtl, stateSettingsOf } from './session-ttl.js';
import type { DiskSpace, FullDisks, MemorySpace } from './shortage.js';
import { ShortageReporter } from './shortage-reporter.js';

/**
 * A client that is notified when a replica dies, so that it can retry without waiting for a
 * timeout.
 */
export interface DeathListener {
  nodeDied(node: string): void;
}

/** Says which replicas exist and where they run. */
export interface ReplicaLayout {
  /** The names of all replicas. */
  readonly nodes: readonly string[];
  /** The voters of each Raft group. A group fails when it loses the majority of them. */
  readonly voters: readonly (readonly string[])[];
  /** The groups that hold the user's data. */
  readonly groups: readonly {
    readonly gid?: number;
    readonly nodes: readonly string[];
    readonly founders: readonly string[];
  }[];
  /** The Raft groups that may hold data, including the controller. */
  readonly raftGroups: readonly LocalGroup[];
  /** The replicas of the controller, in a sharded store. */
  readonly controllers?: readonly string[];
  readonly serverCount: number;
  /** Whether a replica belongs to this server. */
  readonly isHere: (node: string) => boolean;
  /** The name by which every server can reach a replica. */
  readonly addressOf: (node: string) => string;
}

export interface Survey {
  /** The status of each replica that has answered, by its name. */
  readonly answers: ReadonlyMap<string, Status>;
  /** The replica that claims to lead in the highest term. */
  readonly leader: Status | undefined;
}

/** An action that only the server that runs a replica can carry out. */
export type ReplicaAction = 'kill' | 'restart' | 'snapshot';

export type ReplicasOptions = Omit<ReplicaGroupOptions, 'replicas'> &
  CapacityOptions &
  TimingOptions & {
    /** Selects the default timings; default `group`. */
    readonly deployment?: Deployment;
    /** The options that connect the actor system to other servers. */
    readonly gateway?: ActorSystemOptions | undefined;
    /** The number of threads that the replicas share; default: each has its own. */
    readonly threadCount?: number;
    /** The name of the endpoint that sends admin requests; default `operator`. */
    readonly operator?: string;
    /** The lifecycle of the store, which began with its bootstrap. */
    readonly lifecycle?: Lifecycle;
    /** Passes an action on to the server that runs a replica. Returns undefined if it may not. */
    readonly forward?: (node: string, action: ReplicaAction) => Promise<void> | undefined;
  };

/** What a store reports to its parts and to its service. */
export interface StoreEvents {
  /** An actor has started, exited or logged a line. */
  actor: [event: SystemEvent];
  /** A replica on another server has become reachable or unreachable. */
  reachable: [address: string, isAlive: boolean];
  /** The controller's replicas have new addresses. */
  controllers: [addresses: readonly string[]];
  /** The controller may have a new configuration. */
  announced: [];
  /** See `PartitionWatchOptions.report`. */
  cutOff: [reason: string | undefined];
  /** A replica has reported. The event has the totals, and the highest fsync latency. */
  memory: [space: MemorySpace, syncMicros: Micros];
  disk: [space: DiskSpace];
  /** This server's own shortage of disk space, after each reading. */
  diskShortage: [shortage: Shortage | undefined];
  /** Another server has reported a nearly full disk, or has space again. */
  fullDisks: [disks: FullDisks];
  /** Disk space is low, and the logs are about to be compacted. */
  compaction: [];
  /** The data has disappeared and the replicas were killed, or the server has left its cluster. */
  ended: [];
}

const STATUS_TIMEOUT_MS = 1_000;
/** Long enough for very slow disks, where the election timeout can reach 20 s. */
const LEADER_TIMEOUT_MS = 30_000;
const TRANSFER_MS = 2_000;
const AGAIN_MS = 10;
const SNAPSHOT_MS = 60_000;
/** How long a disk-full crash counts as recent: twice the longest restart backoff. */
const DISK_FULL_MS = 10_000;
/** A snapshot request is repeated after this many polls, which is about a second. */
const ASK_AGAIN = 100;
/** Without one of these files, the next start would not find the data. They are not repaired. */
const VITAL = [VERSION_FILE, CLUSTER_FILE, 'server.json', ...Object.values(LAYOUT_FILES)];

/** @internal */
export class Replicas<Layout extends ReplicaLayout = ReplicaLayout> {
  readonly system: ActorSystem;
  readonly layout: Layout;
  readonly operator: Endpoint;
  readonly raft: RaftOptions;
  readonly rsm: RsmOptions;
  /** The limit on the data in this server's replicas. */
  readonly maxMemory: number;
  /** The log events, metrics and readiness of these replicas. */
  readonly health: ReplicaHealth;
  /** Undefined until `monitor` is called. */
  capacity: CapacityMonitor | undefined;
  readonly lifecycle: Lifecycle;
  readonly events = new EventEmitter<StoreEvents>();
  /** Set once the data directory, or the files of a majority, have disappeared. */
  missing: ConclaveError | undefined;
  readonly #directory: DirectoryWatch | undefined;
  readonly #given: ReplicasOptions;
  readonly #logMemoryBytes: number;
  /** Undefined if groups do not sleep. */
  readonly #liveness: LivenessMonitor | undefined;
  readonly #shortageReporter = new ShortageReporter({
    loop: THREAD_LOOP,
    receivers: () => {
      const { voters, controllers = [], isHere, addressOf } = this.layout;
      const nodes = voters.filter((it) => it.some(isHere)).flat();
      return nodes.filter((it) => !controllers.includes(it)).map(addressOf);
    },
    send: (message) => this.operator.send(message),
  });
  readonly #clients = new Set<DeathListener>();
  readonly #dead = new Set<string>();
  /** The dead replicas that failed and will not be restarted. */
  readonly #gone = new Set<string>();
  /** The error of each crashed replica, until it is started again. */
  readonly #crashes = new Map<string, Error>();
  /** The error of a replica that could not repair its files during the shutdown. */
  #stopFailure: Error | undefined;
  /** When a replica last crashed because its disk was full. */
  #diskFullMs = Number.NEGATIVE_INFINITY;
  /** The replicas whose files `open` has verified, until they are spawned. */
  #verified = new Set<string>();
  #clientCount = 0;
  #lose: (error: unknown) => void = () => {};

  /** Rejects when a group has permanently lost its majority, with the last replica's error. */
  readonly lost = new Promise<never>((_, reject) => {
    this.#lose = reject;
  });

  readonly isDead = (node: string): boolean => this.#dead.has(node);

  /** Whether a replica recently crashed because its disk was full. */
  readonly isDiskFull = (): boolean => performance.now() < this.#diskFullMs + DISK_FULL_MS;

  /**
   * Starts the actor system, opens the layout while the data directory is locked, and repairs the
   * logs after a power failure. It starts no replica. Rejects with `USAGE`, and with the errors of
   * `ActorSystem.start` and `openLayout`.
   */
  static async open<Layout extends ReplicaLayout>(
    given: ReplicasOptions,
    openLayout: () => Layout | Promise<Layout>,
  ): Promise<Replicas<Layout>> {
    const { dataDir, fsync = true, network } = given;
    checkReplicasOptions(given);
    let made: Replicas<Layout> | undefined;
    const system = await ActorSystem.start({
      ...(dataDir === undefined ? { memory: true } : { dataDir }),
      ...(network !== undefined && { network }),
      ...given.gateway,
      settings: sharedSettings(raftOptions(given, given.deployment ?? 'group')),
      stateSettings: stateSettingsOf(rsmOptions(given)),
      onEvent: (event) => (made ? made.handleEvent(event) : handleEarlyEvent(given, event)),
      fsync,
    });
    try {
      // Opening the layout installs a pending restore, in the formats of this release.
      if (dataDir !== undefined && existsSync(join(dataDir, BACKUP_FILE))) system.finishRaise();
      made = new Replicas(system, await openLayout(), given);
      if (dataDir !== undefined) {
        const { warn: log, rsm } = made;
        const warn = (actor: string, message: string, event: EventName = 'notice'): void =>
          log(actor, message, 'warn', { event });
        const options = { dataDir, fsync: fsync ? 'always' : 'never', warn } as const;
        pinSessionTtl(dataDir, rsm.sessionTtlMicros);
        made.#verified = repairLocalGroups(made.layout, options);
      }
      return made;
    } catch (error) {
      await (made ?? system).close();
      const isOfDisk = environmentCodeOf(error) !== undefined;
      throw withCodeOfCause(isOfDisk ? storageError(`${dataDir} cannot be used`, error) : error);
    }
  }

  constructor(system: ActorSystem, layout: Layout, given: ReplicasOptions) {
    this.system = system;
    this.layout = layout;
    this.#given = given;
    this.operator = system.endpoint(given.operator ?? 'operator');
    const count = layout.groups.reduce((sum, { nodes }) => sum + nodes.length, 0);
    const perServer = Math.ceil(count / layout.serverCount);
    const groupSizes = layout.groups.map(({ nodes }) => nodes.length);
    const threads = Math.min(perServer, Math.max(given.threadCount ?? perServer, ...groupSizes));
    this.maxMemory = given.maxMemory ?? defaultMaxBytes(machineBytes(), threads);
    this.raft = raftOptions(given, given.deployment ?? 'group');
    this.#logMemoryBytes = logBytesWithin(this.maxMemory, perServer);
    this.rsm = {
      ...rsmOptions(given),
      maxRaftState: given.maxRaftState ?? defaultMaxRaftState(given.dataDir, this.#logMemoryBytes),
      epochMicros: unixMs() * 1000 - system.now(),
    };
    this.lost.catch(() => {});
    this.lifecycle = given.lifecycle ?? new Lifecycle();
    this.health = new ReplicaHealth(this, given.telemetry);
    // A follower obeys a leader on another server, whatever its own option says.
    const maySleep = this.raft.sleepMicros > 0 || given.deployment === 'cluster';
    if (maySleep) this.#liveness = new LivenessMonitor(system, this.isDead);
    this.lifecycle.onStateChange(() => this.#stopMonitorsIfDraining());
    this.lifecycle.onConflictChange(() => {
      for (const node of this.layout.nodes) this.#pauseOrResume(node);
    });
    this.lifecycle.send({ type: 'opened' });
    if (given.dataDir === undefined) return;
    const onMissing = (error: ConclaveError): void => this.#stopForMissing(error);
    this.#directory = new DirectoryWatch(resolvePath(given.dataDir), VITAL, onMissing);
  }

  /**
   * Starts a replica and resolves when it has booted. `founders` are the group's initial voters.
   * Any other replica starts with no members, until a leader adds it.
   */
  spawn(
    name: string,
    founders: readonly string[],
    { module, input }: Omit<Content, 'name'>,
    thread: ThreadOptions = {},
  ): Promise<void> {
    if (this.missing !== undefined) return Promise.reject(this.missing);
    const configuration = founders.includes(name)
      ? simpleConfiguration({ voters: founders, learners: [] })
      : NO_MEMBERS;
    const options = this.raft;
    const shared = { stats: this.health.add(name), ticks: this.#liveness?.add(name) };
    const service = { rsm: this.rsm, logMemoryBytes: this.#logMemoryBytes };
    return this.system.spawn({
      name,
      module,
      isReplica: true,
      isVerified: this.#verified.delete(name),
      input: { options, configuration, ...service, ...shared, beginTogether: true, ...input },
      // Without a disk, a restarted replica could vote twice in one term, so it must stay dead.
      supervision: { restart: this.#given.dataDir === undefined ? 'never' : 'onFailure' },
      ...thread,
    });
  }

  /** Starts to monitor memory and disk space. Its warnings name `actor` as their source. */
  monitor(actor: string, overrides: Partial<CapacityMonitorOptions> = {}): CapacityMonitor {
    const { dataDir, diskSpace } = this.#given;
    const groups = () => this.layout.groups.map(({ nodes }) => nodes.filter(this.layout.isHere));
    this.capacity = new CapacityMonitor({
      maxBytes: this.maxMemory,
      groups,
      channel: (node) => this.system.channel(node),
      readDisk: diskSpace ?? (dataDir ? diskSpaceReader(dataDir, this.isDiskFull) : undefined),
      failure: () => this.missing,
      onShortage: (shortage) => this.#shortageReporter.update(shortage),
      onDiskShortage: (shortage) => this.events.emit('diskShortage', shortage),
      onRefused: this.health.callFailed,
      onMemory: (space, syncMicros) => this.events.emit('memory', space, syncMicros),
      onDisk: (space) => this.events.emit('disk', space),
      compact: () => {
        this.events.emit('compaction');
        return this.snapshot(groups().flat()).catch(() => {});
      },
      warn: (message, isLow) => {
        const level = isLow ? 'warn' : 'info';
        this.warn(actor, message, 'warn', { event: 'capacity', level, source: 'server' });
      },
      ...overrides,
    });
    if (this.layout.serverCount > 1) this.#shortageReporter.withdrawEarlier();
    return this.capacity;
  }

  /** Snapshots the replicas whose logs would slow down the next start. Never rejects. */
  async takeLastSnapshots(): Promise<void> {
    const { dataDir } = this.#given;
    if (dataDir === undefined || (this.missing ?? this.lifecycle.conflict) !== undefined) return;
    const running = this.layout.nodes.filter((it) => this.layout.isHere(it) && !this.isDead(it));
    const sizes = new Map(running.map((it) => [it, this.capacity?.memoryOf([it])?.dataBytes ?? 0]));
    const space = diskSpaceReader(dataDir, this.isDiskFull);
    await takeLastSnapshots({ sizes, replicas: this, space });
  }

  #stopMonitorsIfDraining(): void {
    if (this.lifecycle.state !== 'draining') return;
    this.capacity?.close();
    this.#shortageReporter.close();
    this.#directory?.check();
    this.#directory?.close();
  }

  /** During a conflict, the replicas keep their state and take no turns. */
  #pauseOrResume(node: string): void {
    if (!this.system.actors.includes(node) || !this.layout.nodes.includes(node)) return;
    if (this.lifecycle.conflict === undefined) this.system.resume(node);
    else this.system.pause(node);
  }

  /** Stops all replicas cleanly. Rejects if one has corrupt files, and could not repair them. */
  async close(): Promise<void> {
    this.lifecycle.send({ type: 'stopRequested' });
    this.#liveness?.close();
    await this.system.close().finally(() => this.lifecycle.send({ type: 'threadsStopped' }));
    if (this.#stopFailure === undefined) return;
    // If the data directory was deleted, even during the shutdown, there was nothing to repair.
    if ((this.missing ?? this.#directory?.findMissing()) === undefined) throw this.#stopFailure;
  }

  /**
   * Reports a line to the operator, through `onEvent` and the log. `logged` overrides parts of the
   * log event, for example to name it, or to keep a user's data out of the log.
   */
  readonly warn = (
    actor: string,
    message: string,
    level: LogLine['level'] = 'warn',
    logged: Partial<LogEvent> = {},
  ): void => {
    const at = this.system.now();
    this.health.report({ event: 'notice', level, source: actor, message, ...logged });
    this.#given.onEvent?.({ type: 'log', actor, at, level, message, fields: undefined });
  };

  /**
   * Waits for the replicas to boot. A replica with corrupt or missing data stays down, because it
   * must not vote with an incomplete log, and its group continues without it. Rejects with any
   * other boot error, and when `lost` rejects.
   */
  async waitForBoot(spawned: readonly Promise<void>[]): Promise<void> {
    const survivors = spawned.map((booted) =>
      booted.catch((error: unknown) => {
        if (!isCorruption(error)) throw error;
      }),
    );
    await Promise.race([Promise.all(survivors), this.lost]);
    this.lifecycle.send({ type: 'replicasBooted' });
  }

  /** The error of a replica that has crashed and has not been started again. */
  get crash(): Error | undefined {
    return this.#crashes.values().next().value;
  }

  /** A new name for a client's endpoint, such as `client-3`. */
  nextName(prefix: string): string {
    return `${prefix}-${++this.#clientCount}`;
  }

  /**
   * Creates a client of one group in this thread, with its own endpoint. The store's own clients
   * have a `name`, and the metrics do not count their requests.
   */
  groupClient(nodes: readonly string[], name?: string): RsmEndpoint {
    const { system, isDead, rsm } = this;
    const requestEnded = name === undefined ? this.health.requestEnded : undefined;
    const options = { nodes, sessionTtlMicros: rsm.sessionTtlMicros, isDead, requestEnded };
    const endpoint = system.endpoint(name ?? this.nextName('client'));
    const client = new RsmEndpoint(endpoint, () => system.now(), options);
    this.addDeathListener(client);
    return client;
  }

  /** Notifies the client whenever a replica dies. */
  addDeathListener(client: DeathListener): void {
    this.#clients.add(client);
  }

  /** Handles an event of the actor system, and forwards it to `onEvent`. */
  handleEvent(event: SystemEvent): void {
    this.#track(event);
    this.health.handleEvent(event);
    // Structured events go only to the telemetry. Listeners treat each line as a warning.
    if (event.type === 'log' && event.event !== undefined) return;
    this.events.emit('actor', event);
    this.#given.onEvent?.(event);
  }

  #track(event: SystemEvent): void {
    if (event.type === 'spawned') {
      this.#dead.delete(event.actor);
      this.#gone.delete(event.actor);
      this.#crashes.delete(event.actor);
      // The system switches to the new incarnation only after this handler returns.
      if (this.lifecycle.conflict) queueMicrotask(() => this.#pauseOrResume(event.actor));
      setImmediate(() => this.capacity?.update(event.actor));
    }
    if (event.type !== 'exited') return;
    const { actor, death, restartInMs } = event;
    this.#dead.add(actor);
    if (death.cause === 'stopped') this.capacity?.update();
    if (death.cause === 'failed' && death.error) this.#crashes.set(actor, death.error);
    if (hasCode(death.error, 'DATA_MISSING')) this.#directory?.check();
    const isStopping = this.lifecycle.hasServed && this.lifecycle.state === 'draining';
    if (isStopping && isCorruption(death.error)) this.#stopFailure ??= death.error;
    if (isDiskFull(death.error)) this.#diskFullMs = performance.now();
    for (const client of this.#clients) client.nodeDied(actor);
    if (death.cause === 'failed' && restartInMs === undefined) this.#loseOne(actor, death.error);
  }

  /** Records that a replica on another server has become reachable or unreachable. */
  setReachable(node: string, isAlive: boolean): void {
    for (const name of new Set([node, this.layout.addressOf(node)])) {
      if (isAlive) this.#dead.delete(name);
      else {
        this.#dead.add(name);
        for (const client of this.#clients) client.nodeDied(name);
      }
    }
    this.events.emit('reachable', this.layout.addressOf(node), isAlive);
  }

  /**
   * If `node` is the leader, tries briefly to transfer the leadership to each of `others`. Returns
   * whether one of them took over.
   */
  async stepDown(node: string, others: readonly string[]): Promise<boolean> {
    for (const target of others) {
      if (this.#dead.has(node) || !(await this.status(node)).isLeader) return false;
      const reply = await this.ask(node, { type: 'transfer', target }, TRANSFER_MS);
      if (decodeAdminResult(reply.payload).ok) return true;
    }
    return false;
  }

  #loseOne(actor: string, cause: unknown): void {
    this.#gone.add(actor);
    const group = this.layout.voters.find((nodes) => nodes.includes(actor));
    const left = group?.filter((node) => !this.#gone.has(node));
    if (group === undefined || left === undefined || 2 * left.length > group.length) return;
    const message = `actor '${actor}': ${messageOf(cause)}`;
    const error = withCodeOfCause(new ConclaveError('ACTOR_FAILED', message, { cause }));
    // During a shutdown, the other replicas may be repairing their files, and must not be killed.
    const isMissing = error instanceof ConclaveError && error.code === 'DATA_MISSING';
    if (isMissing && this.lifecycle.state !== 'draining') this.#stopForMissing(error);
    else this.#lose(error);
  }

  /** Kills the replicas, because a clean stop would write into a directory that is not ours. */
  #stopForMissing(error: ConclaveError): void {
    if (this.missing !== undefined) return;
    this.missing = error;
    this.warn('server', error.message, 'error');
    if (this.#given.onEvent === undefined && this.#given.telemetry === undefined) {
      process.emitWarning(error.message, {
        type: 'ConclaveWarning',
        code: 'CONCLAVE_DATA_MISSING',
      });
    }
    const running = this.layout.nodes.filter((it) => this.layout.isHere(it) && !this.#gone.has(it));
    const killed = Promise.allSettled(running.map(async (node) => this.system.kill(node)));
    void killed.then(() => this.events.emit('ended'));
    this.#lose(error);
  }

  /** A replica's status. Rejects with `TIMEOUT` if the replica is dead or unreachable. */
  async status(node: string): Promise<Status> {
    const reply = await this.ask(node, { type: 'status' }, STATUS_TIMEOUT_MS);
    return decodeStatus(reply.payload);
  }

  /** Queries each live replica once. Replicas that do not answer are left out. Never rejects. */
  async survey(nodes: readonly string[]): Promise<Survey> {
    const alive = nodes.filter((node) => !this.#dead.has(node));
    const asked = alive.map(async (node) => [node, await this.status(node)] as const);
    const answers = new Map(
      (await Promise.allSettled(asked)).flatMap((it) => ('value' in it ? [it.value] : [])),
    );
    const leaders = [...answers.values()].filter(({ isLeader }) => isLeader);
    return { answers, leader: leaders.sort((a, b) => b.currentTerm - a.currentTerm)[0] };
  }

  /** The running member of `nodes` that is leader in the highest term. Rejects with `TIMEOUT`. */
  async leader(nodes = this.layout.nodes, timeoutMs = LEADER_TIMEOUT_MS): Promise<string> {
    const end = performance.now() + timeoutMs;
    do {
      const { leader } = await this.survey(nodes);
      if (this.operator.isClosed) throw new ConclaveError('CLOSED', 'the replicas were stopped');
      if (leader !== undefined) return leader.id;
      await sleep(AGAIN_MS);
    } while (performance.now() < end);
    throw new ConclaveError('TIMEOUT', `no leader was found within ${timeoutMs} ms`);
  }

  /**
   * Sends a request to the leader of `nodes`, and retries if the leader changes. Rejects with
   * `TIMEOUT`, after which the request may still take effect.
   */
  async administer(
    nodes: readonly string[],
    request: AdminRequest,
    timeoutMs: number,
  ): Promise<AdminOutcome> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const leftMs = Math.max(1, end - performance.now());
      const leader = await this.leader(nodes, leftMs);
      const asked = this.ask(leader, request, Math.max(1, end - performance.now()));
      const reply = await this.#unlessDead(leader, asked);
      const outcome = reply && decodeAdminResult(reply.payload);
      if (outcome !== undefined && (outcome.ok || outcome.error !== 'notLeader')) return outcome;
      await sleep(AGAIN_MS);
    }
  }

  /**
   * Makes every running member of `nodes` write and sync a snapshot, to compact its log. Tries
   * all of them, and then rejects with the first error. Each snapshot includes the entry `upTo`; by
   * default, the last entry that the replica knows to be committed.
   */
  async snapshot(nodes = this.layout.nodes, upTo?: number): Promise<void> {
    const alive = nodes.filter((node) => !this.#dead.has(node));
    const failures: unknown[] = [];
    // Snapshot one replica at a time. The other replicas keep serving, and each snapshot frees disk
    // space for the next.
    for (const node of alive) {
      await this.#snapshotOf(node, upTo).catch((failure: unknown) => failures.push(failure));
    }
    if (failures.length > 0) throw failures[0];
  }

  async #snapshotOf(node: string, upTo: number | undefined): Promise<void> {
    const index = upTo ?? (await this.status(node)).commitIndex;
    const end = performance.now() + SNAPSHOT_MS;
    let before: number | undefined;
    for (let polls = 0; ; polls++) {
      const { snapshotIndex, commitIndex } = await this.status(node);
      if (snapshotIndex >= index) return;
      if (performance.now() > end) {
        throw new ConclaveError(
          'TIMEOUT',
          `'${node}' did not write a snapshot within ${SNAPSHOT_MS} ms`,
        );
      }
      // Repeat the request. A replica ignores it while it writes a snapshot or is catching up.
      if (commitIndex < index) before = undefined;
      else {
        if (snapshotIndex !== before || polls % ASK_AGAIN === 0)
          await this.perform(node, 'snapshot');
        before = snapshotIndex;
      }
      await sleep(AGAIN_MS);
    }
  }

  /** Kills a replica without flushing. Resolves when it runs no more code. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('kill', node, options, (name) => this.perform(name, 'kill'));
  }

  /** Kills a replica if it is running, and restarts it from its data on disk. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('restart', node, options, (name) => this.perform(name, 'restart'));
  }

  /** For `snapshot`, this only sends the request and does not wait for the snapshot. */
  async perform(node: string, action: ReplicaAction): Promise<void> {
    const forwarded = this.layout.isHere(node) ? undefined : this.#given.forward?.(node, action);
    if (forwarded !== undefined) return forwarded;
    if (action === 'snapshot') return void this.post(node, 'snapshot');
    if (action === 'kill') return this.system.kill(node);
    if (this.missing !== undefined) throw this.missing;
    if (this.#given.dataDir !== undefined) return this.system.restart(node);
    throw usage(`cannot restart replica '${node}': it kept its log in memory; set dataDir`);
  }

  /**
   * Sends a message to the thread of a local replica, and returns the port on which a reply would
   * arrive. The replica closes the channel, because closing it here could drop the message.
   */
  post(node: string, message: unknown): MessagePort {
    const port = this.system.channel(node);
    port.unref();
    port.postMessage(message);
    return port;
  }

  /** Resolves with the reply, or with undefined if the replica dies first. */
  #unlessDead(node: string, asked: Promise<Envelope>): Promise<Envelope | undefined> {
    let listener: DeathListener;
    return new Promise<Envelope | undefined>((resolve, reject) => {
      listener = { nodeDied: (dead) => dead === node && resolve(undefined) };
      this.#clients.add(listener);
      asked.then(resolve, reject);
      if (this.#dead.has(node)) resolve(undefined);
    }).finally(() => this.#clients.delete(listener));
  }

  /** Sends one request to one replica. Rejects with `TIMEOUT`. */
  ask(to: string, request: AdminRequest, timeoutMs: number): Promise<Envelope> {
    const payload = encodeAdminRequest(request);
    const address = this.layout.addressOf(to);
    return this.operator.request({ to: address, kind: 'raftAdmin', payload, timeoutMs });
  }
}

/** Passes on an event that occurs before the `Replicas` exist, such as during bootstrap. */
export function handleEarlyEvent(
  given: ReplicasOptions,
  event: SystemEvent,
  name?: EventName,
): void {
  if (event.type === 'log')
    given.telemetry?.record({ ...noticeOf(event), ...(name && { event: name }) });
  given.onEvent?.(event);
}

/** Throws `USAGE`. Call it before anything is written to the data directory. */
export function checkReplicasOptions(given: ReplicasOptions): void {
  checkTelemetry(given.telemetry);
  rsmOptions(given);
  raftOptions(given, given.deployment ?? 'group');
}

/** Gives a boot failure the error code of its cause, if the cause has one. */
export function withCodeOfCause(error: unknown): unknown {
  if (!(error instanceof ConclaveError) || !(error.cause instanceof ConclaveError)) return error;
  // This error already has the right code, and its cause may be the boot failure itself.
  if (['DATA_CORRUPT', 'DATA_MISSING', 'STORAGE'].includes(error.code)) return error;
  return new ConclaveError(error.cause.code, error.message, { cause: error.cause });
}
