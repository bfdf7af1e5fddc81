/**
 * Counts the rare states that a batch of seeds should reach. A state that is never reached points
 * to dead code or a weak test. The checker passes every step, message and loss to this file.
 */
import { isJoint, isVoter } from '../../../../../machines/raft/configuration.js';
import { hasLiveLeader } from '../../../../../machines/raft/election.js';
import { roleOf } from '../../../../../machines/raft/invariants.js';
import { quorumIndex } from '../../../../../machines/raft/leadership.js';
import {
  configurationIndex,
  firstConflict,
  termAt,
} from '../../../../../machines/raft/log-metadata.js';
import type { RaftEvent, RaftMessage } from '../../../../../machines/raft/messages.js';
import { leaseEnd } from '../../../../../machines/raft/reads.js';
import { configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import type { Simulation } from '../../simulation.js';
import { FAULT_SCRIPT_STATES } from './fault-scripts.js';
import type { Step } from './targeted-faults.js';
import type { Watched, WatchedCluster } from './watched.js';

/** All of them; the batch summary names those that it did not reach. */
export const RARE_STATES = [
  ...FAULT_SCRIPT_STATES,
  'a committed entry has another term than its client was told',
  'append of an old term conflicts with what is there',
  'append repeated after a snapshot',
  'append whose previous entry is compacted',
  'change given up: a learner lags',
  'change waits for learners',
  'check-quorum made a leader give up',
  'configuration truncated',
  'crash before a vote was on disk',
  'crash between the vote on disk and its answer',
  'crash in a snapshot, all pieces there, none on disk',
  'crash in a snapshot, between two pieces',
  'crash of a leader, joint configuration on its way',
  'crash of a leader, new configuration on its way',
  'crash of a transfer target',
  'elected in a joint configuration',
  'elected with a tail of two older terms',
  'entry replaced on disk',
  'first append of a term once more, after a compaction',
  'Figure 8: an older entry on a majority, not committed',
  'joint configuration entered',
  'leader removed itself',
  'learner asked for a vote',
  'lease expired: the read took a round',
  'lease read',
  'lease refused for the drift of clocks',
  'linearizable read',
  'link cut one way for good',
  'link cut one way for good, with learners',
  'log truncated by ten entries or more',
  'node lost for good where members change',
  'pre-candidate caught up with a later term',
  'pre-vote refused out of loyalty',
  'proposal during a transfer',
  'proposal refused: too much is not committed',
  'read before the first commit waited',
  'read lost with its leader',
  'removed node asks for votes',
  'snapshot installed',
  'snapshot kept the entries behind it',
  'snapshot left the entries behind it where they were',
  'snapshot older than what is committed',
  'snapshot taken',
  'snapshot with newer members than the log',
  'transfer begun',
  'transfer timed out',
  'truncated entry had been told to a client',
  'vote arrived after the crash of who gave it',
  'vote split',
  'vote split three times',
] as const;

type RareState = (typeof RARE_STATES)[number];

/** A split is remembered by the candidates of each term without a leader. */
const TERMS_KEPT = 64;

export class RareStates {
  readonly #sim: Simulation;
  readonly #checker: WatchedCluster;
  /** Terms in which somebody asked for votes, since the last leader. */
  readonly #contested = new Set<number>();
  /** Votes on their way: who gave them, in which life. */
  readonly #grants = new Map<string, number>();
  /** By term, the entries that a client knows of. */
  readonly #reported = new Map<number, number[]>();
  #hadLearners = false;

  constructor(sim: Simulation, checker: WatchedCluster) {
    this.#sim = sim;
    this.#checker = checker;
  }

  #count(what: RareState): void {
    this.#sim.sometimes(`raft: ${what}`);
  }

  /** What is never mended: nodes that stay away, and a link of which one direction is cut. */
  forGood(lost: number, membership: boolean, isSevered: boolean): void {
    if (lost > 0 && membership) this.#count('node lost for good where members change');
    if (isSevered) this.#count('link cut one way for good');
    if (isSevered && this.#hadLearners) this.#count('link cut one way for good, with learners');
  }

  // ---- lives

  /** A life is over, and the next one begins. */
  ended({ name, snapshot, view }: Watched): void {
    if (snapshot === undefined) return;
    const { context } = snapshot;
    const isVoteOnDisk =
      view.currentTerm === context.currentTerm && view.votedFor === context.votedFor;
    if (context.votedFor !== null && context.votedFor !== name) {
      const key = `${name}.${context.currentTerm}`;
      if (!isVoteOnDisk) this.#count('crash before a vote was on disk');
      else if (!this.#grants.has(key)) {
        this.#count('crash between the vote on disk and its answer');
      }
    }
    if (context.incoming !== null) this.#count('crash in a snapshot, between two pieces');
    if (context.log.snapshot.index > view.snapshotIndex) {
      this.#count('crash in a snapshot, all pieces there, none on disk');
    }
    if (context.leader !== null) this.#leaderEnded(context);
    if (this.#isTarget(name)) this.#count('crash of a transfer target');
  }

  #leaderEnded({ log, commitIndex }: RaftContext): void {
    const [index, configuration] = log.configurations.at(-1) as readonly [number, never];
    // When the joint one is committed the new one is appended in the same step.
    if (index <= commitIndex) return;
    if (isJoint(configuration)) this.#count('crash of a leader, joint configuration on its way');
    else if (index > 1) this.#count('crash of a leader, new configuration on its way');
  }

  #isTarget(name: string): boolean {
    for (const other of this.#checker.nodes.keys()) {
      if (this.#checker.contextOf(other)?.leader?.transfer?.target === name) return true;
    }
    return false;
  }

  // ---- messages and disks

  sent({ name }: Watched, message: RaftMessage): void {
    if (message.type === 'requestVote') {
      this.#contested.add(message.term);
      if (this.#contested.size > TERMS_KEPT) this.#contested.clear();
    }
    if (message.type === 'voteResult' && message.isGranted) {
      this.#grants.set(`${name}.${message.term}`, this.#sim.actor(name).incarnation);
    }
  }

  /** A term has a leader. */
  elected(term: number): void {
    let lost = 0;
    for (const it of this.#contested) {
      if (it < term) lost++;
      if (it <= term) this.#contested.delete(it);
    }
    if (lost >= 1) this.#count('vote split');
    if (lost >= 3) this.#count('vote split three times');
  }

  /** A client was told where its command stands. */
  told(index: number, term: number): void {
    const told = this.#reported.get(term);
    if (told === undefined) this.#reported.set(term, [index]);
    else told.push(index);
  }

  /** A client found another entry there. */
  lost(): void {
    this.#count('a committed entry has another term than its client was told');
  }

  dropped(index: number, term: number): void {
    this.#count('entry replaced on disk');
    if (this.#reported.get(term)?.includes(index) === true) {
      this.#count('truncated entry had been told to a client');
    }
  }

  // ---- steps

  stepped({ name, before, event, after }: Step): void {
    if (before === undefined) return;
    const a = before.context;
    const b = after.context;
    if (before.value !== after.value) {
      this.#changedRole(name, roleOf(before), roleOf(after), a, b, event);
    }
    if (a.log !== b.log) this.#changedLog(a, b, event);
    if (b.leader !== null && a.leader !== null) this.#led(a, b, event);
    this.#heard(a, b, event);
  }

  #changedRole(
    name: string,
    was: string,
    is: string,
    a: RaftContext,
    b: RaftContext,
    event: RaftEvent,
  ): void {
    if (was === is) return;
    if (was === 'leader') {
      if (event.type === 'heartbeatTimer') this.#count('check-quorum made a leader give up');
      if (!isVoter(configurationOf(b), b.id)) this.#count('leader removed itself');
      if (a.leader !== null && a.leader.reads.length > 0) this.#count('read lost with its leader');
    }
    if (is === 'leader') {
      const { runs, lastIndex } = a.log;
      const tail = runs.filter((_, at) => (runs[at + 1]?.[1] ?? lastIndex + 1) > a.commitIndex + 1);
      if (tail.length >= 2) this.#count('elected with a tail of two older terms');
      if (isJoint(configurationOf(a))) this.#count('elected in a joint configuration');
    }
    if (was === 'preCandidate' && is === 'follower' && b.currentTerm > a.currentTerm) {
      this.#count('pre-candidate caught up with a later term');
    }
    const becomesCandidate = is === 'preCandidate' || is === 'candidate';
    if (becomesCandidate && !this.#checker.isMember(name)) this.#count('removed node asks for votes');
  }

  #changedLog(a: RaftContext, b: RaftContext, event: RaftEvent): void {
    if (b.log.snapshot.index > a.log.snapshot.index) {
      this.#count(event.type === 'snapshotTaken' ? 'snapshot taken' : 'snapshot installed');
      const written = b.unsyncedSnapshots.at(-1);
      if (written !== undefined && written.before <= a.writtenToken) {
        this.#count('snapshot left the entries behind it where they were');
      }
      if (event.type === 'installSnapshot') {
        if (b.log.lastIndex > b.log.snapshot.index) {
          this.#count('snapshot kept the entries behind it');
        }
        const members = JSON.stringify(configurationOf(a));
        if (JSON.stringify(event.configuration) !== members) {
          this.#count('snapshot with newer members than the log');
        }
      }
    }
    if (event.type === 'appendEntries') {
      const conflict = firstConflict(a.log, event.prevIndex + 1, event.runs);
      if (conflict !== undefined && a.log.lastIndex - conflict >= 9) {
        this.#count('log truncated by ten entries or more');
      }
      const isGone = conflict !== undefined && configurationIndex(a.log) >= conflict;
      if (isGone) this.#count('configuration truncated');
    }
    if (a.log.configurations === b.log.configurations) return;
    if (isJoint(configurationOf(b)) && !isJoint(configurationOf(a))) {
      this.#count('joint configuration entered');
    }
  }

  /** A leader that stays in office. */
  #led(a: RaftContext, b: RaftContext, event: RaftEvent): void {
    const was = a.leader;
    const is = b.leader;
    if (was === null || is === null || was === is) return;
    if (is.transfer !== null && was.transfer === null) this.#count('transfer begun');
    if (is.transfer === null && was.transfer !== null) this.#count('transfer timed out');
    if (is.change !== null && was.change === null) {
      this.#count('change waits for learners');
      this.#hadLearners = true;
    }
    const isGivenUp = is.change === null && was.change !== null && event.type === 'heartbeatTimer';
    if (isGivenUp && b.log === a.log && event.now >= was.change.deadline) {
      this.#count('change given up: a learner lags');
    }
    if (is.early.length > was.early.length) this.#count('read before the first commit waited');
    // Figure 8 (c): before anything of its own term is committed.
    if (b.commitIndex < is.startIndex && is.progress !== was.progress) {
      const index = quorumIndex(b);
      if (index > b.commitIndex && index < is.startIndex) {
        this.#count('Figure 8: an older entry on a majority, not committed');
      }
    }
  }

  #heard(a: RaftContext, b: RaftContext, event: RaftEvent): void {
    switch (event.type) {
      case 'appendEntries':
        this.#heardAppend(a, event);
        break;
      case 'preVote':
        if (event.term > a.currentTerm && hasLiveLeader(a, event.now)) {
          this.#count('pre-vote refused out of loyalty');
        }
        break;
      case 'requestVote': {
        const { voters, learners } = configurationOf(a);
        if (learners.includes(a.id) && !voters.includes(a.id)) {
          this.#count('learner asked for a vote');
        }
        break;
      }
      case 'voteResult':
        this.#heardVote(event.from, event.term, event.isGranted);
        break;
      case 'installSnapshot':
        if (event.term >= a.currentTerm && event.lastIndex <= a.commitIndex) {
          this.#count('snapshot older than what is committed');
        }
        break;
      case 'propose':
        if (a.leader?.transfer != null) this.#count('proposal during a transfer');
        else if (a.leader !== null && b.log === a.log) {
          this.#count('proposal refused: too much is not committed');
        }
        break;
      case 'readsRequested':
        this.#heardReads(b, event.now);
        break;
      default:
    }
  }

  #heardAppend(a: RaftContext, event: Extract<RaftEvent, { type: 'appendEntries' }>): void {
    const { log } = a;
    const { term, prevIndex, count, runs } = event;
    if (term < a.currentTerm && firstConflict(log, prevIndex + 1, runs) !== undefined) {
      this.#count('append of an old term conflicts with what is there');
    }
    if (count > 0 && prevIndex + count <= log.snapshot.index) {
      this.#count('append repeated after a snapshot');
      if (event.prevTerm < term && runs[0]?.[0] === term && term === a.currentTerm) {
        this.#count('first append of a term once more, after a compaction');
      }
    }
    if (prevIndex > 0 && termAt(log, prevIndex) === undefined && prevIndex < log.firstIndex) {
      this.#count('append whose previous entry is compacted');
    }
  }

  #heardVote(from: string, term: number, isGranted: boolean): void {
    if (!isGranted) return;
    const given = this.#grants.get(`${from}.${term}`);
    const actor = this.#sim.actor(from);
    if (given !== undefined && (!actor.isAlive || actor.incarnation > given)) {
      this.#count('vote arrived after the crash of who gave it');
    }
  }

  #heardReads(b: RaftContext, now: number): void {
    const end = leaseEnd(b);
    if (b.leader?.leaseFrom == null || end === null) return;
    if (now < end) this.#count('lease read');
    else if (now < b.leader.leaseFrom + b.options.electionMinMicros) {
      this.#count('lease refused for the drift of clocks');
    } else this.#count('lease expired: the read took a round');
  }
}
