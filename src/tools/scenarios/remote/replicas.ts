/** The store behind the relays: one group, or a controller and groups whose shards move. */
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Rsm } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { inMemorySnapshots } from '../memory-snapshots.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { ShardedStore } from '../shards/sharded-store.js';
import { smallLog } from '../small-log.js';
import type { RemotePlan } from './plan.js';

export interface RelayedReplicas {
  /** The replicas of each group. The controller of a sharded store comes last. */
  readonly groups: readonly (readonly string[])[];
  readonly controllers: readonly string[] | undefined;
  readonly shards: number;
  readonly sessionTtlMicros: number;
  stopMoves?(): void;
}

export function startReplicas(sim: Simulation, { store, isSharded }: RemotePlan): RelayedReplicas {
  const { options, rsm, replicas, shards } = store;
  const { sessionTtlMicros } = rsm;
  if (isSharded) {
    const create = (): KvMachine => new KvMachine();
    const { names, controllers, operator } = new ShardedStore(sim, { ...store, create });
    const groups = Array.from({ length: store.groups + 1 }, (_, gid) => {
      return names.slice(gid * replicas, (gid + 1) * replicas);
    }).reverse();
    return { groups, controllers, shards, sessionTtlMicros, stopMoves: () => operator?.stop() };
  }
  const ports: SimPorts = ({ archive, complete }) => {
    const log = smallLog(archive);
    const state = new Replicated(new KvMachine(), new Sessions(sessionTtlMicros));
    const service = new Rsm(state, rsm, { log, complete, snapshot: inMemorySnapshots(complete) });
    return { log, snapshots: new SnapshotStore(), service };
  };
  const voters = Array.from({ length: replicas }, (_, at) => `n${at + 1}`);
  new CheckedGroup(sim, { voters }).spawn({ input: { options, rsm }, ports });
  return { groups: [voters], controllers: undefined, shards: 1, sessionTtlMicros };
}
