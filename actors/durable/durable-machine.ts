/**
 * The replicated state of one shard of durable statecharts. The shard stores records that it cannot
 * decode, checks their versions, and hands out the work that is due. It never runs a statechart.
 * docs/inside/durable.md describes the protocol.
 */

import { limit } from '../../machines/limits.js';
import { ALL_WORKERS, isCaller } from '../client-address.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { amount, list, struct } from '../codec/schema.js';
import { itemsRestoring } from '../codec/unit-reader.js';
import { getOrAdd } from '../get-or-add.js';
import type { RestoreSink } from '../raft/backlog.js';
import { closing } from '../rsm/closing.js';
import { SCARCE_RESOURCES, type Shortage } from '../rsm/shortage.js';
import type { ApplyContext, MemoryUse, ReadContext, StateMachine } from '../rsm/state-machine.js';
import { DEPLOY_ORDER, DeployOrder } from './deploy-order.js';
import { emptyHistory, type History, historyAfter, matchesTimes, stepsOf } from './history.js';
import {
  ABANDONED,
  bytesOfAll,
  CLAIMED,
  FINISHED,
  FOR_CURRENT_DEPLOY,
  InstanceTable,
  isHandedOver,
  noteGrowth,
  queueOf,
  ROW,
  type Row,
  UNTRACKED_ROW,
} from './instance-table.js';
import { bytesOfView, LEASE, type Lease, Leases } from './leases.js';
import {
  convertTimes,
  createsRecipient,
  mergeByTime,
  sentMicrosOf,
  VIEW_INBOX_BYTES,
} from './messages.js';
import { LANE, Outbox, prefixOf } from './outbox.js';
import {
  ALL_INBOXES,
  ANNOUNCE,
  awaitsWorker,
  COMMIT,
  COUNT,
  COUNT_PLACEHOLDERS,
  CREATING,
  DELIVER,
  DEPLOYS_KEY,
  FLUSH,
  HAND_OVER,
  HEADER,
  HISTORY,
  type HistoryChange,
  IDEMPOTENCY_KEYS_MAX,
  isFailing,
  isInState,
  isLocked,
  isRevivable,
  LEAVE,
  LIST,
  machineOf,
  type Operation,
  ORPHANED,
  PEEK,
  PLACEHOLDER,
  PLAIN_COMMIT,
  POLL,
  READ,
  READ_DEPLOYS,
  RESERVE,
  type ReplyOf,
  type RequestOf,
  STALE_REVISION,
  SYNC,
  TRACKED_COMMIT,
  TRACKED_LIST,
  TRACKED_POLL,
  TRACKED_SYNC,
  type Transfer,
  UNRECORDED_UPDATE,
  UNSTARTED,
  type View,
  VOTER_FULL,
  WATCH,
} from './protocol.js';

type Commit = RequestOf<typeof COMMIT>;

/** A shard writes the older version, which has no histories, until its first `TRACKED_COMMIT`. */
const UNTRACKED_SNAPSHOT = 1;
const TRACKED_SNAPSHOT = 2;
/** From the shard's first `ANNOUNCE`, the order of deploys follows the head. */
const ORDERED_SNAPSHOT = 3;
/** A snapshot is its version, this head, and then the rows. */
const HEAD = struct({
  counter: amount,
  leases: list(LEASE),
  lanes: list(LANE),
  received: list(struct({ from: amount, next: amount })),
  rows: amount,
});
const CHUNK_BYTES = limit('durable.chunkBytes', 64 * 1024, [4, 1024]);

/** While all inboxes together exceed this size, messages wait in their senders' outboxes. */
export const INBOXES_BYTES_MAX = limit('durable.inboxesBytes', 64 * 1024 * 1024, [64, 512]);
/** Flushes keep the outboxes from filling up, so at this size hosts refuse the senders' calls. */
export const FLUSHED_INBOXES_BYTES_MAX = limit(
  'durable.flushedInboxesBytes',
  80 * 1024 * 1024,
  [512, 1024],
);
/** The approximate size of the views in a reply. */
const REPLY_BYTES = limit('durable.replyBytes', 512 * 1024, [1, 1024]);
/** The most rows that one `LIST` examines, and that one entry deletes because they expired. */
const SCAN_ROWS_MAX = limit('durable.scanRows', 2_000, [1, 4]);
/** After this many conflicts in a row, an instance is reserved for the host that lost them. */
const CONFLICTS_MAX = 2;
const RESERVATION_MICROS = 500_000;

