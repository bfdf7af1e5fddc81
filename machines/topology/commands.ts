/**
 * The commands that change the topology. The controller applies them in log order. A command only
 * records an intent or an observation; `advance.ts` and the servers do the work that follows.
 *
 * Every command can safely be repeated, overlap with any other command, or arrive late. The
 * controller checks each command against the layout when it applies the command. If a command
 * depends on the generation, epoch or disk that its sender saw, the command includes that value.
 */
import { GROUPS_MAX, type GroupId } from '../shards/configuration.js';
import {
  afterGroupEvent,
  afterReplicaEvent,
  withGroup,
  withNewReplica,
  withoutServer,
  withServerFields,
} from './edits.js';
import { mayShrink, stayingVoters } from './group-size.js';
import {
  allGroups,
  committedVoters,
  dataGroups,
  type GroupLayout,
  type GroupSizing,
  groupOf,
  groupTitle,
  hasJoined,
  isLost,
  knownGroup,
  newGroup,
  nodesOn,
  RECOVERY_HINT,
  replicaNumber,
  replicaState,
  type StoreLayout,
  type StoreServer,
  serverIn,
  serverOf,
  stayingServers,
  wantedVoters,
} from './layout.js';

/** The servers that the sender of a command could not reach. */
type Unreachable = readonly string[];

interface NewGroup {
  readonly gid: GroupId;
  readonly weight: number;
  readonly replicas: number;
  /** The server of each replica. Empty in a store on a single server. */
  readonly servers: readonly string[];
}

/** A command from an operator. */
export type OperatorCommand = { readonly unreachable: Unreachable } & (
  | { readonly type: 'join'; readonly groups: readonly NewGroup[] }
  | { readonly type: 'leave'; readonly gids: readonly GroupId[] }
  /** Adds a replica unless the group already has `count`. */
  | {
      readonly type: 'addReplica';
      readonly gid: GroupId;
      readonly count: number;
      readonly server?: string;
    }
  | { readonly type: 'removeReplica'; readonly gid: GroupId; readonly node: string }
  | { readonly type: 'drain' | 'undrain' | 'remove'; readonly server: string }
  | { readonly type: 'replace'; readonly server: string; readonly by: string }
  /** The server has lost the disk with this id. */
  | { readonly type: 'loseDisk'; readonly server: string; readonly disk: string | null }
);

/** A command with which a server reports an observation or a placement decision. */
export type ServerCommand =
  /** A store that began on one server becomes the first server of a cluster. */
  | { readonly type: 'formCluster'; readonly server: StoreServer }
  | { readonly type: 'admitServer'; readonly server: StoreServer }
  /** A server whose disk was declared lost is now running with this disk. */
  | { readonly type: 'claimDisk'; readonly server: string; readonly disk: string }
  /** The server with this disk now runs at this address. Ignored if it is no longer a member. */
  | {
      readonly type: 'moveServer';
      readonly server: string;
      readonly disk: string;
      readonly place: string;
    }
  /** The group has committed the voters that the layout specified for this epoch. */
  | {
      readonly type: 'membersCommitted';
      readonly gid: GroupId;
      readonly generation: string;
      readonly epoch: number;
    }
  | { readonly type: 'startFailed'; readonly gid: GroupId; readonly node: string }
  /**
   * Replaces `from` with a new replica on `server`. Ignored unless the layout's number is still
   * `number`.
   */
  | {
      readonly type: 'moveReplica';
      readonly number: number;
      readonly gid: GroupId;
      readonly from: string;
      readonly server: string;
    }
  /** Cancels the move whose new replica is `node`. */
  | { readonly type: 'cancelMove'; readonly gid: GroupId; readonly node: string }
  // The remaining commands need cluster version 8.
  | { readonly type: 'reportSizing'; readonly server: string; readonly sizing: GroupSizing }
  /** Adds a replica on `server`. Ignored unless the layout's number is still `number`. */
  | {
      readonly type: 'growGroup';
      readonly number: number;
      readonly gid: GroupId;
      readonly server: string;
    }
  /** Removes the replica `node`. Ignored unless the layout's number is still `number`. */
  | {
      readonly type: 'shrinkGroup';
      readonly number: number;
      readonly gid: GroupId;
      readonly node: string;
    };

