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
  return (
    checkOrder(context) ??
    checkIncoming(context) ??
    (isSameLog ? undefined : checkRuns(context)) ??
    (was?.log.configurations === log.configurations && log.lastIndex >= was.log.lastIndex
      ? undefined
      : checkConfigurations(context)) ??
    checkRole(snapshot) ??
    (leader === null || isSameLeaderState
      ? undefined
      : (checkProgressNames(context, leader, was) ?? checkLeader(context, leader, was)))
  );
}

/** Checks the change between two states of the same incarnation. */
export function checkDelta(before: RaftSnapshot, after: RaftSnapshot): string | undefined {
  const a = before.context;
  const b = after.context;
  if (b.currentTerm < a.currentTerm) {
    return `S7: the term went from ${a.currentTerm} back to ${b.currentTerm}`;
  }
  const isSameTerm = a.currentTerm === b.currentTerm;
  if (isSameTerm && a.votedFor !== null && a.votedFor !== b.votedFor) {
    return `S8: the vote of term ${a.currentTerm} went from ${a.votedFor} to ${b.votedFor}`;
  }
  if (b.commitIndex < a.commitIndex) {
    return `S9: the commit index went from ${a.commitIndex} back to ${b.commitIndex}`;
  }
  if (b.log.snapshot.index < a.log.snapshot.index) {
    return `S10: the snapshot went from ${a.log.snapshot.index} back to ${b.log.snapshot.index}`;
  }
  if (isSameTerm && a.leader !== null && b.leader !== null) {
    return checkLeaderState(a, b, a.leader, b.leader);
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
    `S10: purged ${purged}, snapshot ${log.snapshot.index}, commit ${commitIndex}, ` +
    `durable ${durableIndex}, last ${log.lastIndex}`
  );
}

/** A partly received snapshot must be ahead of the commit index (S26). */
function checkIncoming({ incoming, commitIndex }: RaftContext): string | undefined {
  if (incoming === null || incoming.lastIndex > commitIndex) return undefined;
  return `S26: holding chunks of a snapshot at ${incoming.lastIndex}, commit is ${commitIndex}`;
}

/** Terms never decrease along the log, and the runs cover every entry (S3, S26). */
function checkRuns({ log, currentTerm }: RaftContext): string | undefined {
  if (log.runs.length > RUNS_MAX) return `S26: ${log.runs.length} runs of terms`;
  if (log.sizes.length > SIZES_MAX) return `S26: ${log.sizes.length} marks of sizes`;
  let term = log.baseTerm;
  let from = log.firstIndex - 1;
  for (let at = 0; at < log.runs.length; at++) {
    const run = log.runs[at] as TermRun;
    if (at === 0 ? run[1] !== log.firstIndex : run[1] <= from) return 'S3: the runs have a hole';
    if (at === 0 ? run[0] < term : run[0] <= term) return 'S3: terms decrease along the log';
    term = run[0];
    from = run[1];
  }
  if (from > log.lastIndex) return 'S3: a run starts after the end of the log';
  if (log.runs.length === 0 && log.lastIndex >= log.firstIndex) return 'S3: entries without term';
  return term > currentTerm ? `S7: the log has term ${term}, the node ${currentTerm}` : undefined;
}

/** Every configuration is valid, and their indexes ascend within the log (S17). */
function checkConfigurations({ log }: RaftContext): string | undefined {
  let before = -1;
  for (const [index, configuration] of log.configurations) {
    if (index <= before) return 'S17: configurations out of order';
    if (index > log.lastIndex) return `S17: configuration ${index} is past the end of the log`;
    before = index;
    const { voters, outgoing, learners, learnersNext } = configuration;
    const votes = [...voters, ...outgoing];
    if (learners.some((id) => votes.includes(id))) return 'S17: a voter is a learner too';
    if (learnersNext.some((id) => !outgoing.includes(id)))
      return 'S17: a future learner is not an old voter';
  }
  return undefined;
}

function checkRole(snapshot: RaftSnapshot): string | undefined {
  const { context } = snapshot;
  const role = roleOf(snapshot);
  if ((role === 'leader') !== (context.leader !== null))
    return `S28: wrong leader state for a ${role}`;
  const hasCampaigned = role === 'candidate' || role === 'leader';
  if (hasCampaigned && context.votedFor !== context.id)
    return `S8: a ${role} that voted for another`;
  if (role === 'leader' && context.leaderId !== context.id) return 'S28: a leader follows another';
  return undefined;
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
  return 'S17: the followers that the leader tracks differ from its configuration';
}

function checkLeader(
  context: RaftContext,
  leader: LeaderState,
  was: RaftContext | undefined,
): string | undefined {
  const { log } = context;
  if (lastTerm(log) !== context.currentTerm) return 'S2: a leader without an entry of its term';
  // The first configuration comes from the snapshot, so it is committed.
  if (log.configurations.length > 2 && configurationIndex(log) >= leader.startIndex) {
    const uncommitted = log.configurations.filter(([index]) => index > context.commitIndex);
    if (uncommitted.length > 1) return 'S17: two configurations are uncommitted';
  }
  const before = was?.leader;
  let at = 0;
  for (const entry of leader.progress) {
    if (entry === before?.progress[at++]) continue;
    const id = entry[0];
    const { matchIndex, nextIndex, mode, transfer } = entry[1];
    if (matchIndex >= nextIndex) return `S27: ${id} matches ${matchIndex}, next is ${nextIndex}`;
    if (nextIndex > log.lastIndex + 1)
      return `S27: ${id} has next index ${nextIndex}, past the log`;
    if ((mode === 'snapshot') !== (transfer !== null)) return `S28: ${id} is ${mode}`;
    const inFlight = nextIndex - 1 - matchIndex;
    if (mode === 'replicate' && inFlight > context.options.windowEntries) {
      return `S26: ${inFlight} entries are in flight to ${id}`;
    }
  }
  const { deferred } = leader;
  const isAsked = (id: string) => !deferred.includes(id);
  const isKnown = deferred === before?.deferred && was?.log.configurations === log.configurations;
  if (deferred.length > 0 && !isKnown && !isQuorum(configurationOf(context), isAsked)) {
    return `S28: no quorum is left after deferring ${deferred.join(', ')}`;
  }
  if (leader.rounds.length > ROUNDS_MAX) return `S26: ${leader.rounds.length} rounds`;
  return undefined;
}

/** Within one term, a leader only appends to its log (S2) and no `matchIndex` decreases (S27). */
function checkLeaderState(
  a: RaftContext,
  b: RaftContext,
  before: LeaderState,
  after: LeaderState,
): string | undefined {
  if (a.log !== b.log) {
    const { lastIndex } = a.log;
    if (b.log.lastIndex < lastIndex) return `S2: the leader dropped entries from ${lastIndex} on`;
    const wasTerm = termAt(a.log, lastIndex);
    const isTerm = termAt(b.log, lastIndex);
    if (isTerm !== undefined && isTerm !== wasTerm) return `S2: the leader replaced ${lastIndex}`;
  }
  if (before.progress === after.progress) return undefined;
  let at = 0;
  for (const entry of before.progress) {
    if (after.progress[at++] === entry) continue;
    const id = entry[0];
    const { matchIndex } = entry[1];
    const now = progressOf(after, id);
    if (now !== undefined && now.matchIndex < matchIndex) {
      return `S27: the match of ${id} went from ${matchIndex} back to ${now.matchIndex}`;
    }
  }
  return undefined;
}