/** The size of the most frequent reply, which then needs no copy. */
const COMMIT_REPLY_BYTES = 30;
const NOT_UNDERSTOOD = new Uint8Array(0);
const STALE = Uint8Array.of(STALE_REVISION);
/** A record in format 2, encoded with MessagePack. Release 0.3.0 rejects it with `INCOMPATIBLE`. */
const UNREADABLE_RECORD = '\x91\x02';
const NONE: readonly never[] = [];
const REFUSED = { version: 0, nowMicros: 0, isOwner: false, dueInMicros: Infinity, views: NONE };

export class DurableMachine implements StateMachine {
  readonly #shard: number;
  readonly #notify: (host: string) => void;
  #table = new InstanceTable();
  #outbox = new Outbox();
  #deploys = new DeployOrder();
  #leases = new Leases(() => ++this.#counter);
  /** The last number that was used as a version or for a notice. */
  #counter = 0;
  /** For each sending shard, the sequence number of the next message. */
  #received = new Map<number, number>();
  /** The time of the last entry. Only `dueMicros` uses it between entries. */
  #nowMicros = 0;
  /** Unix time minus the shard's time, for the entry that is being applied. */
  #offsetMicros = 0;
  /** The mark of the entry that is being applied. */
  #shortage: Shortage | undefined;
  #snapshotVersion = UNTRACKED_SNAPSHOT;

