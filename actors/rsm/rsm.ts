/**
 * The service of a replica, which connects the Raft node to the state machine in the same thread.
 * It timestamps proposals, applies committed entries, replies to clients, serves reads once
 * leadership is confirmed, and takes snapshots. Pending requests fail when the node steps down or
 * shuts down.
 *
 * Turns stay short: a large snapshot or a long log is applied in slices, one per turn. Until the
 * state has caught up with the commit index, the replica answers no reads and does no leader work.
 */

import { limit } from '../../machines/limits.js';
import type { RaftEffect } from '../../machines/raft/effects.js';
import type { RaftEvent } from '../../machines/raft/messages.js';
import { MalformedMessage } from '../codec/fields.js';
import type { LogCache } from '../log-cache.js';
import type {
  ActorPorts,
  Envelope,
  Input,
  LoggerPort,
  Micros,
  Outgoing,
  RouterPort,
  TimersPort,
  Turn,
} from '../ports.js';
import { Backlog } from '../raft/backlog.js';
import type { Caller } from '../raft/clients.js';
import type { RaftService } from '../raft/raft-actor.js';
import type { AppliedState } from '../raft/save-state.js';
import type { SnapshotSource } from '../raft/snapshot-store.js';
import { isBackupQuery } from './backup-protocol.js';
import { BackupSource } from './backup-source.js';
import type { LeaderWork } from './leader-work.js';
import { PACKED_HEAD_BYTES, type Proposal, proposeEvents } from './proposals.js';
import { Reads, type ReadWaiter } from './reads.js';
import type { Replicated } from './replicated.js';
import { limitReply } from './reply-limit.js';
import { ShortageReports } from './shortage.js';
import { type ReplayBudget, SnapshotRule } from './snapshot-rule.js';
import { StateUpgrades } from './state-upgrades.js';
import { type ClockReading, TimeKeeper } from './time-keeper.js';
import { Waiters } from './waiters.js';
import { type BatchStatus, checkEntry, decodeQueries, encodeRefused, encodeTime } from './wire.js';

export interface RsmOptions {
  /** The log size in bytes that forces a snapshot. -1 disables snapshots. */
  readonly maxRaftState: number;
  /** A session expires after being idle for this long, in log time. */
  readonly sessionTtlMicros: number;
  /** Unix time in microseconds when the actor's clock was 0. `RsmHost.readClock` replaces it. */
  readonly epochMicros: number;
  /** The longest downtime that counts toward log time; default `AWAY_MICROS_MAX`. */
  readonly awayMicrosMax?: number;
}

export const DEFAULT_RSM_OPTIONS: RsmOptions = {
  maxRaftState: 64 * 1024 * 1024,
  sessionTtlMicros: 3_600_000_000,
  epochMicros: 0,
};

/** Limits the work of one turn. It counts bytes instead of time, so that a replay is exact. */
export interface Pace {
  /** The bytes of snapshot data or log entries that one turn applies. */
  readonly sliceBytes: number;
  /** A snapshot up to this size is restored at once. */
  readonly wholeBytesMax: number;
  /**
   * Set when all replicas on a machine start together. Clients wait only for the leaders, so the
   * other replicas yield the CPU by pausing after each slice of their initial replay.
   */
  readonly yieldsAtStartup?: boolean;
  /**
   * If true, a follower first writes and acknowledges new entries, and applies committed entries in
   * a later turn. The leader waits for the acknowledgement, but no client waits for a follower's
   * state.
   */
  readonly acknowledgesFirst?: boolean;
  /**
   * With `acknowledgesFirst`, a follower collects committed entries for this long, or until they
   * fill a quarter of a slice. One turn per entry would compete with the leader for the CPU.
   */
  readonly collectMicros?: Micros;
}

/** A slice of small commands takes a few milliseconds. */
const SLICE_BYTES = limit('rsm.sliceBytes', 128 * 1024, [128, 2048]);
const WHOLE_BYTES_MAX = limit('rsm.wholeRestoreBytes', 512 * 1024, [1, 512]);

