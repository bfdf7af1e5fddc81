/**
 * The size of groups that have a replica on each server, as those of a system do by default. Such a
 * group grows when a server joins, and shrinks when a drained server's replica cannot move.
 */
import {
  type GroupLayout,
  type StoreLayout,
  serverOf,
  stayingServers,
  wantedVoters,
} from './layout.js';

/** A group does not shrink below the smallest size that survives a failure. */
const PER_SERVER_MIN = 3;
/** Each replica adds to the leader's work, and seven already survive three failures. */
export const PER_SERVER_MAX = 7;

/** The size of each group in a new cluster of this many servers. */
export function replicasForServers(count: number): number {
  return Math.min(Math.max(count, PER_SERVER_MIN), PER_SERVER_MAX);
}

/** One server that sets `replicas` is enough to keep the groups at their current size. */
export function hasReplicaPerServer({ servers = [] }: StoreLayout): boolean {
  const sizings = servers.map(({ sizing }) => sizing);
  return sizings.includes('perServer') && !sizings.includes('fixed');
}

/** The wanted voters on the servers that are not being drained. */
export function stayingVoters(layout: StoreLayout, group: GroupLayout): readonly string[] {
  const staying = stayingServers(layout);
  const isStaying = (node: string) => staying.includes(serverOf(layout, node) ?? '');
  return wantedVoters(layout, group).filter(isStaying);
}

/** Whether the group may drop the replicas of drained servers, once `moves` of them have moved. */
export function mayShrink(layout: StoreLayout, group: GroupLayout, moves = 0): boolean {
  const homes = new Set(stayingVoters(layout, group).map((node) => serverOf(layout, node)));
  return hasReplicaPerServer(layout) && homes.size + moves >= PER_SERVER_MIN;
}
