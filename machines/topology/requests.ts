/**
 * Handles an operator's request on the server that received it. This module builds the command to
 * submit, and determines from the layout whether the request has finished.
 *
 * After submitting the command, the server only watches the layout. If that server dies or stops
 * waiting, the controller and the other servers still finish the change.
 */
import { MEMBERS_MAX } from '../raft/configuration.js';
import type { GroupId } from '../shards/configuration.js';
import {
  type OperatorCommand,
  requireGroup,
  requireServer,
  TopologyRefusal,
  whyNoMajority,
} from './commands.js';
import {
  addressOf,
  CONTROLLER_GROUP,
  committedVoters,
  groupOf,
  groupState,
  groupTitle,
  nodesOn,
  replicaState,
  type StoreLayout,
  serverIn,
  wantedVoters,
} from './layout.js';
import { serverForReplica, serversForGroup, usableServers } from './placement.js';

export interface JoiningGroup {
  readonly gid: GroupId;
  readonly weight: number;
  /** Default: the number of replicas per group that the store was created with. */
  readonly replicas?: number;
}

export type TopologyRequest =
  | { readonly type: 'join'; readonly groups: readonly JoiningGroup[] }
  | { readonly type: 'leave'; readonly gids: readonly GroupId[] }
  /** `count` is the number of replicas that the group should have; default: one more than now. */
  | { readonly type: 'addReplica'; readonly gid: GroupId; readonly count?: number }
  | { readonly type: 'removeReplica'; readonly gid: GroupId; readonly node: string }
  | { readonly type: 'drain' | 'undrain' | 'remove'; readonly server: string }
  | { readonly type: 'replace'; readonly server: string; readonly by: string };

/** Throws `TopologyRefusal` for a request that cannot work now. */
export function commandFor(
  request: TopologyRequest,
  layout: StoreLayout,
  unreachable: readonly string[],
): OperatorCommand {
  switch (request.type) {
    case 'join': {
      const groups = request.groups.map(({ gid, weight, replicas = layout.first.replicas }) => {
        const servers = serversForGroup(usableServers(layout), { gid, replicas }, unreachable);
        return { gid, weight, replicas, servers };
      });
      return { type: 'join', groups, unreachable };
    }
    case 'addReplica': {
      const group = requireGroup(layout, request.gid);
      const count = replicaCountFor(request, layout);
      const server = serverForReplica(layout, group, unreachable);
      return { ...request, count, ...(server !== undefined && { server }), unreachable };
    }
    case 'removeReplica': {
      // `admin status` shows addresses, which differ from names in a store that has grown.
      const { nodes } = requireGroup(layout, request.gid);
      const node = nodes.find((it) => addressOf(layout, it) === request.node) ?? request.node;
      return { ...request, node, unreachable };
    }
    case 'replace': {
      const { server, by } = request;
      if (server !== by) return { ...request, unreachable };
      return { type: 'loseDisk', server, disk: requireServer(layout, server).disk, unreachable };
    }
    default:
      return { ...request, unreachable };
  }
}

/**
 * Returns the reason why this server cannot reach the controller, or undefined if it can. The
 * server refuses commands while it cannot, because they would take effect at an unexpected later
 * time.
 */
export function whyCutOff(layout: StoreLayout, unreachable: readonly string[]): string | undefined {
  const controller = requireGroup(layout, CONTROLLER_GROUP);
  // During a membership change, either the old or the new voters may be in effect.
  const [now, next] = [committedVoters(controller), wantedVoters(layout, controller)].map(
    (voters) => {
      return whyNoMajority(layout, { gid: CONTROLLER_GROUP, voters }, unreachable);
    },
  );
  return next && now;
}

/**
 * Returns the number of replicas that the group should have. If the request has no count and a
 * replica is already being added, the request waits for that replica instead of adding another.
 */
function replicaCountFor(
  { gid, count }: Extract<TopologyRequest, { type: 'addReplica' }>,
  layout: StoreLayout,
): number {
  const group = requireGroup(layout, gid);
  const { length } = wantedVoters(layout, group);
  const isGrowing = group.adding?.some((node) => node !== layout.moving?.to) === true;
  const wanted = count ?? (isGrowing ? length : length + 1);
  if (wanted > MEMBERS_MAX) {
    throw new TopologyRefusal('USAGE', `a group has at most ${MEMBERS_MAX} replicas`);
  }
  if (wanted <= length + 1) return wanted;
  const message = `${groupTitle(gid)} grows by one replica at a time: ask for ${length + 1}`;
  throw new TopologyRefusal('USAGE', message);
}

/**
 * Whether a command that the controller has accepted is finished. `layout` must be at least as new
 * as the command. Throws `TopologyRefusal` if a later command has cancelled it.
 */
export function isFinished(command: OperatorCommand, layout: StoreLayout): boolean {
  const stateOf = (gid: GroupId) => {
    const group = groupOf(layout, gid);
    return group === undefined ? 'retired' : groupState(group);
  };
  switch (command.type) {
    case 'join': {
      const gids = command.groups.map(({ gid }) => gid);
      const left = gids.find((gid) => ['leaving', 'retired'].includes(stateOf(gid)));
      if (left !== undefined) cancelled(`group ${left} left again, or could not start`);
      return gids.every((gid) => stateOf(gid) === 'serving');
    }
    case 'leave': {
      const back = command.gids.find((gid) => !['leaving', 'retired'].includes(stateOf(gid)));
      if (back !== undefined) cancelled(`group ${back} joined again`);
      return command.gids.every((gid) => stateOf(gid) === 'retired');
    }
    case 'addReplica': {
      const group = requireGroup(layout, command.gid);
      const wanted = wantedVoters(layout, group);
      if (wanted.length < command.count) cancelled('a replica was removed, or could not start');
      const voters = group.nodes.filter((node) => replicaState(group, node) === 'voting');
      return voters.length >= command.count;
    }
    case 'removeReplica':
      return groupOf(layout, command.gid)?.nodes.includes(command.node) !== true;
    case 'drain':
    case 'replace': {
      const server = serverIn(layout, command.server);
      if (server === undefined) return true;
      const isWanted = command.type === 'drain' ? server.isLeaving : server.isReplaced;
      if (isWanted !== true) cancelled(`the drain of '${server.name}' was cancelled`);
      return command.type === 'drain' && nodesOn(layout, server.name).length === 0;
    }
    case 'undrain':
    case 'remove':
    case 'loseDisk':
      return true;
  }
}

function cancelled(reason: string): never {
  throw new TopologyRefusal('BUSY', `the command did not finish: ${reason}`);
}
