/** A shard's side of a commit: the version check, reservations, backpressure and notices. */

import { ALL_WORKERS, isCaller } from '../client-address.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { SCARCE_RESOURCES } from '../rsm/shortage.js';
import { queueOf } from './backlogs.js';
import { emptyHistory, type History, historyAfter } from './history.js';
import { keepMessages } from './inboxes.js';
import type { Row } from './instance-table.js';
import { createsRecipient } from './messages.js';
import {
  awaitsWorker,
  type COMMIT,
  HEADER,
  type HistoryChange,
  isBacklog,
  isFailing,
  isLocked,
  lacksState,
  machineOf,
  NO_UPDATE,
  type Operation,
  ORPHANED,
  PLACEHOLDER,
  type QueuePlace,
  type RESERVE,
  type ReplyOf,
  type RequestOf,
  UNRECORDED_UPDATE,
  type View,
} from './protocol.js';
import {
  type Commit,
  endsFailedCreation,
  historyOf,
  inboxAfter,
  NONE,
  rowAfter,
  unixMsOf,
  withAwaited,
} from './rows.js';
import { type ShardState, TRACKED_SNAPSHOT } from './shard-state.js';
import { recordKeys, viewOfRepeatedKeys } from './used-keys.js';

/** After this many conflicts in a row, an instance is reserved for the host that lost them. */
const CONFLICTS_MAX = 2;
const RESERVATION_MICROS = 500_000;

/** A record in format 2, encoded with MessagePack. No host can load it. */
const UNREADABLE_RECORD = '\x91\x02';
const REFUSED = { version: 0, nowMicros: 0, isOwner: false, dueInMicros: Infinity, views: NONE };

export function applyCommit(
  shard: ShardState,
  commit: Commit,
  beforeMicros = Infinity,
  change?: HistoryChange,
  place?: QueuePlace,
): ReplyOf<typeof COMMIT> {
  const { key, host, messages } = commit;
  const nowMicros = shard.nowMicros;
  const before = shard.table.get(key);
  if (commit.jobs !== 'none' && !isCaller(host)) {
    shard.leases.renew(host, nowMicros + commit.leaseMicros);
  }
  if (!admits(shard, commit, before) || nowMicros >= beforeMicros) {
    return { ...REFUSED, status: 'conflict', views: [shard.view(key, host, nowMicros)] };
  }
  if (commit.isRefusable && shard.shortage !== undefined) {
    const version = 1 + SCARCE_RESOURCES.indexOf(shard.shortage.resource);
    return { ...REFUSED, status: 'full', version };
  }
  if (commit.isRefusable && lacksCapacity(shard, commit)) {
    return { ...REFUSED, status: 'full' };
  }
  const repeated = before && viewOfRepeatedKeys(shard, before, commit);
  if (repeated !== undefined) return { ...REFUSED, status: 'conflict', views: [repeated] };
  const isDeleted = commit.record === '';
  const kept = isDeleted && before ? inboxAfterRemoval(shard, before, commit, change) : NONE;
  const isDiscarded = isDeleted && kept.length === 0 && before?.record.startsWith(HEADER);
  let views = isDiscarded && !shard.isUpgraded ? [shard.view(key, host, nowMicros)] : NONE;
  const version = ++shard.counter;
  if (change) shard.snapshotVersion = Math.max(shard.snapshotVersion, TRACKED_SNAPSHOT);
  const history = historyAfterCommit(shard, before, change);
  const queue = place && queueOf(shard, place);
  let row = isDeleted ? undefined : rowAfter(before, commit, version, nowMicros, history, queue);
  if (row !== undefined && shard.isUpgraded) row = upgradedRow(shard, before, row, commit);
  if (row !== undefined) shard.table.set(row);
  else if (before !== undefined) shard.table.delete(before);
  keepMessages(shard, key, kept);
  if (row && shard.isUpgraded && before?.inbox.length && lacksState(before.record)) {
    views = [shard.view(key, host, nowMicros)];
  }
  for (const message of messages) shard.outbox.add(message, nowMicros);
  for (const lease of shard.leases.all()) {
    if (lease.host === host) continue;
    if (lease.host !== before?.owner && !lease.watched.has(key)) continue;
    shard.leases.addNotice(lease, shard.view(key, lease.host, nowMicros), commit.events);
    shard.notify(lease.host);
  }
  const wakeMicros = row === undefined || row.isFinished ? Infinity : row.wakeMicros;
  const workInMicros = messages.length > 0 ? 0 : Math.max(0, wakeMicros - nowMicros);
  const dueInMicros = isCaller(host) ? Infinity : workInMicros;
  // The workers' heartbeats find the work that is due later.
  const isEnqueued =
    isBacklog(row?.owner) && (commit.jobs === 'new' || row?.owner !== before?.owner);
  if (isEnqueued || (isCaller(host) && workInMicros < commit.leaseMicros))
    shard.notify(`${ALL_WORKERS} `);
  // The commit has named only promises, which receive no events.
  const hasOnlyPromises = queue !== undefined && isBacklog(row?.owner);
  holdEvents(shard, hasOnlyPromises ? { ...commit, events: NONE } : commit, before, row);
  const isOwner = row?.owner === host;
  return { status: 'done', version, nowMicros, isOwner, dueInMicros, views };
}

/** Adds the rules that start with `UPGRADE_CODE` to the result of `rowAfter`. */
function upgradedRow(shard: ShardState, before: Row | undefined, row: Row, commit: Commit): Row {
  const eventDigests = recordKeys(shard, before, row.created, commit);
  if (before === undefined || !lacksState(row.record)) return Object.assign(row, { eventDigests });
  return withAwaited({ ...row, eventDigests, inbox: inboxAfter(before, commit) });
}

