/** The `RunningSystem` of one server of a cluster: its start, its methods and its shutdown. */
import type { ServerReport } from '../../../../machines/system/server.js';
import {
  type Abortable,
  abortable,
  abortableCall,
  onAbort,
} from '../../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../../runtime/support/errors.js';
import { sleep } from '../../../runtime/support/timers.js';
import type { Store } from '../../../store/store.js';
import { describeForLog } from '../../../store/telemetry/events.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { checkedClose, DEFAULT_DRAIN } from '../application/application.js';
import { type BackupLimits, Backups } from '../application/backup.js';
import type { SystemHealth } from '../application/health.js';
import { actorMetrics, callMetrics } from '../application/metrics.js';
import type { References } from '../application/references.js';
import { REAL_CLOCK } from '../application/snapshot-reader.js';
import type { CloseOptions, RunningSystem } from '../options.js';
import { CallerPort, type PortStatus } from './access/caller-port.js';
import { lazyAdmin } from './access/lazy-admin.js';
import type { Command } from './calls/messages.js';
import { RemoteApplication } from './calls/remote-application.js';
import { remoteReferences } from './calls/remote-references.js';
import { reportedHealth } from './calls/reported-health.js';
import { DeployCheck } from './deploy-check.js';
import { eagerRowsIn } from './epoch-rows.js';
import { ClusterServer } from './server.js';
import { StartRule } from './start-rule.js';
import { StorePorts } from './store-ports.js';
import { checkRows, convertingFamiliesIn, writeBackup } from './stored-rows.js';
import type { TableProgress, TableRows, TableState } from './table/protocol.js';
import { type ModuleParts, ThreadDrivers } from './thread-drivers.js';

const POLL_MS = 10;
/** A start that has waited this long for an active server says why. */
const QUIET_MS = 10_000;
/** A closing server waits this long for another one's handover, which needs the majority. */
const PEER_HANDOVER_MS = 15_000;

const WAITING = {
  forServer:
    'waiting for an active server: ' +
    "no server that runs the recorded version, or a majority's, has taken over",
  forConversion: 'waiting until the active version has converted all members, before this deploy',
  forDeploy: 'waiting for this version to take over, because a majority of the servers may run it',
};

const DEACTIVATIONS = {
  handedOver: 'has handed the actors over',
  replaced: 'has stopped its actors, because another server has taken over',
  expired: 'has stopped its actors, because it could not commit for 3 s',
};

export class ClusterSystem {
  readonly #store: Store<ShardedTopology>;
  readonly #parts: ModuleParts;
  readonly #cluster = { clusterVersion: () => this.#store.replicas.system.clusterVersion };
  readonly #check: DeployCheck;
  readonly #name: string;
  readonly #dataDir: string;
  readonly #backups: Backups;
  readonly #callerPort: CallerPort;
  readonly #administer;
  /** Undefined until the start has ended. */
  #running: RunningSystem | undefined;
  #ports: StorePorts | undefined;
  #application!: RemoteApplication;
  #references!: References;
  #server: ClusterServer | undefined;
  /** The drivers that were loaded last. */
  #drivers: ThreadDrivers | undefined;
  /** The last reason why the drivers did not load or start. */
  #failure: Error | undefined;
  #closeOptions: CloseOptions = {};
  #leaving: Promise<void> | undefined;

