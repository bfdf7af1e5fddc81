/**
 * Invariants of a single node: `checkState` checks one state, and `checkDelta` checks a transition
 * within one incarnation. The simulator runs both after every event. Each returns a violation,
 * prefixed with the invariant's number, or undefined.
 */
import { isQuorum, membersOf } from './configuration.js';
import { configurationIndex, lastTerm, type TermRun, termAt } from './log-metadata.js';
import { progressOf } from './replication.js';
import { configurationOf, type LeaderState, type RaftContext } from './state.js';

/** Upper bounds that detect unbounded growth of term runs, size marks and unconfirmed rounds. */
const RUNS_MAX = 100_000;
const SIZES_MAX = 512;
const ROUNDS_MAX = 64;

/** The XState snapshot of the Raft machine. This is not a snapshot of the replicated state. */
export interface RaftSnapshot {
  readonly value: unknown;
  readonly context: RaftContext;
}

export function roleOf({ value }: RaftSnapshot): string {
  const role = (value as { role: string | Readonly<Record<string, string>> }).role;
  if (typeof role === 'string') return role;
  // Runs after every simulator step, so avoid allocating an array with `Object.keys`.
  for (const name in role) return name;
  throw new Error('a state without a role');
}

/**
 * Checks one state. Parts that are unchanged from `before` were already checked and are skipped.
 */
export function checkState(snapshot: RaftSnapshot, before?: RaftSnapshot): string | undefined {
  const { context } = snapshot;
  const { log, leader } = context;
  const was = before?.context;
  const isSameLog = was?.log === log && was.currentTerm === context.currentTerm;
  const isSameLeaderState = isSameLog && was?.leader === leader;
  const wrong =
    checkOrder(context) ??
    checkIncoming(context) ??
    (isSameLog ? undefined : checkRuns(context)) ??
    (was?.log.configurations === log.configurations && log.lastIndex >= was.log.lastIndex
      ? undefined
      : checkConfigurations(context)) ??
    checkRole(snapshot) ??
    (leader === null || isSameLeaderState
      ? undefined
      : (checkProgressNames(context, leader, was) ?? checkLeader(context, leader, was)));
  return withSubject(context, wrong);
}

type RestoredNodes = Pick<ReadonlySet<string>, 'has'>;

/** The checks below return sentences without a subject. This inserts the node's name. */
function withSubject({ id }: RaftContext, wrong: string | undefined): string | undefined {
  return wrong?.replace(': ', () => `: ${id} `);
}

/**
 * Checks the change between two states of the same incarnation. `restored` names the nodes that
 * have received an old copy of their disk. A leader may lower their match index (`forgetMatch`).
 */
export function checkDelta(
  before: RaftSnapshot,
  after: RaftSnapshot,
  restored?: RestoredNodes,
): string | undefined {
  return withSubject(after.context, checkChange(before.context, after.context, restored));
}

function checkChange(a: RaftContext, b: RaftContext, restored?: RestoredNodes): string | undefined {
  if (b.currentTerm < a.currentTerm) {
    return `S7: went back from term ${a.currentTerm} to term ${b.currentTerm}`;
  }
  const isSameTerm = a.currentTerm === b.currentTerm;
  if (isSameTerm && a.votedFor !== null && a.votedFor !== b.votedFor) {
    const vote = b.votedFor ?? 'no vote';
    return `S8: changed its vote in term ${a.currentTerm} from ${a.votedFor} to ${vote}`;
  }
  if (b.commitIndex < a.commitIndex) {
    return `S9: lowered its commit index from ${a.commitIndex} to ${b.commitIndex}`;
  }
  if (b.log.snapshot.index < a.log.snapshot.index) {
    return `S10: went back from snapshot ${a.log.snapshot.index} to ${b.log.snapshot.index}`;
  }
  if (isSameTerm && a.leader !== null && b.leader !== null) {
    return checkLeaderState(a, b, a.leader, b.leader, restored);
  }
  return undefined;
}

