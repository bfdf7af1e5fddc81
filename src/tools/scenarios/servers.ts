/**
 * Scenario `servers`: stores on several servers. Three of four seeds run a sharded store whose
 * topology two operators keep changing (`topology/`). The others, in this file, run one group on
 * three servers that lose power, pause and die as a whole. Messages in different gateway lanes
 * overtake each other, and a disk may come back empty or as an old copy, which the other servers
 * must refuse. Those seeds also bootstrap a cluster (`bootstrap.ts`). Seeds of both kinds load
 * the journal of one more thread (`journal/`).
 */

import type { Address, Micros } from '../../../actors/ports.js';
import { emptyHeartbeat } from '../../../actors/raft/wire.js';
import type { RaftSnapshot } from '../../../machines/raft/invariants.js';
import type { Prng } from '../../runtime/random/prng.js';
import { LANES, laneOf } from '../../runtime/router/lanes.js';
import {
  identityMismatch,
  nextIncarnation,
  type ServerIdentity,
} from '../../runtime/router/server-identity.js';
import type { DiskCopy } from '../sim/disk.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import type { Simulation } from '../sim/simulation.js';
import { type BootstrapRule, BootstrapServers, byMajority, withoutConsent } from './bootstrap.js';
import { injectedBugs } from './injected-bugs.js';
import { JOURNAL_BUGS } from './journal/bugs.js';
import { withBusyThread } from './journal/busy-thread.js';
import { JOURNAL_RARE_STATES } from './journal/thread-faults.js';
import { kvScenarioWith } from './kv/kv.js';
import { drawPlan } from './kv/plan.js';
import { withSleepingStore } from './raft/sleep.js';
import { TOPOLOGY_BUGS, type TopologyBug } from './topology/bugs.js';
import { TOPOLOGY_RARE_STATES, TopologyRun } from './topology/topology.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const SERVER_COUNT = 3;

interface InjectedBug {
  readonly what: string;
  readonly caughtBy: readonly string[];
  /** The kind of data loss that is needed to trigger the bug. */
  readonly needs?: Loss;
  /** A faulty bootstrap rule that replaces the correct one. */
  readonly bootstrapRule?: BootstrapRule;
}

/** The state of a disk after data loss: empty, or an older copy. */
type Loss = 'empty' | 'old';

const SERVERS_BUGS: Readonly<Record<string, InjectedBug>> = {
  'D13-empty-disk-serves': {
    what: 'a server that restarts with an empty disk rejoins as a normal member',
    caughtBy: ['S44', 'S7', 'S13'],
    needs: 'empty',
  },
  'D13-old-disk-serves': {
    what: 'a server that restarts with an older copy of its disk rejoins as a member',
    caughtBy: ['S44', 'S7', 'S13'],
    needs: 'old',
  },
  'majority-founds': {
    what: 'a majority of the listed servers bootstraps a cluster without the rest',
    caughtBy: ['S52'],
    bootstrapRule: byMajority,
  },
  'founds-without-consent': {
    what: 'a server starts the cluster before all servers have recorded their consent',
    caughtBy: ['S52'],
    bootstrapRule: withoutConsent,
  },
};

export const serversScenario: Scenario = {
  name: 'servers',
  description:
    'Stores on several servers that fail, lose disks, and get conflicting admin commands.',
  defaultNodes: 5,
  hasSmallLimits: true,
  ...injectedBugs({ ...SERVERS_BUGS, ...TOPOLOGY_BUGS, ...JOURNAL_BUGS }),
  namesMax: 160,
  rareStates: [
    ...TOPOLOGY_RARE_STATES,
    ...JOURNAL_RARE_STATES,
    'servers: a gateway died',
    'servers: a disk came back empty',
    'servers: a disk came back old',
    'servers: a cluster was bootstrapped',
    'servers: a keepalive overtook an append',
  ],
  start: (world) => {
    const bug = (Object.keys(TOPOLOGY_BUGS) as TopologyBug[]).find((name) => world.hasBug(name));
    if (bug !== undefined) return new TopologyRun(world, bug).run();
    if (Object.keys(SERVERS_BUGS).some((name) => world.hasBug(name))) {
      return new ServersRun(world).run();
    }
    const isOneGroup = world.sim.stream('servers.kind').bernoulli(1, 4);
    const run = isOneGroup ? new ServersRun(world).run() : new TopologyRun(world, undefined).run();
    const [, hooks] = Object.entries(JOURNAL_BUGS).find(([name]) => world.hasBug(name)) ?? [];
    return world.isCalm ? run : withBusyThread(run, world.sim, hooks);
  },
};

