/** Reads the layout of a stopped store, whether it is fixed or sharded. No file is changed. */
import type { StateMachine } from '../../actors/rsm/state-machine.js';
import { type CreateContent, GroupMachine } from '../../actors/shards/group-machine.js';
import { dataGroups } from '../../machines/topology/layout.js';
import { readClusterFile } from './bootstrap/cluster-file.js';
import { LastingSessions } from './replicas/stopped-replica.js';
import { readGroupLayout } from './topology/group-layout.js';
import { readStoreLayout } from './topology/sharded-layout.js';
import type { Topology } from './topology/topology.js';

interface StoredLayout extends Pick<Topology, 'description'> {
  readonly groups: readonly { readonly gid: number; readonly nodes: readonly string[] }[];
  /** Whether a content with a `code` ran with a `Topology.code`. */
  readonly hadCode: boolean;
  /** Creates the state machine that replays the log of a group. */
  machineOf(gid: number, create: CreateContent): StateMachine;
}

/** The first release did not record the content of a fixed layout, so `guessContent` names it. */
export function readStoredLayout(dataDir: string, guessContent: () => string): StoredLayout {
  const sharded = readStoreLayout(dataDir);
  if (sharded === undefined) {
    const { content = guessContent(), nodes = [] } = readGroupLayout(dataDir) ?? {};
    return {
      description: { content, shards: 1, isSharded: false },
      groups: [{ gid: 1, nodes }],
      hadCode: false,
      machineOf: (_, create) => create(0, 1),
    };
  }
  const { content, shards } = sharded;
  return {
    description: { content, shards, cluster: readClusterFile(dataDir)?.cluster, isSharded: true },
    groups: dataGroups(sharded),
    hadCode: true,
    machineOf: (gid, create) => new ReplayedGroup({ gid, shards, create, sessionTtlMicros: 0 }),
  };
}

class ReplayedGroup extends GroupMachine {
  protected override newSessions(): LastingSessions {
    return new LastingSessions();
  }
}