export type RefusalCode = 'USAGE' | 'UNKNOWN_GROUP' | 'LAST_GROUP' | 'BUSY' | 'REFUSED';

/** Thrown for a command that cannot be applied. The layout is unchanged. */
export class TopologyRefusal extends Error {
  readonly code: RefusalCode;

  constructor(code: RefusalCode, message: string) {
    super(message);
    this.code = code;
  }
}

function refuse(message: string, code: RefusalCode = 'USAGE'): never {
  throw new TopologyRefusal(code, message);
}

/** Returns the same layout if there is nothing to change. Throws `TopologyRefusal`. */
export function execute(
  layout: StoreLayout,
  command: OperatorCommand | ServerCommand,
): StoreLayout {
  switch (command.type) {
    case 'join':
      return command.groups.reduce((it, group) => join(it, group, command.unreachable), layout);
    case 'leave':
      return leave(layout, command.gids);
    case 'addReplica':
      return addReplica(layout, command);
    case 'removeReplica':
      return removeReplica(layout, command);
    case 'drain':
      return drain(layout, command.server, command.unreachable);
    case 'undrain':
      return undrain(layout, command.server);
    case 'remove':
      return remove(layout, command.server);
    case 'replace':
      return replace(layout, command);
    case 'loseDisk':
      return loseDisk(layout, command);
    case 'formCluster': {
      const { server } = command;
      return layout.servers ? layout : { ...layout, servers: [server], origin: server.name };
    }
    case 'admitServer':
      return admitServer(layout, command.server);
    case 'claimDisk': {
      const { server, disk } = command;
      const isUnclaimed = serverIn(layout, server)?.disk === null;
      return isUnclaimed ? withServerFields(layout, server, { disk }) : layout;
    }
    case 'moveServer':
      return moveServer(layout, command);
    case 'membersCommitted':
      return membersCommitted(layout, command);
    case 'startFailed':
      return startFailed(layout, command);
    case 'moveReplica':
      return moveReplica(layout, command);
    case 'cancelMove':
      if (layout.moving?.to !== command.node) return layout;
      return afterReplicaEvent(layout, command, 'removeRequested');
    case 'reportSizing':
      return reportSizing(layout, command);
    case 'growGroup':
      if (command.number !== layout.number) return layout;
      return withNewReplica(layout, requireGroup(layout, command.gid), command.server)[0];
    case 'shrinkGroup':
      if (command.number !== layout.number) return layout;
      return afterReplicaEvent(layout, command, 'removeRequested');
    default:
      return refuse('the controller does not know this command: upgrade all servers');
  }
}

type Command<T> = Extract<OperatorCommand | ServerCommand, { type: T }>;

// ---- groups

function join(layout: StoreLayout, wanted: NewGroup, unreachable: Unreachable): StoreLayout {
  const { gid, weight, replicas, servers } = wanted;
  if (groupOf(layout, gid) !== undefined) return afterGroupEvent(layout, gid, 'joinRequested');
  if (dataGroups(layout).length >= GROUPS_MAX) refuse(`a store has at most ${GROUPS_MAX} groups`);
  const places = Array.from({ length: replicas }, (_, at) => servers[at]);
  for (const server of places) assertUsable(layout, server);
  const group = newGroup(gid, places, knownGroup(layout, gid)?.named);
  const batch = layout.number ?? 0;
  const next = withGroup(layout, { ...group, state: 'starting', weight, batch });
  assertMajority(next, group, unreachable);
  return next;
}

function leave(layout: StoreLayout, gids: readonly GroupId[]): StoreLayout {
  for (const gid of gids) {
    if (knownGroup(layout, gid) === undefined) refuse(`there is no group ${gid}`, 'UNKNOWN_GROUP');
  }
  const next = gids.reduce((it, gid) => afterGroupEvent(it, gid, 'leaveRequested'), layout);
  if (next !== layout && !next.groups.some(hasJoined)) {
    refuse('no group would be left to own the shards: join another group first', 'LAST_GROUP');
  }
  return next;
}

