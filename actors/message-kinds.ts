/**
 * Every kind of message that the router carries. A kind's position in this list is its code on the
 * wire and in recordings, so append new kinds and never reorder them. Traces and the visualizer
 * show the names.
 *
 * @example
 * console.log(MESSAGE_KINDS.filter((kind) => kind.startsWith('raft')));
 */
export const MESSAGE_KINDS = [
  /** A message of a user's own protocol, or of a test. */
  'custom',
  // Reserved, so that the later codes stay the same. The labs' network uses `appendResult`.
  'propose',
  'proposeResult',
  'append',
  'appendResult',
  // MapReduce: the workers' calls (`docs/inside/mapreduce.md`).
  'workerConfig',
  'workerConfigResult',
  'nextTask',
  'nextTaskResult',
  'taskProgress',
  'taskProgressResult',
  'jobStatus',
  'jobStatusResult',
  'workerLost',
  // Raft: messages between nodes, then requests from clients.
  'raftPreVote',
  'raftPreVoteResult',
  'raftVote',
  'raftVoteResult',
  'raftAppend',
  'raftAppendResult',
  'raftSnapshot',
  'raftSnapshotResult',
  'raftTimeoutNow',
  'raftPropose',
  'raftProposeResult',
  'raftRead',
  'raftReadResult',
  'raftAdmin',
  'raftAdminResult',
  // A replicated state machine and its clients.
  'rsmSubmit',
  'rsmRead',
  'rsmResult',
  // Redis servers: messages between them, and key events from the replicas.
  'publish',
  'subscribers',
  'subscribersResult',
  'keyWatch',
  'keyEvents',
  'portAddress',
  'portAddressResult',
  'portLeaders',
  'portLeadersResult',
  // The leader of a store notifies the first waiter of a lock.
  'lockWake',
  // A gateway reports a new leader or a dead actor to the other servers.
  'notice',
  // The controller reports a new configuration or layout to the groups and the servers.
  'announce',
  'announceResult',
  // The leader of an idle Raft group has stopped its heartbeats.
  'raftSleep',
  // A server reports to the replicas of its groups that it is short of memory or disk space.
  'rsmShortage',
  // The servers of a replicated system: their statuses, and their calls to the active one.
  'systemRelay',
] as const;

/**
 * The kind of a message. Your own actors use `custom`.
 *
 * @example
 * const kind: MessageKind = 'custom';
 * router.send({ to: 'echo', kind, payload });
 */
export type MessageKind = (typeof MESSAGE_KINDS)[number];

const CODES: ReadonlyMap<string, number> = new Map(MESSAGE_KINDS.map((kind, code) => [kind, code]));

/**
 * Whether messages of this kind are replies. Some protocols send requests and replies as one-way
 * messages and pair them without the router. The labs' network still has to distinguish the two.
 */
export function isAnswer(kind: MessageKind): boolean {
  return kind.endsWith('Result');
}

/** Returns the wire code of a kind, from 0 to 255. */
export function codeOfKind(kind: MessageKind): number {
  return CODES.get(kind) as number;
}

/** Returns the kind for a wire code, or undefined if only another version knows it. */
export function knownKind(code: number): MessageKind | undefined {
  return MESSAGE_KINDS[code];
}

/** Returns the kind for a stored code. Throws if the code is unknown. */
export function kindOfCode(code: number): MessageKind {
  const kind = knownKind(code);
  if (kind === undefined) throw new RangeError(`unknown message kind ${code}`);
  return kind;
}