export function defaultPace(): Pace {
  return {
    sliceBytes: SLICE_BYTES(),
    wholeBytesMax: WHOLE_BYTES_MAX(),
    acknowledgesFirst: true,
    collectMicros: 20_000,
  };
}

/** The fixed cost that each entry adds to a slice, in addition to its size. */
const ENTRY_BYTES = 64;
/** The length of a pause at startup, and the time after which a replica no longer pauses. */
const PAUSE_MICROS = 30_000;
const PAUSES_FOR_MICROS = 20_000_000;
const SLICE_TIMER = 'slice';
/** While a backup is in progress, this timer ends it if its reader has disappeared. */
const BACKUP_TIMER = 'backup';
const BACKUP_CHECK_MICROS = 100_000;

/** The timer that checks for expiries, and its delay after an entry. */
const DUE_TIMER = 'due';
const DUE_CHECK_MICROS = 100_000;
/** While an expiry is scheduled, the leader writes the time to the log at least this often. */
const TIME_ENTRY_INTERVAL_MICROS = 60_000_000;

/**
 * A new leader buffers proposals until it can timestamp them. Beyond this many bytes, it replies
 * with `busy`.
 */
const HELD_BYTES_MAX = limit('rsm.heldBytes', 32 * 1024 * 1024, [1, 256]);

/** The facilities that a replica's host provides to the service. */
export interface RsmHost {
  readonly log: LogCache;
  /** `complete(port, event)` of the actor's host. */
  complete(port: string, event: unknown): void;
  /**
   * Starts writing a snapshot of the state after entry `index`, and reports completion with
   * `complete('service', …)`. Returns false, without calling `take`, if a snapshot is in progress.
   * A host may also call `take`, return false, and check that state first. It then calls `onStart`
   * if it starts the write.
   */
  snapshot(
    index: number,
    take: () => Uint8Array | Iterable<Uint8Array>,
    onStart: () => void,
  ): boolean;
  /** Triggers snapshots before the log reaches `maxRaftState`, to keep restarts short. */
  readonly replay?: ReplayBudget;
  /**
   * Reads the wall clock, once per turn. The host can call `complete('clock', …)` to make an idle
   * replica read the clock.
   */
  readonly readClock?: (now: Micros) => ClockReading;
  /** The version of the entries that this replica may propose; default: the newest. */
  readonly clusterVersion?: (() => number) | undefined;
  /**
   * Returns false if a snapshot would lose state. It is called only after the last turn.
   * @internal
   */
  readonly canSnapshot?: () => boolean;
  /** Further work of the leader, such as moving shards. */
  readonly work?: LeaderWork;
}

/** The parts of a replica that have defaults. */
export interface RsmParts {
  readonly pace?: Pace | undefined;
  readonly waiters?: Waiters | undefined;
  readonly time?: TimeKeeper | undefined;
}

/** A turn's inputs, sorted into proposals, reads and inputs for the Raft node. */
interface SortedInputs {
  readonly rest: Input[];
  readonly proposals: Proposal[];
  readonly reads: ReadWaiter[];
  /** Reads without a query, with which clients find the leader and measure its distance. */
  readonly probes: ReadWaiter[];
}

/** Placeholder callers for the service's own entries: time entries and leader work. */
const TIME_CALLER: Caller = { client: '', correlation: 0 };
const WORK_CALLER: Caller = { client: '', correlation: 1 };

const isClient = ({ client }: Caller): boolean => client !== '';
const isTimeEntry = (it: Caller): boolean =>
  !isClient(it) && it.correlation === TIME_CALLER.correlation;
const isSlice = (input: Input): boolean => {
  if (input.type === 'timer') return input.timer === SLICE_TIMER;
  return input.type === 'completed' && input.port === 'slice';
};

