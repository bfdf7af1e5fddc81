/**
 * The scenario `shards`: a controller and three or four groups, of three replicas or of one, under
 * all faults, while groups join, leave and change their members, shards are moved by hand and by
 * load, and clients use the store. A model executes each shard's operations in the order in which
 * its owners did; after the faults every shard must be where the newest configuration says, and
 * nowhere else.
 */

import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import type { ControllerMachine } from '../../../../actors/shards/controller-machine.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import {
  emptyConfiguration,
  type GroupId,
  type GroupSpec,
  NO_GROUP,
  type Shard,
} from '../../../../machines/shards/configuration.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { PicturedRun } from '../../sim/pictures.js';
import type { Scenario, World } from '../../sim/scenario.js';
import type { SimActor } from '../../sim/sim-actor.js';
import { injectedBugs } from '../injected-bugs.js';
import { CLIENT_PAUSES, type ClientPlan, KvSimClient } from '../kv/clients.js';
import { checkHistories } from '../kv/kv.js';
import { findLag, unanswered } from '../kv/liveness.js';
import { replicaData } from '../kv/replica-data.js';
import { randomClockFaults, WallClocks } from '../kv/wall-clocks.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { isFaultFreeSeed, NO_FAULTS, withoutFaults } from '../raft/fault-free.js';
import { stateIn } from '../raft/service.js';
import { withSilenceDetector } from '../raft/silence.js';
import { WakeSource, withSleepingStore } from '../raft/sleep.js';
import { DurableShardWorkload } from '../restore/durable-shard.js';
import type { MakeClient } from '../sim-client.js';
import { partsOf, SHARDS_BUGS } from './bugs.js';
import { ShardsChecker, SilentChecker } from './checker.js';
import { SimShardedClient, shardOf } from './client.js';
import { ExampleStore } from './example.js';
import { ManualShardClient, OPERATOR, VISITOR } from './manual-client.js';
import { MembersOperator, type Replicas, replicasOf, votersOf } from './members.js';
import { MoveReplayer } from './move-replayer.js';
import { controllerClient, ShardOperator } from './operator.js';
import { Overview } from './overview.js';
import { drawPlan, type ShardsPlan } from './plan.js';
import {
  type Cluster,
  replicaPorts,
  restoreCheckerOf,
  type ShardParts,
  type ShardsRsm,
} from './replica.js';
import { RequestLog } from './request-log.js';

const MILLI = 1000;
const SECOND = 1_000_000;
/** The store must recover within this many election timeouts after the faults stop. */
const RECOVERY_TIMEOUTS = 60;
const LEAVER_PAUSE_MICROS = 2 * SECOND;

export const shardsScenario: Scenario = {
  ...shardsScenarioWith((world) => {
    const hasBug = Object.keys(SHARDS_BUGS).some((it) => world.hasBug(it));
    if (hasBug) return drawPlan(world);
    const plan = withSilenceDetector(drawPlan(world), world);
    return withSleepingStore(isFaultFreeSeed(world) ? withoutFaults(plan) : plan, world);
  }),
  hasSmallLimits: true,
};

/** Creates the scenario with a custom plan. */
export function shardsScenarioWith(plan: (world: World) => ShardsPlan): Scenario {
  return {
    name: 'shards',
    description: 'The sharded store under all faults: shards move between groups while they serve.',
    defaultNodes: 3,
    drawNodes: (random) => random.uniform(3, 4),
    ...injectedBugs(SHARDS_BUGS),
    rareStates: [
      ...['pulling', 'installing', 'claiming'].flatMap((value) => [
        `shards: destination crashed, ${value}`,
        `shards: driver crashed, ${value}`,
      ]),
      ...['offered', 'frozen', 'deleting'].map((value) => `shards: source crashed, ${value}`),
    ],
    start: (world) => new ShardsRun(world, plan(world)).run(),
  };
}

