/**
 * Cluster configurations and their quorums. During a membership change, every decision needs a
 * majority of both the old and the new voters (joint consensus, Raft §6).
 */

/** A node's name, which is also its actor address. */
export type NodeId = string;

/**
 * The members of a Raft group. Each list is sorted and has no duplicates, and no node is both a
 * voter and a learner (D16). The configuration is joint while `outgoing` is not empty.
 */
export interface Configuration {
  /** The voters. In a joint configuration, these are the new voters. */
  readonly voters: readonly NodeId[];
  /** The old voters of a joint configuration; otherwise empty. */
  readonly outgoing: readonly NodeId[];
  /** Members that receive the log but do not vote or count toward a quorum (thesis §4.2.1). */
  readonly learners: readonly NodeId[];
  /** Old voters that become learners when the joint configuration ends. */
  readonly learnersNext: readonly NodeId[];
  /** The epoch of the request that produced this configuration; see `Membership.epoch`. */
  readonly epoch?: number;
}

/** The voters and learners that a membership change should result in. */
export interface Membership {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /**
   * A fencing token, for callers whose requests can arrive late. The epoch is stored in the log
   * with the configuration, and leaders refuse a request with a lower epoch from then on.
   */
  readonly epoch?: number;
}

/** The configuration of a joining node. It cannot campaign until a leader adds it as a voter. */
export const NO_MEMBERS: Configuration = simpleConfiguration({ voters: [], learners: [] });

/** The largest group allowed. A larger one would be slow and is almost certainly a mistake. */
export const MEMBERS_MAX = 31;

export function simpleConfiguration({ voters, learners, epoch }: Membership): Configuration {
  return {
    voters: sorted(voters),
    outgoing: [],
    learners: sorted(learners),
    learnersNext: [],
    ...(epoch !== undefined && { epoch }),
  };
}

export function isJoint(configuration: Configuration): boolean {
  return configuration.outgoing.length > 0;
}

/** `C_old,new`: decisions need a majority of both (Raft §6). */
export function jointConfiguration(from: Configuration, to: Membership): Configuration {
  const becomes = (id: NodeId) => to.learners.includes(id);
  return {
    voters: sorted(to.voters),
    outgoing: from.voters,
    learners: sorted(to.learners.filter((id) => !from.voters.includes(id))),
    learnersNext: from.voters.filter(becomes),
    ...(to.epoch !== undefined && { epoch: to.epoch }),
  };
}

/** `C_new`: the configuration that follows a joint configuration. */
export function afterJoint(joint: Configuration): Configuration {
  return simpleConfiguration({ ...joint, learners: [...joint.learners, ...joint.learnersNext] });
}

/** All voters and learners, sorted. */
export function membersOf(configuration: Configuration): readonly NodeId[] {
  const { voters, outgoing, learners } = configuration;
  return sorted([...voters, ...outgoing, ...learners]);
}

export function isVoter({ voters, outgoing }: Configuration, id: NodeId): boolean {
  return voters.includes(id) || outgoing.includes(id);
}

/** All voters, old and new, sorted. */
export function votersOf({ voters, outgoing }: Configuration): readonly NodeId[] {
  return outgoing.length === 0 ? voters : sorted([...voters, ...outgoing]);
}

/** Whether the nodes for which `agrees` is true form a quorum. Always false without voters. */
export function isQuorum(configuration: Configuration, agrees: (id: NodeId) => boolean): boolean {
  const { voters, outgoing } = configuration;
  return isMajority(voters, agrees) && (outgoing.length === 0 || isMajority(outgoing, agrees));
}

function isMajority(voters: readonly NodeId[], agrees: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const id of voters) if (agrees(id)) count++;
  return count > voters.length / 2;
}

/**
 * Returns the largest n such that a quorum has `reached(id) >= n`, or 0 if there are no members.
 */
export function quorumValue(configuration: Configuration, reached: (id: NodeId) => number): number {
  const { voters, outgoing } = configuration;
  const value = majorityValue(voters, reached);
  return outgoing.length === 0 ? value : Math.min(value, majorityValue(outgoing, reached));
}

function majorityValue(voters: readonly NodeId[], reached: (id: NodeId) => number): number {
  const values = voters.map(reached);
  // Quadratic, but faster than sorting so few values. This runs for every follower reply.
  let most = 0;
  for (const value of values) {
    if (value <= most) continue;
    let count = 0;
    for (const other of values) if (other >= value) count++;
    if (count > values.length / 2) most = value;
  }
  return most;
}

export function isSameConfiguration(a: Configuration, b: Configuration): boolean {
  return (
    isSame(a.voters, b.voters) &&
    isSame(a.outgoing, b.outgoing) &&
    isSame(a.learners, b.learners) &&
    isSame(a.learnersNext, b.learnersNext) &&
    a.epoch === b.epoch
  );
}

/** Returns the reason why a requested membership is invalid, or undefined if it is valid. */
export function membershipProblem({ voters, learners }: Membership): string | undefined {
  const all = [...voters, ...learners];
  if (voters.length === 0) return 'a membership needs at least one voter';
  if (all.length > MEMBERS_MAX) return `a membership has at most ${MEMBERS_MAX} members`;
  if (new Set(all).size < all.length) return 'a member is named twice';
  return undefined;
}

function sorted(ids: readonly NodeId[]): readonly NodeId[] {
  return [...new Set(ids)].sort();
}

function isSame(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at]);
}
