/**
 * Records when leaders and followers really received each other's messages. Leases (S29), leader
 * stickiness (S32), check quorum (S34) and confirmed reads (S35) depend on these times.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { isQuorum } from '../../../../machines/raft/configuration.js';
import { leaseEnd } from '../../../../machines/raft/reads.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import { shortestTimeout } from '../../../../machines/raft/timing.js';
import { isElected, type Step } from './targeted-faults.js';
import { millis, type WatchedCluster } from './watched.js';

const MILLION = 1_000_000;

/** The contacts of one term's leader. */
interface TermContacts {
  /** When each follower last received a message from the leader, in virtual time. */
  readonly heartbeats: Map<string, number>;
  /** When the leader last received a reply from each follower, on the leader's clock. */
  readonly replies: Map<string, number>;
  /** When the leader was elected, woke up or changed the members, on the leader's clock. */
  waitsSince: number;
}

export class Contacts {
  readonly #checker: WatchedCluster;
  readonly #terms = new Map<number, TermContacts>();

  constructor(checker: WatchedCluster) {
    this.#checker = checker;
  }

  observe(step: Step): void {
    const { name, before, event, after } = step;
    if (before === undefined) return;
    const [was, is] = [before.context, after.context];
    if (is.leader === null) {
      const isFromLeader = event.type === 'appendEntries' || event.type === 'installSnapshot';
      if (isFromLeader && event.term === is.currentTerm) {
        this.#of(is).heartbeats.set(name, this.#checker.sim.now);
      }
      if (event.type === 'requestVote' && !event.isTransfer) this.#checkStickiness(was, is);
    } else if (isElected(step) || was.isAsleep || configurationOf(was) !== configurationOf(is)) {
      this.#of(is).waitsSince = event.now;
    } else if (event.type === 'appendResult' || event.type === 'snapshotResult') {
      this.#of(is).replies.set(event.from, event.now);
    } else if (event.type === 'heartbeatTimer') this.#checkQuorum(is, event.now);
  }

  /** Whether the voter cannot have voted for a rival of `leader` before the time `at` (Raft §8). */
  confirmsRead(leader: RaftContext, voter: string, at: number): boolean {
    const contactAt = this.#of(leader).heartbeats.get(voter) ?? Number.NEGATIVE_INFINITY;
    return voter === leader.id || at <= contactAt + leaseMicros(leader);
  }

  /** A renewed lease must end before a majority may vote again, even if no read arrives. */
  checkLease({ name, before, after: { context } }: Step): void {
    const end = leaseEnd(context);
    if (before === undefined || end === null || end === leaseEnd(before.context)) return;
    const { sim } = this.#checker;
    const endsAt = sim.actor(name).clock.whenAt(end);
    const isBound = (id: string) => this.confirmsRead(context, id, endsAt);
    const isSafe = [before.context, context].some((it) => isQuorum(configurationOf(it), isBound));
    if (isSafe || endsAt <= sim.now) return;
    const free = configurationOf(context).voters.filter((id) => !isBound(id));
    this.#checker.fail(
      'S29',
      `${name} renewed its lease for ${millis(endsAt - sim.now)}, but [${free}] received`,
      'their last heartbeat earlier and may vote for another leader before it ends',
    );
  }

  #of({ currentTerm }: RaftContext): TermContacts {
    return getOrAdd(this.#terms, currentTerm, () => ({
      heartbeats: new Map(),
      replies: new Map(),
      waitsSince: 0,
    }));
  }

  /** A lease is safe only if the followers refuse to vote during it, even after a restart. */
  #checkStickiness(was: RaftContext, { id, currentTerm, votedFor }: RaftContext): void {
    if (currentTerm === was.currentTerm || votedFor === null) return;
    const leader = this.#checker.contextOf(this.#checker.leaderOf(was.currentTerm) ?? id);
    const contactAt = this.#of(was).heartbeats.get(id);
    if (leader?.leader == null || leader.currentTerm !== was.currentTerm || contactAt === undefined)
      return;
    const micros = this.#checker.sim.now - contactAt;
    if (micros >= leaseMicros(was)) return;
    this.#checker.fail(
      'S32',
      `${id} voted for ${votedFor} ${millis(micros)} after a heartbeat from ${leader.id},`,
      `whose lease lasts ${millis(leaseMicros(was))}`,
    );
  }

  /** A leader without a quorum must step down, or it would keep its clients waiting forever. */
  #checkQuorum(leader: RaftContext, now: number): void {
    const { replies, waitsSince } = this.#of(leader);
    const timeout = shortestTimeout(leader, now);
    const since = now - 2 * timeout;
    if (!leader.options.checkQuorum || waitsSince >= since) return;
    const hasReplied = (id: string) => id === leader.id || (replies.get(id) ?? 0) >= since;
    if (isQuorum(configurationOf(leader), hasReplied)) return;
    this.#checker.fail(
      'S34',
      `${leader.id} stayed leader for ${millis(2 * timeout)} without replies from a majority`,
      `of voters, but must step down after ${millis(timeout)}`,
    );
  }
}

/** How long a follower refuses votes if its clock runs as fast as the options allow. */
function leaseMicros({ options }: RaftContext): number {
  if (!options.leaseReads || !options.checkQuorum) return 0;
  return (options.electionMinMicros * MILLION) / (MILLION + options.clockDriftPpm);
}
