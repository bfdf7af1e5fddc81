/** Invariants that are checked after every step of a node: restarts, terms, votes and leases. */
import { checkDelta, checkState, type RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { lastTerm, termAt } from '../../../../machines/raft/log-metadata.js';
import { holdsLease } from '../../../../machines/raft/reads.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { DurableView } from './durable-view.js';
import type { Step } from './targeted-faults.js';
import type { WatchedCluster } from './watched.js';

const REQUESTS = ['appendEntries', 'installSnapshot', 'requestVote', 'preVote'];

/** Returns a violation, prefixed with the invariant's id, or undefined. */
export function checkStep(
  step: Step,
  view: DurableView,
  restored: ReadonlyMap<string, unknown>,
): string | undefined {
  const { before, after } = step;
  if (before === undefined) return checkState(after) ?? checkRestart(after.context, view);
  return (
    checkDelta(before, after, restored) ??
    checkState(after, before) ??
    checkVote(step) ??
    checkTerms(step) ??
    checkTruncation(step)
  );
}

/** A node must restart with the term, the vote and the log that it had synced. */
function checkRestart(
  { id, log, currentTerm, votedFor }: RaftContext,
  view: DurableView,
): string | undefined {
  if (currentTerm < view.currentTerm) {
    return `S7: ${id} restarted in term ${currentTerm}, but had synced term ${view.currentTerm}`;
  }
  if (currentTerm === view.currentTerm && votedFor !== view.votedFor) {
    return `S8: ${id} restarted with the vote ${votedFor}, but had synced ${view.votedFor}`;
  }
  const actual = describeLog(log.snapshot.index, log.lastIndex, lastTerm(log));
  const expected = describeLog(view.snapshotIndex, view.lastIndex, view.lastTerm);
  if (actual === expected) return undefined;
  return `S13: ${id} restarted with ${actual}, but had synced ${expected}`;
}

function describeLog(snapshotIndex: number, lastIndex: number, term: number): string {
  if (lastIndex === 0) return 'an empty log';
  const snapshot = snapshotIndex === 0 ? '' : ` (snapshot at ${snapshotIndex})`;
  return `a log up to entry ${lastIndex} of term ${term}${snapshot}`;
}

/** Election restriction: a candidate's log must be as up to date as the voter's (Raft §5.4.1). */
function checkVote({ name, before, event, after }: Step): string | undefined {
  const { log, votedFor, currentTerm } = after.context;
  if (event.type !== 'requestVote' || votedFor !== event.from) return undefined;
  const was = before?.context;
  if (was?.votedFor === votedFor && was.currentTerm === currentTerm) return undefined;
  if ((event.lastTerm - lastTerm(log) || event.lastIndex - log.lastIndex) >= 0) return undefined;
  const theirs = describeLog(0, event.lastIndex, event.lastTerm);
  const own = describeLog(0, log.lastIndex, lastTerm(log));
  return `S33: ${name} voted for ${votedFor}, which has ${theirs}, although ${name} has ${own}`;
}

/**
 * Replies spread the latest term (Raft §5.1). Otherwise the only node that can win might keep
 * campaigning in an old term forever.
 */
function checkTerms({ name, event, after, effects }: Step): string | undefined {
  const { currentTerm } = after.context;
  if (!('from' in event) || event.term === currentTerm) return undefined;
  const message = `${event.from}'s ${event.type} of term ${event.term}`;
  if (event.term < currentTerm) {
    if (!REQUESTS.includes(event.type) || effects.some(({ type }) => type === 'send')) return;
    return `S31: ${name} ignored ${message} instead of rejecting it with term ${currentTerm}`;
  }
  // A granted pre-vote only echoes the term that the candidate proposed.
  const isEcho = event.type === 'preVoteResult' && event.isGranted;
  if (isEcho || !event.type.endsWith('Result')) return undefined;
  return `S31: ${name} stayed in term ${currentTerm} after it received ${message}`;
}

/** A follower deletes only entries that conflict with the leader's (Raft Figures 2 and 13). */
function checkTruncation({ name, before, event, after }: Step): string | undefined {
  const [was, is] = [before?.context.log, after.context.log];
  if (was === undefined || is.lastIndex >= was.lastIndex) return undefined;
  if (termAt(was, is.lastIndex) !== lastTerm(is)) return undefined;
  const [first, last] = [is.lastIndex + 1, was.lastIndex];
  const entries = first === last ? `entry ${first}` : `entries ${first} to ${last}`;
  return `S36: ${name} deleted ${entries} without accepting a conflicting entry from ${event.type}`;
}

/**
 * S29: no two nodes hold a lease at the same time, and no node is elected during the lease of an
 * earlier term. A lease of a later term is allowed: a paused candidate may still win an old term,
 * in which it can commit nothing.
 */
export class Leases {
  readonly #checker: WatchedCluster;

  constructor(checker: WatchedCluster) {
    this.#checker = checker;
  }

  stepped(step: Step): void {
    const { name, before, after } = step;
    const { leader, options } = after.context;
    if (leader === null || !options.leaseReads) return;
    if (leader.leaseFrom === before?.context.leader?.leaseFrom) return;
    if (this.#holds(name, after)) this.#checkAlone(name, 'obtained a lease');
  }

  elected({ id, options, currentTerm }: RaftContext): void {
    if (options.leaseReads) this.#checkAlone(id, `won term ${currentTerm}`, currentTerm);
  }

  #checkAlone(name: string, what: string, term = Number.POSITIVE_INFINITY): void {
    for (const other of this.#checker.nodes.keys()) {
      if (other === name) continue;
      const snapshot = this.#checker.snapshotOf(other);
      if (snapshot === undefined || !this.#holds(other, snapshot)) continue;
      if (snapshot.context.currentTerm > term) continue;
      this.#checker.fail(
        'S29',
        `${name} ${what} while ${other} still held the lease`,
        `of term ${snapshot.context.currentTerm} and could serve stale reads`,
      );
    }
  }

  #holds(name: string, { context }: RaftSnapshot): boolean {
    if (context.leader === null) return false;
    return holdsLease(context, this.#checker.sim.actor(name).clock.now());
  }
}