/**
 * The messages that outlive a commit with an empty record. A delete drops the messages of a stuck
 * instance, and only the command line drops those of a missing one. Others wait like later ones.
 */
function inboxAfterRemoval(
  shard: ShardState,
  row: Row,
  commit: Commit,
  change: HistoryChange | undefined,
): readonly string[] {
  const hasFailed = endsFailedCreation(row, commit);
  if (!shard.isUpgraded) {
    const inbox = hasFailed ? row.inbox.slice(commit.consumed) : NONE;
    return inbox.some(createsRecipient) ? inbox : NONE;
  }
  // The command line deletes with a `COMMIT`, which has no `change`.
  const isDelete = commit.extension?.isDelete ?? (change === undefined || !hasFailed);
  const isStuck = isFailing(row.record) && !lacksState(row.record);
  const isDropped = change === undefined && lacksState(row.record);
  return isDelete && (isStuck || isDropped) ? NONE : inboxAfter(row, commit);
}

/**
 * Applies a `TRACKED_COMMIT` that has no revision of the order of deploys, as in the format of
 * cluster version 3. If its host is outdated, the host loses the instance's jobs, and receives a
 * record that it cannot load. This changes the counter and the owner, so stored logs would replay
 * differently without this function.
 */
export function refuseUnnamedDeploy(
  shard: ShardState,
  { key, host, expected, record }: Commit,
): ReplyOf<typeof COMMIT> | undefined {
  if (shard.deploys.admitsUnnamedDeploy(machineOf(key), shard.nowMicros)) return undefined;
  const row = shard.table.get(key);
  const endsLock = row?.version === expected && isLocked(row.record);
  if (endsLock || record === '') return undefined;
  const unreadable = { version: ++shard.counter, record: UNREADABLE_RECORD, isOwner: false };
  const version = ++shard.counter;
  if (row !== undefined) {
    const released = row.owner === host && { owner: ORPHANED, wakeMicros: shard.nowMicros };
    shard.table.set({ ...row, version, ...released });
  }
  const view = { ...shard.view(key, host, shard.nowMicros), ...unreadable };
  return { ...REFUSED, status: 'conflict', views: [view] };
}

/** A `COMMIT` has no `change`. It starts no history, which snapshot version 1 could not store. */
function historyAfterCommit(
  shard: ShardState,
  row: Row | undefined,
  change: HistoryChange | undefined,
): History | undefined {
  if (change === undefined && row?.history === undefined) return undefined;
  const nowMs = unixMsOf(shard.nowMicros, shard.offsetMicros);
  const isNew = row === undefined || row.record === PLACEHOLDER;
  const before = isNew ? emptyHistory(nowMs, true) : historyOf(row, shard.offsetMicros);
  return historyAfter(before, change ?? UNRECORDED_UPDATE, nowMs);
}

/** The commit that ends a lock cannot be refused, so the lock is refused in its place. */
function lacksCapacity(
  shard: ShardState,
  { key, jobs, events, messages, record }: Commit,
): boolean {
  const addsEvents = jobs === 'kept' && (events.length > 0 || isLocked(record));
  if (addsEvents && !shard.leases.canHoldEvents(key)) return true;
  return shard.outbox.isFull && (messages.length > 0 || isLocked(record));
}

/** Keeps the events of a commit for as long as its jobs await a worker. */
function holdEvents(
  shard: ShardState,
  { key, jobs, events }: Commit,
  before: Row | undefined,
  row: Row | undefined,
): void {
  if (awaitsWorker(before?.owner) && (jobs !== 'kept' || !row)) shard.leases.takeEvents(key);
  if (!awaitsWorker(row?.owner) || events.length === 0) return;
  shard.leases.holdEvents(key, events);
}

export function reserve(shard: ShardState, { host, key }: RequestOf<typeof RESERVE>): View {
  const row = shard.table.get(key);
  if (row !== undefined && isLocked(row.record) && row.reservedMicros <= shard.nowMicros) {
    const reservedMicros = shard.nowMicros + RESERVATION_MICROS;
    shard.table.set({ ...row, reservedFor: host, reservedMicros });
  }
  return shard.view(key, host, shard.nowMicros);
}

/** The version check. Reservations keep a host near the leader from starving the other hosts. */
function admits(
  shard: ShardState,
  { host, expected, conflicts }: Commit,
  row: Row | undefined,
): boolean {
  if (row === undefined) return expected === 0;
  if (row.version === expected && isLocked(row.record)) return true;
  if (row.reservedMicros > shard.nowMicros && row.reservedFor !== host) return false;
  if (row.version === expected) return true;
  if (conflicts >= CONFLICTS_MAX) {
    const reservedMicros = shard.nowMicros + RESERVATION_MICROS;
    shard.table.set({ ...row, reservedFor: host, reservedMicros });
  }
  return false;
}

/** Keeps only the fields that decide between a conflict and a refusal for lack of space. */
export function commitWithoutRefusedData<Request extends Commit, Reply>(
  { request }: Operation<Request, Reply>,
  command: Uint8Array,
): Uint8Array {
  const reader = new ByteReader(command);
  const code = reader.u8();
  const commit = request.read(reader);
  if (!commit.isRefusable) return command;
  const writer = new ByteWriter().u8(code);
  request.write(writer, {
    ...commit,
    // An empty record would turn the commit into a deletion.
    record: commit.record.slice(0, 1),
    state: '',
    idempotencyKeys: NONE,
    messages: NONE,
    events: NONE,
    history: NO_UPDATE,
  });
  // The revision of the deploy order may follow the request. The extension is not needed.
  return (reader.isAtEnd ? writer : writer.number(reader.number())).finish();
}
