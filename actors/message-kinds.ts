/**
 * Every kind of message that passes the router. The position in this list is the kind's code on
 * the wire and in recordings: append, never reorder. Counters, traces and drawings use the names.
 */
export const MESSAGE_KINDS = [
  /** A message of a user's own protocol, or of a test. */
  'custom',
  // The replicated-log pipeline (`bench pipeline`).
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
  // Raft: the peers' messages, then what its clients ask for.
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
  // Redis ports: what they publish to each other, and what replicas tell them of keys.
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
] as const;

export type MessageKind = (typeof MESSAGE_KINDS)[number];

const CODES: ReadonlyMap<string, number> = new Map(MESSAGE_KINDS.map((kind, code) => [kind, code]));

/**
 * Whether a kind answers another, by its name. Peers that pair their messages themselves send both
 * one-way; the labs' network and its counters still tell a call from its answer.
 */
export function isAnswer(kind: MessageKind): boolean {
  return kind.endsWith('Result');
}

/** The wire code of a kind, 0 … 255. */
export function codeOfKind(kind: MessageKind): number {
  return CODES.get(kind) as number;
}

/** The kind of a wire code; undefined: only another version knows it. */
export function knownKind(code: number): MessageKind | undefined {
  return MESSAGE_KINDS[code];
}

/** The kind of a code in what this version has stored; throws when it knows none. */
export function kindOfCode(code: number): MessageKind {
  const kind = knownKind(code);
  if (kind === undefined) throw new RangeError(`unknown message kind ${code}`);
  return kind;
}