class ServersRun {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #inner: ScenarioRun;
  /** The replicas of each server. */
  readonly #servers: readonly (readonly Address[])[];
  readonly #serverOf = new Map<Address, number>();
  /** Each server's identity as its peers know it, and as its disk records it. */
  readonly #known: ServerIdentity[] = [];
  readonly #onDisk: (ServerIdentity | undefined)[] = [];
  /** Replicas whose disk has lost data. */
  readonly #withDataLoss = new Set<Address>();
  /** The vote that each of those replicas had on disk when it restarted. */
  readonly #firstVotes = new Map<Address, string>();
  readonly #bootstrap: BootstrapServers;
  readonly #skipsIdentityCheck: boolean;
  #isOver = false;

  constructor(world: World) {
    const { sim } = world;
    const bug = Object.keys(SERVERS_BUGS).find((name) => world.hasBug(name));
    this.#sim = sim;
    this.#random = sim.stream('servers');
    const { needs, bootstrapRule } = SERVERS_BUGS[bug ?? ''] ?? {};
    this.#skipsIdentityCheck = needs !== undefined;
    this.#bootstrap = new BootstrapServers(sim, world.durationMicros, bootstrapRule);
    const kv = kvScenarioWith((it) => withSleepingStore(drawPlan(it, undefined), it));
    this.#inner = kv.start({ ...world, hasBug: () => false });
    const { actors, network } = this.#inner.faults;
    for (const [at, name] of network.entries()) this.#serverOf.set(name, at % SERVER_COUNT);
    this.#servers = Array.from({ length: SERVER_COUNT }, (_, server) =>
      actors.filter((name) => this.#serverOf.get(name) === server),
    ).filter(({ length }) => length > 0);
    for (const server of this.#servers.keys()) {
      this.#known[server] = nextIncarnation({ id: `disk ${server}`, life: 0 }, 'first');
      this.#onDisk[server] = this.#known[server];
    }
    sim.splitLinks((from, to, kind, payload) => {
      const isLocal = this.#serverOf.get(from) === this.#serverOf.get(to);
      return isLocal ? 0 : 1 + LANES.indexOf(laneOf(kind, payload.length));
    });
    sim.invariant('S44', () => this.#forgottenVote());
    this.#planGatewayDeaths();
    this.#planLoss(world.durationMicros, needs);
    this.#planKeepalives();
  }

  run(): ScenarioRun {
    const inner = this.#inner;
    return {
      ...inner,
      faults: {
        ...inner.faults,
        servers: this.#servers,
        restart: (name) => this.#restart(name),
        doomed: () => (this.#skipsIdentityCheck ? [] : [...this.#withDataLoss]),
      },
      isDone: () => inner.isDone() && this.#bootstrap.isDone,
      describe: () =>
        this.#bootstrap.isDone ? (inner.describe?.() ?? '') : 'the bootstrap has not finished',
      heal: (lost) => {
        this.#bootstrap.heal();
        this.#isOver = true;
        inner.heal?.(lost);
      },
    };
  }

  /** Plans the keepalives that a gateway sends ahead of a queued append. Some arrive late. */
  #planKeepalives(): void {
    if (this.#random.bernoulli(1, 2)) return;
    let last: Uint8Array | undefined;
    this.#sim.watchFlights((flight) => {
      const { kind, from, to, payload } = flight.envelope;
      if (kind !== 'raftAppend' || payload === last || !this.#random.bernoulli(1, 8)) return;
      if (this.#serverOf.get(from) === this.#serverOf.get(to)) return;
      last = emptyHeartbeat(payload);
      this.#sim.sometimes('servers: a keepalive overtook an append');
      const keepalive = { ...flight, envelope: { ...flight.envelope, payload: last } };
      this.#sim.repeat(keepalive, this.#random.pick([0, 0, 0, 20 * MILLI]));
    });
  }

  /**
   * Plans gateway crashes: the replicas keep running but cannot reach other servers for a while.
   */
  #planGatewayDeaths(): void {
    if (this.#random.bernoulli(1, 2)) return;
    const again = (): void => {
      this.#sim.after(1 + this.#random.exponential(10 * SECOND), () => {
        if (this.#isOver) return;
        const server = this.#random.below(SERVER_COUNT);
        const micros = this.#random.uniform(50 * MILLI, 5 * SECOND);
        if (!this.#sim.allowsFault('gateway', '', `the gateway of server ${server} fails`)) {
          again();
          return;
        }
        this.#sim.sometimes('servers: a gateway died');
        this.#eachWay(server, (from, to) => this.#sim.network.cut(from, to));
        this.#sim.after(micros, () => {
          // All links were restored when the faults ended, so a later cut would be permanent.
          if (this.#isOver) return;
          this.#eachWay(server, (from, to) => this.#sim.network.mend(from, to));
        });
        again();
      });
    };
    again();
  }

