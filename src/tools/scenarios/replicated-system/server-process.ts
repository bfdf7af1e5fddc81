/** One process of a server: the production `ClusterServer`, and an application that calls it. */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { ClusterServer, type ServerPorts } from '../../../services/system/cluster/server.js';
import { StartRule } from '../../../services/system/cluster/start-rule.js';
import type { TableClient } from '../../../services/system/cluster/table/client.js';
import type { TableState } from '../../../services/system/cluster/table/protocol.js';
import { BankApplication } from './bank-application.js';
import { SimDrivers } from './drivers.js';
import type { LaggingReplica } from './lagging-replica.js';
import type { TableHost, TableParts } from './table-host.js';
import { FreezingThread } from './threads.js';

const LOAD_MS_MAX = 300;
const POLL_MS = 50;
/** Shorter than many freezes, so that callers expire. */
const CALLER_TTL_MS = 4_000;

/** A remote caller, as its server sees it. */
interface ConnectedCaller {
  arrive(from: ServerProcess, frame: readonly Uint8Array[]): void;
}

/** The environment of all processes. */
export interface Cluster extends TableParts {
  readonly random: Prng;
  readonly table: TableHost;
  readonly processes: Map<string, ServerProcess>;
  /** By the numbers of their current connections. */
  readonly connections: Map<number, ConnectedCaller>;
  readonly servers: readonly string[];
  /** Called when the start of a process rejects, or its version does not fit. */
  rollBack(process: ServerProcess): void;
}

export class ServerProcess {
  readonly name: string;
  readonly version: string;
  readonly main: FreezingThread;
  hasStarted = false;
  /** Both are undefined until the server has registered. */
  server: ClusterServer | undefined;
  application: BankApplication | undefined;
  drivers: SimDrivers | undefined;
  /** Undefined on a server without a replica of the table. */
  readonly replica: LaggingReplica | undefined;
  /** This server's opinions, which may be wrong. */
  leader: string | undefined;
  readonly disconnectedUntil = new Map<string, Micros>();
  readonly #cluster: Cluster;
  readonly #table: TableClient;
  #isLeaving = false;

  constructor(cluster: Cluster, name: string, version: string) {
    this.name = name;
    const clock = cluster.processes.get(name)?.main.clock ?? { errorMs: 0 };
    this.main = new FreezingThread(cluster.sim, cluster.random, clock);
    this.leader = cluster.servers[0];
    this.#cluster = cluster;
    this.version = version;
    this.replica = cluster.table.replicaOn(this.main);
    this.#table = cluster.table.clientOf(name, this.main);
    const earlier = [...cluster.processes.values()].filter((it) => it.hasStarted);
    this.#table.control({ type: 'register', server: name, servers: cluster.servers }, (it) =>
      this.#serve(it, earlier),
    );
  }

  get isServing(): boolean {
    return this.server !== undefined && !this.#isLeaving && !this.main.isOver;
  }

  /** Describes a request, a start or a shutdown that has not ended. */
  unanswered(): string | undefined {
    const isReady = this.isServing && ['standby', 'active'].includes(this.server?.role ?? '');
    return isReady && this.hasStarted
      ? this.application?.unanswered()
      : `the restart of ${this.name}`;
  }

  kill(): void {
    this.main.die();
    this.drivers?.thread.die();
  }

  leave(done: () => void): void {
    this.#isLeaving = true;
    this.server?.leave({}, () => {
      this.server?.close(new ConclaveError('CLOSED', 'the system is closed'));
      this.kill();
      done();
    });
  }

  backup(): void {
    this.#table.readRows(null, this.#cluster.checker.onBackup());
  }

  #serve(registered: TableState, earlier: readonly ServerProcess[]): void {
    const { name, main: loop } = this;
    const slot = registered.slots.indexOf(name);
    const link = () => (this.server as ClusterServer).link;
    this.application = new BankApplication({ ...this.#cluster, name, loop, slot, link });
    const identity = { name, version: this.version, registered };
    const ports = this.#ports();
    this.server = new ClusterServer(identity, ports, this.application);
    awaitStart(this.#cluster, this, earlier, new StartRule(this.server, ports));
  }

  #ports(): ServerPorts {
    const { sim, network, processes } = this.#cluster;
    const isConnected = (server: string): boolean => {
      const isUp = processes.get(server)?.main.isOver === false;
      return isUp && sim.now >= (this.disconnectedUntil.get(server) ?? 0);
    };
    return {
      loop: this.main,
      table: this.#table,
      localMemory: () => this.replica?.memory,
      sharedNumbers: (length) => new Float64Array(length),
      transmit: (server, message) => {
        const peer = processes.get(server);
        if (peer === undefined || !isConnected(server)) return;
        network.send(this.name, server, message, (bytes) => {
          peer.main.turn(() => {
            peer.server?.receive(this.name, bytes);
            bytes.fill(0);
          });
        });
      },
      toCaller: (connection, frame) =>
        this.#cluster.connections.get(connection)?.arrive(this, frame),
      callerTtlMs: CALLER_TTL_MS,
      servers: () => this.#cluster.servers.map((name) => ({ name })),
      isConnected,
      leader: () => this.leader,
      requestLeadership: () => {},
      loadDrivers: (done) => {
        this.main.after(this.main.random() % LOAD_MS_MAX, () => done(this.#newDrivers()));
      },
      report: ({ type }) => {
        sim.narrate(this.name, type);
        sim.sometimes(`system: a server reports '${type}'`);
        if (type === 'unfit') this.#cluster.rollBack(this);
        if (type === 'handedOver' && this.drivers?.hasPromises) {
          sim.violate('system.handover', `the handover of ${this.name} cuts off a promise`);
        }
        const active = [...processes.values()].filter(
          (it) => it.isServing && it.server?.role === 'active',
        );
        if (active.length > 1) sim.sometimes('system: two servers are active');
      },
    };
  }

  #newDrivers(): SimDrivers {
    const { sim, random } = this.#cluster;
    this.drivers = new SimDrivers({
      ...this.#cluster,
      server: this.name,
      version: this.version,
      main: this.main,
      thread: new FreezingThread(sim, random, this.main.clock),
    });
    return this.drivers;
  }
}

/** Waits as `startSystem` does. `earlier` has the processes whose starts had resolved before. */
function awaitStart(
  { sim, bug, servers, checker, rollBack }: Cluster,
  process: ServerProcess,
  earlier: readonly ServerProcess[],
  rule: StartRule,
): void {
  const { name, main, version } = process;
  const recordedAtStart = Math.max(0, checker.recordedVersions.length - 1);
  const check = (): void => {
    // A server that seems to be down does not count.
    const isMisled = process.disconnectedUntil.size > 0;
    const others = earlier.filter((it) => it.isServing && it.version === version);
    if (isMisled || 2 * (others.length + 1) <= servers.length) return;
    if (checker.recordedVersions.includes(version, recordedAtStart)) return;
    const problem = `the start of ${name} resolves before its majority's version was active`;
    sim.violate('system.deploy', problem);
  };
  const timer = main.every(POLL_MS, () => {
    const outcome = bug?.startOutcome?.(process.server?.activeVersion) ?? rule.outcome();
    if (outcome === 'waiting') return;
    main.cancel(timer);
    if (outcome === 'ready') {
      process.hasStarted = true;
      check();
    } else {
      sim.sometimes('system: a start rejects');
      rollBack(process);
    }
  });
}