  constructor(store: Store<ShardedTopology>, parts: ModuleParts, dataDir: string) {
    this.#store = store;
    this.#parts = { ...parts, options: { ...parts.options, maxMemory: store.replicas.maxMemory } };
    this.#check = new DeployCheck({ ...this.#parts, cluster: this.#cluster });
    this.#name = store.replicas.layout.server as string;
    this.#dataDir = dataDir;
    this.#administer = lazyAdmin(() => this.#running as RunningSystem, store);
    this.#callerPort = new CallerPort({
      status: () => this.#portStatus(),
      receive: (connection, frame) => this.#server?.fromCaller(connection, frame),
      administer: this.#administer,
    });
    store.replicas.system.servers.acceptClient = (it) => this.#callerPort.accept(it);
    this.#backups = new Backups(dataDir, (path, limits) => {
      const read = async () => {
        let rows = await this.#readRows(limits);
        if (await this.#awaitConversion(rows, limits)) rows = await this.#readRows(limits);
        // The version may rise during the read, so the one from before could be too low.
        return { rows, clusterVersion: store.replicas.system.storedVersion };
      };
      return writeBackup(path, read, limits.signal);
    });
  }

  /** Resolves when this server could take over, and reaches the active one; see `StartRule`. */
  async start(): Promise<RunningSystem> {
    const { version, options, localMemory } = this.#parts;
    const store = this.#store;
    const capacity = await store.started;
    const ports = new StorePorts(store);
    this.#ports = ports;
    const servers = ports.servers().map(({ name }) => name);
    const registered = await new Promise<TableState>((done) => {
      ports.table.control({ type: 'register', server: this.#name, servers }, done);
    });
    const isDeploy = registered.version !== version;
    if (isDeploy) await this.#checkState(ports, registered);
    await ports.survey();
    if (this.#leaving !== undefined) throw new ConclaveError('CLOSED', 'the start was aborted');
    const server = this.#serve(ports, registered, () => capacity.assert());
    if (isDeploy)
      void this.#check.follow(localMemory, () => server.view().table.version !== version);
    await this.#untilStarted(new StartRule(server, ports));
    store.onClose({ beforeHandOver: () => this.leave() });
    if (options.telemetry !== undefined) {
      store.replicas.health.collectors.push(
        callMetrics(this.#references),
        actorMetrics(() => (server.role === 'active' ? this.#drivers?.opened : undefined)),
        { collect: (add) => add('system_active', server.role === 'active', { version }) },
      );
    }
    this.#running = this.#runningSystem();
    await this.#callerPort.openDirectory(this.#dataDir, (it) => store.replicas.warn('system', it));
    if (options.onOperator !== undefined) {
      const stopped = Promise.race([store.stopped, store.replicas.lost]);
      const address = store.topology.member?.place ?? '';
      options.onOperator({ administer: this.#administer, stopped, address });
    }
    return this.#running;
  }

  /** Hands the actors over, and ends the application's calls. Idempotent. */
  leave(): Promise<void> {
    this.#check.close();
    this.#leaving ??= this.#leave(this.#server).finally(() => {
      this.#callerPort.close();
      this.#ports?.close();
    });
    return this.#leaving;
  }

  /** Rejects with `ACTOR_FAILED` if this version could not take over from the stored state. */
  async #checkState({ table }: StorePorts, registered: TableState): Promise<void> {
    const onWait = (): void => this.#store.replicas.warn('system', WAITING.forConversion);
    const memory = await this.#check.atStart(this.#parts.localMemory, registered, onWait);
    const start = memory
      ? { rows: eagerRowsIn(memory, null), memory }
      : { rows: await new Promise<TableRows>((done) => table.readRows(null, done)) };
    checkRows({ ...this.#parts, cluster: this.#cluster }, start);
  }

  async #untilStarted(rule: StartRule): Promise<void> {
    const isOver = (): boolean => {
      const outcome = rule.outcome();
      if (outcome instanceof Error) this.#failure ??= outcome;
      const isUp = outcome === 'ready' && this.#drivers !== undefined;
      return isUp || (this.#failure ?? this.#leaving) !== undefined;
    };
    while (!(await until(isOver, QUIET_MS))) {
      const isServed = this.#server?.activeVersion !== undefined;
      this.#store.replicas.warn('system', isServed ? WAITING.forDeploy : WAITING.forServer);
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  #serve(ports: StorePorts, registered: TableState, assertCapacity: () => void): ClusterServer {
    const { definition, version } = this.#parts;
    const slot = registered.slots.indexOf(this.#name);
    const link = () => server.link;
    const remote = { definition, loop: ports.loop, slot, link };
    this.#application = new RemoteApplication(remote);
    this.#references = remoteReferences(this.#application, remote, {
      assertCapacity,
      cluster: this.#cluster,
    });
    const server: ClusterServer = new ClusterServer(
      { name: this.#name, version, registered },
      {
        ...ports,
        localMemory: this.#parts.localMemory,
        loadDrivers: (done) => {
          const { versionCell } = this.#store.replicas.system;
          ThreadDrivers.load(this.#parts, this.#check, versionCell).then((drivers) => {
            this.#drivers = drivers;
            done(drivers);
          }, done);
        },
        report: (event) => this.#report(event),
        toCaller: (connection, frame) => this.#callerPort.send(connection, frame),
      },
      {
        onSession: () => {
          this.#application.onSession();
          this.#callerPort.announce();
        },
        onMessage: (message) => this.#application.onMessage(message),
      },
    );
    this.#server = server;
    ports.server = server;
    return server;
  }

  #portStatus(): PortStatus | string {
    const { replicas, topology } = this.#store;
    const { link } = this.#server ?? {};
    if (link === undefined || this.#running === undefined) return 'it is starting';
    const { shortage } = replicas.capacity ?? {};
    const { addresses = [], address = '', restoredFrom = '' } = topology.peers ?? {};
    return {
      cluster: topology.description.cluster ?? '',
      clusterVersion: replicas.system.clusterVersion,
      reachesActors: link.isConnected && replicas.lifecycle.conflict === undefined,
      elections: link.active?.epoch ?? 0,
      shortages: shortage ? [shortage] : [],
      members: addresses,
      member: address,
      restoredFrom,
    };
  }

  #report(event: ServerReport): void {
    const { warn, lifecycle } = this.#store.replicas;
    const { version } = this.#parts;
    if (event.type === 'activated') {
      const before = this.#server?.beforeClaim as TableProgress;
      const logged = { event: 'system_activated', level: 'info', fields: { version } } as const;
      // An application gets only warnings. The first start of a cluster is no news to it.
      warn('system', activationText(before, version), before.version ? 'warn' : 'info', logged);
    } else if ('error' in event) {
      const isRepeated = this.#failure?.message === event.error.message;
      this.#failure = event.error;
      // A start rejects with the error instead.
      if (isRepeated || !lifecycle.hasServed) return;
      const until = event.type === 'unfit' ? ' until its restart' : '';
      const problem = `this server cannot take over${until}`;
      const message = `${problem}: ${describeForLog(event.error)}`;
      warn('system', `${problem}: ${messageOf(event.error)}`, 'error', { message });
    } else if (event.type === 'expired' && this.#leaving !== undefined) {
      // This is usual when all servers stop at once.
      const message = 'closes without a handover, because it could not commit for 3 s';
      warn('system', message, 'info', { event: 'system_deactivated' });
    } else if (event.type !== 'standby') {
      const level = event.type === 'handedOver' ? 'info' : 'warn';
      warn('system', DEACTIVATIONS[event.type], level, { event: 'system_deactivated' });
    }
  }

  async #leave(server: ClusterServer | undefined): Promise<void> {
    if (server === undefined) return;
    const { endpoint } = this.#application;
    const { drainMs = DEFAULT_DRAIN.ms } = this.#closeOptions;
    const closed = new ConclaveError('CLOSED', 'the system is closed');
    this.#references.closed = closed;
    const backupsEnded = this.#backups.close();
    await new Promise<void>((done) => server.leave(this.#closeOptions, done));
    await until(() => endpoint.openCount === 0, drainMs);
    await until(() => !server.isPeerLeaving, PEER_HANDOVER_MS);
    server.close(closed);
    endpoint.close();
    await backupsEnded;
  }

  #runningSystem(): RunningSystem {
    const store = this.#store;
    const actorSystem = () => (this.#drivers as ThreadDrivers).opened.system;
    const close = async (options?: CloseOptions): Promise<void> => {
      if (this.#leaving === undefined) this.#closeOptions = checkedClose(options);
      await store.close();
    };
    return {
      ...this.#references.all(),
      health: () => this.#health(),
      backup: (destination, options) => this.#backups.take(destination, options),
      admin: (options = {}) => store.admin(options),
      kill: (name, options) => this.#command({ type: 'kill', name }, options),
      restart: (name, options) => this.#command({ type: 'restart', name }, options),
      close,
      [Symbol.asyncDispose]: () => close(),
      servers: store.replicas.system.servers,
      get actorSystem() {
        return actorSystem();
      },
      get network() {
        return actorSystem().network;
      },
      remote: () => {
        throw usage("remote() needs the 'server' option; with join, use actors and families");
      },
    };
  }

  #command(command: Command, options: Abortable | undefined): Promise<void> {
    return abortableCall(command.type, options, () => {
      const { closed } = this.#references;
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      if (closed !== undefined) throw closed;
      const cancel = (this.#server as ClusterServer).link.command(command, resolve, reject);
      const ignoreSignal = onAbort(options?.signal, cancel);
      return promise.finally(ignoreSignal).finally(cancel);
    });
  }

  #health(): SystemHealth {
    const { definition, version } = this.#parts;
    const { role, link } = this.#server as ClusterServer;
    const report = role === 'active' ? this.#drivers?.target.health() : link.health;
    const { server = '', version: activeVersion = '' } = link.active ?? {};
    return {
      ...reportedHealth(definition, report, { isClosed: this.#leaving !== undefined }),
      cluster: {
        server: this.#name,
        version,
        canRunActors: role !== 'idle',
        active: report && { server, version: activeVersion },
      },
    };
  }

  /**
   * Rows from the middle of a conversion pass open only with the very version that was active, so a
   * backup waits for the end of the pass. Resolves with true if the caller should read again. While
   * the pass cannot continue, as without an active server, these rows are the best backup there is.
   */
  async #awaitConversion(rows: TableRows, limits: BackupLimits): Promise<boolean> {
    const converting = [...convertingFamiliesIn(rows)];
    if (converting.length === 0 || this.#server?.activeVersion === undefined) return false;
    const { families } = this.#references.all();
    try {
      await Promise.all(converting.map((name) => families[name]?.count(limits)));
      return true;
    } catch (cause) {
      limits.signal.throwIfAborted();
      if (!hasCode(cause, 'TIMEOUT')) return false;
      const problem = 'no backup was written, because a deploy is still converting the members';
      throw new ConclaveError('TIMEOUT', `${problem}; try again later`, { cause });
    }
  }

  /** `timeoutMs` limits the wait for each page. */
  #readRows({ timeoutMs, signal }: BackupLimits): Promise<TableRows> {
    const { promise, resolve, reject } = Promise.withResolvers<TableRows>();
    const message = 'no backup was written, because the cluster has no majority; try again later';
    let cancelTimer = (): void => {};
    const setTimer = (): void => {
      cancelTimer();
      cancelTimer = REAL_CLOCK.setTimer(timeoutMs, () =>
        reject(new ConclaveError('TIMEOUT', message)),
      );
    };
    setTimer();
    const cancel = (this.#ports as StorePorts).table.readRows(null, resolve, setTimer);
    return abortable('the backup', signal, () => promise).finally(() => {
      cancelTimer();
      cancel();
    });
  }
}

/** Says whether a takeover is a failover, a handover or a deploy. */
function activationText(before: TableProgress, version: string): string {
  const text = `this server now runs the actors of version ${version}`;
  if (before.version === null) return text;
  const { holder } = before;
  const cause = holder === null ? 'a handover' : `a failover from the server ${holder}`;
  const deploy =
    before.version === version ? '' : `. This deploy replaces version ${before.version}`;
  return `${text}, after ${cause}${deploy}`;
}

/** Resolves with false if the condition has not held in time. */
async function until(condition: () => boolean, timeoutMs: number): Promise<boolean> {
  for (let waitedMs = 0; !condition(); waitedMs += POLL_MS) {
    if (waitedMs >= timeoutMs) return false;
    await sleep(POLL_MS);
  }
  return true;
}