  #eachWay(server: number, change: (from: Address, to: Address) => void): void {
    for (const [name, its] of this.#serverOf) {
      if (its !== server) continue;
      for (const [other, theirs] of this.#serverOf) {
        if (theirs === server) continue;
        change(name, other);
        change(other, name);
      }
    }
  }

  /** Plans the loss of one server's disks, if the other servers form a quorum without it. */
  #planLoss(durationMicros: Micros, needed: Loss | undefined): void {
    const loss = needed ?? this.#random.pick(['empty', 'old', undefined, undefined] as const);
    const total = this.#servers.flat().length;
    const spared = this.#servers.filter(({ length }) => total - length > total / 2);
    if (loss === undefined || spared.length === 0) return;
    const victims = this.#random.pick(spared);
    const copies = new Map<Address, DiskCopy>();
    const server = this.#serverOf.get(victims[0] as Address) as number;
    const third = Math.max(1, Math.ceil(durationMicros / 3));
    const copyAt = this.#random.uniform(1, third);
    let identity: ServerIdentity | undefined;
    this.#sim.after(copyAt, () => {
      if (this.#isOver || loss === 'empty') return;
      identity = this.#onDisk[server];
      for (const name of victims) copies.set(name, this.#sim.disk(name).backUp());
    });
    this.#sim.after(copyAt + this.#random.uniform(1, third), () => {
      if (this.#isOver) return;
      const text = `the disk of server ${server} comes back ${loss}`;
      if (!this.#sim.allowsFault('lost-disk', '', text)) return;
      this.#sim.sometimes(`servers: a disk came back ${loss}`);
      for (const name of victims) this.#replaceDisk(name, copies.get(name));
      // The server has restarted once since the copy was taken.
      this.#known[server] = nextIncarnation(this.#known[server] as ServerIdentity, 'second');
      this.#onDisk[server] = identity;
      const pause = this.#random.uniform(0, SECOND);
      this.#sim.after(pause, () => {
        if (!this.#isOver) for (const name of victims) this.#restart(name);
      });
    });
  }

  #replaceDisk(name: Address, copy: DiskCopy | undefined): void {
    const actor = this.#sim.actor(name);
    actor.kill('power');
    if (copy === undefined) actor.disk.wipe();
    else actor.disk.putBack(copy);
    this.#withDataLoss.add(name);
  }

  /** A server whose identity its peers do not recognize is refused and starts no replicas. */
  #restart(name: Address): void {
    const actor = this.#sim.actor(name);
    const server = this.#serverOf.get(name) as number;
    const onDisk = this.#onDisk[server];
    const claimed = onDisk && nextIncarnation(onDisk, `at ${this.#sim.now}`);
    const why = identityMismatch(this.#known[server], claimed);
    if (why !== undefined && !this.#skipsIdentityCheck) return;
    if (!actor.isAlive) actor.start();
  }

  /** Reports a new vote by a replica that lost data. A vote restored from disk does not count. */
  #forgottenVote(): string | undefined {
    for (const name of this.#withDataLoss) {
      const context = this.#sim.state<RaftSnapshot>(name)?.context;
      if (context === undefined) continue;
      const { currentTerm, votedFor } = context;
      const vote = `${votedFor} in term ${currentTerm}`;
      const first = this.#firstVotes.get(name);
      if (first === undefined) this.#firstVotes.set(name, vote);
      else if (votedFor !== null && vote !== first) {
        return `${name} votes for ${vote} although it has lost its earlier votes`;
      }
    }
    return undefined;
  }
}