/** Chunks of an item or two, so that a move takes several steps. */
function smallContent(): KvMachine {
  return new KvMachine({ wholeBytesMax: 20, chunkBytes: 20 });
}

function specOf({ gid, names, voters }: Replicas): GroupSpec {
  return { gid, servers: names.slice(0, voters), weight: 1 };
}

interface Replica {
  readonly gid: GroupId;
  readonly actor: SimActor;
  wasAlive: boolean;
}

class ShardsRun {
  readonly #world: World;
  /** The replicas by group id. Group 0 is the controller. */
  readonly #members: readonly Replicas[];
  readonly #plan: ShardsPlan;
  readonly #parts: ShardParts;
  readonly #overview: Overview;
  readonly #checker: ShardsChecker;
  readonly #wallClocks: WallClocks;
  readonly #wakes: WakeSource;
  readonly #services = new Map<string, ShardsRsm>();
  readonly #clients: KvSimClient[] = [];
  readonly #operators: readonly ShardOperator[];
  readonly #replicas: Replica[] = [];
  readonly #manualClient: ManualShardClient | undefined;
  readonly #example: ExampleStore | undefined;
  readonly #changer: MembersOperator | undefined;
  #lost: ReadonlySet<string> = new Set();

  constructor(world: World, plan: ShardsPlan) {
    const { sim } = world;
    const { shards, options, rsm, load } = plan;
    this.#world = world;
    this.#wakes = new WakeSource(sim, options);
    this.#plan = plan;
    this.#members = Array.from({ length: world.nodes + 1 }, (_, gid) => replicasOf(gid, plan));
    this.#overview = new Overview(this.#members.slice(1).map(specOf), emptyConfiguration(shards));
    const Checker = plan.checksOnlyCarts ? SilentChecker : ShardsChecker;
    this.#checker = new Checker(sim, rsm.sessionTtlMicros, this.#shardOf, this.#overview);
    const bug = Object.keys(SHARDS_BUGS).find((name) => world.hasBug(name));
    this.#parts = partsOf(bug);
    const hasFaults = plan.joined === undefined && !plan.isFaultFree;
    const clockFaults = hasFaults ? randomClockFaults(sim, bug) : 'none';
    this.#wallClocks = new WallClocks(sim, this.#names, clockFaults);
    sim.mark(JSON.stringify({ ...options, ...rsm, ...load }));
    this.#spawn();
    this.#spawnClients();
    this.#operators = plan.joined === undefined ? this.#makeOperators() : [];
    for (const operator of this.#operators) operator.begin();
    if (plan.isExample) this.#example = this.#makeExample();
    if (plan.joined !== undefined) this.#manualClient = this.#makeManualClient(plan.joined);
    if (hasFaults) this.#repeatOld();
    if (plan.joined === undefined) this.#clients[1]?.closeSometime();
    if (plan.spares > 0 && plan.replicated !== 0) this.#changer = this.#makeChanger();
    if (hasFaults && plan.history?.historyMin !== undefined && world.isCalm !== true)
      this.#pauseLeavers();
    if (plan.joined === undefined && sim.stream('plan.durable').bernoulli(1, 2)) {
      new DurableShardWorkload(sim);
    }
    sim.invariant('shards.crashes', () => this.#noteCrashes());
  }

  get #controllers(): readonly string[] {
    return this.#members[0]?.names ?? [];
  }

  readonly #shardOf = (key: string): Shard => shardOf(key, this.#plan.shards);

  get #names(): readonly string[] {
    return this.#members.flatMap(({ names }) => names);
  }