export function requireGroup(layout: StoreLayout, gid: GroupId): GroupLayout {
  return groupOf(layout, gid) ?? refuse(`there is no group ${gid}`, 'UNKNOWN_GROUP');
}

// ---- replicas

function addReplica(layout: StoreLayout, command: Command<'addReplica'>): StoreLayout {
  const { gid, count, server, unreachable } = command;
  const group = requireGroup(layout, gid);
  if (wantedVoters(layout, group).length >= count) return layout;
  assertUsable(layout, server);
  assertMajority(layout, group, unreachable);
  const [next] = withNewReplica(layout, group, server);
  assertDrainsCanFinish(next);
  return next;
}

function removeReplica(layout: StoreLayout, command: Command<'removeReplica'>): StoreLayout {
  const { gid, node, unreachable } = command;
  const group = requireGroup(layout, gid);
  if (!group.nodes.includes(node)) {
    const number = replicaNumber(gid, node);
    const isRetired =
      number <= group.named && !group.nodes.some((it) => replicaNumber(gid, it) === number);
    if (isRetired) return layout;
    refuse(`${groupTitle(gid)} has no replica '${node}'; it has ${group.nodes.join(', ')}`);
  }
  const next = afterReplicaEvent(layout, command, 'removeRequested');
  if (next === layout) return layout;
  const smaller = requireGroup(next, gid);
  if (!smaller.nodes.some((it) => replicaState(smaller, it) === 'voting')) {
    refuse(`'${node}' is the last replica of ${groupTitle(gid)}: add another replica first`);
  }
  assertMajority(next, smaller, unreachable);
  return next;
}

function membersCommitted(layout: StoreLayout, command: Command<'membersCommitted'>): StoreLayout {
  const { gid, generation, epoch } = command;
  const group = groupOf(layout, gid);
  if (group?.founders[0] !== generation || (group.epoch ?? 0) !== epoch) return layout;
  const next = group.nodes.reduce((it, node) => {
    const event = node === layout.moving?.from ? 'replaced' : 'membersCommitted';
    return afterReplicaEvent(it, { gid, node }, event);
  }, layout);
  return afterGroupEvent(next, gid, 'membersCommitted');
}

/**
 * Handles a replica that failed to start. Cancels the `join` or the replica addition that needed
 * it, if that change can still be cancelled.
 */
function startFailed(layout: StoreLayout, command: Command<'startFailed'>): StoreLayout {
  const group = groupOf(layout, command.gid);
  if (group?.nodes.includes(command.node) !== true) return layout;
  return replicaState(group, command.node) === 'adding'
    ? afterReplicaEvent(layout, command, 'removeRequested')
    : afterGroupEvent(layout, group.gid, 'startFailed');
}

function moveReplica(layout: StoreLayout, command: Command<'moveReplica'>): StoreLayout {
  const { number, gid, from, server } = command;
  if (number !== layout.number) return layout;
  const group = requireGroup(layout, gid);
  const [next, to] = withNewReplica(layout, group, server);
  if (replicaState(group, from) === 'voting') return { ...next, moving: { gid, from, to } };
  // `from` is not a voter yet, so remove it and add the new replica instead.
  return afterReplicaEvent(next, { gid, node: from }, 'removeRequested');
}

// ---- servers

/**
 * Admits a server. A server that has lost its data is refused, because its replicas have lost the
 * record of their votes.
 */
