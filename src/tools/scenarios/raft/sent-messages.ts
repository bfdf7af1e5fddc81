/**
 * Checks each message as a node sends it, before the network can drop it. Votes, acknowledgements
 * (S12) and terms (S30) must be on the sender's disk, a node votes once per term even across
 * restarts (S8), and a read reply is never stale (S16).
 */
import type { Envelope } from '../../../../actors/ports.js';
import { decodeReadResult } from '../../../../actors/raft/clients.js';
import { decodeMessage } from '../../../../actors/raft/wire.js';
import { isQuorum, simpleConfiguration } from '../../../../machines/raft/configuration.js';
import { effectiveConfiguration, termAt } from '../../../../machines/raft/log-metadata.js';
import type { RaftMessage } from '../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { Contacts } from './contacts.js';
import { Transfers } from './transfers.js';
import type { Watched, WatchedCluster } from './watched.js';

type MessageOf<T extends RaftMessage['type']> = Extract<RaftMessage, { type: T }>;

/** A pending read, with the commit index and the time at which the client sent it. */
interface AskedRead {
  readonly floor: number;
  readonly at: number;
}

/** The time at which a term reached a node's disk. */
type TermTime = readonly [term: number, at: number];

export class SentMessages {
  readonly #checker: WatchedCluster;
  /** The candidate that each node voted for, by term. */
  readonly #votes = new Map<string, Map<number, string>>();
  readonly #terms = new Map<string, TermTime[]>();
  readonly #reads = new Map<string, AskedRead>();
  readonly #transfers = new Transfers();
  readonly #contacts: Contacts;
  count = 0;

  constructor(checker: WatchedCluster, contacts: Contacts) {
    this.#contacts = contacts;
    this.#checker = checker;
  }

  sent(envelope: Envelope): void {
    const { from, to, kind, payload } = envelope;
    if (kind === 'raftReadResult') this.#readAnswered(envelope);
    const node = this.#checker.nodes.get(from);
    if (node === undefined) return;
    const message = decodeMessage({ kind, from, payload }, 0);
    if (message === undefined) return;
    this.count++;
    this.#checkTerm(node, message);
    switch (message.type) {
      case 'requestVote':
        this.#noteVote(from, message.term, from);
        break;
      case 'voteResult':
        if (message.isGranted) this.#granted(node, to, message.term);
        break;
      case 'appendEntries':
        this.#checker.noteLeader(message.term, from);
        break;
      case 'installSnapshot':
        this.#checker.noteLeader(message.term, from);
        this.#checkTransfer(node, to, message);
        break;
      case 'appendResult':
        this.#checkAnswer(node, message);
        break;
      case 'snapshotResult':
        this.#checkInstalled(node, message);
        break;
      default:
    }
  }

