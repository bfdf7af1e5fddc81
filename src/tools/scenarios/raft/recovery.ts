/**
 * The liveness checks that run after the faults stop. First there must be a leader, progress, a
 * single configuration, identical logs and a reply for every client. Then the leader must stay
 * stable, only heartbeats may be sent, and all state must return to its idle size.
 *
 * Each check has its own deadline. Deadlines count from the arrival of the last message sent during
 * the faults, because that message can still trigger an election. They restart if an earlier
 * membership change removes the leader (Raft §6), which the followers detect only by timeout.
 */
import { isJoint, membersOf } from '../../../../machines/raft/configuration.js';
import { roleOf } from '../../../../machines/raft/invariants.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import { diskTimeout, shortestTimeout } from '../../../../machines/raft/timing.js';
import type { Simulation } from '../../sim/simulation.js';
import type { RaftChecker } from './checker.js';
import type { RaftClient, RaftOperator } from './clients.js';
import type { PendingReplies } from './pending-replies.js';
import type { RaftPlan } from './plan.js';
import { snapshotEvery } from './service.js';

const SECOND = 1_000_000;

/** The deadline of each goal: a number of election timeouts, plus a number of microseconds. */
const DEADLINES = {
  /** All live nodes follow one leader. */
  L1: [10, 0],
  /** A new proposal is committed. */
  L3: [20, 0],
  /** No membership change is pending. A change may wait 10 s for its learners. */
  L6: [30, 10 * SECOND],
  /** No leadership transfer is pending. */
  L7: [30, 0],
  /** Every request has been answered. An admin request may take 20 s. */
  L8: [30, 20 * SECOND],
  /** All logs and states are equal. */
  L4: [60, 10 * SECOND],
  /** No node holds resources that it no longer needs. */
  L12: [60, 10 * SECOND],
} as const;

/** A leader keeps a snapshot and its log this long for a follower that died while catching up. */
const CATCH_UP_TIMEOUTS = 400;

/**
 * Without pre-vote, a removed server keeps deposing leaders (C1). The deadlines are then longer,
 * and each goal only has to be reached once.
 */
const NO_PRE_VOTE_FACTOR = 6;

type Goal = keyof typeof DEADLINES;

const GOALS = Object.keys(DEADLINES) as readonly Goal[];

/** After recovery, the leader must stay the same for this many election timeouts (L2). */
const STABLE_TIMEOUTS = 20;

interface Parts {
  readonly sim: Simulation;
  readonly checker: RaftChecker;
  readonly plan: RaftPlan;
  readonly clients: readonly RaftClient[];
  readonly operator: RaftOperator | undefined;
  /** The nodes that are not permanently lost. */
  readonly live: readonly string[];
  readonly replies: PendingReplies;
  /** The direction of a link that is cut permanently. */
  readonly severed: readonly [from: string, to: string] | undefined;
}