/** Requires purged ≤ snapshot ≤ commit ≤ last (S9, S10). */
function checkOrder({ log, commitIndex, durableIndex }: RaftContext): string | undefined {
  const purged = log.firstIndex - 1;
  const isOrdered =
    0 <= purged &&
    purged <= log.snapshot.index &&
    log.snapshot.index <= commitIndex &&
    commitIndex <= log.lastIndex &&
    durableIndex <= log.lastIndex;
  if (isOrdered) return undefined;
  return (
    `S10: has its indexes out of order: purged ${purged}, snapshot ${log.snapshot.index}, ` +
    `commit ${commitIndex}, durable ${durableIndex}, last ${log.lastIndex}`
  );
}

/** A partly received snapshot must be ahead of the commit index (S26). */
function checkIncoming({ incoming, commitIndex }: RaftContext): string | undefined {
  if (incoming === null || incoming.lastIndex > commitIndex) return undefined;
  const chunks = `chunks of the snapshot at index ${incoming.lastIndex}`;
  return `S26: still holds ${chunks}, although it has committed entry ${commitIndex}`;
}

/** Terms never decrease along the log, and the runs cover every entry (S3, S26). */
function checkRuns({ log, currentTerm }: RaftContext): string | undefined {
  if (log.runs.length > RUNS_MAX) return `S26: tracks more than ${RUNS_MAX} terms`;
  if (log.sizes.length > SIZES_MAX) return `S26: tracks more than ${SIZES_MAX} entry sizes`;
  let term = log.baseTerm;
  let from = log.firstIndex - 1;
  for (let at = 0; at < log.runs.length; at++) {
    const run = log.runs[at] as TermRun;
    if (at === 0 ? run[1] !== log.firstIndex : run[1] <= from) {
      return `S3: has a gap or an overlap in its log between entries ${from} and ${run[1]}`;
    }
    if (at === 0 ? run[0] < term : run[0] <= term) {
      return `S3: has entry ${run[1]} of term ${run[0]} after an entry of term ${term}`;
    }
    term = run[0];
    from = run[1];
  }
  if (from > log.lastIndex) return `S3: has a term for entry ${from}, after its last entry`;
  if (log.runs.length === 0 && log.lastIndex >= log.firstIndex) {
    return `S3: has no term for entry ${log.firstIndex}`;
  }
  if (term <= currentTerm) return undefined;
  return `S7: has an entry of term ${term}, but is only in term ${currentTerm}`;
}

/** Every configuration is valid, and their indexes ascend within the log (S17). */
function checkConfigurations({ log }: RaftContext): string | undefined {
  let before = -1;
  for (const [index, configuration] of log.configurations) {
    if (index <= before)
      return `S17: has the configuration of entry ${index} after entry ${before}`;
    if (index > log.lastIndex) {
      return `S17: uses the configuration of entry ${index}, but its log ends at ${log.lastIndex}`;
    }
    before = index;
    const { voters, outgoing, learners, learnersNext } = configuration;
    const votes = [...voters, ...outgoing];
    if (learners.some((id) => votes.includes(id))) {
      return `S17: has learners [${learners}] that overlap its voters [${votes}]`;
    }
    if (learnersNext.some((id) => !outgoing.includes(id))) {
      return `S17: plans to demote [${learnersNext}], but the old voters are [${outgoing}]`;
    }
  }
  return undefined;
}

function checkRole(snapshot: RaftSnapshot): string | undefined {
  const { context } = snapshot;
  const role = roleOf(snapshot);
  if ((role === 'leader') !== (context.leader !== null))
    return `S28: is a ${role} ${context.leader === null ? 'without' : 'with'} a leader's state`;
  const hasCampaigned = role === 'candidate' || role === 'leader';
  if (hasCampaigned && context.votedFor !== context.id)
    return `S8: is a ${role}, but voted for ${context.votedFor} instead of itself`;
  if (role !== 'leader' || context.leaderId === context.id) return undefined;
  return `S28: won the election, but names ${context.leaderId ?? 'no node'} as the leader`;
}

