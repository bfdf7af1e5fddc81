/**
 * The simulated fixture for the sharded store labs: a controller and groups of three on the labs'
 * network, with the invariants of Raft and of the `shards` scenario (S15, S18, S20–S23).
 */
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { DEFAULT_MOVER } from '../../../../actors/mover/mover.js';
import { DEFAULT_RSM_OPTIONS, type RsmOptions } from '../../../../actors/rsm/rsm.js';
import type { RsmPorts } from '../../../../actors/rsm/rsm-actor.js';
import {
  emptyConfiguration,
  type GroupId,
  type Shard,
} from '../../../../machines/shards/configuration.js';
import type { LabSettings } from '../../../runtime/router/link-settings.js';
import { CheckedGroup } from '../../scenarios/raft/checked-group.js';
import { stateIn } from '../../scenarios/raft/service.js';
import { partsOf, SHARDS_BUGS } from '../../scenarios/shards/bugs.js';
import { ShardsChecker } from '../../scenarios/shards/checker.js';
import { Overview } from '../../scenarios/shards/overview.js';
import { type Cluster, replicaPorts } from '../../scenarios/shards/replica.js';
import { LabCluster } from '../lab-cluster.js';
import { LabNetwork } from '../lab-network.js';
import { type BedOptions, type LabTest, labTest, type TestName } from '../lab-test.js';
import { LAB_OPTIONS } from '../raft/raft-plan.js';
import type { Script } from '../script.js';
import type { SimWorld } from '../sim-world.js';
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

export function shardTest(name: TestName, plan: ShardLabPlan, script: ShardScript): LabTest {
  return labTest(name, {
    servers: plan.controllers + REPLICAS * plan.gids.length,
    bugs: SHARDS_BUGS,
    namesMax: CAPACITY,
    start: (world, options) => {
      const { lab, overview } = new ShardBed(world, plan, options);
      return {
        script: script(lab),
        operations: () => lab.operations,
        histories: () => ({ ...lab.histories }),
        shards: () => overview.view,
      };
    },
  });
}

class ShardBed {
  readonly lab: ShardLab;
  readonly overview: Overview;
  readonly #world: SimWorld;
  readonly #net: LabNetwork;
  readonly #isMuted: boolean;
  readonly #shared: Omit<Cluster, 'gid'>;
  readonly #ports = new Map<string, Pick<RsmPorts, 'snapshots'>>();

  constructor(world: SimWorld, plan: ShardLabPlan, { bug, checksInvariants }: BedOptions) {
    const { shards, shardOf, controllers, unreliable = false, maxRaftState = -1 } = plan;
    const rsm: RsmOptions = { ...DEFAULT_RSM_OPTIONS, epochMicros: EPOCH_MICROS, maxRaftState };
    this.#world = world;
    this.#isMuted = !checksInvariants;
    this.#net = new LabNetwork(world.network, { ...NETWORK, unreliable });
    const names = Array.from({ length: controllers }, (_, at) => `c${at + 1}`);
    this.overview = new Overview([], emptyConfiguration(shards));
    this.#shared = {
      checker: new ShardsChecker(world.sim, rsm.sessionTtlMicros, shardOf, this.overview),
      rsm,
      shards,
      mover: { ...DEFAULT_MOVER, controllers: names },
      create: () => new KvMachine(),
      parts: partsOf(bug),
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
    const servers = Array.from({ length: REPLICAS }, (_, at) => `g${gid}n${at + 1}`);
    this.overview.addGroup({ gid, servers });
    return this.#spawn(gid, servers);
  }

  #spawn(
    gid: GroupId,
    names: readonly string[],
    checker: ShardsChecker = this.#shared.checker,
  ): LabCluster {
    const { rsm } = this.#shared;
    new CheckedGroup(this.#world.sim, { voters: names, stateIn, isMuted: this.#isMuted }).spawn({
      input: { options: LAB_OPTIONS, rsm },
      ports: replicaPorts({ ...this.#shared, gid, checker }),
      onStart: (name, ports) => this.#ports.set(name, ports),
    });
    return new LabCluster(this.#world, this.#net, names);
  }
}