function admitServer(layout: StoreLayout, server: StoreServer): StoreLayout {
  const { servers } = layout;
  if (servers === undefined) refuse('it does not serve yet', 'REFUSED');
  const { name, disk, place } = server;
  const known = serverIn(layout, name);
  if (known === undefined) return { ...layout, servers: [...servers, server] };
  if (known.disk !== null && known.disk !== disk) {
    const first =
      known.place === place
        ? 'restore that directory or, if it'
        : `give this server a name of its own (--name) or, if the server at ${known.place}`;
    const remedy = `${first} is lost for good, run: conclave admin replace ${name} ${name}`;
    refuse(
      `server '${name}' is known with another data directory: ${remedy}; ${RECOVERY_HINT}`,
      'REFUSED',
    );
  }
  if (known.disk === disk && known.place === place) return layout;
  // The server may have received replicas after its disk was declared lost. Those replicas may also
  // have run on the lost disk, so mark them as lost too.
  const from = known.disk === null ? withLostDisk(layout, name) : layout;
  return withServerFields(from, name, { disk, place });
}

function moveServer(layout: StoreLayout, command: Command<'moveServer'>): StoreLayout {
  const { server, disk, place } = command;
  const known = serverIn(layout, server);
  if (known?.disk !== disk || known.place === place) return layout;
  return withServerFields(layout, server, { place });
}

/** `fixed` is refused while a drain needs a group to shrink. The server repeats its report. */
function reportSizing(layout: StoreLayout, command: Command<'reportSizing'>): StoreLayout {
  const { server, sizing } = command;
  if (requireServer(layout, server).sizing === sizing) return layout;
  const next = withServerFields(layout, server, { sizing });
  if (sizing === 'fixed') assertDrainsCanFinish(next);
  return next;
}

function drain(layout: StoreLayout, name: string, unreachable: Unreachable): StoreLayout {
  if (wasRemoved(layout, name) || requireServer(layout, name).isLeaving === true) return layout;
  const movable = withMovableReplicas(layout, name, unreachable);
  const next = withServerFields(movable, name, { isLeaving: true });
  assertDrainsCanFinish(next, unreachable);
  return next;
}

function undrain(layout: StoreLayout, name: string): StoreLayout {
  if (requireServer(layout, name).isLeaving !== true) return layout;
  return withServerFields(layout, name, { isLeaving: false, isReplaced: false });
}

function remove(layout: StoreLayout, name: string): StoreLayout {
  if (wasRemoved(layout, name)) return layout;
  requireServer(layout, name);
  if (nodesOn(layout, name).length > 0) {
    refuse(`'${name}' has replicas: move them first with 'conclave admin drain ${name}'`);
  }
  const next = withoutServer(layout, name);
  assertDrainsCanFinish(next);
  return next;
}

function replace(layout: StoreLayout, command: Command<'replace'>): StoreLayout {
  const { server, by, unreachable } = command;
  if (wasRemoved(layout, server) || requireServer(layout, server).isReplaced) return layout;
  if (requireServer(layout, by).isLeaving === true) {
    refuse(`'${by}' is being drained: cancel that first with 'conclave admin undrain ${by}'`);
  }
  if (unreachable.includes(by)) refuse(`'${by}' cannot be reached: start it first`);
  return withServerFields(drain(layout, server, unreachable), server, { isReplaced: true });
}

function loseDisk(layout: StoreLayout, command: Command<'loseDisk'>): StoreLayout {
  const { server, disk, unreachable } = command;
  if (disk === null || requireServer(layout, server).disk !== disk) return layout;
  if (!unreachable.includes(server)) refuse(`'${server}' is running, with its data: stop it first`);
  return withLostDisk(withMovableReplicas(layout, server, unreachable), server);
}

function withLostDisk(layout: StoreLayout, name: string): StoreLayout {
  const lost = new Set([...(layout.lost ?? []), ...nodesOn(layout, name)]);
  return { ...withServerFields(layout, name, { disk: null }), lost: [...lost] };
}

export function requireServer(layout: StoreLayout, name: string): StoreServer {
  const names = layout.servers?.map((it) => it.name).join(', ');
  return serverIn(layout, name) ?? refuse(`there is no server '${name}'; there are: ${names}`);
}

function wasRemoved(layout: StoreLayout, name: string): boolean {
  return serverIn(layout, name) === undefined && layout.removed?.includes(name) === true;
}

