/**
 * A sharded store for the scenarios that test clients and front ends: a controller and a few
 * groups. The shards move while clients write.
 */

import { DEFAULT_MOVER } from '../../../../actors/mover/mover.js';
import type { Micros } from '../../../../actors/ports.js';
import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { GroupId, GroupSpec } from '../../../../machines/shards/configuration.js';
import type { World } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { drawRaftOptions, EPOCH_MICROS } from '../kv/options.js';
import { type ClockFaults, WallClocks } from '../kv/wall-clocks.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { stateIn } from '../raft/service.js';
import { partsOf } from './bugs.js';
import { ShardsChecker } from './checker.js';
import { ShardOperator } from './operator.js';
import { type Cluster, replicaPorts, restoreCheckerOf, WatchedGroup } from './replica.js';

const MILLI = 1000;
const SECOND = 1_000_000;

export interface StorePlan {
  readonly shards: number;
  readonly groups: number;
  readonly replicas: number;
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  /** The mean time between configuration changes. 0 disables them. */
  readonly paceMicros: Micros;
  /** Larger replies are split into several. */
  readonly replyBytesMax: number;
}

interface ShardedStoreOptions extends StorePlan {
  /** Creates the content of a shard. */
  readonly create: Cluster['create'];
  /** Default: `WatchedGroup`. */
  readonly group?: typeof WatchedGroup;
  /** Default: `replicaPorts`. */
  readonly portsOf?: typeof replicaPorts;
  /** Default: none. */
  readonly clockFaults?: ClockFaults;
}

export function randomStorePlan({ random, nodes }: World): StorePlan {
  const replicas = Math.min(nodes, random.pick([1, 1, 3] as const));
  return {
    shards: random.pick([1, 3, 8] as const),
    groups: random.uniform(1, 2),
    replicas,
    options: drawRaftOptions(random, false),
    rsm: {
      epochMicros: EPOCH_MICROS,
      maxRaftState: random.pick([-1, 5000, 50_000] as const),
      sessionTtlMicros: random.pick([5, 7200, 7200] as const) * SECOND,
    },
    paceMicros: random.pick([0, 500, 3000] as const) * MILLI,
    replyBytesMax: random.pick([60, 300, 1 << 20] as const),
  };
}

/** Checks only the shard moves. The scenario's clients check the replies. */
class MovesChecker extends ShardsChecker {
  override operated(): void {}
  override advanced(): void {}
}

export class ShardedStore {
  readonly controllers: readonly string[];
  readonly names: readonly string[];
  readonly operator: ShardOperator | undefined;
  readonly clocks: WallClocks;
  readonly #checker: MovesChecker;
  readonly #groups: readonly GroupId[];

  constructor(sim: Simulation, plan: ShardedStoreOptions) {
    const { shards, options, rsm, create, group = WatchedGroup, portsOf = replicaPorts } = plan;
    const { sessionTtlMicros } = rsm;
    const groups = Array.from({ length: plan.groups + 1 }, (_, gid): GroupSpec => {
      return { gid, servers: namesOf(gid, plan.replicas), weight: 1 };
    });
    this.#groups = groups.slice(1).map(({ gid }) => gid);
    this.controllers = groups[0]?.servers ?? [];
    this.names = groups.flatMap(({ servers }) => servers);
    this.#checker = new MovesChecker(sim, sessionTtlMicros, () => 0);
    const mover = { controllers: this.controllers, ...DEFAULT_MOVER, loadMicros: 0 };
    const parts = { ...partsOf(undefined), group };
    const clocks = new WallClocks(sim, this.names, plan.clockFaults ?? 'none');
    this.clocks = clocks;
    const shared = { checker: this.#checker, rsm, shards, mover, parts, create, clocks };
    for (const { gid, servers: voters } of groups) {
      const cluster: Cluster = { gid, ...shared };
      const ports = portsOf(cluster, restoreCheckerOf(sim, cluster));
      new CheckedGroup(sim, { voters, stateIn }).spawn({ input: { options, rsm }, ports });
    }
    this.operator = new ShardOperator('op1', sim, {
      groups: groups.slice(1),
      shards,
      paceMicros: plan.paceMicros,
      controllers: this.controllers,
      sessionTtlMicros,
      backlog: () => this.#checker.controller.backlog,
    });
    if (plan.paceMicros === 0) this.operator.joinSome();
    else this.operator.begin();
  }

  get moves(): number {
    return this.#checker.moves;
  }

  /** Lists the state of each shard in each group. */
  describe(): string {
    const states = (gid: GroupId) => this.#checker.statesOf(gid).map(({ value }) => value);
    return this.#groups.map((gid) => `group ${gid}: ${states(gid)}`).join('; ');
  }
}

function namesOf(gid: GroupId, replicas: number): readonly string[] {
  const prefix = gid === 0 ? 'c' : `g${gid}n`;
  return Array.from({ length: replicas }, (_, at) => `${prefix}${at + 1}`);
}
