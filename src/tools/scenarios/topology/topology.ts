/**
 * A sharded store on four servers, with the real controller, reconcilers and admin requests. Two
 * operators change its topology during the faults. Servers are cut off and stall, one may lose its
 * disk or a log, and removed servers come back empty. Some seeds also stop all servers for an
 * upgrade; see `old-logs.ts`. Some have a fifth server, and groups that grow and shrink with the
 * servers, as those of a system do.
 */

import { DEFAULT_MOVER } from '../../../../actors/mover/mover.js';
import type { Address, Envelope } from '../../../../actors/ports.js';
import { DEFAULT_OPTIONS } from '../../../../machines/raft/state.js';
import {
  allGroups,
  isChanging,
  isNeeded,
  newGroup,
  nodesOn,
  type StoreLayout,
  serverIn,
} from '../../../../machines/topology/layout.js';
import { serversForGroup } from '../../../../machines/topology/placement.js';
import type { TopologyRequest } from '../../../../machines/topology/requests.js';
import { PendingRequest } from '../../../store/topology/pending-request.js';
import type { ScenarioRun, World } from '../../sim/scenario.js';
import { HEALTHY_DISK } from '../../sim/simulated-disk.js';
import type { Flight } from '../../sim/wire.js';
import { crashThread } from '../journal/thread-faults.js';
import { EPOCH_MICROS } from '../kv/options.js';
import { Backups } from './backups.js';
import { needs, type TopologyBug } from './bugs.js';
import { hasLostMajority, unfinished } from './checks.js';
import { type Cluster, controllerOf } from './cluster.js';
import { OldLogs } from './old-logs.js';
import { Operator } from './operator.js';
import { RetiredGroupScript } from './retired-group.js';
import { SimServer } from './server.js';
import { Shortages } from './shortages.js';
import { Workload } from './workload.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const SERVERS = ['a', 'b', 'c', 'd'];
/** The time for all pending changes to finish once the faults have stopped. */
const LIVENESS_MICROS = 180 * SECOND;
const CHECK_MICROS = 250 * MILLI;

/** How many of a process's first requests get a late reply in the next process. */
const LOGGED_MAX = 100;

interface LoggedRequest extends Pick<Envelope, 'to' | 'kind' | 'correlation'> {
  reply?: Flight;
}

/** The requests of one name in its current process, and in the process before. */
interface RequestLog {
  readonly requests: LoggedRequest[];
  readonly earlier: readonly LoggedRequest[];
}

export const TOPOLOGY_RARE_STATES: readonly string[] = [
  ...['join', 'leave', 'addReplica', 'removeReplica', 'drain', 'undrain', 'remove', 'replace'].map(
    (type) => `topology: ${type} finished`,
  ),
  ...['join', 'leave', 'drain'].map((type) => `topology: ${type} cancelled`),
  'topology: a group was retired',
  'topology: a group has a replica on each of five servers',
  'topology: a group has shrunk for a drain',
  'topology: a removed server exited',
  'topology: a disk failed',
  'topology: a log went missing',
  'topology: a write was refused for lack of space',
  "topology: a server refused a write for another server's disk",
  'topology: a backup was restored',
  'topology: a lock was restored',
  'topology: a process restarted',
  'topology: a retired group ran next to its successor',
  'topology: an old log was replayed',
];

export class TopologyRun {
  readonly #cluster: Cluster<SimServer>;
  readonly #workload: Workload;
  readonly #operators: readonly Operator[];
  readonly #backups: Backups | undefined;
  readonly #shortages: Shortages | undefined;
  /** The unmet goal of `#shortages`, which are checked last. */
  #spaceProblem: string | undefined;
  #isHealed = false;
  /** What has not finished yet. Updated periodically once the faults have stopped. */
  #problem: string | undefined = 'the faults have not stopped';