  run(): PicturedRun {
    const manualClient = this.#manualClient;
    const example = this.#example;
    return {
      faults: {
        actors: this.#names,
        network: [...this.#names, ...this.#clients.map(({ name }) => name), 'op1', 'op2'],
        expendable: this.#plan.options.preVote
          ? this.#members.flatMap(({ names }) => names.slice(2, 3))
          : [],
        ...(this.#plan.isFaultFree && NO_FAULTS),
      },
      heal: (lost) => this.#heal(lost),
      livenessMicros: RECOVERY_TIMEOUTS * this.#plan.options.electionMaxMicros + 90 * SECOND,
      isDone: () => this.#missing() === undefined,
      describe: () => this.#unanswered() ?? `L9: ${this.#missing()}`,
      check: () => this.#finalCheck(),
      counters: () => this.#counters(),
      histories: () => this.#histories(),
      data: () => replicaData(this.#services),
      shards: () => this.#overview.view,
      ...(example !== undefined && { picture: () => example.picture }),
      ...(manualClient !== undefined && { ask: (request) => manualClient.ask(request) }),
    };
  }

  #spawn(): void {
    const { sim } = this.#world;
    const { options, rsm, shards, history, pace, isFaultFree } = this.#plan;
    const shared = {
      checker: this.#checker,
      rsm,
      shards,
      history,
      pace,
      mover: { controllers: this.#controllers, ...this.#plan.mover },
      parts: this.#parts,
      create: smallContent,
      clocks: this.#wallClocks,
    };
    for (const members of this.#members) {
      const { gid, names } = members;
      const cluster: Cluster = { gid, ...shared };
      const restores = this.#plan.checksOnlyCarts ? undefined : restoreCheckerOf(sim, cluster);
      new CheckedGroup(sim, { voters: specOf(members).servers, stateIn, isFaultFree }).spawn(
        {
          input: { options, rsm },
          ports: this.#wakes.connect(replicaPorts(cluster, restores)),
          onStart: (name, { service }) => this.#services.set(name, service as ShardsRsm),
        },
        names,
      );
      for (const name of names)
        this.#replicas.push({ gid, actor: sim.actor(name), wasAlive: true });
    }
  }

  #spawnClients(): void {
    for (let at = this.#plan.clients; at > 0; at--) this.#addClient(`client${at}`, this.#plan.load);
  }

  #addClient(name: string, load: ClientPlan, log?: RequestLog): KvSimClient {
    const { sim, random } = this.#world;
    const { sessionTtlMicros } = this.#plan.rsm;
    const pauses = { pauseMicrosMin: 5 * MILLI, pauseMicrosMax: CLIENT_PAUSES.pauseMicrosMax };
    const settings = { nodes: random.shuffle(this.#controllers), ...pauses, sessionTtlMicros };
    const { clientHost = (host) => host } = this.#plan;
    const makeClient: MakeClient = (given, host) =>
      new SimShardedClient(given, clientHost(this.#parts.clientHost(host)), this.#shardOf);
    const client = new KvSimClient(
      name,
      { sim, checker: this.#checker, settings, makeClient: log?.watch(makeClient) ?? makeClient },
      load,
    );
    this.#clients.push(client);
    return client;
  }

  /** Half of the seeds have two concurrent operators. */
  #makeOperators(): readonly ShardOperator[] {
    const { sim, random } = this.#world;
    const groups = this.#members.slice(1).map((members): GroupSpec => {
      return { ...specOf(members), weight: random.bernoulli(1, 4) ? 2 : 1 };
    });
    const paceMicros = random.pick([100, 500, 2000] as const) * MILLI;
    const count = random.uniform(1, 2);
    return ['op1', 'op2'].slice(0, count).map((name) => {
      return new ShardOperator(name, sim, {
        groups,
        shards: this.#plan.shards,
        paceMicros,
        controllers: this.#controllers,
        sessionTtlMicros: this.#plan.rsm.sessionTtlMicros,
        backlog: () => this.#checker.controller.backlog,
      });
    });
  }

  #makeChanger(): MembersOperator {
    const { sim } = this.#world;
    const { sessionTtlMicros } = this.#plan.rsm;
    const settings = { controllers: this.#controllers, sessionTtlMicros };
    const client = controllerClient('addresses', sim, settings);
    const groups = this.#members.filter(({ names, voters }) => names.length > voters);
    return new MembersOperator(sim, client, groups);
  }

  #makeExample(): ExampleStore {
    const log = new RequestLog();
    const client = this.#addClient(VISITOR, { ...this.#plan.load, slots: 0 }, log);
    const { sim } = this.#world;
    return new ExampleStore({ sim, services: this.#services, shardOf: this.#shardOf, client, log });
  }

  #makeManualClient(joined: number): ManualShardClient {
    const { sim } = this.#world;
    const { rsm, shards, load } = this.#plan;
    const { sessionTtlMicros } = rsm;
    const controllers = this.#controllers;
    const manualClient = new ManualShardClient({
      sim,
      groups: this.#members.slice(1).map(specOf),
      shards,
      shardOf: this.#shardOf,
      operator: controllerClient(OPERATOR, sim, { controllers, sessionTtlMicros }),
      makeClient: () => this.#addClient(VISITOR, { ...load, slots: 0 }),
      example: this.#example,
    });
    manualClient.ask({ type: 'join', gids: Array.from({ length: joined }, (_, at) => at + 1) });
    return manualClient;
  }

  /** Half of the seeds replay old steps of moves (J5). */
  #repeatOld(): void {
    if (this.#world.sim.stream('old').bernoulli(1, 2)) return;
    const groups = this.#members.map(({ names }) => names);
    new MoveReplayer(this.#world.sim, this.#checker, groups);
  }

  /** Pauses a group that has just left, so that the controller discards configurations it lacks. */
  #pauseLeavers(): void {
    const { sim, durationMicros } = this.#world;
    if (sim.now + LEAVER_PAUSE_MICROS >= durationMicros) return;
    const { groups, complete } = this.#overview.view;
    const leaver = groups.find(({ gid, isMember, configuration }) => {
      return (
        !isMember &&
        configuration === complete &&
        this.#checker.statesOf(gid).some(({ value }) => value === 'deleting')
      );
    });
    const paused = (leaver?.servers ?? []).filter(
      (name) => sim.actor(name).isAlive && sim.allowsFault('pause-leaver', name, 'pauses'),
    );
    for (const name of paused) sim.pause(name);
    const member = groups.find(({ isMember }) => isMember)?.gid;
    if (leaver) this.#operators[0]?.rejoinLater(leaver.gid, member, LEAVER_PAUSE_MICROS);
    sim.after(leaver === undefined ? 20 * MILLI : LEAVER_PAUSE_MICROS, () => {
      for (const name of paused) sim.resume(name);
      this.#pauseLeavers();
    });
  }

  /** Counts the phases of moves in which replicas crash. */
  #noteCrashes(): undefined {
    for (const it of this.#replicas) {
      const { isAlive, name } = it.actor;
      if (it.wasAlive === isAlive) continue;
      it.wasAlive = isAlive;
      if (!isAlive && it.gid !== 0) this.#noteCrash(it.gid, name);
    }
    return undefined;
  }

  #noteCrash(gid: GroupId, name: string): void {
    const { sim } = this.#world;
    const isDriver = this.#services.get(name)?.leads === true;
    for (const value of new Set(this.#checker.statesOf(gid).map((state) => state.value))) {
      if (value === 'offered' || value === 'frozen' || value === 'deleting') {
        sim.sometimes(`shards: source crashed, ${value}`);
      } else if (value === 'pulling' || value === 'installing' || value === 'claiming') {
        sim.sometimes(`shards: destination crashed, ${value}`);
        if (isDriver) sim.sometimes(`shards: driver crashed, ${value}`);
      }
    }
  }

  #heal(lost: readonly string[]): void {
    this.#lost = new Set(lost);
    this.#wallClocks.stop();
    for (const operator of this.#operators) operator.stop();
    // If every join has failed, join again, so that the clients' requests can finish.
    if (this.#overview.view.shards.every(({ owner }) => owner === NO_GROUP)) {
      this.#operators[0]?.joinSome();
    }
    this.#changer?.stop();
    for (const client of this.#clients) {
      client.stop();
      client.sendFinalRequests();
    }
  }

  /** The voters that are not permanently lost. */
  #liveOf({ names }: Replicas): readonly string[] {
    const voters = votersOf(this.#world.sim, names) ?? names;
    return voters.filter((name) => !this.#lost.has(name));
  }

  #unanswered(): string | undefined {
    if (this.#operators.some(({ pendingCount }) => pendingCount > 0))
      return 'L8: an operator still waits for a reply';
    return unanswered(this.#clients);
  }

  /** Describes the unfinished work, or returns undefined when the run is complete. */
  #missing(): string | undefined {
    const pending = this.#unanswered();
    if (pending !== undefined) return pending;
    const [controller] = this.#members as [Replicas];
    const [first = ''] = this.#liveOf(controller);
    const machine = this.#services.get(first)?.machine as ControllerMachine | undefined;
    if (machine === undefined) return 'no controller is running';
    const { newest, complete } = machine;
    if (newest.number === 0) return 'no group has joined';
    if (complete !== newest.number)
      return `${complete} of ${newest.number} configurations are complete`;
    for (const members of this.#members) {
      const behind = this.#behind(members) ?? this.#misnamed(members, newest.groups);
      if (behind !== undefined) return behind;
    }
    return this.#misplaced(newest.owners);
  }

  #behind(members: Replicas): string | undefined {
    const live = this.#liveOf(members);
    const problem = findLag(this.#world.sim, live, this.#services)?.problem;
    return problem ?? live.map((name) => this.#services.get(name)?.leftover).find(Boolean);
  }

  /** The controller must list the group's actual voters. */
  #misnamed({ gid, names }: Replicas, groups: readonly GroupSpec[]): string | undefined {
    const servers = groups.find((group) => group.gid === gid)?.servers;
    const voters = votersOf(this.#world.sim, names);
    const isKnown = servers === undefined || `${[...servers].sort()}` === `${voters}`;
    return isKnown
      ? undefined
      : `group ${gid} has the voters ${voters}, but is listed as ${servers}`;
  }

  /** Every shard must be served by its owner, and deleted from all other groups. */
  #misplaced(owners: readonly GroupId[]): string | undefined {
    for (const members of this.#members.slice(1)) {
      for (const name of this.#liveOf(members)) {
        const machine = this.#services.get(name)?.machine;
        if (!(machine instanceof GroupMachine)) return `${name} is no group`;
        for (const [shard, { state, content }] of machine.slots.entries()) {
          const isOwner = owners[shard] === members.gid;
          const isRight = isOwner ? state.value === 'serving' : content === undefined;
          if (!isRight)
            return `${name} has shard ${shard} of group ${owners[shard]} as '${state.value}'`;
        }
      }
    }
    return undefined;
  }

  #finalCheck(): string | undefined {
    for (const members of this.#members) {
      for (const name of this.#liveOf(members)) this.#services.get(name)?.checkState();
    }
    return this.#checker.checkEffects() ?? checkHistories(this.#histories());
  }

  #histories(): Readonly<Record<'kv' | 'versioned-kv', readonly HistoryOperation[]>> {
    const of = (model: 'kv' | 'versioned-kv') => {
      return this.#clients.flatMap(({ histories }) => histories[model]);
    };
    return { kv: of('kv'), 'versioned-kv': of('versioned-kv') };
  }

  #counters(): Readonly<Record<string, number>> {
    return {
      'shards.operations': this.#checker.length,
      'shards.moves': this.#checker.moves,
      'shards.done': this.#clients.reduce((sum, { done }) => sum + done, 0),
      'shards.unknown': this.#clients.reduce((sum, { unknown }) => sum + unknown, 0),
    };
  }
}