/** A leader tracks exactly the other members of the latest configuration, in sorted order. */
function checkProgressNames(
  context: RaftContext,
  { progress }: LeaderState,
  was: RaftContext | undefined,
): string | undefined {
  const before = was?.leader?.progress;
  const isSame =
    was?.log.configurations === context.log.configurations &&
    before?.length === progress.length &&
    (before === progress || before.every((it, at) => it[0] === progress[at]?.[0]));
  if (isSame) return undefined;
  const members = membersOf(configurationOf(context)).filter((id) => id !== context.id);
  if (members.join() === progress.map(([id]) => id).join()) return undefined;
  return `S17: replicates to [${progress.map(([id]) => id)}], but its followers are [${members}]`;
}

function checkLeader(
  context: RaftContext,
  leader: LeaderState,
  was: RaftContext | undefined,
): string | undefined {
  const { log } = context;
  if (lastTerm(log) !== context.currentTerm) {
    return `S2: leads term ${context.currentTerm}, but its log ends in term ${lastTerm(log)}`;
  }
  // The first configuration comes from the snapshot, so it is committed.
  if (log.configurations.length > 2 && configurationIndex(log) >= leader.startIndex) {
    const uncommitted = log.configurations.filter(([index]) => index > context.commitIndex);
    if (uncommitted.length > 1) return 'S17: appended a configuration before the last committed';
  }
  const before = was?.leader;
  let at = 0;
  for (const entry of leader.progress) {
    if (entry === before?.progress[at++]) continue;
    const id = entry[0];
    const { matchIndex, nextIndex, mode, transfer } = entry[1];
    if (matchIndex >= nextIndex || nextIndex > log.lastIndex + 1) {
      const range = `${matchIndex + 1} to ${log.lastIndex + 1}`;
      return `S27: has the next index ${nextIndex} for ${id}, outside the range ${range}`;
    }
    if ((mode === 'snapshot') !== (transfer !== null)) {
      return `S28: has ${id} in ${mode} mode ${transfer ? 'with' : 'without'} a snapshot to send`;
    }
    const inFlight = nextIndex - 1 - matchIndex;
    if (mode === 'replicate' && inFlight > context.options.windowEntries) {
      const limit = context.options.windowEntries;
      return `S26: has ${inFlight} entries in flight to ${id}, but the limit is ${limit}`;
    }
  }
  const { deferred } = leader;
  const isAsked = (id: string) => !deferred.includes(id);
  const isKnown = deferred === before?.deferred && was?.log.configurations === log.configurations;
  if (deferred.length > 0 && !isKnown && !isQuorum(configurationOf(context), isAsked)) {
    return `S28: delays replication to [${deferred}], so the other nodes are not a majority`;
  }
  if (leader.rounds.length > ROUNDS_MAX) return `S26: tracks over ${ROUNDS_MAX} heartbeat rounds`;
  return undefined;
}

/** Within one term, a leader only appends to its log (S2) and no `matchIndex` decreases (S27). */
function checkLeaderState(
  a: RaftContext,
  b: RaftContext,
  before: LeaderState,
  after: LeaderState,
  restored?: RestoredNodes,
): string | undefined {
  if (a.log !== b.log) {
    const { lastIndex } = a.log;
    if (b.log.lastIndex < lastIndex) {
      return `S2: truncated its own log from ${lastIndex} to ${b.log.lastIndex} entries as leader`;
    }
    const wasTerm = termAt(a.log, lastIndex);
    const isTerm = termAt(b.log, lastIndex);
    if (isTerm !== undefined && isTerm !== wasTerm) {
      return `S2: overwrote its own entry ${lastIndex} of term ${wasTerm} as leader`;
    }
  }
  if (before.progress === after.progress) return undefined;
  let at = 0;
  for (const entry of before.progress) {
    if (after.progress[at++] === entry) continue;
    const id = entry[0];
    const { matchIndex } = entry[1];
    const now = progressOf(after, id);
    if (now !== undefined && now.matchIndex < matchIndex && !restored?.has(id)) {
      return `S27: lowered its match index for ${id} from ${matchIndex} to ${now.matchIndex}`;
    }
  }
  return undefined;
}
