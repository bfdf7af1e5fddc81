/**
 * The simulated fixture for the sharded store labs: a controller and groups of three on the labs'
 * network, with the invariants of the `shards` scenario (S15, S18, S20–S23).
 */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { DEFAULT_MOVER } from '../../../actors/mover/mover.js';
import { DEFAULT_RSM_OPTIONS, type RsmOptions } from '../../../actors/rsm/rsm.js';
import { type RsmPorts, rsmActor } from '../../../actors/rsm/rsm-actor.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { GroupId, Shard } from '../../../machines/shards/configuration.js';
import type { LabSettings } from '../../../src/runtime/router/link-settings.js';
import type { SimPorts } from '../../../src/tools/sim/index.js';
import { partsOf, SHARDS_BUGS } from '../../../src/tools/sim/scenarios/shards/bugs.js';
import { ShardsChecker } from '../../../src/tools/sim/scenarios/shards/checker.js';
import { type Cluster, replicaPorts } from '../../../src/tools/sim/scenarios/shards/replica.js';
import { LabCluster } from '../lab-cluster.js';
import { LabNetwork } from '../lab-network.js';
import { LAB_OPTIONS } from '../raft/raft-plan.js';
import type { Script } from '../script.js';
import { SimWorld } from '../sim-world.js';
import { type LabTest, LIMIT_MILLIS, type Outcome, type RunOptions } from '../suite.js';
import { ShardLab } from './shard-lab.js';

export interface ShardLabPlan {
  readonly shards: number;
  readonly shardOf: (key: string) => Shard;
  /** How many servers the controller has. */
  readonly controllers: number;
  /** Groups that are started at once; others are started by the test. */
  readonly gids: readonly GroupId[];
  readonly unreliable?: boolean;
  /** Default -1: never a snapshot. */
  readonly maxRaftState?: number;
}

export type ShardScript = (lab: ShardLab) => Script;

/** The labs' network for clerks: a call to an unreachable server fails within 100 ms. */
const NETWORK: LabSettings = { unreliable: false, longReordering: false, longDelays: false };
const EPOCH_MICROS = 1_700_000_000_000_000;
const REPLICAS = 3;
/** Names: servers, and a clerk for many a check. */
const CAPACITY = 800;

export function shardTest(
  { lab, part, name }: Pick<LabTest, 'lab' | 'part' | 'name'>,
  plan: ShardLabPlan,
  script: ShardScript,
): LabTest {
  const run = (options: RunOptions): Outcome => {
    const world = new SimWorld({ ...options, capacity: CAPACITY });
    const bed = new ShardBed(world, plan, options);
    world.run(script(bed.lab), LIMIT_MILLIS);
    return {
      failure: world.failure,
      millis: world.nowMillis(),
      calls: world.traffic.callsInto(),
      bytes: world.traffic.bytes(),
      operations: bed.lab.operations,
      traceHash: world.sim.traceHash(),
    };
  };
  return { lab, part, name, servers: plan.controllers + REPLICAS * plan.gids.length, run };
}

class ShardBed {
  readonly lab: ShardLab;
  readonly #world: SimWorld;
  readonly #net: LabNetwork;
  readonly #shared: Omit<Cluster, 'gid'>;
  readonly #ports = new Map<string, Pick<RsmPorts, 'snapshots'>>();

  constructor(world: SimWorld, plan: ShardLabPlan, { bug }: RunOptions) {
    const { shards, shardOf, controllers, unreliable = false, maxRaftState = -1 } = plan;
    const rsm: RsmOptions = { ...DEFAULT_RSM_OPTIONS, epochMicros: EPOCH_MICROS, maxRaftState };
    this.#world = world;
    this.#net = new LabNetwork(world.network, { ...NETWORK, unreliable });
    const names = Array.from({ length: controllers }, (_, at) => `ctl${at}`);
    this.#shared = {
      checker: new ShardsChecker(world.sim, rsm.sessionTtlMicros, shardOf),
      rsm,
      shards,
      mover: { ...DEFAULT_MOVER, controllers: names },
      create: () => new KvMachine(),
      parts: partsOf(bug !== undefined && Object.hasOwn(SHARDS_BUGS, bug) ? bug : undefined),
    };
    this.lab = new ShardLab({
      world,
      net: this.#net,
      controller: this.#spawn(0, names),
      sessionTtlMicros: rsm.sessionTtlMicros,
      shardOf,
      startGroup: (gid) => this.#startGroup(gid),
      startController: (named) => {
        const checker = new ShardsChecker(world.sim, rsm.sessionTtlMicros, shardOf);
        return this.#spawn(0, named, checker);
      },
      snapshotBytes: (server) => this.#ports.get(server)?.snapshots.latest?.source.sizeBytes ?? 0,
    });
    for (const gid of plan.gids) this.lab.found(gid);
  }

  #startGroup(gid: GroupId): LabCluster {
    return this.#spawn(
      gid,
      Array.from({ length: REPLICAS }, (_, at) => `g${gid}s${at}`),
    );
  }

  #spawn(
    gid: GroupId,
    names: readonly string[],
    checker: ShardsChecker = this.#shared.checker,
  ): LabCluster {
    const { rsm } = this.#shared;
    const configuration = simpleConfiguration({ voters: names, learners: [] });
    const make = replicaPorts({ ...this.#shared, gid, checker });
    const input = { options: LAB_OPTIONS, configuration, rsm };
    for (const name of names) {
      const ports: SimPorts = (context) => {
        const made = make(context);
        this.#ports.set(name, made as unknown as RsmPorts);
        return made;
      };
      this.#world.spawn(name, { definition: rsmActor }, { input, ports });
    }
    return new LabCluster(this.#world, this.#net, names);
  }
}