  /** A node must persist a term before it sends it. A pre-vote only proposes a term. */
  #checkTerm({ name, view }: Watched, message: RaftMessage): void {
    const { type, term } = message;
    if (type === 'preVote' || (type === 'preVoteResult' && message.isGranted)) return;
    if (term <= view.currentTerm) return;
    this.#checker.fail(
      'S30',
      `${name} sent ${type} in term ${term} while its disk still had term ${view.currentTerm}`,
    );
  }

  #granted({ name, view }: Watched, candidate: string, term: number): void {
    this.#noteVote(name, term, candidate);
    if (view.currentTerm === term && view.votedFor === candidate) return;
    // The node may have entered a later term while the reply waited for the disk.
    if (view.currentTerm > term) return;
    this.#checker.fail(
      'S12',
      `${name} granted ${candidate} its vote in term ${term},`,
      `but the vote on its disk was ${view.votedFor ?? 'empty'}`,
    );
  }

  #noteVote(name: string, term: number, candidate: string): void {
    let votes = this.#votes.get(name);
    if (votes === undefined) {
      votes = new Map();
      this.#votes.set(name, votes);
    }
    const before = votes.get(term);
    // A node may lose its vote for itself with its disk. No other node can count that vote.
    const isLost = before === name && this.#checker.lostDisks.has(name);
    if (before !== undefined && before !== candidate && !isLost) {
      this.#checker.fail('S8', `${name} voted for ${before} and ${candidate} in term ${term}`);
    }
    votes.set(term, candidate);
  }

  /** Whether the node has sent this vote, or has persisted it as a vote for itself. */
  hasVoted(name: string, term: number, candidate: string): boolean {
    if (this.#votes.get(name)?.get(term) === candidate) return true;
    const view = this.#checker.nodes.get(name)?.view;
    return name === candidate && view?.currentTerm === term && view.votedFor === name;
  }

  /** An acknowledged entry must be on the follower's disk and match the leader's (S12). */
  #checkAnswer({ name, view }: Watched, message: MessageOf<'appendResult'>): void {
    const { term, isSuccess, matchIndex } = message;
    // A newer leader may already have replaced the entries that an old reply acknowledges.
    if (!isSuccess || term < view.currentTerm) return;
    if (view.lastIndex < matchIndex) {
      this.#checker.fail(
        'S12',
        `${name} acknowledged entry ${matchIndex}, but ${view.describe(matchIndex)}`,
      );
      return;
    }
    const leader = this.#checker.contextOf(this.#checker.leaderOf(term) ?? name);
    if (leader === undefined || leader.leader === null || leader.currentTerm !== term) return;
    const wanted = termAt(leader.log, matchIndex);
    if (wanted === undefined || view.holds(matchIndex, wanted)) return;
    this.#checker.fail(
      'S12',
      `${name} acknowledged entry ${matchIndex} of term ${wanted} to ${leader.id},`,
      `but ${view.describe(matchIndex)}`,
    );
  }

  #checkTransfer(
    { name, service }: Watched,
    to: string,
    message: MessageOf<'installSnapshot'>,
  ): void {
    const { term, offset, lastIndex } = message;
    const context = this.#checker.contextOf(name);
    if (offset > 0 || context?.currentTerm !== term) return;
    // A follower that has lost entries needs another snapshot, although it finished the last one.
    if (this.#checker.lostDisks.has(to)) return;
    // A service that is behind goes on taking snapshots when nothing new is committed.
    const committed = service?.appliedAt ?? this.#checker.committed;
    const now = this.#checker.sim.actor(name).clock.now();
    const wrong = this.#transfers.begun(context, { to, lastIndex, committed, now });
    if (wrong !== undefined) this.#checker.fail('L5', wrong);
  }

  #checkInstalled({ name, view }: Watched, message: MessageOf<'snapshotResult'>): void {
    const { term, isDone, lastIndex } = message;
    if (!isDone || term < view.currentTerm) return;
    const wanted = this.#checker.ledgerAt(lastIndex)?.term ?? 0;
    if (view.lastIndex >= lastIndex && view.holds(lastIndex, wanted)) return;
    this.#checker.fail(
      'S12',
      `${name} acknowledged a snapshot up to entry ${lastIndex} of term ${wanted},`,
      `but ${view.describe(lastIndex)}`,
    );
  }

  // ---- reads

  readAsked(client: string, correlation: number): void {
    const asked = { floor: this.#checker.committed, at: this.#checker.sim.now };
    this.#reads.set(`${client}.${correlation}`, asked);
  }

  /** A disk has entered a term. */
  entersTerm(name: string, term: number): void {
    const times = this.#terms.get(name);
    const entered = [term, this.#checker.sim.now] as const;
    if (times === undefined) this.#terms.set(name, [entered]);
    else times.push(entered);
  }

  /**
   * A read must include every entry that was committed before the client sent it. At that time, a
   * quorum must also have been in the leader's term, or another leader could have committed more
   * (H3). In a joint configuration the old voters are enough, because any rival needs them too.
   */
  #readAnswered({ from, to, correlation, payload }: Envelope): void {
    const key = `${to}.${correlation}`;
    const asked = this.#reads.get(key);
    this.#reads.delete(key);
    const result = decodeReadResult(payload);
    if (!result.ok || asked === undefined) return;
    this.#checker.sim.sometimes('raft: linearizable read');
    const { floor, at } = asked;
    if (result.index < floor) {
      this.#checker.fail(
        'S16',
        `${from} answered a read with the state at entry ${result.index}, but`,
        `${this.#checker.ledgerAt(floor)?.committedBy} committed entry ${floor} before the read`,
      );
    }
    const { before, snapshot } = this.#checker.of(from);
    // In the same step, the leader may have stepped down or appended a configuration.
    const contexts = [before?.context, snapshot?.context].filter(
      (it): it is RaftContext => it?.leader != null,
    );
    const hasQuorum = (counts: (leader: RaftContext, id: string) => boolean): boolean => {
      return contexts.some((leader) => {
        const { voters, outgoing } = effectiveConfiguration(leader.log);
        const needed = outgoing.length > 0 ? outgoing : voters;
        return isQuorum(simpleConfiguration({ voters: needed, learners: [] }), (id) =>
          counts(leader, id),
        );
      });
    };
    const answered = `${from} answered a read in term ${before?.context.currentTerm}`;
    if (!hasQuorum((leader, id) => this.#leftAt(id, leader.currentTerm) >= at)) {
      this.#checker.fail('S16', `${answered}, but a majority was already in a later term`);
    } else if (!hasQuorum((leader, id) => this.#contacts.confirmsRead(leader, id, at))) {
      const hasLeases = before?.context.options.leaseReads === true;
      const period = hasLeases ? 'within the time of a lease' : 'since the read began';
      this.#checker.fail(
        'S35',
        `${answered}, but no majority of voters had received its heartbeat ${period}`,
      );
    }
  }

  /** Returns the time at which the node entered a term after `term`. */
  #leftAt(name: string, term: number): number {
    const times = this.#terms.get(name) ?? [];
    let left = Number.POSITIVE_INFINITY;
    for (let at = times.length - 1; at >= 0; at--) {
      const [entered, time] = times[at] as TermTime;
      if (entered <= term) break;
      left = time;
    }
    return left;
  }
}