  /** `notify` is called when a host has a new notice. It must not change the state. */
  constructor(shard: number, notify: (host: string) => void) {
    this.#shard = shard;
    this.#notify = notify;
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    this.advance(context);
    this.#shortage = context.shortage;
    switch (command[0]) {
      case COMMIT.code:
        return this.#serve(COMMIT, command, (request) => this.#commit(request));
      case TRACKED_COMMIT.code:
        return this.#serve(TRACKED_COMMIT, command, (it, revision) => {
          const refusal = revision === undefined ? this.#refuseUnnamedDeploy(it) : undefined;
          return refusal ?? this.#commit(it, it.beforeMicros, it.history);
        });
      case ANNOUNCE.code:
        return this.#serve(ANNOUNCE, command, (request) => this.#announce(request));
      case HAND_OVER.code:
        return this.#serve(HAND_OVER, command, (request) => this.#handOver(request));
      case RESERVE.code:
        return this.#serve(RESERVE, command, (request) => this.#reserve(request));
      case WATCH.code:
        return this.#serve(WATCH, command, (request) => this.#watch(request));
      case SYNC.code:
        return this.#serve(SYNC, command, (request) => this.#sync(request, false));
      case TRACKED_SYNC.code:
        return this.#serve(TRACKED_SYNC, command, (it, revision) =>
          this.#trackedSync(it, revision),
        );
      case DELIVER.code:
        return this.#serve(DELIVER, command, (it) => this.#deliver(it, INBOXES_BYTES_MAX()));
      case FLUSH.code:
        return this.#serve(FLUSH, command, (it) => this.#deliver(it, Infinity));
      case LEAVE.code:
        return this.#serve(LEAVE, command, ({ host }) => this.#endLease(host));
      default:
        return NOT_UNDERSTOOD;
    }
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array {
    const { nowMicros, offsetMicros } = context;
    switch (query[0]) {
      case READ.code:
        return this.#serve(READ, query, ({ key, host }) => this.#view(key, host, nowMicros));
      case POLL.code:
        return this.#serve(POLL, query, (request) => this.#dueIn(request, nowMicros));
      case TRACKED_POLL.code:
        return this.#serve(TRACKED_POLL, query, (request) => {
          return { dueInMicros: this.#dueIn(request, nowMicros), full: this.#full };
        });
      case READ_DEPLOYS.code:
        return this.#serve(READ_DEPLOYS, query, (request) =>
          this.#deploys.report(request, nowMicros),
        );
      case PEEK.code:
        return this.#serve(PEEK, query, ({ destination, next }) => {
          return this.#outbox.peek(this.#shard, destination, next, nowMicros);
        });
      case LIST.code:
        return this.#serve(LIST, query, (request) => {
          const { items, cursor } = this.#list(request, context);
          return { views: items.map(({ view }) => view), cursor };
        });
      case TRACKED_LIST.code:
        return this.#serve(TRACKED_LIST, query, (request) => this.#list(request, context));
      case HISTORY.code:
        return this.#serve(HISTORY, query, ({ key, limit }) => {
          const row = this.#table.get(key);
          if (row === undefined) return NONE;
          const history = historyOf(row, offsetMicros);
          return [{ state: row.state, times: history, steps: stepsOf(history, limit) }];
        });
      case COUNT_PLACEHOLDERS.code:
        return this.#serve(COUNT_PLACEHOLDERS, query, () => this.#table.placeholders);
      case COUNT.code:
        return this.#serve(COUNT, query, ({ machine }) => this.#table.counts(machine));
      default:
        return NOT_UNDERSTOOD;
    }
  }

  /** Deletes the finished instances that have expired. */
  advance({ timeMicros, offsetMicros = 0 }: ApplyContext): void {
    this.#offsetMicros = offsetMicros;
    this.#nowMicros = timeMicros;
    for (let left = SCAN_ROWS_MAX(); left > 0; left--) {
      const row = this.#table.earliest(FINISHED);
      if (row === undefined || row.wakeMicros > timeMicros) return;
      // The view of a missing instance has the counter as its version, which must be the newer one.
      this.#counter++;
      this.#table.delete(row);
    }
  }

  /** Overdue timers are left out: they wait for a host, and more time entries would not help. */
  dueMicros(): number | undefined {
    let due = Infinity;
    for (const queue of this.#table.queues) {
      const wakeMicros = this.#table.earliest(queue)?.wakeMicros ?? Infinity;
      if (queue === FINISHED || wakeMicros > this.#nowMicros) due = Math.min(due, wakeMicros);
    }
    return due === Infinity ? undefined : due;
  }

  memoryUse(): MemoryUse {
    const { size, heapBytes, bufferBytes } = this.#table;
    const keys = this.#table.get(DEPLOYS_KEY) === undefined ? size : size - 1;
    const otherBytes = this.#outbox.sizeBytes + this.#leases.heapBytes + this.#deploys.heapBytes;
    return { keys, heapBytes: heapBytes + otherBytes, bufferBytes };
  }

  snapshot(): Iterable<Uint8Array> {
    const head = new ByteWriter().u8(this.#snapshotVersion);
    HEAD.write(head, {
      counter: this.#counter,
      leases: this.#leases.stored,
      lanes: this.#outbox.lanes,
      received: [...this.#received].map(([from, next]) => ({ from, next })),
      rows: this.#table.size,
    });
    if (this.#snapshotVersion === ORDERED_SNAPSHOT) DEPLOY_ORDER.write(head, this.#deploys.stored);
    const rows = this.#table.freeze();
    return closing(chunksOf(head, this.#rowSchema, rows), () => rows.return());
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    const table = new InstanceTable();
    this.#table = table;
    return itemsRestoring(
      (reader) => this.#readHead(reader),
      (reader) => table.set(this.#rowSchema.read(reader)),
    );
  }

  raiseVersions(floor: number): void {
    this.#counter = Math.max(this.#counter, floor);
  }

  /**
   * Repairs the message sequence numbers of shards whose states are from different moments, as
   * after a recovery. Otherwise a destination would wait forever for messages that the source has
   * deleted, or drop new messages as duplicates. Returns the number of messages that the source has
   * deleted and the destination lacks, and the number that only the destination knows of.
   */
  static reconnect(shards: readonly DurableMachine[]): { lost: number; unsent: number } {
    const counts = { lost: 0, unsent: 0 };
    const lanes = shards.map((it) => new Map(it.#outbox.lanes.map((lane) => [lane.to, lane])));
    for (const [to, destination] of shards.entries()) {
      for (const from of shards.keys()) {
        const { first = 0, messages = NONE } = lanes[from]?.get(to) ?? {};
        const received = destination.#received.get(from) ?? 0;
        const next = Math.min(Math.max(received, first), first + messages.length);
        if (next !== received) destination.#received.set(from, next);
        counts[next > received ? 'lost' : 'unsent'] += Math.abs(next - received);
      }
    }
    return counts;
  }

  get #full(): readonly string[] {
    const { full, inboxBytes } = this.#table;
    return inboxBytes < FLUSHED_INBOXES_BYTES_MAX() ? full : [ALL_INBOXES, ...full];
  }

  get #rowSchema(): typeof ROW {
    return this.#snapshotVersion === UNTRACKED_SNAPSHOT ? UNTRACKED_ROW : ROW;
  }

  /** Returns the number of rows that follow. */
  #readHead(reader: ByteReader): number {
    const version = reader.u8();
    if (version < UNTRACKED_SNAPSHOT || version > ORDERED_SNAPSHOT) {
      throw new MalformedMessage(`unsupported snapshot version ${version}`);
    }
    const head = HEAD.read(reader);
    const order = version === ORDERED_SNAPSHOT ? DEPLOY_ORDER.read(reader) : undefined;
    this.#deploys = new DeployOrder(order);
    this.#snapshotVersion = version;
    this.#counter = head.counter;
    this.#leases = new Leases(() => ++this.#counter, head.leases);
    this.#outbox = new Outbox(head.lanes);
    this.#received = new Map(head.received.map(({ from, next }) => [from, next]));
    return head.rows;
  }

  #commit(commit: Commit, beforeMicros = Infinity, change?: HistoryChange): ReplyOf<typeof COMMIT> {
    const { key, host, messages } = commit;
    const nowMicros = this.#nowMicros;
    const before = this.#table.get(key);
    if (commit.jobs !== 'none' && !isCaller(host)) {
      this.#leases.renew(host, nowMicros + commit.leaseMicros);
    }
    if (!this.#admits(commit, before) || nowMicros >= beforeMicros) {
      return { ...REFUSED, status: 'conflict', views: [this.#view(key, host, nowMicros)] };
    }
    if (commit.isRefusable && this.#shortage !== undefined) {
      const version = 1 + SCARCE_RESOURCES.indexOf(this.#shortage.resource);
      return { ...REFUSED, status: 'full', version };
    }
    if (commit.isRefusable && this.#lacksCapacity(commit)) {
      return { ...REFUSED, status: 'full' };
    }
    const isDeleted = commit.record === '';
    const kept = isDeleted ? inboxAfterFailedCreation(before, commit) : NONE;
    const isDiscarded = isDeleted && kept.length === 0 && before?.record.startsWith(HEADER);
    const views = isDiscarded ? [this.#view(key, host, nowMicros)] : NONE;
    const version = ++this.#counter;
    if (change) this.#snapshotVersion = Math.max(this.#snapshotVersion, TRACKED_SNAPSHOT);
    const history = this.#historyAfter(before, change);
    const row = isDeleted ? undefined : rowAfter(before, commit, version, nowMicros, history);
    if (row !== undefined) this.#table.set(row);
    else if (before !== undefined) this.#table.delete(before);
    if (kept.length > 0) this.#receive(this.#placeholder(key), kept);
    for (const message of messages) this.#outbox.add(message, nowMicros);
    for (const lease of this.#leases.all()) {
      if (lease.host === host) continue;
      if (lease.host !== before?.owner && !lease.watched.has(key)) continue;
      this.#leases.addNotice(lease, this.#view(key, lease.host, nowMicros), commit.events);
      this.#notify(lease.host);
    }
    const wakeMicros = row === undefined || row.isFinished ? Infinity : row.wakeMicros;
    const workInMicros = messages.length > 0 ? 0 : Math.max(0, wakeMicros - nowMicros);
    const dueInMicros = isCaller(host) ? Infinity : workInMicros;
    // The workers' heartbeats find the work that is due later.
    if (isCaller(host) && workInMicros < commit.leaseMicros) this.#notify(`${ALL_WORKERS} `);
    this.#holdEvents(commit, before, row);
    const isOwner = row?.owner === host;
    return { status: 'done', version, nowMicros, isOwner, dueInMicros, views };
  }

  #announce(request: RequestOf<typeof ANNOUNCE>): ReplyOf<typeof ANNOUNCE> {
    this.#snapshotVersion = ORDERED_SNAPSHOT;
    this.#deploys.announce(request, this.#nowMicros);
    return this.#deploys.report(request, this.#nowMicros);
  }

  #handOver(request: RequestOf<typeof HAND_OVER>): ReplyOf<typeof HAND_OVER> {
    const { host, key, expected, record, keepsJobs, events } = request;
    const nowMicros = this.#nowMicros;
    const before = this.#table.get(key);
    if (before !== undefined && before.version !== expected) {
      return { status: 'conflict', view: this.#view(key, host, nowMicros) };
    }
    if (before !== undefined && !ignoresMessages(before)) {
      const isReleased = before.owner === host && !keepsJobs;
      const successor = events[0] === UNSTARTED ? UNSTARTED : ORPHANED;
      const owner = isReleased ? successor : before.owner;
      const version = isReleased || record !== '' ? ++this.#counter : before.version;
      this.#table.set(rowHandedOver({ ...before, owner, version }, record, nowMicros));
      const jobEvents = events.filter((it) => !awaitsWorker(it));
      if (isReleased && jobEvents.length > 0) this.#leases.holdEvents(key, jobEvents);
      this.#notify(`${ALL_WORKERS} `);
    }
    return { status: 'done', view: this.#view(key, host, nowMicros) };
  }

  /**
   * A host of release 0.3.0 knows no order of deploys. If it is outdated, it loses the instance's
   * jobs, and receives a record that it cannot load. Its next read gets the real, newer version.
   */
  #refuseUnnamedDeploy({
    key,
    host,
    expected,
    record,
  }: Commit): ReplyOf<typeof COMMIT> | undefined {
    if (this.#deploys.admitsUnnamedDeploy(machineOf(key), this.#nowMicros)) return undefined;
    const row = this.#table.get(key);
    const endsLock = row?.version === expected && isLocked(row.record);
    if (endsLock || record === '') return undefined;
    const unreadable = { version: ++this.#counter, record: UNREADABLE_RECORD, isOwner: false };
    const version = ++this.#counter;
    if (row !== undefined) {
      const released = row.owner === host && { owner: ORPHANED, wakeMicros: this.#nowMicros };
      this.#table.set({ ...row, version, ...released });
    }
    const view = { ...this.#view(key, host, this.#nowMicros), ...unreadable };
    return { ...REFUSED, status: 'conflict', views: [view] };
  }

  /** A `COMMIT` has no `change`. It must not start a history, which older replicas would lack. */
  #historyAfter(row: Row | undefined, change: HistoryChange | undefined): History | undefined {
    if (change === undefined && row?.history === undefined) return undefined;
    const nowMs = unixMsOf(this.#nowMicros, this.#offsetMicros);
    const isNew = row === undefined || row.record === PLACEHOLDER;
    const before = isNew ? emptyHistory(nowMs, true) : historyOf(row, this.#offsetMicros);
    return historyAfter(before, change ?? UNRECORDED_UPDATE, nowMs);
  }

  /** The commit that ends a lock cannot be refused, so the lock is refused in its place. */
  #lacksCapacity({ key, jobs, events, messages, record }: Commit): boolean {
    const addsEvents = jobs === 'kept' && (events.length > 0 || isLocked(record));
    if (addsEvents && !this.#leases.canHoldEvents(key)) return true;
    return this.#outbox.isFull && (messages.length > 0 || isLocked(record));
  }

  /** Keeps the events of a commit for as long as its jobs await a worker. */
  #holdEvents({ key, jobs, events }: Commit, before: Row | undefined, row: Row | undefined): void {
    if (awaitsWorker(before?.owner) && (jobs !== 'kept' || !row)) this.#leases.takeEvents(key);
    if (!awaitsWorker(row?.owner) || events.length === 0) return;
    this.#leases.holdEvents(key, events);
  }

  #reserve({ host, key }: RequestOf<typeof RESERVE>): View {
    const row = this.#table.get(key);
    if (row !== undefined && isLocked(row.record) && row.reservedMicros <= this.#nowMicros) {
      const reservedMicros = this.#nowMicros + RESERVATION_MICROS;
      this.#table.set({ ...row, reservedFor: host, reservedMicros });
    }
    return this.#view(key, host, this.#nowMicros);
  }

  /** The version check. Reservations keep a host near the leader from starving the other hosts. */
  #admits({ host, expected, conflicts }: Commit, row: Row | undefined): boolean {
    if (row === undefined) return expected === 0;
    if (row.version === expected && isLocked(row.record)) return true;
    if (row.reservedMicros > this.#nowMicros && row.reservedFor !== host) return false;
    if (row.version === expected) return true;
    if (conflicts >= CONFLICTS_MAX) {
      const reservedMicros = this.#nowMicros + RESERVATION_MICROS;
      this.#table.set({ ...row, reservedFor: host, reservedMicros });
    }
    return false;
  }

  #watch({ host, leaseMicros, key, isOn }: RequestOf<typeof WATCH>): View {
    this.#leases.setWatched(this.#leases.renew(host, this.#nowMicros + leaseMicros), key, isOn);
    return this.#view(key, host, this.#nowMicros);
  }

  #trackedSync(
    request: RequestOf<typeof SYNC>,
    revision: number | undefined,
  ): ReplyOf<typeof TRACKED_SYNC> {
    const machines = request.machines.filter((it) => {
      return revision !== undefined || this.#deploys.admitsUnnamedDeploy(it, this.#nowMicros);
    });
    const reply = this.#sync({ ...request, machines }, true);
    const keys = reply.claims.map(({ key }) => key);
    const abandoned = keys.filter((key) => this.#table.get(key)?.reservedFor === ABANDONED);
    const full = this.#shortage === undefined ? this.#full : [VOTER_FULL, ...this.#full];
    return { ...reply, abandoned, full };
  }

  #sync(request: RequestOf<typeof SYNC>, marks: boolean): ReplyOf<typeof SYNC> {
    const nowMicros = this.#nowMicros;
    const untilMicros = nowMicros + request.leaseMicros;
    const lease = this.#leases.renew(request.host, untilMicros);
    for (const other of this.#leases.all()) {
      if (other !== lease && other.untilMicros <= nowMicros) this.#endLease(other.host);
    }
    this.#leases.confirmNotices(lease, request.lastNotice);
    for (const { to, next } of request.delivered) this.#outbox.confirm(to, next, nowMicros);
    const notices = [...lease.notices];
    if (isCaller(lease.host))
      return { notices, claims: NONE, transfers: NONE, dueInMicros: Infinity };
    const claims = this.#claim(request, lease, marks);
    return {
      // The notice that hands over a call-only host's jobs must precede their claim.
      notices: lease.notices.some((it) => awaitsWorker(it.events[0]))
        ? [...lease.notices]
        : notices,
      claims,
      transfers: this.#outbox.claim(this.#shard, nowMicros, untilMicros),
      dueInMicros: this.#dueIn(request, nowMicros),
    };
  }

  /** Hands out instances that are due. If the host commits nothing, they become due again. */
  #claim(request: RequestOf<typeof SYNC>, lease: Lease, marks: boolean): View[] {
    const { host, untilMicros } = lease;
    const claims: View[] = [];
    let bytes = 0;
    for (const row of this.#claimable(request, lease)) {
      const needsStep =
        row.timerMicros <= this.#nowMicros || (row.inbox.length > 0 && !isHeld(row));
      const mark = [CLAIMED, ABANDONED].includes(row.reservedFor) ? ABANDONED : CLAIMED;
      const isMarked = marks && needsStep && row.reservedMicros <= this.#nowMicros;
      this.#table.set({
        ...row,
        reservedFor: isMarked ? mark : row.reservedFor,
        wakeMicros: needsStep ? untilMicros : row.timerMicros,
        owner: row.hasJobs ? (!awaitsWorker(row.owner) && row.owner) || host : '',
      });
      const view = this.#view(row.key, host, this.#nowMicros);
      claims.push(view);
      // A takeover does not become due again, so a notice repeats it in case this reply is lost.
      if (row.hasJobs && row.owner === '') this.#leases.addNotice(lease, view, NONE);
      if (awaitsWorker(row.owner)) {
        const events = this.#leases.takeEvents(row.key);
        this.#leases.addNotice(lease, view, [row.owner, ...events]);
        bytes += bytesOfAll(events);
      }
      bytes += bytesOfView(view);
      if (bytes >= REPLY_BYTES()) break;
    }
    return claims;
  }

  /**
   * The due rows, earliest first. A host without capacity gets the rows that it has in memory
   * already, because it may regain capacity only when their timers fire.
   */
  *#claimable({ machines, claimsMax }: RequestOf<typeof SYNC>, lease: Lease): Generator<Row> {
    const isDue = (row: Row | undefined): row is Row =>
      row !== undefined && !row.isFinished && row.wakeMicros <= this.#nowMicros;
    for (let left = claimsMax; left > 0; left--) {
      const row = this.#earliest(machines);
      if (!isDue(row)) return;
      yield row;
    }
    if (claimsMax > 0 || !isDue(this.#earliest(machines))) return;
    const keys = new Set([...lease.watched, ...(this.#table.ownedBy(lease.host) ?? NONE)]);
    const isOffered = (row: Row): boolean => !isHandedOver(row) || machines.includes(queueOf(row));
    const rows = [...keys]
      .map((key) => this.#table.get(key))
      .filter(isDue)
      .filter(isOffered);
    yield* rows.sort((a, b) => a.wakeMicros - b.wakeMicros || a.created - b.created);
  }

  #earliest(machines: readonly string[]): Row | undefined {
    let earliest: Row | undefined;
    for (const machine of machines) {
      const row = this.#table.earliest(machine);
      if (row !== undefined && row.wakeMicros < (earliest?.wakeMicros ?? Infinity)) earliest = row;
    }
    return earliest;
  }

  #dueIn({ host, machines }: RequestOf<typeof POLL>, nowMicros: number): number {
    if (isCaller(host)) return Infinity;
    let due = Math.min(this.#outbox.wakeMicros, this.#earliest(machines)?.wakeMicros ?? Infinity);
    for (const lease of this.#leases.all()) {
      const isUsed = lease.watched.size > 0 || this.#table.ownedBy(lease.host) !== undefined;
      if (isUsed && lease.host !== host) due = Math.min(due, lease.untilMicros);
    }
    return Math.max(0, due - nowMicros);
  }

  /** Makes the host's instances due, so that another host claims their jobs. */
  #endLease(host: string): boolean {
    this.#leases.end(host);
    for (const key of [...(this.#table.ownedBy(host) ?? [])]) {
      this.#table.set({ ...(this.#table.get(key) as Row), owner: '', wakeMicros: this.#nowMicros });
    }
    return true;
  }

  #deliver(transfer: Transfer, bytesMax: number): ReplyOf<typeof DELIVER> {
    const { from, first, messages } = convertTimes(transfer, this.#nowMicros);
    const next = this.#received.get(from) ?? 0;
    if (first > next || this.#table.inboxBytes >= bytesMax) return { next, missing: NONE };
    const bodies = new Map<string, string[]>();
    const fresh = messages.slice(next - first);
    for (const { key, body } of fresh) getOrAdd(bodies, key, () => []).push(body);
    const missing: string[] = [];
    for (const [key, added] of bodies) {
      let row = this.#table.get(key);
      if (added.some(createsRecipient)) row ??= this.#placeholder(key);
      if (row === undefined) missing.push(key);
      else if (!ignoresMessages(row)) this.#receive(row, added);
    }
    this.#received.set(from, next + fresh.length);
    return { next: next + fresh.length, missing };
  }

  #placeholder(key: string): Row {
    const fields = { key, host: '', expected: 0, record: PLACEHOLDER, state: CREATING };
    return rowAfter(undefined, { ...PLAIN_COMMIT, ...fields }, ++this.#counter, this.#nowMicros);
  }

  #receive(row: Row, added: readonly string[]): void {
    const last = row.inbox.at(-1);
    // If the inbox is not empty, the instance is due already, or a host has claimed it.
    const wakes = last === undefined && !isHeld(row);
    const wakeMicros = Math.min(row.wakeMicros, wakes ? this.#nowMicros : Infinity);
    // The order between senders matters only if a timer may have to fire between their messages.
    const isLate = last !== undefined && sentMicrosOf(added[0] as string) < sentMicrosOf(last);
    const sorts = isLate && (isHeld(row) || row.timerMicros <= sentMicrosOf(last));
    // The pending steps of a held instance refer to messages from before its last commit.
    const fixedMicros = isHeld(row) ? row.committedMicros : 0;
    const inbox = sorts ? mergeByTime(row.inbox, added, fixedMicros) : row.inbox.concat(added);
    noteGrowth(row.inbox, added, inbox);
    // A commit consumes messages by their position, so a new order needs a new version. Only the
    // messages in a view count, or a stream of late messages would make every commit conflict.
    const isReordered = sorts && viewedInboxOf(row).some((body, at) => body !== inbox[at]);
    const version = isReordered ? ++this.#counter : row.version;
    this.#table.set({ ...row, inbox, wakeMicros, version });
  }

  #list(
    request: RequestOf<typeof LIST | typeof TRACKED_LIST>,
    { nowMicros, offsetMicros }: ReadContext,
  ): ReplyOf<typeof TRACKED_LIST> {
    const items: ReplyOf<typeof TRACKED_LIST>['items'][number][] = [];
    const filter = 'limit' in request ? request : undefined;
    let [scanned, bytes] = [0, 0];
    for (const row of this.#table.createdAfter(request.machine, request.cursor)) {
      const times = historyOf(row, offsetMicros);
      const isInRange = filter === undefined || matchesTimes(times, filter);
      if (isInRange && request.states.every((state) => isInState(row.state, state))) {
        const view = { ...row, nowMicros, isOwner: false, inbox: NONE, idempotencyKeys: NONE };
        items.push({ view, times, position: row.created });
        bytes += bytesOfView(view);
      }
      if (
        ++scanned === SCAN_ROWS_MAX() ||
        bytes >= REPLY_BYTES() ||
        items.length === filter?.limit
      ) {
        return { items, cursor: row.created };
      }
    }
    return { items, cursor: Infinity };
  }

  #view(key: string, host: string, nowMicros: number): View {
    const row = this.#table.get(key);
    return {
      key,
      version: row?.version ?? this.#counter,
      record: row?.record ?? '',
      committedMicros: row?.committedMicros ?? 0,
      nowMicros,
      idempotencyKeys: row?.idempotencyKeys ?? NONE,
      inbox: viewedInboxOf(row),
      isOwner: row?.owner === host,
    };
  }

  /** Decodes the whole request before `handle` runs, so a malformed request changes nothing. */
  #serve<Request, Reply>(
    operation: Operation<Request, Reply>,
    bytes: Uint8Array,
    handle: (request: Request, revision: number | undefined) => Reply,
  ): Uint8Array {
    const reader = new ByteReader(bytes);
    let request: Request;
    let revision: number | undefined;
    try {
      reader.u8();
      request = operation.request.read(reader);
      if (!reader.isAtEnd) revision = reader.number();
    } catch (error) {
      if (error instanceof MalformedMessage) return NOT_UNDERSTOOD;
      throw error;
    }
    if (revision !== undefined && revision !== this.#deploys.revision) return STALE;
    const writer = new ByteWriter(COMMIT_REPLY_BYTES);
    operation.reply.write(writer, handle(request, revision));
    return writer.finish();
  }
}

/** Undoes the effects of a claim. `record` is empty, or has further pending steps. */
function rowHandedOver(row: Row, record: string, nowMicros: number): Row {
  const stored = { ...row, record: record || row.record };
  if (row.isFinished) return stored;
  const hasNewSteps = record !== '' && !isHeld(row);
  const timerMicros = hasNewSteps ? Math.min(nowMicros, row.timerMicros) : row.timerMicros;
  const lacksOwner = row.hasJobs && (row.owner === '' || awaitsWorker(row.owner));
  const isDue = lacksOwner || (row.inbox.length > 0 && !isHeld(row));
  const wakeMicros = isDue ? Math.min(nowMicros, timerMicros) : timerMicros;
  return { ...stored, timerMicros, wakeMicros, reservedFor: FOR_CURRENT_DEPLOY, reservedMicros: 0 };
}

function viewedInboxOf(row: Row | undefined): readonly string[] {
  return prefixOf(row?.inbox ?? NONE, VIEW_INBOX_BYTES(), (body) => body.length);
}

/** A creation that fails or is skipped must not drop a message that can create the instance. */
function inboxAfterFailedCreation(row: Row | undefined, { consumed }: Commit): readonly string[] {
  if (row === undefined) return NONE;
  const hasStarted = row.state === CREATING && row.record !== PLACEHOLDER;
  const hasFailed = consumed > 0 || (hasStarted && !isFailing(row.record));
  const inbox = hasFailed ? row.inbox.slice(consumed) : NONE;
  return inbox.some(createsRecipient) ? inbox : NONE;
}

function historyOf({ history, committedMicros }: Row, offsetMicros = 0): History {
  return history ?? emptyHistory(unixMsOf(committedMicros, offsetMicros), false);
}

function unixMsOf(timeMicros: number, offsetMicros: number): number {
  return Math.max(0, Math.floor((timeMicros + offsetMicros) / 1000));
}

/** A held instance becomes due only at the time that its commit has named. */
function isHeld({ record }: { readonly record: string }): boolean {
  return isLocked(record) || isFailing(record);
}

/** A finished instance ignores events, as it does in XState. */
export function ignoresMessages({
  isFinished,
  record,
}: Pick<Row, 'isFinished' | 'record'>): boolean {
  return isFinished && !isRevivable(record);
}

function rowAfter(
  before: Row | undefined,
  commit: Commit,
  version: number,
  now: number,
  history?: History,
): Row {
  const { isFinished, jobs, consumed } = commit;
  // A commit to a finished instance does not postpone the expiry.
  const expiryMicros = isFinished && before?.isFinished ? before.timerMicros : Infinity;
  const timerMicros = Math.min(commit.timerAtMicros, now + commit.timerInMicros, expiryMicros);
  const waiting = ignoresMessages(commit) || before === undefined ? NONE : before.inbox;
  const inbox = consumed === 0 ? waiting : waiting.slice(consumed);
  // The host that has waited for a lock commits next.
  const keepsReservation =
    before !== undefined &&
    before.reservedMicros > now &&
    before.reservedFor !== commit.host &&
    isLocked(before.record);
  const owner = ownerAfter(before, commit);
  const isDue = (inbox.length > 0 && !isHeld(commit)) || (awaitsWorker(owner) && !isFinished);
  return {
    key: commit.key,
    created: before?.created ?? version,
    version,
    record: commit.record,
    state: commit.state,
    committedMicros: now,
    timerMicros,
    wakeMicros: isDue ? Math.min(now, timerMicros) : timerMicros,
    isFinished,
    hasJobs: jobs !== 'none',
    owner,
    reservedFor: keepsReservation ? before.reservedFor : '',
    reservedMicros: keepsReservation ? before.reservedMicros : 0,
    idempotencyKeys: withKeys(before?.idempotencyKeys ?? NONE, commit.idempotencyKeys),
    inbox,
    history,
  };
}

function ownerAfter(before: Row | undefined, { jobs, host }: Commit): string {
  if (jobs === 'none') return '';
  if (jobs === 'new') return isCaller(host) ? UNSTARTED : host;
  return before?.owner || (isCaller(host) ? ORPHANED : host);
}

/** The idempotency keys that an instance remembers after a commit. */
export function withKeys(before: readonly string[], added: readonly string[]): readonly string[] {
  return added.length === 0 ? before : before.concat(added).slice(-IDEMPOTENCY_KEYS_MAX);
}

function* chunksOf(
  head: ByteWriter,
  schema: typeof ROW,
  rows: Iterable<readonly [key: string, row: Row]>,
): Generator<Uint8Array, void, Uint8Array | undefined> {
  let writer = head;
  for (const [, row] of rows) {
    schema.write(writer, row);
    if (writer.sizeBytes < CHUNK_BYTES()) continue;
    writer = ByteWriter.in(yield writer.finishInPlace(), 1.25 * CHUNK_BYTES());
  }
  yield writer.finishInPlace();
}
