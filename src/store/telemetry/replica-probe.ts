/**
 * Observes a replica from its own thread. After each turn it compares the Raft state with that of
 * the previous turn, updates the shared statistics, and reports an event for each change that an
 * operator should know of. A turn without such a change allocates nothing and sends no message.
 */
import type { LogLevel, Micros } from '../../../actors/ports.js';
import { membersOf } from '../../../machines/raft/configuration.js';
import type { RaftContext } from '../../../machines/raft/state.js';
import { observe } from './buckets.js';
import { CommitTimer } from './commit-timer.js';
import { durationText, type EventFields, type EventName, sizeText } from './events.js';
import { GAUGE, type ReplicaStats } from './replica-stats.js';

/** Sends an event to the main thread, which adds the replica's name and group. */
export type Report = (
  level: LogLevel,
  event: EventName,
  message: string,
  fields: EventFields,
) => void;

export interface ProbedReplica {
  readonly stats: ReplicaStats;
  readonly report: Report;
  readonly appliedIndex: () => number;
  readonly logBytes: () => number;
  readonly snapshotBytes: () => number;
}

/** The snapshot of the Raft statechart. */
export interface RaftState {
  readonly value: { readonly role: unknown };
  readonly context: RaftContext;
}

const SLOW_SYNC_MICROS = 250_000;

export class ReplicaProbe {
  readonly #replica: ProbedReplica;
  readonly #commits: CommitTimer;
  /** The last entry in the log at boot. Undefined before the first turn. */
  #bootIndex: number | undefined;
  /** The entry that made this replica a member. Undefined until the log has that entry. */
  #joinIndex: number | undefined;
  /** The last term in which this replica knew a leader, or 0. */
  #leaderTerm = 0;
  #isLeader = false;
  #leaderlessSince: Micros | undefined;
  #hasCampaigned = false;
  #configurationIndex = 0;
  #members = '';
  #snapshotIndex = 0;
  #taking: { readonly index: number; readonly since: Micros } | undefined;

  constructor(replica: ProbedReplica) {
    this.#replica = replica;
    this.#commits = new CommitTimer(replica.stats.commits);
  }

