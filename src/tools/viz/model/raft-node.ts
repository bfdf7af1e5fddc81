/** Extracts the fields that the visualizer shows from a Raft machine's snapshot. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import {
  type Configuration,
  simpleConfiguration,
} from '../../../../machines/raft/configuration.js';
import {
  effectiveConfiguration,
  logAfter,
  termAt,
} from '../../../../machines/raft/log-metadata.js';
import type { Progress, RaftContext } from '../../../../machines/raft/state.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import {
  EMPTY_LOG,
  isOwnSnapshot,
  lastIndexOf,
  type OwnSnapshot,
  type OwnState,
} from '../../labs/own/own-state.js';

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

export interface RaftNode {
  readonly role: Role;
  readonly term: number;
  readonly votedFor: string | null;
  readonly leaderId: string | null;
  /** The nodes that granted their vote in the current election. */
  readonly votes: readonly string[];
  readonly commitIndex: number;
  /** The highest log index that is on disk. */
  readonly durableIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly configuration: Configuration;
  /** The leader's replication state for each follower. Empty on other nodes. */
  readonly progress: readonly (readonly [
    string,
    Pick<Progress, 'matchIndex' | 'nextIndex' | 'mode'>,
  ])[];
  /** When the election timer expires, in microseconds on the node's own clock. */
  readonly electionDeadline: number;
  readonly electionMicros: number | null;
  readonly context: Pick<RaftContext, 'id' | 'log' | 'isAsleep'>;
  /** The whole context. Undefined for a user's Raft, whose votes and leader are unknown. */
  readonly builtIn: RaftContext | undefined;
  /** Set for a user's Raft. Without its `view`, the log and the commit index are unknown too. */
  readonly own?: OwnState;
}

/** Returns undefined if the snapshot does not belong to a Raft node. */
export function raftNodeOf(snapshot: unknown): RaftNode | undefined {
  if (isOwnSnapshot(snapshot)) return getOrAdd(OWN_NODES, snapshot, () => ownNodeOf(snapshot));
  const { context, value } = (snapshot ?? {}) as { context?: unknown; value?: StateValue };
  if (!isRaft(context)) return undefined;
  const { log } = context;
  return {
    role: roleOf(value),
    term: context.currentTerm,
    votedFor: context.votedFor,
    leaderId: context.leaderId,
    votes: context.votes,
    commitIndex: context.commitIndex,
    durableIndex: context.durableIndex,
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    lastTerm: log.runs.at(-1)?.[0] ?? log.baseTerm,
    snapshotIndex: log.snapshot.index,
    snapshotTerm: log.snapshot.term,
    configuration: effectiveConfiguration(log),
    progress: context.leader?.progress ?? [],
    electionDeadline: context.electionDeadline,
    electionMicros: context.electionMicros,
    context,
    builtIn: context,
  };
}

/** A cache, because the views ask for the same nodes in every frame. */
const OWN_NODES = new WeakMap<OwnSnapshot, RaftNode>();

function ownNodeOf({ ownRaft: own, name, servers, timer }: OwnSnapshot): RaftNode {
  const {
    log = EMPTY_LOG,
    commitIndex = 0,
    votedFor = null,
    matchIndex = {},
    nextIndex = {},
  } = own.view ?? {};
  const { snapshotIndex, snapshotTerm = 0 } = log;
  const configuration = simpleConfiguration({ voters: servers, learners: [] });
  const lastIndex = lastIndexOf(log);
  const runs: [term: number, from: number][] = [];
  for (const [at, { term }] of log.entries.entries()) {
    if (runs.at(-1)?.[0] !== term) runs.push([term, snapshotIndex + 1 + at]);
  }
  const empty = logAfter({ index: snapshotIndex, term: snapshotTerm, configuration });
  const followers = own.isLeader ? servers.filter((it) => it !== name && it in matchIndex) : [];
  return {
    role: own.role ?? 'follower',
    term: own.term,
    votedFor,
    leaderId: null,
    votes: [],
    commitIndex,
    durableIndex: lastIndex,
    firstIndex: snapshotIndex + 1,
    lastIndex,
    lastTerm: runs.at(-1)?.[0] ?? snapshotTerm,
    snapshotIndex,
    snapshotTerm,
    configuration,
    progress: followers.map((it) => [
      it,
      { matchIndex: matchIndex[it] ?? 0, nextIndex: nextIndex[it] ?? 0, mode: 'replicate' },
    ]),
    electionDeadline: timer?.deadline ?? 0,
    electionMicros: timer?.micros ?? null,
    context: { id: name, log: { ...empty, lastIndex, runs }, isAsleep: false },
    builtIn: undefined,
    own,
  };
}

/** False for a user's Raft without `view()`. */
export function showsLog(node: RaftNode | undefined): boolean {
  return node !== undefined && (node.own === undefined || node.own.view !== undefined);
}

/**
 * Returns a node's state with the log that it currently has. For a node that is down, this is the
 * part on disk (Raft Figure 2: the log is persistent, the commit index is not).
 */
export function keptLogOf(state: {
  readonly snapshot: unknown;
  readonly remains: unknown;
}): RaftNode | undefined {
  const live = raftNodeOf(state.snapshot);
  if (live !== undefined) return live;
  const dead = raftNodeOf(state.remains);
  if (dead === undefined) return undefined;
  const { snapshotIndex, durableIndex } = dead;
  const lastIndex = Math.max(snapshotIndex, Math.min(dead.lastIndex, durableIndex));
  return { ...dead, role: 'follower', lastIndex, commitIndex: snapshotIndex, progress: [] };
}

/** Extracts the role from a state value of the `raft` statechart. */
export function roleOf(value: StateValue | null | undefined): Role {
  const role = typeof value === 'object' && value !== null ? value['role'] : undefined;
  const name = typeof role === 'object' ? Object.keys(role)[0] : role;
  return name === 'leader' || name === 'candidate' || name === 'preCandidate' ? name : 'follower';
}

export function isRaftValue(value: StateValue | null | undefined): boolean {
  return typeof value === 'object' && value !== null && 'role' in value && 'membership' in value;
}

/** Returns the terms of the entries `from … to`, with undefined for entries not in the log. */
export function termsIn({ context }: RaftNode, from: number, to: number): (number | undefined)[] {
  const terms: (number | undefined)[] = [];
  for (let index = from; index <= to; index++) {
    const isThere = index >= context.log.firstIndex;
    terms.push(isThere ? termAt(context.log, index) : undefined);
  }
  return terms;
}

/** A user's actor may have the paper's variables too, so this tests fields that are only ours. */
function isRaft(context: unknown): context is RaftContext {
  const { log, durableIndex } = (context ?? {}) as Partial<RaftContext>;
  return (
    durableIndex !== undefined && Array.isArray(log?.runs) && Array.isArray(log.configurations)
  );
}