export class Rsm implements RaftService {
  readonly replicated: Replicated;
  readonly #options: RsmOptions;
  readonly #host: RsmHost;
  readonly #waiters: Waiters;
  readonly #reads: Reads;
  readonly #backups: BackupSource;
  #router: RouterPort | undefined;
  #leads = false;
  #ledTerm = 0;
  #isWorkWoken = false;
  readonly #time: TimeKeeper;
  /** Proposals that wait until this leader has applied all earlier entries and knows the time. */
  readonly #held: Proposal[] = [];
  #heldBytes = 0;
  readonly #shortages = new ShortageReports();
  readonly #rule: SnapshotRule;
  readonly #upgrades: StateUpgrades;
  readonly #pace: Pace;
  readonly #backlog: Backlog;
  /** The bytes that this turn may still apply. The replay at boot has no limit. */
  #budgetBytes = Number.POSITIVE_INFINITY;
  /** Whether a slice is scheduled: for the next turn, after a pause, or after `collectMicros`. */
  #nextSlice: 'none' | 'soon' | 'afterPause' | 'collecting' = 'none';
  #collectedBytes = 0;
  /** The callbacks of `whenCurrent`. */
  readonly #untilCurrent: (() => void)[] = [];
  /** The time and log index at which pausing ends. Set in the first turn. */
  #pauseLimit: { readonly until: Micros; readonly upTo: number } | undefined;
  /** Confirmed reads that wait until the state has caught up. */
  #confirmed: unknown[] = [];
  /** The log time at which `#hasMissedExpiry` next searches the shards. */
  #expirySearchMicros = 0;