  /**
   * Whether an entry was already in the log at boot, or is older than this replica's membership.
   * Applying such an entry is not news.
   */
  isReplayed(index: number): boolean {
    if (this.#bootIndex === undefined || this.#joinIndex === undefined) return true;
    return index <= this.#bootIndex || index < this.#joinIndex;
  }

  turn({ value, context }: RaftState, startedAt: Micros, now: Micros): void {
    const { log, commitIndex, leaderId, id, currentTerm } = context;
    if (this.#bootIndex === undefined) this.#booted(context);
    this.#joinIndex ??= log.configurations.find(([, it]) => membersOf(it).includes(id))?.[0];
    const isCampaigning = value.role === 'preCandidate' || value.role === 'candidate';
    const isLeader = leaderId === id;
    if (this.#isLeader && !isLeader) this.#steppedDown();
    if (leaderId === null) this.#withoutLeader(context, isCampaigning, startedAt);
    else if (this.#leaderlessSince !== undefined || currentTerm !== this.#leaderTerm) {
      this.#foundLeader(context, leaderId, now);
    }
    this.#isLeader = isLeader;
    if (isLeader) this.#commits.turn(log.lastIndex, commitIndex, startedAt, now);
    if (log.snapshot.index !== this.#snapshotIndex) this.#snapshotChanged(log.snapshot.index, now);
    this.#checkMembership(context);
    const { gauges } = this.#replica.stats;
    gauges[GAUGE.term] = currentTerm;
    gauges[GAUGE.isLeader] = isLeader ? 1 : 0;
    gauges[GAUGE.hasLeader] = leaderId === null ? 0 : 1;
    gauges[GAUGE.commitIndex] = commitIndex;
    gauges[GAUGE.appliedIndex] = this.#replica.appliedIndex();
    gauges[GAUGE.logBytes] = this.#replica.logBytes();
  }

  synced(micros: Micros, cpuMicros: Micros): void {
    const isSlow = micros >= SLOW_SYNC_MICROS;
    const isStarved = isSlow && 2 * cpuMicros > micros;
    observe(this.#replica.stats.fsyncs, (isStarved ? micros - cpuMicros : micros) / 1e6);
    if (!isSlow) return;
    const durationMs = Math.round(micros / 1000);
    const duration = durationText(durationMs);
    const [event, message] = isStarved
      ? ([
          'cpu_starved',
          `a write waited ${duration}, mostly for a CPU; check the CPU load and limits`,
        ] as const)
      : (['slow_disk', `an fsync took ${duration}; check the load on the disk`] as const);
    this.#replica.report('warn', event, message, { durationMs });
  }

  snapshotStarted(index: number, now: Micros): void {
    this.#taking = { index, since: now };
  }

  #booted({ log }: RaftContext): void {
    this.#bootIndex = log.lastIndex;
    this.#snapshotIndex = log.snapshot.index;
    const last = log.configurations.at(-1);
    this.#configurationIndex = last?.[0] ?? 0;
    this.#members = `${last?.[1].voters} ${last?.[1].learners}`;
  }

  #steppedDown(): void {
    const term = this.#leaderTerm;
    const message = `stepped down as the leader of term ${term}`;
    this.#replica.report('info', 'leader_stepped_down', message, { term });
  }

  #withoutLeader({ currentTerm: term }: RaftContext, isCampaigning: boolean, now: Micros): void {
    this.#leaderlessSince ??= now;
    if (!isCampaigning || this.#hasCampaigned) return;
    this.#hasCampaigned = true;
    // The first election after a start is expected.
    const level = this.#leaderTerm === 0 ? 'debug' : 'info';
    this.#replica.report(level, 'election_started', 'started an election', { term });
  }

  #foundLeader({ currentTerm: term, id, log }: RaftContext, leader: string, now: Micros): void {
    const durationMs = Math.round((now - (this.#leaderlessSince ?? now)) / 100) / 10;
    const after = `after ${durationText(durationMs)} without a leader`;
    const { report } = this.#replica;
    if (term === this.#leaderTerm) {
      const message = `follows ${leader} again in term ${term}, ${after}`;
      report('info', 'leader_restored', message, { term, leader, durationMs });
    } else {
      // A replica that has just started, or that missed the election, cannot know how long it took.
      const isFirst = this.#leaderTerm === 0;
      const isTimed = leader === id || (!isFirst && this.#leaderlessSince !== undefined);
      // A group always starts without a leader, so the message does not mention that time.
      const outage = isTimed && !isFirst ? `, ${after}` : '';
      const fields = { term, leader, ...(isTimed && { durationMs }) };
      report('info', 'leader_elected', `${leader} is the leader in term ${term}${outage}`, fields);
    }
    this.#commits.reset(log.lastIndex);
    this.#leaderTerm = term;
    this.#leaderlessSince = undefined;
    this.#hasCampaigned = false;
  }

  #snapshotChanged(index: number, now: Micros): void {
    const { report, snapshotBytes } = this.#replica;
    const bytes = snapshotBytes();
    const what = `a snapshot of ${sizeText(bytes)} at index ${index}`;
    this.#snapshotIndex = index;
    if (this.#taking?.index === index) {
      const durationMs = Math.round((now - this.#taking.since) / 1000);
      const message = `wrote ${what} in ${durationText(durationMs)}`;
      report('info', 'snapshot_written', message, { index, bytes, durationMs });
    } else {
      report('info', 'snapshot_installed', `received ${what} from the leader`, { index, bytes });
    }
  }

  /** Reports a configuration once it is committed. A joint configuration is only a step. */
  #checkMembership({ log: { configurations }, commitIndex }: RaftContext): void {
    const last = configurations[configurations.length - 1];
    if (last === undefined || last[0] <= this.#configurationIndex) return;
    if (last[0] > commitIndex) return;
    const [index, configuration] = last;
    const { voters, learners, outgoing } = configuration;
    const members = `${voters} ${learners}`;
    this.#configurationIndex = index;
    if (outgoing.length > 0 || members === this.#members) return;
    this.#members = members;
    if (this.#joinIndex === undefined) return;
    const others = learners.length === 0 ? '' : `; the learners are ${learners.join(', ')}`;
    const message = `the voters are now ${voters.join(', ')}${others}`;
    this.#replica.report('info', 'membership_changed', message, { index, voters, learners });
  }
}