// ---- preconditions

/** The sender chose the server from its own copy of the layout, which may be out of date. */
function assertUsable(layout: StoreLayout, server: string | undefined): void {
  if (server === undefined && layout.servers === undefined) return;
  if (server !== undefined && stayingServers(layout).includes(server)) {
    if (serverIn(layout, server)?.disk !== null) return;
  }
  refuse('the servers of the store have just changed: repeat the command', 'BUSY');
}

/** Returns the reason why no majority of these voters is up, or undefined if a majority is up. */
export function whyNoMajority(
  layout: StoreLayout,
  { gid, voters }: { readonly gid: GroupId; readonly voters: readonly string[] },
  unreachable: Unreachable,
): string | undefined {
  const down = voters.filter((node) => {
    return isLost(layout, node) || unreachable.includes(serverOf(layout, node) ?? '');
  });
  if (2 * down.length < voters.length) return undefined;
  const problem = `${groupTitle(gid)} has no majority without ${down.join(', ')}`;
  // A group that is only starting holds no data, and wanted voters are not needed to serve.
  const group = groupOf(layout, gid);
  const isDown =
    group?.state !== 'starting' && group && `${committedVoters(group)}` === `${voters}`;
  return `${problem}: start their servers first${isDown ? `; ${RECOVERY_HINT}` : ''}`;
}

/**
 * Refuses the command unless a majority of the current voters and a majority of the wanted voters
 * are up. Otherwise the change would stall, and could leave the group permanently without a
 * majority.
 */
function assertMajority(layout: StoreLayout, group: GroupLayout, unreachable: Unreachable): void {
  for (const voters of [committedVoters(group), wantedVoters(layout, group)]) {
    const problem = whyNoMajority(layout, { gid: group.gid, voters }, unreachable);
    if (problem !== undefined) refuse(problem);
  }
}

/**
 * Prepares to move a server's replicas to other servers. Refuses the command if a group with a
 * replica on that server has no majority. The exception is a group that has not joined yet: it owns
 * no shards, so its `join` is cancelled instead.
 */
function withMovableReplicas(
  layout: StoreLayout,
  name: string,
  unreachable: Unreachable,
): StoreLayout {
  return allGroups(layout).reduce((it, group) => {
    const { gid, nodes, state } = group;
    if (!nodes.some((node) => serverOf(layout, node) === name)) return it;
    const isNew = state === 'starting' || state === 'ready';
    if (isNew && whyNoMajority(it, { gid, voters: committedVoters(group) }, unreachable)) {
      return afterGroupEvent(it, gid, 'leaveRequested');
    }
    assertMajority(it, group, unreachable);
    return it;
  }, layout);
}

/**
 * Each replica on a draining server needs a server that has no replica of the same group, unless
 * the group may shrink and keeps a running majority.
 */
function assertDrainsCanFinish(layout: StoreLayout, unreachable: Unreachable = []): void {
  if (layout.servers === undefined) return;
  const staying = stayingServers(layout);
  for (const group of allGroups(layout)) {
    const homes = wantedVoters(layout, group).map((node) => serverOf(layout, node) ?? '');
    const draining = homes.filter((it) => !staying.includes(it));
    const free = staying.filter((it) => !homes.includes(it));
    const down = free.filter((it) => unreachable.includes(it));
    if (free.length - down.length >= draining.length) continue;
    if (mayShrink(layout, group, free.length - down.length)) {
      const voters = stayingVoters(layout, group);
      const problem = whyNoMajority(layout, { gid: group.gid, voters }, unreachable);
      if (problem !== undefined) refuse(`after the drain, ${problem}`);
      continue;
    }
    const remedy =
      free.length >= draining.length
        ? `start ${down.join(', ')} first`
        : 'start another server with --join first, remove that replica, or cancel a drain';
    const replica = `the replica of ${groupTitle(group.gid)} on '${draining[0]}'`;
    refuse(`no other server is free for ${replica}: ${remedy}`);
  }
}
