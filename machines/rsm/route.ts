/** Which replica of a group a client asks, and which one next when that one fails (Raft §8). */

type NodeId = string;

export interface Route {
  /** Whom to ask; at least one. */
  readonly nodes: readonly NodeId[];
  /** The node that is asked: the one that answered last, if any did. */
  readonly target: NodeId;
  /** The latest of `nodes` whose turn it was; the one after it is next, unless one is named. */
  readonly turn: NodeId;
  /** How often in a row somebody did not do what was asked. */
  readonly misses: number;
}

/** A node did not do what it was asked. */
export interface Miss {
  readonly asked: NodeId;
  /** It has said so. False: nothing came back. */
  readonly isRefusal: boolean;
  /** Whom it takes for the one who would. */
  readonly leader: NodeId | null;
}

/** How long a client waits when it has asked everybody in vain: doubled up to the longest. */
export interface Pauses {
  readonly pauseMicrosMin: number;
  readonly pauseMicrosMax: number;
}

export function firstRoute(nodes: readonly NodeId[]): Route {
  return { nodes, target: nodes[0] as NodeId, turn: nodes[0] as NodeId, misses: 0 };
}

/** Who answers leads, or did a moment ago. */
export function afterAnswer({ nodes, target, turn }: Route, from: NodeId): Route {
  if (!nodes.includes(from)) return { nodes, target, turn, misses: 0 };
  return { nodes, target: from, turn: from, misses: 0 };
}

/** The group has other replicas, perhaps. */
export function afterMove(route: Route, nodes: readonly NodeId[]): Route {
  if (nodes.join() === route.nodes.join()) return route;
  const next = nodes.includes(route.target) ? route.target : (nodes[0] as NodeId);
  return { nodes, target: next, turn: next, misses: route.misses };
}

/**
 * Whom to ask next: the node that was named, or the one after, in turn. One that is not on the list
 * has joined since.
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

/** With this miss as many have been asked in vain as there are. */
export function endsRound(route: Route, miss: Miss): boolean {
  if (miss.asked !== route.target || !isCounted(route, miss)) return false;
  return (route.misses + 1) % route.nodes.length === 0;
}

/** The pause after a round. */
export function pauseMicros({ misses, nodes }: Route, pauses: Pauses): number {
  const rounds = Math.max(0, Math.floor(misses / nodes.length) - 1);
  return Math.min(pauses.pauseMicrosMax, pauses.pauseMicrosMin * 2 ** Math.min(rounds, 20));
}

/** A node that was named and is gone does not take the place of one of the list in a round. */
function isCounted({ nodes }: Route, { asked, isRefusal }: Miss): boolean {
  return isRefusal || nodes.includes(asked);
}
