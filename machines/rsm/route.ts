/** Leader discovery: which replica a client sends to, and which it tries next (Raft §8). */

type NodeId = string;

export interface Route {
  /** The replicas of the group. There must be at least one. */
  readonly nodes: readonly NodeId[];
  /** The node that currently receives requests. */
  readonly target: NodeId;
  /** The round-robin position in `nodes`. Without a leader hint, the next node is tried. */
  readonly turn: NodeId;
  /** The number of consecutive failed attempts. */
  readonly misses: number;
}

/** A failed attempt: the node `asked` rejected the request or did not reply. */
export interface Miss {
  readonly asked: NodeId;
  /** True if the node rejected the request, false if it did not reply. */
  readonly isRefusal: boolean;
  /** The node's hint about the current leader. */
  readonly leader: NodeId | null;
}

/** The bounds of the backoff. It doubles after each round in which every attempt failed. */
export interface Pauses {
  readonly pauseMicrosMin: number;
  readonly pauseMicrosMax: number;
}

export function firstRoute(nodes: readonly NodeId[]): Route {
  return { nodes, target: nodes[0] as NodeId, turn: nodes[0] as NodeId, misses: 0 };
}

/** Targets the node that replied, because it is the leader or was a moment ago. */
export function afterAnswer({ nodes, target, turn }: Route, from: NodeId): Route {
  if (!nodes.includes(from)) return { nodes, target, turn, misses: 0 };
  return { nodes, target: from, turn: from, misses: 0 };
}

/** Applies a new list of replicas. Keeps the target if it is still a member. */
export function afterMove(route: Route, nodes: readonly NodeId[]): Route {
  if (nodes.join() === route.nodes.join()) return route;
  const next = nodes.includes(route.target) ? route.target : (nodes[0] as NodeId);
  return { nodes, target: next, turn: next, misses: route.misses };
}

/**
 * Picks the next target after a failure: the hinted leader, or else the next node in round-robin
 * order. A hinted node that is not in `nodes` is accepted, because it may have joined recently.
 */
export function afterMiss(route: Route, miss: Miss): Route {
  const { nodes, target, turn } = route;
  const { asked, leader } = miss;
  if (asked !== target) return route;
  const misses = route.misses + (isCounted(route, miss) ? 1 : 0);
  if (leader !== null && leader !== asked) return { nodes, target: leader, turn, misses };
  const after = nodes.indexOf(turn) + 1;
  const at = nodes[after % nodes.length] === asked ? after + 1 : after;
  const next = nodes[at % nodes.length] as NodeId;
  return { nodes, target: next, turn: next, misses };
}

/** Whether this failure completes a round, which has one failed attempt per node. */
export function endsRound(route: Route, miss: Miss): boolean {
  if (miss.asked !== route.target || !isCounted(route, miss)) return false;
  return (route.misses + 1) % route.nodes.length === 0;
}

/** Returns the backoff after the current round. */
export function pauseMicros({ misses, nodes }: Route, pauses: Pauses): number {
  const rounds = Math.max(0, Math.floor(misses / nodes.length) - 1);
  return Math.min(pauses.pauseMicrosMax, pauses.pauseMicrosMin * 2 ** Math.min(rounds, 20));
}

/**
 * Whether a failure counts toward the current round. A timeout from a hinted node that is not in
 * `nodes` does not count, so that each round tries every member.
 */
function isCounted({ nodes }: Route, { asked, isRefusal }: Miss): boolean {
  return isRefusal || nodes.includes(asked);
}
