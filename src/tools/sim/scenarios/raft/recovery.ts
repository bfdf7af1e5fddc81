/**
 * The liveness checks that run after the faults stop. First there must be a leader, progress, a
 * single configuration, identical logs and a reply for every client. Then the leader must stay
 * stable, only heartbeats may be sent, and all state must return to its idle size.
 *
 * Each check has its own deadline. Deadlines count from the arrival of the last message sent during
 * the faults, because that message can still trigger an election. They restart if an earlier
 * membership change removes the leader (Raft §6), which the followers detect only by timeout.
 */
import { isJoint, membersOf } from '../../../../../machines/raft/configuration.js';
import { roleOf } from '../../../../../machines/raft/invariants.js';
import { configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import { shortestTimeout } from '../../../../../machines/raft/timing.js';
import type { Simulation } from '../../simulation.js';
import type { RaftChecker } from './checker.js';
import type { RaftClient, RaftOperator } from './clients.js';
import type { RaftPlan } from './plan.js';
import { snapshotEvery } from './service.js';

const SECOND = 1_000_000;

/** Within so many election time-outs, and so many microseconds more. */
const DEADLINES = {
  /** All that live follow one leader. */
  L1: [10, 0],
  /** A proposal made since is committed. */
  L3: [20, 0],
  /** The members are those of one configuration; a change waits for its learners for so long. */
  L6: [30, 10 * SECOND],
  /** No transfer is under way. */
  L7: [30, 0],
  /** All requests have ended; an operator's may take 20 s. */
  L8: [30, 20 * SECOND],
  /** All logs and states are equal. */
  L4: [60, 10 * SECOND],
  /** Nothing that was begun is left over (S26). */
  L12: [60, 10 * SECOND],
} as const;

/**
 * Without pre-vote a server that was removed goes on deposing leaders (C1): it takes longer, and
 * each promise need only come true once.
 */
const NO_PRE_VOTE_FACTOR = 6;

type Goal = keyof typeof DEADLINES;

const GOALS = Object.keys(DEADLINES) as readonly Goal[];

/** The leader must then keep its office for so many election time-outs (L2). */
const STABLE_TIMEOUTS = 20;

interface Parts {
  readonly sim: Simulation;
  readonly checker: RaftChecker;
  readonly plan: RaftPlan;
  readonly clients: readonly RaftClient[];
  readonly operator: RaftOperator | undefined;
  /** The nodes that are not lost for ever. */
  readonly live: readonly string[];
  /** What the first sends never reaches the second. */
  readonly severed: readonly [from: string, to: string] | undefined;
}

export class Recovery {
  readonly #parts: Parts;
  /** The longest time-out since the faults stopped: they grow with what disks took until then. */
  #timeoutMicros: number;
  /** When the last message that was sent under faults has arrived. */
  readonly #quietAt: number;
  readonly #doneBefore: number;
  /** The leader at the last look. */
  #ledBy: string | undefined;
  /** When a leader was last seen to be gone because it is no voter any more. */
  #removedAt = 0;
  #nextCheckAt = 0;
  #askAt = 0;
  /** Since when all has been well, in which term, and how many messages had been sent by then. */
  #recovered: { readonly at: number; readonly term: number; readonly sent: number } | undefined;
  readonly #reached = new Set<Goal>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#timeoutMicros = parts.plan.options.electionMaxMicros;
    this.#quietAt = parts.sim.lastArrivalAt;
    this.#doneBefore = this.#done();
  }

  /** It is given up after this time: everything has its own deadline before. */
  static limitMicros({ options }: RaftPlan): number {
    return (200 + STABLE_TIMEOUTS) * options.electionMaxMicros + 600 * SECOND;
  }

  isDone(): boolean {
    const { sim, plan } = this.#parts;
    if (sim.now < this.#nextCheckAt) return false;
    this.#nextCheckAt = sim.now + (plan.options.heartbeatMicros >> 1);
    this.#watchRemoval();
    this.#watchTimeouts();
    const missing = this.#missing();
    for (const id of GOALS) if (!missing.includes(id)) this.#reached.add(id);
    if (!plan.options.preVote && this.#reached.size === GOALS.length) return true;
    if (missing.length === 0) return this.#isStable();
    this.#recovered = undefined;
    this.#proposeIfNeeded();
    this.#checkDeadlines(missing);
    return false;
  }

  /** What is not as it should be. */
  describe(): string {
    const nodes = this.#parts.live.map((name) => this.#describeNode(name));
    return `${this.#missing().join(', ')}: ${nodes.join(', ')}`;
  }

  #watchRemoval(): void {
    const { sim, checker } = this.#parts;
    const before = this.#ledBy;
    this.#ledBy = this.#leader()?.id;
    if (before === undefined || this.#ledBy !== undefined) return;
    const it = checker.contextOf(before);
    if (it !== undefined && !configurationOf(it).voters.includes(before)) this.#removedAt = sim.now;
  }

  #watchTimeouts(): void {
    const { sim } = this.#parts;
    for (const it of this.#contexts()) {
      if (it === undefined || it.slowDisk === null) continue;
      const longest = 2 * shortestTimeout(it, sim.actor(it.id).clock.now());
      if (longest > this.#timeoutMicros) this.#timeoutMicros = longest;
    }
  }

  #checkDeadlines(missing: readonly Goal[]): void {
    const { sim, plan } = this.#parts;
    const from = Math.max(this.#quietAt, this.#removedAt);
    for (const id of missing) {
      if (!plan.options.preVote && this.#reached.has(id)) continue;
      const [timeouts, micros] = DEADLINES[id];
      const share = plan.options.preVote ? 1 : NO_PRE_VOTE_FACTOR;
      if (sim.now <= from + share * timeouts * this.#timeoutMicros + micros) continue;
      sim.violate(`raft.${id}`, this.describe());
      return;
    }
  }

  /** The same leader for a while, and nothing but its heartbeats (L2, L11). */
  #isStable(): boolean {
    const { sim, checker, plan, live } = this.#parts;
    const { currentTerm } = this.#leader() as RaftContext;
    this.#recovered ??= { at: sim.now, term: currentTerm, sent: checker.sentCount };
    const { at, term, sent } = this.#recovered;
    if (term !== currentTerm) {
      if (at < this.#quietAt) this.#recovered = undefined;
      else sim.violate('raft.L2', `the term went from ${term} to ${currentTerm} after ${at}`);
      return false;
    }
    if (at < this.#quietAt && sim.now >= this.#quietAt) {
      this.#recovered = { at: sim.now, term, sent: checker.sentCount };
      return false;
    }
    const micros = sim.now - at;
    if (micros < STABLE_TIMEOUTS * plan.options.electionMaxMicros) return false;
    const peers = this.#parts.live.length + this.#parts.checker.nodes.size;
    const beats = Math.ceil(micros / plan.options.heartbeatMicros);
    // Who was removed and does not know it asks around, in vain.
    const asking = live.length * 2 * STABLE_TIMEOUTS * peers;
    const most = beats * 2 * peers + asking;
    const count = checker.sentCount - sent;
    if (count <= most) return true;
    sim.violate('raft.L11', `${count} messages in ${beats} heartbeats, nobody having asked`);
    return false;
  }

  /** From time to time a proposal: progress is what must come true. */
  #proposeIfNeeded(): void {
    const { sim, plan, clients } = this.#parts;
    if (sim.now < this.#askAt) return;
    this.#askAt = sim.now + plan.options.electionMinMicros;
    if (this.#done() === this.#doneBefore) clients[0]?.propose();
  }

  #done(): number {
    let done = 0;
    for (const client of this.#parts.clients) {
      client.settle();
      done += client.done;
    }
    return done;
  }

  #contexts(): (RaftContext | undefined)[] {
    return this.#parts.live.map((name) => this.#parts.checker.contextOf(name));
  }

  #leader(): RaftContext | undefined {
    let found: RaftContext | undefined;
    for (const it of this.#contexts()) {
      if (it?.leader != null && it.currentTerm > (found?.currentTerm ?? 0)) found = it;
    }
    return found;
  }

  /** The promises that are not true now. */
  #missing(): readonly Goal[] {
    const { clients, operator } = this.#parts;
    const leader = this.#leader();
    if (leader === undefined || leader.leader === null) return GOALS;
    const members = membersOf(configurationOf(leader));
    const followers = this.#contexts().filter((it) => {
      return it !== undefined && members.includes(it.id) && this.#isReached(leader.id, it.id);
    });
    const missing: Goal[] = [];
    const isFollowed = followers.every((it) => {
      return it?.leaderId === leader.id && it.currentTerm === leader.currentTerm;
    });
    if (!isFollowed) missing.push('L1');
    if (this.#done() === this.#doneBefore) missing.push('L3');
    if (isJoint(configurationOf(leader)) || leader.leader.change !== null) missing.push('L6');
    if (leader.leader.transfer !== null) missing.push('L7');
    const open = clients.reduce((sum, it) => sum + it.openCount, operator?.openCount ?? 0);
    if (open > 0) missing.push('L8');
    const isEqual = followers.every((it) => {
      return it?.commitIndex === leader.log.lastIndex && it.log.lastIndex === leader.log.lastIndex;
    });
    if (!isEqual) missing.push('L4');
    if (followers.some((it) => it !== undefined && this.#leftOver(it))) missing.push('L12');
    return missing;
  }

  /** Whether both hear each other. A leader is as good as any other while a quorum hears it. */
  #isReached(leader: string, id: string): boolean {
    const [from, to] = this.#parts.severed ?? [];
    return !(leader === from && id === to) && !(leader === to && id === from);
  }

  #describeNode(name: string): string {
    const snapshot = this.#parts.checker.snapshotOf(name);
    if (snapshot === undefined) return `${name} dead`;
    const { currentTerm, commitIndex, log, leaderId } = snapshot.context;
    const at = `${roleOf(snapshot)} ${currentTerm} of ${leaderId ?? '-'}`;
    const { voters, outgoing } = configurationOf(snapshot.context);
    const members = [voters, outgoing].map((it) => it.join('+')).join(' after ');
    return `${name} ${at} ${commitIndex}/${log.lastIndex} [${members}]`;
  }

  /** Equal logs are equal states (S19), and what was done is in the ledger for good (S13). */
  finalCheck(): string | undefined {
    const { checker, plan } = this.#parts;
    const leader = this.#leader();
    const members =
      leader === undefined || !plan.options.preVote ? [] : membersOf(configurationOf(leader));
    for (const it of this.#contexts()) {
      if (it === undefined) continue;
      const { applied, state } = checker.of(it.id);
      const entry = checker.ledgerAt(applied);
      if (entry?.state !== state) return `S19: ${it.id} has another state after ${applied} entries`;
      const isPromised = members.includes(it.id) && this.#isReached(leader?.id ?? it.id, it.id);
      if (isPromised && applied < checker.committed) {
        return `S13: ${it.id} has applied ${applied} of ${checker.committed}`;
      }
    }
    return undefined;
  }

  /** Writes, pieces, reads, messages that wait, files, or a log longer than snapshots leave it. */
  #leftOver({ id, unsynced, incoming, leader, log, options }: RaftContext): boolean {
    const { sim, plan } = this.#parts;
    const every = snapshotEvery(plan.service, id);
    const reads = (leader?.reads.length ?? 0) + (leader?.early.length ?? 0);
    const length = log.lastIndex - log.firstIndex + 1;
    const isLong = every > 0 && length > every + options.keepEntries;
    const isBusy = unsynced.length > 0 || incoming !== null || sim.actor(id).heldCount > 0;
    // The latest snapshot is one.
    if (sim.disk(id).openSnapshotFiles > 1) return true;
    if (this.#parts.checker.of(id).service?.files.hasLeftovers === true) return true;
    return isBusy || reads > 0 || isLong;
  }
}
