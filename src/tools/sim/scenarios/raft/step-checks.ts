/** Invariants checked after every step of a node against the checker's own data: S7, S13, S29. */
import {
  checkDelta,
  checkState,
  type RaftSnapshot,
} from '../../../../../machines/raft/invariants.js';
import { holdsLease } from '../../../../../machines/raft/reads.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';
import type { DurableView } from './durable-view.js';
import { lastTermOf } from './steps/step.js';
import type { Step } from './targeted-faults.js';
import type { WatchedCluster } from './watched.js';

/** What is wrong, with the invariant's number, or undefined. */
export function checkStep({ before, after }: Step, view: DurableView): string | undefined {
  const wrong = checkState(after, before);
  if (wrong !== undefined) return wrong;
  const { context } = after;
  if (context.currentTerm < view.currentTerm) {
    return `S7: it is in term ${context.currentTerm}, its disk in ${view.currentTerm}`;
  }
  return before === undefined ? checkBoot(context, view) : checkDelta(before, after);
}

/** A life begins with just what its disk has: it may have been acknowledged (S13). */
function checkBoot(
  { log, currentTerm, votedFor }: RaftContext,
  view: DurableView,
): string | undefined {
  const { lastIndex } = log;
  if (currentTerm === view.currentTerm && votedFor !== view.votedFor) {
    return `S8: it begins with a vote for ${votedFor}, its disk has one for ${view.votedFor}`;
  }
  const isSameEnd = lastIndex === view.lastIndex && lastTermOf(log) === view.lastTerm;
  if (isSameEnd && log.snapshot.index === view.snapshotIndex) return undefined;
  const own = `${log.snapshot.index} … ${lastIndex}`;
  return `S13: it begins with ${own}, its disk has ${view.snapshotIndex} … ${view.lastIndex}`;
}

/**
 * S29: in true time, no two nodes believe that they hold a lease, and nobody is elected while
 * another holds one in an earlier term. (In a later one it may be: a candidate that has slept
 * through the next election counts votes of a term that is over, and can commit nothing in it.) A
 * lease can only begin in a step, so that is when to look.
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
    if (isReadTooLate(step)) this.#checker.fail('S29', `${name} reads by a lease that is over`);
    if (leader.leaseFrom === before?.context.leader?.leaseFrom) return;
    if (this.#holds(name, after)) this.#checkAlone(name, 'holds a lease');
  }

  elected({ id, options, currentTerm }: RaftContext): void {
    if (options.leaseReads) this.#checkAlone(id, 'is elected', currentTerm);
  }

  #checkAlone(name: string, what: string, term = Number.POSITIVE_INFINITY): void {
    for (const other of this.#checker.nodes.keys()) {
      if (other === name) continue;
      const snapshot = this.#checker.snapshotOf(other);
      if (snapshot === undefined || !this.#holds(other, snapshot)) continue;
      if (snapshot.context.currentTerm > term) continue;
      this.#checker.fail('S29', `${name} ${what} while ${other} holds one`);
    }
  }

  #holds(name: string, { context }: RaftSnapshot): boolean {
    if (context.leader === null) return false;
    return holdsLease(context, this.#checker.sim.actor(name).clock.now());
  }
}

/**
 * Whether a read was answered at once when the shortest time-out had passed since the lease began:
 * by the leader's own clock, whatever its disk takes. Without a lease it waits for a round.
 */
function isReadTooLate({ event, before, after }: Step): boolean {
  const [was, is] = [before?.context.leader, after.context.leader];
  if (event.type !== 'readsRequested' || was == null || is === null) return false;
  const { options, commitIndex } = after.context;
  if (commitIndex < is.startIndex) return false;
  const from = was.leaseFrom ?? Number.NEGATIVE_INFINITY;
  if (event.now < from + options.electionMinMicros) return false;
  return is.round === was.round && is.reads.length === was.reads.length;
}
