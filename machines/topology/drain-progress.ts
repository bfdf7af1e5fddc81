/** Explains to an operator why a drain or a replacement has not finished yet. */
import { whyNoMajority } from './commands.js';
import { mayShrink, stayingVoters } from './group-size.js';
import {
  allGroups,
  committedVoters,
  type GroupLayout,
  groupTitle,
  isLost,
  nodesOn,
  type StoreLayout,
  serverIn,
  serverOf,
  stayingServers,
  wantedVoters,
} from './layout.js';

/** Returns undefined unless the server is being drained and still has replicas. */
export function drainWaitsFor(
  layout: StoreLayout,
  server: string,
  unreachable: readonly string[],
): string | undefined {
  const left = nodesOn(layout, server);
  if (serverIn(layout, server)?.isLeaving !== true || left.length === 0) return undefined;
  const groups = allGroups(layout).filter(({ nodes }) => nodes.some((it) => left.includes(it)));
  const obstacles = groups.flatMap((group) => obstacleOf(layout, group, unreachable) ?? []);
  const step = obstacles.length > 0 ? obstacles.join('; ') : currentStep(layout, unreachable);
  return `${left.length === 1 ? '1 replica is' : `${left.length} replicas are`} left; ${step}`;
}

/** A reason that needs the operator: the group's replica cannot move until a server starts. */
function obstacleOf(
  layout: StoreLayout,
  group: GroupLayout,
  unreachable: readonly string[],
): string | undefined {
  const { gid } = group;
  const problem = whyNoMajority(layout, { gid, voters: committedVoters(group) }, unreachable);
  if (problem !== undefined || group.nodes.includes(layout.moving?.to ?? '')) return problem;
  const intact = wantedVoters(layout, group).filter((node) => !isLost(layout, node));
  const taken = intact.map((node) => serverOf(layout, node));
  const free = stayingServers(layout).filter((name) => !taken.includes(name));
  if (free.some((name) => !unreachable.includes(name))) return undefined;
  if (mayShrink(layout, group)) {
    return whyNoMajority(layout, { gid, voters: stayingVoters(layout, group) }, unreachable);
  }
  const remedy = free.length === 0 ? 'add a server' : `start ${free.join(' or ')}, or add a server`;
  return `${groupTitle(gid)} needs a running server that has none of its replicas: ${remedy}`;
}

/** Replicas move one at a time, so the current move may concern another server. */
function currentStep(layout: StoreLayout, unreachable: readonly string[]): string {
  if (layout.moving === undefined) return 'the next move is about to start';
  const { from, to } = layout.moving;
  const target = serverOf(layout, to) ?? '';
  return unreachable.includes(target)
    ? `${from} is moving to server ${target}, which is unreachable: start that server`
    : `${from} is moving to server ${target}, where ${to} must first catch up with its group`;
}
