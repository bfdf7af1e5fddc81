/**
 * Finds the membership of a replica group. The leader's view is preferred, because a removed node
 * may not know that it was removed.
 */
import type { Address } from '../../../../actors/ports.js';
import type { Configuration } from '../../../../machines/raft/configuration.js';
import { groupPrefix } from './groups.js';
import { type RaftNode, raftNodeOf } from './raft-node.js';
import type { Recording } from './recording.js';

/** Returns the live leader with the highest term in the actor's group. */
function groupLeader(recording: Recording, position: number, actor: Address): RaftNode | undefined {
  const prefix = groupPrefix(actor);
  let latest: RaftNode | undefined;
  for (const name of recording.actors) {
    if (groupPrefix(name) !== prefix) continue;
    const node = raftNodeOf(recording.stateOf(name, position).snapshot);
    if (node?.role === 'leader' && node.term > (latest?.term ?? 0)) latest = node;
  }
  return latest;
}

/**
 * Returns the leader's configuration, or the actor's own if there is no leader. Returns undefined
 * if neither is known.
 */
export function configurationAround(
  recording: Recording,
  position: number,
  actor: Address,
): Configuration | undefined {
  const leader = groupLeader(recording, position, actor);
  const own = raftNodeOf(recording.stateOf(actor, position).snapshot);
  return leader?.configuration ?? own?.configuration;
}