  constructor(world: World, bug: TopologyBug | undefined) {
    const cluster = clusterOf(world, bug);
    this.#cluster = cluster;
    const names = cluster.isPerServer ? [...SERVERS, 'e'] : SERVERS;
    for (const name of names) cluster.servers.set(name, new SimServer(name, cluster));
    const founders = this.#servers.slice(0, cluster.random.uniform(3, 4));
    const layout = firstLayout(cluster, founders);
    for (const server of founders) server.layout = layout;
    for (const server of founders) server.boot();
    this.#workload = new Workload(cluster);
    const history: TopologyRequest[] = [];
    this.#operators = ['one', 'two'].map((name) => new Operator(name, cluster, history));
    for (const server of this.#servers) this.#every(2 * SECOND, () => this.#rejoin(server));
    const hasBackups =
      bug === undefined ? world.sim.stream('plan.backups').bernoulli(1, 2) : needs(bug, 'backups');
    if (hasBackups) this.#backups = new Backups(cluster, this.#workload);
    const { oldLogs } = cluster;
    if (oldLogs !== undefined) {
      world.sim.after(cluster.random.uniform(1, Math.max(1, world.durationMicros)), () =>
        this.#upgrade(oldLogs),
      );
    }
    this.#planFaults(world);
    if (cluster.sharesThreads && !world.isCalm) this.#planThreadCrashes();
    if (cluster.hasShortages) this.#shortages = new Shortages(cluster);
  }

  run(): ScenarioRun {
    const { actors, network } = this.#cluster;
    return {
      faults: {
        actors,
        network,
        servers: this.#servers.map((server) => server.actors),
        restart: (name) => {
          const server = this.#cluster.servers.get(name.slice(name.indexOf('@') + 1));
          if (name === server?.main.name) server.boot();
          else server?.restartReplica(name);
        },
      },
      heal: () => {
        this.#isHealed = true;
        this.#backups?.heal();
        this.#shortages?.heal();
        for (const { thread } of this.#servers) thread?.setJournalFaults(HEALTHY_DISK);
        for (const operator of this.#operators) operator.stop();
        this.#check();
      },
      livenessMicros: LIVENESS_MICROS,
      isDone: () => this.#problem === undefined,
      describe: () => `${this.#spaceProblem === undefined ? 'L13' : 'L17'}: ${this.#problem}`,
      counters: () => ({
        'topology.appends': this.#workload.acknowledgedCount,
        'topology.replicas': this.#cluster.replicas.size,
        'topology.layouts': controllerOf(this.#cluster)?.layout?.number ?? 0,
      }),
    };
  }

  get #servers(): readonly SimServer[] {
    return [...this.#cluster.servers.values()];
  }

  #every(meanMicros: number, run: () => void): void {
    const { sim, random } = this.#cluster;
    sim.after(1 + random.exponential(meanMicros), () => {
      run();
      this.#every(meanMicros, run);
    });
  }

  #check(): void {
    const { sim } = this.#cluster;
    const request = this.#operators.find((it) => it.unanswered)?.unanswered;
    const pending = unfinished(this.#cluster) ?? (request && `${request.type} has had no answer`);
    if (pending === undefined) this.#workload.verify();
    const { unverified } = this.#workload;
    this.#problem =
      pending ?? (unverified === undefined ? undefined : `shard ${unverified} is not served`);
    if (this.#backups?.isDone === false) this.#problem ??= 'no backup has succeeded';
    this.#spaceProblem = this.#problem === undefined ? this.#shortages?.poll() : undefined;
    this.#problem ??= this.#spaceProblem;
    if (this.#problem !== undefined && hasLostMajority(this.#cluster)) {
      sim.sometimes('topology: a lost disk left a group without a majority');
      this.#problem = undefined;
    }
    sim.after(CHECK_MICROS, () => this.#check());
  }

  /** A server with an empty directory asks a member to admit it, as `serve --join` does. */
  #rejoin(server: SimServer): void {
    const member = this.#cluster.random.pick(this.#servers);
    const { process } = member;
    if (server.layout !== undefined || process === undefined || !server.canReach(member)) return;
    const { identity, name } = server;
    const { reconciler, loop } = process;
    loop.turn(() => {
      const disk = serverIn(reconciler.current, name)?.disk;
      if (disk != null && disk !== identity.disk) {
        // The operator follows the advice in the refusal.
        const listener = { finished: () => {}, failed: () => {} };
        new PendingRequest(reconciler, { type: 'replace', server: name, by: name }, listener);
        return;
      }
      reconciler.submit({ type: 'admitServer', server: identity }, (result) => {
        if (result?.ok !== true || server.layout !== undefined) return;
        if (server.identity.disk !== identity.disk) return;
        server.layout = result.layout;
        server.boot();
      });
    });
  }

  /** Stops all servers. They start again in any order, and open their old logs. */
  #upgrade(oldLogs: OldLogs): void {
    const { sim, random, replicas } = this.#cluster;
    if (this.#isHealed || !sim.allowsOperation('upgrade', 'operator', 'upgrades all servers'))
      return;
    for (const { name, generation, states } of replicas.values()) {
      const [running] = states;
      if (running !== undefined && sim.actor(name).isAlive) oldLogs.record(generation, running);
    }
    for (const server of this.#servers) server.killProcess();
    oldLogs.isWriting = false;
    for (const server of this.#servers) sim.after(random.uniform(1, SECOND), () => server.boot());
  }

  #planFaults({ isCalm = false, durationMicros }: World): void {
    const { sim, random, bug } = this.#cluster;
    if (isCalm) return;
    const during = (
      state: string,
      meanMicros: number,
      fault: (server: SimServer) => () => void,
    ): void => {
      if (random.bernoulli(1, 2)) return;
      this.#every(meanMicros, () => {
        if (this.#isHealed) return;
        const micros = random.uniform(100 * MILLI, 15 * SECOND);
        const server = random.pick(this.#servers);
        if (sim.allowsFault(state, server.name, `is ${state}`)) sim.after(micros, fault(server));
      });
    };
    during('isolated', 8 * SECOND, ({ names }) => {
      const others = this.#cluster.network.filter((name) => !names.includes(name));
      for (const own of names) for (const other of others) sim.network.cut(own, other);
      for (const own of names) for (const other of others) sim.network.cut(other, own);
      return () => sim.network.heal();
    });
    during('paused', 4 * SECOND, ({ main }) => {
      main.pause();
      return () => main.resume();
    });
    if (random.bernoulli(1, 3))
      sim.after(random.uniform(0, durationMicros), () => this.#failDisk());
    if (random.bernoulli(1, 3) || needs(bug, 'retired group')) {
      const script = new RetiredGroupScript(this.#cluster);
      this.#every(20 * MILLI, () => this.#isHealed || script.advance());
    }
    if (random.bernoulli(1, 2) || needs(bug, 'restarts')) this.#planRestarts();
    if (random.bernoulli(1, 2)) return;
    // Requests to change a group's members arrive once more, much later.
    const repeated = new WeakSet<object>();
    sim.watchFlights((flight) => {
      const { kind, payload } = flight.envelope;
      if (kind !== 'raftAdmin' || repeated.has(payload) || !random.bernoulli(1, 8)) return;
      repeated.add(payload);
      if (!this.#isHealed) sim.repeat(flight, random.uniform(0, 8 * SECOND));
    });
  }

  /**
   * Restarts whole processes. The replies to a dead process arrive again at the worst time: just
   * after the new process has sent as many requests as the old one had.
   */
  #planRestarts(): void {
    const { sim, random } = this.#cluster;
    const logs = new Map<Address, RequestLog>();
    this.#every(2 * SECOND, () => {
      const server = random.pick(this.#servers);
      if (this.#isHealed || server.process === undefined) return;
      if (!sim.allowsFault('restart', server.name, 'is restarted')) return;
      sim.sometimes('topology: a process restarted');
      for (const name of server.names) {
        logs.set(name, { requests: [], earlier: logs.get(name)?.requests ?? [] });
      }
      server.killProcess();
      server.boot();
    });
    sim.watchSends(({ from, to, rpc, kind, correlation }) => {
      const log = logs.get(from);
      if (rpc !== 'request' || log === undefined || log.requests.length >= LOGGED_MAX) return;
      const old = log.earlier[log.requests.length];
      log.requests.push({ to, kind, correlation });
      if (old?.reply !== undefined && old.to === to && old.kind === kind) sim.repeat(old.reply, 0);
    });
    sim.watchFlights((flight) => {
      const { to, rpc, correlation } = flight.envelope;
      if (rpc !== 'reply') return;
      const request = logs.get(to)?.requests.findLast((it) => it.correlation === correlation);
      if (request !== undefined) request.reply ??= flight;
    });
  }

  #planThreadCrashes(): void {
    const { sim, random } = this.#cluster;
    for (const server of this.#servers) {
      this.#every(20 * SECOND, () => {
        if (server.thread && !this.#isHealed) crashThread(sim, server.thread, random);
      });
      // The supervisor restarts the replicas that have died with their thread.
      this.#every(SECOND, () => {
        for (const name of server.actors) server.restartReplica(name);
      });
    }
  }

  /** Destroys all data, or one log, of a server that every group can currently do without. */
  #failDisk(): void {
    const { sim, random } = this.#cluster;
    const layout = controllerOf(this.#cluster)?.layout;
    const server = random.pick(this.#servers);
    if (this.#isHealed || layout === undefined || server.layout === undefined) return;
    if (allGroups(layout).some(isChanging) || isNeeded(layout, server.name)) {
      sim.after(CHECK_MICROS, () => this.#failDisk());
      return;
    }
    const nodes = nodesOn(layout, server.name);
    const logs = sim.stream('plan.missing-log');
    if (this.#cluster.bug === undefined && nodes.length > 0 && logs.bernoulli(1, 2)) {
      const node = logs.pick(nodes);
      if (sim.allowsFault('lost-disk', node, 'loses its log')) server.loseLog(node);
      return;
    }
    if (!sim.allowsFault('lost-disk', server.name, 'loses its disk')) return;
    sim.sometimes('topology: a disk failed');
    server.replaceDisk();
  }
}

function clusterOf({ sim, isCalm }: World, bug: TopologyBug | undefined): Cluster<SimServer> {
  const random = sim.stream('topology');
  const electionMinMicros = random.pick([300, 600] as const) * MILLI;
  const isOld = sim.stream('plan.upgrade').bernoulli(1, 4) || needs(bug, 'upgrade');
  const isShort =
    bug === undefined ? sim.stream('plan.shortages').bernoulli(1, 3) : needs(bug, 'shortages');
  return {
    sim,
    random,
    bug,
    oldLogs: isOld ? new OldLogs(sim, bug) : undefined,
    sharesThreads: bug === undefined && sim.stream('plan.threads').bernoulli(1, 2),
    isPerServer: bug === undefined && sim.stream('plan.five-servers').bernoulli(1, 4),
    hasShortages: isShort && !isCalm,
    settledAppends: new Map(),
    shards: random.pick([3, 6] as const),
    options: {
      ...DEFAULT_OPTIONS,
      electionMinMicros,
      electionMaxMicros: 2 * electionMinMicros,
      heartbeatMicros: electionMinMicros / 3,
    },
    rsm: {
      epochMicros: EPOCH_MICROS,
      maxRaftState: random.pick([-1, 5000, 50_000] as const),
      sessionTtlMicros: random.pick([5, 3600] as const) * SECOND,
    },
    mover: { ...DEFAULT_MOVER, pollMicros: random.pick([100, 300] as const) * MILLI },
    servers: new Map(),
    replicas: new Map(),
    actors: [],
    network: [],
  };
}

/** The layout that the first servers agree on when they bootstrap a cluster. */
function firstLayout(
  { shards, random }: Cluster<SimServer>,
  founders: readonly SimServer[],
): StoreLayout {
  const names = founders.map(({ name }) => name);
  const groupOf = (gid: number) => newGroup(gid, serversForGroup(names, { gid, replicas: 3 }));
  const groups = random.bernoulli(1, 2) ? [groupOf(1)] : [groupOf(1), groupOf(2)];
  return {
    version: 1,
    content: 'kv',
    shards,
    controllers: groupOf(0).nodes,
    first: { groups: groups.length, replicas: 3 },
    groups,
    servers: founders.map(({ identity }) => identity),
  };
}