export class Recovery {
  readonly #parts: Parts;
  /** The longest election timeout since the faults stopped. Slow disks lengthen timeouts. */
  #timeoutMicros: number;
  /** When the last message that was sent under faults has arrived. */
  readonly #quietAt: number;
  readonly #doneBefore: number;
  /** The leader at the previous check. */
  #ledBy: string | undefined;
  /** When a leader last stepped down because it was no longer a voter. */
  #removedAt = 0;
  /** How much later a lost leader steps down because of a slow disk. */
  #stepDownDelayMicros = 0;
  #nextCheckAt = 0;
  #askAt = 0;
  /** The time, the term and the message count when all goals were reached. */
  #recovered: Readonly<{ at: number; term: number; sent: number; round: number }> | undefined;
  readonly #reached = new Set<Goal>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#timeoutMicros = parts.plan.options.electionMaxMicros;
    this.#quietAt = parts.sim.lastArrivalAt;
    this.#doneBefore = this.#done();
  }

  /** The limit for the whole recovery. Each goal has an earlier deadline. */
  static limitMicros({ options }: RaftPlan): number {
    return (200 + CATCH_UP_TIMEOUTS + STABLE_TIMEOUTS) * options.electionMaxMicros + 600 * SECOND;
  }

  isDone(): boolean {
    const { sim, plan } = this.#parts;
    if (sim.now < this.#nextCheckAt) return false;
    this.#nextCheckAt = sim.now + (plan.options.heartbeatMicros >> 1);
    this.#watchRemoval();
    this.#watchTimeouts();
    this.#watchLostLeaders();
    const problems = this.#problems();
    const missing = GOALS.filter((id) => problems[id] !== undefined);
    for (const id of GOALS) if (!missing.includes(id)) this.#reached.add(id);
    if (!plan.options.preVote && this.#reached.size === GOALS.length) return true;
    if (missing.length === 0) return this.#isStable();
    this.#recovered = undefined;
    this.#proposeIfNeeded();
    this.#checkDeadlines(missing);
    return false;
  }

  /** Describes the first goal that has not been reached. */
  describe(): string {
    return Object.values(this.#problems())[0] ?? 'the leader kept changing';
  }

  #watchRemoval(): void {
    const { sim, checker } = this.#parts;
    const before = this.#ledBy;
    this.#ledBy = this.leader()?.id;
    if (before === undefined || this.#ledBy !== undefined) return;
    const it = checker.contextOf(before);
    if (it !== undefined && !configurationOf(it).voters.includes(before)) this.#removedAt = sim.now;
  }

  #watchTimeouts(): void {
    const { sim } = this.#parts;
    for (const it of this.#contexts()) {
      if (it === undefined || (it.slowDisk === null && !this.#waitsForSlowVoter(it))) continue;
      const longest = 2 * diskTimeout(it, sim.actor(it.id).clock.now());
      if (longest > this.#timeoutMicros) this.#timeoutMicros = longest;
    }
  }

  /** A leader that can only send prevents elections until its wait for a quorum ends. */
  #watchLostLeaders(): void {
    const { sim, checker, live } = this.#parts;
    for (const name of checker.nodes.keys()) {
      const it = live.includes(name) ? undefined : checker.contextOf(name);
      if (it?.leader == null) continue;
      const delay = shortestTimeout(it, sim.actor(name).clock.now()) - it.options.electionMinMicros;
      this.#stepDownDelayMicros = Math.max(this.#stepDownDelayMicros, delay);
    }
  }

  /** A candidate waits for the latency that a voter reported, even if that voter is now fast. */
  #waitsForSlowVoter({ id, slowVoter }: RaftContext): boolean {
    const snapshot = this.#parts.checker.snapshotOf(id);
    if (slowVoter === null || snapshot === undefined) return false;
    return ['preCandidate', 'candidate'].includes(roleOf(snapshot));
  }

  #checkDeadlines(missing: readonly Goal[]): void {
    const { sim, plan } = this.#parts;
    const from = Math.max(this.#quietAt, this.#removedAt);
    for (const id of missing) {
      if (!plan.options.preVote && this.#reached.has(id)) continue;
      const [timeouts, fixedMicros] = DEADLINES[id];
      const catchUp = id === 'L12' && this.#isCatchUpPending() ? CATCH_UP_TIMEOUTS : 0;
      const micros =
        this.#stepDownDelayMicros + fixedMicros + catchUp * plan.options.electionMaxMicros;
      const share = plan.options.preVote ? 1 : NO_PRE_VOTE_FACTOR;
      if (sim.now <= from + share * timeouts * this.#timeoutMicros + micros) continue;
      const millis = Math.round((sim.now - from) / 1000);
      sim.violate(`raft.${id}`, `${millis} ms after the faults stopped, ${this.#problems()[id]}`);
      return;
    }
  }

  #isCatchUpPending(): boolean {
    return this.leader()?.leader?.progress.some(([, it]) => it.isCatchingUp) === true;
  }

  /** Whether the leader has stayed the same, and has sent only heartbeats (L2, L11). */
  #isStable(): boolean {
    const { sim, checker, plan, live } = this.#parts;
    const { currentTerm, leader } = this.leader() as RaftContext;
    const round = leader?.round ?? 0;
    this.#recovered ??= { at: sim.now, term: currentTerm, sent: checker.sentCount, round };
    const { at, term, sent } = this.#recovered;
    if (term !== currentTerm) {
      if (at < this.#quietAt) this.#recovered = undefined;
      else {
        const change = `${checker.leaderOf(term)} lost the leadership of term ${term}`;
        sim.violate('raft.L2', `${change} without any fault, and term ${currentTerm} began`);
      }
      return false;
    }
    if (at < this.#quietAt && sim.now >= this.#quietAt) {
      this.#recovered = { at: sim.now, term, sent: checker.sentCount, round };
      return false;
    }
    const micros = sim.now - at;
    if (micros < STABLE_TIMEOUTS * plan.options.electionMaxMicros) return false;
    const peers = this.#parts.live.length + this.#parts.checker.nodes.size;
    const beats = Math.ceil(micros / plan.options.heartbeatMicros);
    // A node that does not know of its removal keeps requesting pre-votes.
    const asking = live.length * 2 * STABLE_TIMEOUTS * peers;
    const most = beats * 2 * peers + asking;
    const count = checker.sentCount - sent;
    if (count <= most) return true;
    const rounds = round - this.#recovered.round;
    const rate = (total: number): number => Math.round((total * 1_000_000) / micros);
    sim.violate(
      'raft.L11',
      `the idle cluster led by ${this.#ledBy} sent ${rate(count)} messages/s (expected at most ` +
        `${rate(most)}) in ${rate(rounds)} heartbeat rounds/s (expected ${rate(beats)})`,
    );
    return false;
  }

  /** Proposes a command once per election timeout, until one is committed. */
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

  leader(): RaftContext | undefined {
    let found: RaftContext | undefined;
    for (const it of this.#contexts()) {
      if (it?.leader != null && it.currentTerm > (found?.currentTerm ?? 0)) found = it;
    }
    return found;
  }

  /** Describes each goal that does not hold now. */
  #problems(): Partial<Record<Goal, string>> {
    const { clients, operator, replies, live } = this.#parts;
    const leader = this.leader();
    if (leader === undefined || leader.leader === null) {
      const nodes = live.map((name) => this.#describeNode(name)).join(', ');
      return Object.fromEntries(GOALS.map((id) => [id, `there was still no leader: ${nodes}`]));
    }
    const { id, currentTerm, log } = leader;
    const { change, transfer } = leader.leader;
    const found: Partial<Record<Goal, string>> = {};
    for (const it of this.#reachableMembers(leader)) {
      if (it.leaderId !== id || it.currentTerm !== currentTerm) {
        found.L1 = `${this.#describeNode(it.id)} instead of following ${id} in term ${currentTerm}`;
      }
      if (it.commitIndex !== log.lastIndex || it.log.lastIndex !== log.lastIndex) {
        const actual = `${it.id} had committed ${it.commitIndex} of ${it.log.lastIndex} entries`;
        found.L4 = `${actual}, but leader ${id} had ${log.lastIndex}`;
      }
      const leak = this.#leakOf(it);
      if (leak !== undefined) found.L12 = `${it.id} was idle but still had ${leak}`;
    }
    if (this.#done() === this.#doneBefore) found.L3 = `leader ${id} had committed no new proposal`;
    if (isJoint(configurationOf(leader)))
      found.L6 = `leader ${id} was still in a joint configuration`;
    else if (change !== null)
      found.L6 = `leader ${id} was still waiting for new voters to catch up`;
    if (transfer !== null)
      found.L7 = `${id} was still transferring its leadership to ${transfer.target}`;
    const open = clients.reduce((sum, it) => sum + it.openCount, operator?.openCount ?? 0);
    const unanswered = replies.describeOldest(live);
    if (unanswered !== undefined || open > 0)
      found.L8 = unanswered ?? `${open} requests were pending`;
    return found;
  }

  /** Returns the leader and the live members that can exchange messages with it. */
  #reachableMembers(leader: RaftContext): readonly RaftContext[] {
    const members = membersOf(configurationOf(leader));
    const ends: readonly string[] = this.#parts.severed ?? [];
    const cutOff = ends.includes(leader.id) ? ends.find((it) => it !== leader.id) : undefined;
    return this.#contexts().filter((it): it is RaftContext => {
      return it !== undefined && members.includes(it.id) && it.id !== cutOff;
    });
  }

  #describeNode(name: string): string {
    const snapshot = this.#parts.checker.snapshotOf(name);
    if (snapshot === undefined) return `${name} was down`;
    return `${name} was a ${roleOf(snapshot)} in term ${snapshot.context.currentTerm}`;
  }

  /** After recovery, every member must have applied all entries that were ever committed (S13). */
  checkFinalState(): void {
    const { sim, checker, plan } = this.#parts;
    const leader = this.leader();
    if (leader === undefined || !plan.options.preVote) return;
    for (const { id, commitIndex } of this.#reachableMembers(leader)) {
      if (commitIndex >= checker.committed) continue;
      sim.violate(
        'final.S13',
        `${id} ended with ${commitIndex} entries, but ${checker.committed} had been committed`,
      );
    }
  }

  /** Names a resource that an idle node should have released. */
  #leakOf({ id, unsynced, incoming, leader, log, options }: RaftContext): string | undefined {
    const { sim, plan, checker } = this.#parts;
    if (unsynced.length > 0) return 'a write that it considered unsynced';
    if (incoming !== null) return `chunks of the snapshot at index ${incoming.lastIndex}`;
    if (sim.actor(id).heldCount > 0) return 'messages that waited for its disk';
    if (leader !== null && leader.reads.length + leader.early.length > 0) return 'pending reads';
    if (sim.disk(id).openSnapshotFiles > 1 || checker.of(id).service?.files.hasLeftovers === true) {
      return 'an old snapshot file in addition to the latest one';
    }
    const every = snapshotEvery(plan.service, id);
    const [length, limit] = [log.lastIndex - log.firstIndex + 1, every + options.keepEntries];
    return every > 0 && length > limit ? `${length} log entries instead of ${limit}` : undefined;
  }
}