  constructor(replicated: Replicated, options: RsmOptions, host: RsmHost, parts: RsmParts = {}) {
    this.replicated = replicated;
    this.#options = options;
    this.#rule = new SnapshotRule(options.maxRaftState, host.replay);
    this.#upgrades = new StateUpgrades(replicated.machine, host.clusterVersion);
    this.#host = host;
    this.#waiters = parts.waiters ?? new Waiters();
    this.#backups = new BackupSource(replicated);
    this.#reads = new Reads(replicated, {
      read: (query, context) => {
        if (!isBackupQuery(query)) return replicated.machine.read(query, context);
        // The next turn sets the backup timer, and proposes the entries that a pause has held.
        host.complete('clock', 'backup');
        return this.#backups.read(query, context);
      },
    });
    this.#time = parts.time ?? new TimeKeeper(replicated, options);
    this.#pace = parts.pace ?? defaultPace();
    this.#backlog = new Backlog(host.log, (...entry) => this.#execute(...entry));
  }

  /** Whether all entries that this node knows to be committed have been applied. */
  get isCurrent(): boolean {
    return this.#backlog.isEmpty;
  }

  /** True between the calls of `elected` and `resigned`. */
  get leads(): boolean {
    return this.#leads;
  }

  /** The number of pending requests. */
  get waiterCount(): number {
    return this.#waiters.size + this.#reads.size + this.#held.length;
  }

  /** Called once at startup, with the router for replies. */
  begin(router: RouterPort): void {
    this.#router = router;
    this.#host.work?.begin(router, () => this.#wakeWork());
  }

  /** Reads the clocks. Call this before a turn applies or proposes any entry. */
  beginTurn(now: Micros): void {
    this.#time.beginTurn(now, this.#host.readClock?.(now));
  }

  /**
   * Consumes the inputs that are meant for this service, and appends the resulting Raft events to
   * `events`. Returns the remaining inputs.
   */
  receive(
    inputs: readonly Input[],
    turn: Turn,
    { logger, timers }: Pick<ActorPorts, 'logger' | 'timers'>,
    events: RaftEvent[],
  ): readonly Input[] {
    this.beginTurn(turn.now);
    this.#backups.expire(turn.now);
    if (this.#backups.isActive) timers.set(BACKUP_TIMER, BACKUP_CHECK_MICROS);
    this.#pauseLimit ??= { until: turn.now + PAUSES_FOR_MICROS, upTo: this.#host.log.lastIndex };
    if (this.#nextSlice !== 'none' && inputs.some(isSlice)) this.#runSlice(turn.now, timers);
    const { sliceBytes, acknowledgesFirst } = this.#pace;
    this.#budgetBytes = acknowledgesFirst === true && !this.#leads ? 0 : sliceBytes;
    const taken: SortedInputs = { rest: [], proposals: [], reads: [], probes: [] };
    const { work } = this.#host;
    for (const input of inputs) {
      if (input.type === 'timer' && input.timer === BACKUP_TIMER) continue;
      if (isSlice(input) || work?.take(input, turn.now) === true) continue;
      if (input.type === 'message' && input.envelope.kind === 'rsmShortage')
        this.#takeShortageReport(input.envelope, turn.now, logger);
      else if (input.type === 'message') this.#takeMessage(input.envelope, input, logger, taken);
      else if (input.type === 'timer' && input.timer === DUE_TIMER)
        this.#checkExpiries(timers, taken);
      else if (input.type === 'completed' && input.port === 'rsm') this.#proposeTime(taken);
      else if (input.type === 'completed' && input.port === 'work') this.#isWorkWoken = false;
      else if (input.type !== 'completed' || input.port !== 'clock') taken.rest.push(input);
    }
    if (this.#leads && this.isCurrent) {
      const entries = work?.drive(turn.now, timers) ?? [];
      for (const entry of entries) taken.proposals.push({ ...WORK_CALLER, entry });
    }
    const proposals = this.#leads
      ? this.#stampable(taken.proposals, turn.now, logger)
      : taken.proposals;
    if (proposals.length > 0) {
      const shortage = this.#shortages.worstAt(turn.now);
      const machine = this.#time.canStamp ? this.replicated.machine : undefined;
      events.push(...proposeEvents(proposals, this.#time.now(), turn.now, shortage, machine));
    }
    const asked = { type: 'readsRequested', now: turn.now, waiters: taken.reads } as const;
    if (taken.reads.length > 0) events.push(asked);
    if (taken.probes.length > 0) events.push({ ...asked, waiters: taken.probes, needsRound: true });
    return taken.rest;
  }

  // ---- effects of the Raft machine

  /** Records that proposals were appended to the log. Waiter `i` has the index `first + i`. */
  admitted({ first, term, waiters }: Extract<RaftEffect, { type: 'admit' }>): void {
    for (const [offset, waiter] of (waiters as readonly Caller[]).entries()) {
      const index = first + offset;
      if (isTimeEntry(waiter)) this.#time.admitted(index);
      else if (isClient(waiter)) {
        const before = this.#waiters.add(index, term, waiter);
        if (before !== undefined) this.#refuse([before], 'lost');
      }
    }
  }

  refused(effect: Extract<RaftEffect, { type: 'refuse' }>): void {
    const { waiters, error, leader, request } = effect;
    const status = error === 'busy' ? 'busy' : 'notLeader';
    // Reads from the turn in which the leader stepped down have already been refused.
    const isRead = request === 'read';
    const reads = isRead ? this.#reads.drop(waiters as readonly ReadWaiter[]) : undefined;
    const callers = reads ?? (waiters as readonly Caller[]);
    this.#refuse(callers, status, leader);
    if (!callers.every(isClient)) this.#upgrades.checkAgain();
    if (callers.some(isTimeEntry)) {
      this.#time.dropped();
      this.#refuse(this.#reads.takeOverdue(), status, leader);
    }
  }

  /** Answers confirmed reads, once the state has reached their read index. */
  readsConfirmed(waiters: readonly unknown[]): void {
    if (this.isCurrent) this.#answerReads(waiters);
    else this.#confirmed.push(...waiters);
  }

  #answerReads(waiters: readonly unknown[]): void {
    this.#reads.confirm(waiters as readonly ReadWaiter[], this.#time.now(), this.#answer);
    this.#wantTimeIfOverdue();
  }

  elected(term: number): void {
    this.#leads = true;
    this.#ledTerm = term;
    if (this.#nextSlice === 'afterPause' || this.#nextSlice === 'collecting') this.#scheduleSlice();
    this.#time.elected();
    this.#host.work?.elected();
    if (this.#host.work !== undefined) this.#wakeWork();
  }

  /** Fails all pending requests (I2). Commands that are in the log may still be executed. */
  resigned(): void {
    this.#leads = false;
    this.#confirmed = [];
    this.#host.work?.resigned();
    this.#backups.clear();
    this.#time.resigned();
    this.#refuse(this.#takeHeld(), 'notLeader');
    this.#refuse(this.#waiters.takeAll(), 'lost');
    this.#refuse(this.#reads.takeAll(), 'notLeader');
  }

  /** Fails all pending requests before a clean shutdown. */
  shutDown(): void {
    this.#refuse(this.#takeHeld(), 'busy');
    this.#refuse([...this.#waiters.takeAll(), ...this.#reads.takeAll()], 'shutDown');
  }

  /** Calls `run` as soon as the state includes every entry that is known to be committed. */
  whenCurrent(run: () => void): void {
    if (this.isCurrent) run();
    else this.#untilCurrent.push(run);
  }

  /** Takes a snapshot, unless one is being written or the last one holds the same state. */
  takeSnapshot(): void {
    if (!this.isCurrent || this.#rule.isIdle) return;
    const take = () => this.replicated.snapshot();
    const { position } = this.#rule;
    const onStart = (): void => this.#rule.taken(position);
    if (this.#host.snapshot(this.replicated.lastApplied, take, onStart)) onStart();
  }

  /** @internal */
  appliedState(): AppliedState | undefined {
    const { replicated } = this;
    if (!replicated.isConsistent || this.#host.canSnapshot?.() === false) return undefined;
    return { index: replicated.lastApplied, bytes: replicated.snapshot() };
  }

  // ---- the apply stream

  apply(index: number, term: number, command: Uint8Array | null): void {
    const sizeBytes = ENTRY_BYTES + (command?.length ?? 0);
    if (this.#budgetBytes > 0 && this.#backlog.isEmpty) {
      this.#budgetBytes -= sizeBytes;
      this.#execute(index, term, command);
      return;
    }
    this.#backlog.add(index, term);
    this.#collectedBytes += sizeBytes;
  }

  #execute(index: number, term: number, command: Uint8Array | null): void {
    const waiter = this.#waiters.take(index, term);
    const answer = this.replicated.apply(index, command, waiter?.isOwn === true);
    this.#rule.applied(PACKED_HEAD_BYTES + (command?.length ?? 0));
    if (command !== null) this.#time.applied();
    else if (this.#leads && term === this.#ledTerm) this.#caughtUp();
    if (waiter === null) return;
    if (answer === undefined) this.#refuse([waiter.caller], 'lost');
    else this.#answer(waiter.caller, answer);
  }

  restore(index: number, _term: number, bytes: Uint8Array): void {
    this.#backlog.clear();
    this.replicated.restore(index, bytes);
    this.#restored();
  }

  restoreFrom(index: number, term: number, source: SnapshotSource): void {
    if (source.sizeBytes <= this.#pace.wholeBytesMax) {
      this.restore(index, term, source.read(0, source.sizeBytes));
      return;
    }
    const sink = this.replicated.beginRestore(index);
    const end = (): void => {
      sink.end();
      this.#restored();
    };
    this.#backlog.restore(source, { take: (bytes) => sink.take(bytes), end });
    if (this.#nextSlice === 'none') this.#scheduleSlice();
  }

  #restored(): void {
    this.#time.applied();
    this.#rule.taken();
  }

  /** Called after a batch of committed entries has been applied. */
  settle(timers: TimersPort): void {
    if (!this.isCurrent) {
      this.#scheduleBacklog(timers);
      return;
    }
    this.#time.settle();
    this.#reads.retry(this.#time.now(), this.#answer);
    this.#host.work?.settled?.();
    this.#wantTimeIfOverdue();
    for (const run of this.#untilCurrent.splice(0)) run();
    this.#snapshotIfDue();
    if (!this.#leads) return;
    // The search for the next expiry visits every shard, so the leader waits for a pause in writes.
    timers.set(DUE_TIMER, DUE_CHECK_MICROS);
    if (this.#hasMissedExpiry()) this.#wantTime();
    if (this.#host.work?.needsDrive() === true) this.#wakeWork();
  }

  // ---- internals

  #scheduleBacklog(timers: TimersPort): void {
    if (this.#nextSlice === 'soon' || this.#nextSlice === 'afterPause') return;
    const { collectMicros, sliceBytes } = this.#pace;
    if (collectMicros === undefined || this.#leads || 4 * this.#collectedBytes >= sliceBytes) {
      this.#scheduleSlice();
    } else if (this.#nextSlice === 'none') {
      this.#nextSlice = 'collecting';
      timers.set(SLICE_TIMER, collectMicros);
    }
  }

  #scheduleSlice(): void {
    this.#nextSlice = 'soon';
    this.#host.complete('slice', 'next');
  }

  /** Applies one slice of the backlog, and schedules the next one. */
  #runSlice(now: Micros, timers: TimersPort): void {
    this.#nextSlice = 'none';
    this.#collectedBytes = 0;
    const { sliceBytes, yieldsAtStartup } = this.#pace;
    const { until = 0, upTo = 0 } = this.#pauseLimit ?? {};
    const isReplay = this.#ledTerm === 0 && now < until && this.replicated.lastApplied < upTo;
    for (let left = sliceBytes; left > 0 && !this.#backlog.isEmpty;) {
      left -= ENTRY_BYTES + this.#backlog.step(sliceBytes, 1);
    }
    if (this.#backlog.isEmpty) {
      if (this.#confirmed.length > 0) this.#answerReads(this.#confirmed.splice(0));
      this.settle(timers);
    } else if (yieldsAtStartup === true && isReplay) {
      this.#nextSlice = 'afterPause';
      timers.set(SLICE_TIMER, PAUSE_MICROS);
    } else this.#scheduleSlice();
  }

  #wakeWork(): void {
    if (this.#isWorkWoken) return;
    this.#isWorkWoken = true;
    this.#host.complete('work', 'wake');
  }

  /**
   * Called when the leader applies the first entry of its term, which Raft itself appends. All
   * entries of earlier leaders have then been applied.
   */
  #caughtUp(): void {
    this.#time.caughtUp();
    this.#upgrades.checkAgain();
    this.#host.work?.arrived?.();
    if (this.#held.length > 0 || this.#time.wasSet) this.#host.complete('clock', 'caughtUp');
  }

  #takeShortageReport({ from, payload }: Envelope, now: Micros, logger: LoggerPort): void {
    const { resource } = this.#shortages.receive(from, payload, now) ?? {};
    // A sender without a server name is this server, which logs its own shortage.
    const [, server] = from.split('@');
    if (resource === undefined || server === undefined) return;
    const problem = resource === 'memory' ? 'has reached its memory limit' : 'is low on disk space';
    logger.log('warn', `server '${server}' ${problem}, so this group refuses writes that add data`);
  }

  #dueMicros(): number | undefined {
    const { machine, offsetMicros } = this.replicated;
    return machine.dueMicros?.(offsetMicros);
  }

  #takeMessage(envelope: Envelope, input: Input, logger: LoggerPort, taken: SortedInputs): void {
    const { kind, from, correlation, payload } = envelope;
    const isRaw = kind === 'raftPropose' || kind === 'raftRead';
    if (kind !== 'rsmSubmit' && kind !== 'rsmRead' && !isRaw) {
      taken.rest.push(input);
      return;
    }
    try {
      if (isRaw) throw new MalformedMessage('only batches of commands can be applied here');
      if (kind === 'rsmSubmit') {
        checkEntry(payload);
        taken.proposals.push({ client: from, correlation, entry: payload });
      } else {
        // Copy the payload, because the queries outlive the turn.
        const queries = decodeQueries(payload.slice());
        const waiters = queries.length === 0 ? taken.probes : taken.reads;
        waiters.push(this.#reads.add({ client: from, correlation }, queries));
      }
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
      logger.log('warn', `dropped a '${kind}' from '${from}': ${error.message}`);
    }
  }

  /** Proposes a time entry if an expiry is due, and sets the timer for the next check. */
  #checkExpiries(timers: TimersPort, taken: SortedInputs): void {
    if (!this.#leads || !this.isCurrent) return;
    const due = this.#dueMicros();
    if (due === undefined) return;
    const leftMicros = Math.ceil(
      Math.min(due - this.#time.now(), TIME_ENTRY_INTERVAL_MICROS - this.#time.silentMicros),
    );
    if (leftMicros <= 0 && !this.#time.isPending) this.#proposeTime(taken);
    // Log time does not advance until the leader can stamp entries.
    timers.set(DUE_TIMER, leftMicros > 0 && this.#time.canStamp ? leftMicros : DUE_CHECK_MICROS);
  }

  /** Writes to one shard may never pause, and they expire nothing in the group's other shards. */
  #hasMissedExpiry(): boolean {
    const { timeMicros } = this.replicated;
    if (timeMicros < this.#expirySearchMicros) return false;
    this.#expirySearchMicros = timeMicros + DUE_CHECK_MICROS;
    return (this.#dueMicros() ?? Number.POSITIVE_INFINITY) < timeMicros;
  }

  #wantTimeIfOverdue(): void {
    if (this.#reads.areOverdue) this.#wantTime();
  }

  #wantTime(): void {
    if (this.#time.isPending) return;
    this.#time.proposed();
    this.#host.complete('rsm', 'timeWanted');
  }

  #proposeTime({ proposals }: SortedInputs): void {
    if (!this.#leads) return;
    this.#time.proposed();
    proposals.push({ ...TIME_CALLER, entry: encodeTime() });
  }

  /**
   * Returns the proposals for this turn. They are held until the leader knows the log time, and
   * while a backup has paused the group.
   */
  #stampable(fresh: Proposal[], now: Micros, logger: LoggerPort): readonly Proposal[] {
    const time = this.#time;
    if (!time.canStamp || this.#backups.isPaused) {
      for (const proposal of fresh) this.#hold(proposal);
      return [];
    }
    const proposals = this.#held.length === 0 ? fresh : [...this.#takeHeld(), ...fresh];
    const upgrades = this.#upgrades.entriesAt(now);
    if (upgrades.length > 0)
      proposals.unshift(...upgrades.map((entry) => ({ ...WORK_CALLER, entry })));
    if (proposals.length === 0 && !this.#mustRecordClock()) return proposals;
    const entry = time.prepare(logger);
    if (entry !== undefined) proposals.unshift({ ...TIME_CALLER, entry });
    return proposals;
  }

  /** Whether an idle leader must record a change of the wall clock. */
  #mustRecordClock(): boolean {
    if (this.#time.wasSet) return true;
    return this.#time.hasStaleLag && this.isCurrent && this.#dueMicros() !== undefined;
  }

  #hold(proposal: Proposal): void {
    if (isClient(proposal) && this.#heldBytes >= HELD_BYTES_MAX()) {
      this.#refuse([proposal], 'busy');
      return;
    }
    // The entry is a view that is valid for this turn only.
    this.#held.push({ ...proposal, entry: proposal.entry.slice() });
    this.#heldBytes += proposal.entry.length;
  }

  #takeHeld(): readonly Proposal[] {
    this.#heldBytes = 0;
    return this.#held.splice(0);
  }

  /** Takes a snapshot if the log is large enough, or to free disk space after the state shrank. */
  #snapshotIfDue(): void {
    if (this.#options.maxRaftState < 0) return;
    const hasShrunk = this.replicated.machine.hasShrunk?.() === true;
    if (hasShrunk || this.#rule.isDue(this.#host.log.sizeBytes)) this.takeSnapshot();
  }

  #refuse(
    callers: readonly Caller[],
    status: Exclude<BatchStatus, 'done'>,
    leader: string | null = null,
  ): void {
    if (callers.length === 0) return;
    const payload = encodeRefused(status, leader);
    for (const caller of callers) if (isClient(caller)) this.#answer(caller, payload);
  }

  readonly #answer = ({ client: to, correlation }: Caller, reply: Outgoing['payload']): void => {
    const shape = this.replicated.machine.heldShards === undefined ? 'flat' : 'nested';
    // The address of a client on another server ends with that server's name.
    const payload = to.includes('@') ? limitReply(reply, shape) : reply;
    this.#router?.send({ to, kind: 'rsmResult', rpc: 'reply', correlation, payload });
  };
}
