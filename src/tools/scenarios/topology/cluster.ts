/** What the parts of the topology simulation share: its settings, servers and replicas. */

import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import type { Mover, MoverOptions } from '../../../../actors/mover/mover.js';
import type { Address } from '../../../../actors/ports.js';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import type { RsmOptions } from '../../../../actors/rsm/rsm.js';
import { ControllerMachine } from '../../../../actors/shards/controller-machine.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import type { GroupLayout, StoreLayout } from '../../../../machines/topology/layout.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import { CheckedGroup } from '../raft/checked-group.js';
import { RestoreChecker } from '../restore/checker.js';
import { shardsSubject } from '../restore/subjects.js';
import type { TopologyBug } from './bugs.js';
import type { OldLogs } from './old-logs.js';

/** A replica, as the checkers know it. The record outlives the replica's files. */
export interface ReplicaRecord {
  readonly name: Address;
  readonly gid: GroupId;
  /** The name of the first replica of its group's generation. */
  readonly generation: string;
  /** Its server has retired it, or it was on a disk that failed. */
  files: 'present' | 'deleted' | 'destroyed';
  /** Its server wants it to run, so it is restarted after a crash. */
  isWanted: boolean;
  /** The end of its log when it last ran. */
  lastIndex: number;
  /** The most advanced state of any of its incarnations. */
  readonly states: Replicated[];
  mover: Mover | undefined;
  /** All replicas of a generation share these two. */
  readonly raft: CheckedGroup;
  readonly restores: RestoreChecker;
}

/** A server, as the checkers know it. */
interface ServerRecord {
  readonly name: string;
  readonly layout: StoreLayout | undefined;
}

export interface Cluster<Server = ServerRecord> {
  readonly sim: Simulation;
  readonly random: Prng;
  /** The replicas of each server share a thread, and therefore a journal. */
  readonly sharesThreads: boolean;
  /** There are five servers, and they ask for a replica of each group on each server. */
  readonly isPerServer: boolean;
  /** Servers run short of memory or disk space. */
  readonly hasShortages: boolean;
  /** The configuration number of each append that was sent while no shard was moving. */
  readonly settledAppends: Map<string, number>;
  readonly shards: number;
  readonly options: RaftOptions;
  readonly rsm: RsmOptions;
  readonly mover: Omit<MoverOptions, 'controllers'>;
  readonly bug: TopologyBug | undefined;
  /** Set if the cluster starts at cluster version 2. */
  readonly oldLogs: OldLogs | undefined;
  readonly servers: Map<string, Server>;
  readonly replicas: Map<Address, ReplicaRecord>;
  /** The actors and the network names that faults may hit. They change as replicas come and go. */
  readonly actors: Address[];
  readonly network: Address[];
}

/** Returns the checkers of a group's generation, and creates them for the first replica. */
export function checkersOf(
  cluster: Cluster,
  { gid, founders }: GroupLayout,
): Pick<ReplicaRecord, 'generation' | 'raft' | 'restores'> {
  const [generation = ''] = founders;
  const { sim, replicas, shards, rsm } = cluster;
  const peer = [...replicas.values()].find((it) => it.gid === gid && it.generation === generation);
  if (peer !== undefined) return peer;
  const create = (): KvMachine => new KvMachine({ wholeBytesMax: 100, chunkBytes: 100 });
  const subject = shardsSubject({ gid, shards, create, sessionTtlMicros: rsm.sessionTtlMicros });
  const restores = new RestoreChecker(sim, `group ${gid} (${generation})`, subject);
  return { generation, raft: new CheckedGroup(sim, { voters: founders }), restores };
}

/** The state that has applied the most entries among these replicas. */
export function newestState(replicas: readonly ReplicaRecord[]): Replicated | undefined {
  const states = replicas.flatMap((it) => it.states);
  return states.sort((a, b) => b.lastApplied - a.lastApplied)[0];
}

/** The controller's newest committed state. */
export function controllerOf({ replicas }: Cluster): ControllerMachine | undefined {
  const machine = newestState([...replicas.values()].filter(({ gid }) => gid === 0))?.machine;
  return machine instanceof ControllerMachine ? machine : undefined;
}
