/**
 * Checks each message as a node sends it, before the network can drop it. The node's disk must back
 * what it says (S12), its content must come from a leader (S30), the node votes once per term even
 * across restarts (S8), and a read reply is never stale (S16).
 */
import type { Envelope } from '../../../../../actors/ports.js';
import { decodeReadResult } from '../../../../../actors/raft/clients.js';
import { decodeMessage } from '../../../../../actors/raft/wire.js';
import { isQuorum, simpleConfiguration } from '../../../../../machines/raft/configuration.js';
import { effectiveConfiguration, termAt } from '../../../../../machines/raft/log-metadata.js';
import type { RaftMessage } from '../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';
import { Transfers } from './transfers.js';
import type { Watched, WatchedCluster } from './watched.js';

type MessageOf<T extends RaftMessage['type']> = Extract<RaftMessage, { type: T }>;

/** A read under way: what was committed when it was asked for, and when that was. */
interface AskedRead {
  readonly floor: number;
  readonly at: number;
}

/** When a node's disk first had a term beyond the ones before. */
type TermTime = readonly [term: number, at: number];

export class SentMessages {
  readonly #checker: WatchedCluster;
  /** By node and term: for whom. */
  readonly #votes = new Map<string, Map<number, string>>();
  readonly #terms = new Map<string, TermTime[]>();
  readonly #reads = new Map<string, AskedRead>();
  readonly #transfers = new Transfers();
  count = 0;

  constructor(checker: WatchedCluster) {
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
    const wrong = node.judge.sent(to, message);
    if (wrong !== undefined) this.#checker.fail('S30', `${from}: ${wrong}`);
    this.#checker.rare.sent(node, message);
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

  /** No term leaves that a crash could take back; a pre-vote's is nobody's yet. */
  #checkTerm({ name, view }: Watched, message: RaftMessage): void {
    const { type, term } = message;
    if (type === 'preVote' || (type === 'preVoteResult' && message.isGranted)) return;
    if (term <= view.currentTerm) return;
    const detail = `${name} sent ${type} of term ${term}, its disk has ${view.currentTerm}`;
    this.#checker.fail('S30', detail);
  }

  #granted({ name, view }: Watched, candidate: string, term: number): void {
    this.#noteVote(name, term, candidate);
    if (view.currentTerm === term && view.votedFor === candidate) return;
    // An answer may leave late, when the node has gone on.
    if (view.currentTerm > term) return;
    this.#checker.fail('S12', `${name} granted a vote of term ${term} that is not on its disk`);
  }

  #noteVote(name: string, term: number, candidate: string): void {
    let votes = this.#votes.get(name);
    if (votes === undefined) {
      votes = new Map();
      this.#votes.set(name, votes);
    }
    const before = votes.get(term);
    if (before !== undefined && before !== candidate) {
      this.#checker.fail('S8', `${name} voted for ${before} and ${candidate} in term ${term}`);
    }
    votes.set(term, candidate);
  }

  /** Whether it has said so to anybody, or to itself on its disk. */
  hasVoted(name: string, term: number, candidate: string): boolean {
    if (this.#votes.get(name)?.get(term) === candidate) return true;
    const view = this.#checker.nodes.get(name)?.view;
    return name === candidate && view?.currentTerm === term && view.votedFor === name;
  }

  /** What is acknowledged is on the disk, and is what the leader has (S12). */
  #checkAnswer({ name, view }: Watched, message: MessageOf<'appendResult'>): void {
    const { term, isSuccess, matchIndex } = message;
    // What an older term's answer promises may have been replaced since, by a newer leader.
    if (!isSuccess || term < view.currentTerm) return;
    if (view.lastIndex < matchIndex) {
      this.#checker.fail('S12', `${name} acknowledged ${matchIndex}, it has ${view.lastIndex}`);
      return;
    }
    const leader = this.#checker.contextOf(this.#checker.leaderOf(term) ?? name);
    if (leader === undefined || leader.leader === null || leader.currentTerm !== term) return;
    const wanted = termAt(leader.log, matchIndex);
    if (wanted === undefined || view.holds(matchIndex, wanted)) return;
    const place = `${matchIndex} of term ${wanted}`;
    this.#checker.fail('S12', `${name} acknowledged ${place}, its disk has another entry there`);
  }

  #checkTransfer(
    { name, service }: Watched,
    to: string,
    message: MessageOf<'installSnapshot'>,
  ): void {
    const { term, offset, lastIndex } = message;
    const context = this.#checker.contextOf(name);
    if (offset > 0 || context?.currentTerm !== term) return;
    // A service that is behind goes on taking snapshots when nothing new is committed.
    const committed = service?.appliedAt ?? this.#checker.committed;
    if (this.#checker.of(name).judge.isRenewed(to, lastIndex)) this.#transfers.forget(name, to);
    const wrong = this.#transfers.begun(context, { to, lastIndex, committed });
    if (wrong !== undefined) this.#checker.fail('L5', wrong);
  }

  #checkInstalled({ name, view }: Watched, message: MessageOf<'snapshotResult'>): void {
    const { term, isDone, lastIndex } = message;
    if (!isDone || term < view.currentTerm) return;
    const wanted = this.#checker.ledgerAt(lastIndex)?.term ?? 0;
    if (view.lastIndex >= lastIndex && view.holds(lastIndex, wanted)) return;
    this.#checker.fail('S12', `${name} acknowledged a snapshot at ${lastIndex} too early`);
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
   * It must not show less than was committed when it was asked for; and nobody else can have
   * committed anything since: then some quorum had not gone on to a later term (H3). Of a joint
   * configuration the old voters are enough: whoever else led needs them too, and a lease from
   * before the change is theirs alone.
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
      const detail = `a read at ${result.index} was answered, ${floor} was committed before`;
      this.#checker.fail('S16', detail);
    }
    const { before, snapshot } = this.#checker.of(from);
    // The step that answered may also have left office, or entered the next configuration.
    const contexts = [before?.context, snapshot?.context].filter((it) => it?.leader != null);
    const isCurrent = contexts.some((it) => {
      const { currentTerm, log } = it as RaftContext;
      const stayed = (id: string) => this.#leftAt(id, currentTerm) >= at;
      const { voters, outgoing } = effectiveConfiguration(log);
      const needed = outgoing.length > 0 ? outgoing : voters;
      return isQuorum(simpleConfiguration({ voters: needed, learners: [] }), stayed);
    });
    if (isCurrent) return;
    const terms = contexts.map((it) => it?.currentTerm);
    this.#checker.fail('S16', `${from} answered a read in term ${terms.at(-1)}, which was over`);
  }

  /** When that node went on to a later term. */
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
