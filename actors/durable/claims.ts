/** Assigns a shard's due work to the hosts that hold leases, and takes it back from them. */
import { ALL_WORKERS, isCaller } from '../client-address.js';
import { isLimited, oldestUnlimited, watchBacklogs } from './backlogs.js';
import {
  ABANDONED,
  bytesOfAll,
  CLAIMED,
  isHandedOver,
  queueOf,
  type Row,
} from './instance-table.js';
import { bytesOfView, type Lease } from './leases.js';
import { prefixOf } from './outbox.js';
import {
  awaitsWorker,
  type HAND_OVER,
  isBacklog,
  isUnstarted,
  type LIST_OWNED,
  machineOf,
  ORPHANED,
  PULLS_JOBS,
  type ReplyOf,
  type RequestOf,
  type SYNC,
  type TRACKED_POLL,
  type TRACKED_SYNC,
  UNSTARTED,
  type View,
  VOTER_FULL,
  type WATCH,
} from './protocol.js';
import { hasDueMessage, ignoresMessages, NONE, rowHandedOver, withAwaited } from './rows.js';
import { REPLY_BYTES, type ShardState } from './shard-state.js';

export function watch(
  shard: ShardState,
  { host, leaseMicros, key, isOn }: RequestOf<typeof WATCH>,
): View {
  shard.leases.setWatched(shard.leases.renew(host, shard.nowMicros + leaseMicros), key, isOn);
  return shard.view(key, host, shard.nowMicros);
}

export function trackedSync(
  shard: ShardState,
  request: RequestOf<typeof SYNC>,
  revision: number | undefined,
): ReplyOf<typeof TRACKED_SYNC> {
  const machines = request.machines.filter((it) => {
    return revision !== undefined || shard.deploys.admitsUnnamedDeploy(it, shard.nowMicros);
  });
  const reply = sync(shard, { ...request, machines }, true);
  const keys = reply.claims.map(({ key }) => key);
  const abandoned = keys.filter((key) => shard.table.get(key)?.reservedFor === ABANDONED);
  const full = shard.shortage === undefined ? shard.full : [VOTER_FULL, ...shard.full];
  return { ...reply, abandoned, full };
}

export function sync(
  shard: ShardState,
  request: RequestOf<typeof SYNC>,
  marks: boolean,
): ReplyOf<typeof SYNC> {
  const nowMicros = shard.nowMicros;
  const untilMicros = nowMicros + request.leaseMicros;
  const lease = shard.leases.renew(request.host, untilMicros);
  for (const other of shard.leases.all()) {
    if (other !== lease && other.untilMicros <= nowMicros) endLease(shard, other.host);
  }
  shard.leases.confirmNotices(lease, request.lastNotice);
  for (const { to, next } of request.delivered) shard.outbox.confirm(to, next, nowMicros);
  const notices = [...lease.notices];
  if (isCaller(lease.host))
    return { notices, claims: NONE, transfers: NONE, dueInMicros: Infinity };
  const claims = claim(shard, request, lease, marks);
  watchBacklogs(shard, lease, request.machines);
  return {
    // The notice that hands over a call-only host's jobs must precede their claim.
    notices: lease.notices.some((it) => awaitsWorker(it.events[0])) ? [...lease.notices] : notices,
    claims,
    transfers: shard.outbox.claim(shard.number, nowMicros, untilMicros),
    dueInMicros: dueIn(shard, request, nowMicros),
  };
}

/** Hands out instances that are due. If the host commits nothing, they become due again. */
function claim(
  shard: ShardState,
  request: RequestOf<typeof SYNC>,
  lease: Lease,
  marks: boolean,
): View[] {
  const { host, untilMicros } = lease;
  const claims: View[] = [];
  let bytes = 0;
  for (const due of claimable(shard, request, lease)) {
    // A row from before the upgrade may be due only for messages that must now wait.
    const row = shard.isUpgraded ? withAwaited(due) : due;
    const needsStep = row.timerMicros <= shard.nowMicros || hasDueMessage(row);
    const mark = [CLAIMED, ABANDONED].includes(row.reservedFor) ? ABANDONED : CLAIMED;
    const isMarked = marks && needsStep && row.reservedMicros <= shard.nowMicros;
    const staysQueued = needsStep && waitsForCapacity(row, request.machines);
    const isTaken = awaitsWorker(row.owner) && !staysQueued;
    shard.table.set({
      ...row,
      reservedFor: isMarked ? mark : row.reservedFor,
      wakeMicros: needsStep ? untilMicros : row.timerMicros,
      owner: row.hasJobs ? (!isTaken && row.owner) || host : '',
    });
    const view = shard.view(row.key, host, shard.nowMicros);
    claims.push(view);
    // A takeover does not become due again, so a notice repeats it in case this reply is lost.
    if (row.hasJobs && row.owner === '') shard.leases.addNotice(lease, view, NONE);
    if (isTaken) {
      const events = shard.leases.takeEvents(row.key);
      // A host receives the name of a backlog only if its request has listed that backlog.
      const isUnknown = isBacklog(row.owner) && !request.machines.includes(row.owner);
      shard.leases.addNotice(lease, view, [isUnknown ? UNSTARTED : row.owner, ...events]);
      bytes += bytesOfAll(events);
    }
    bytes += bytesOfView(view);
    if (bytes >= REPLY_BYTES()) break;
  }
  return claims;
}

function waitsForCapacity({ owner }: Row, machines: readonly string[]): boolean {
  return isBacklog(owner) && machines.includes(PULLS_JOBS) && isLimited(owner, machines);
}

/**
 * The due rows, earliest first. A host without capacity gets the rows that it has in memory
 * already, because it may regain capacity only when their timers fire or their jobs end.
 */
function* claimable(
  shard: ShardState,
  { machines, claimsMax }: RequestOf<typeof SYNC>,
  lease: Lease,
): Generator<Row> {
  const isDue = (row: Row | undefined): row is Row =>
    row !== undefined && !row.isFinished && row.wakeMicros <= shard.nowMicros;
  for (let left = claimsMax; left > 0; left--) {
    const earliest = earliestOf(shard, machines);
    const queued = oldestUnlimited(shard, machines);
    const queuedMicros = queued?.queuedMicros || Infinity;
    const row = isDue(earliest) && earliest.wakeMicros <= queuedMicros ? earliest : queued;
    if (row === undefined) return;
    yield row;
  }
  if (claimsMax > 0) return;
  const isQueued = (row: Row): boolean => row.queuedMicros > 0 && isBacklog(row.owner);
  if (!isDue(earliestOf(shard, machines)) && !shard.table.backlogHeads(machines).some(isQueued))
    return;
  const keys = new Set([...lease.watched, ...(shard.table.ownedBy(lease.host) ?? NONE)]);
  const isOffered = (row: Row): boolean => !isHandedOver(row) || machines.includes(queueOf(row));
  const rows = [...keys]
    .flatMap((key) => shard.table.get(key) ?? [])
    .filter((row) => (isQueued(row) && machines.includes(machineOf(row.key))) || isDue(row))
    .filter(isOffered);
  const timeOf = (row: Row): number => Math.min(row.wakeMicros, row.queuedMicros || Infinity);
  yield* rows.sort((a, b) => timeOf(a) - timeOf(b) || a.created - b.created);
}

function earliestOf(shard: ShardState, machines: readonly string[]): Row | undefined {
  let earliest: Row | undefined;
  for (const machine of machines) {
    const row = shard.table.earliest(machine);
    if (row !== undefined && row.wakeMicros < (earliest?.wakeMicros ?? Infinity)) earliest = row;
  }
  return earliest;
}

export function dueIn(
  shard: ShardState,
  { host, machines }: RequestOf<typeof TRACKED_POLL>,
  nowMicros: number,
): number {
  if (isCaller(host)) return Infinity;
  if (oldestUnlimited(shard, machines) !== undefined) return 0;
  let due = Math.min(shard.outbox.wakeMicros, earliestOf(shard, machines)?.wakeMicros ?? Infinity);
  for (const lease of shard.leases.all()) {
    const isUsed = lease.watched.size > 0 || shard.table.ownedBy(lease.host) !== undefined;
    // A host lets its own lease expire if it does not know that a delayed request gave it jobs.
    const needsSync = lease.host !== host || lease.untilMicros <= nowMicros;
    if (isUsed && needsSync) due = Math.min(due, lease.untilMicros);
  }
  return Math.max(0, due - nowMicros);
}

export function listOwned(
  { table }: ShardState,
  { host, after }: RequestOf<typeof LIST_OWNED>,
): ReplyOf<typeof LIST_OWNED> {
  const keys = [...(table.ownedBy(host) ?? NONE)].filter((key) => key > after).sort();
  return prefixOf(keys, REPLY_BYTES(), (key) => key.length);
}

/** Makes the host's instances due, so that another host claims their jobs. */
export function endLease(shard: ShardState, host: string): boolean {
  shard.leases.end(host);
  for (const key of [...(shard.table.ownedBy(host) ?? [])]) {
    shard.table.set({ ...(shard.table.get(key) as Row), owner: '', wakeMicros: shard.nowMicros });
  }
  return true;
}

export function handOver(
  shard: ShardState,
  request: RequestOf<typeof HAND_OVER>,
): ReplyOf<typeof HAND_OVER> {
  const { host, key, expected, record, keepsJobs, events } = request;
  const nowMicros = shard.nowMicros;
  const before = shard.table.get(key);
  if (before !== undefined && before.version !== expected) {
    return { status: 'conflict', view: shard.view(key, host, nowMicros) };
  }
  if (before !== undefined && !ignoresMessages(before)) {
    const isReleased = before.owner === host && !keepsJobs;
    const successor = isUnstarted(events[0]) ? UNSTARTED : ORPHANED;
    const owner = isReleased ? successor : before.owner;
    const version = isReleased || record !== '' ? ++shard.counter : before.version;
    shard.table.set(rowHandedOver({ ...before, owner, version }, record, nowMicros));
    const jobEvents = events.filter((it) => !awaitsWorker(it));
    if (isReleased && jobEvents.length > 0) shard.leases.holdEvents(key, jobEvents);
    shard.notify(`${ALL_WORKERS} `);
  }
  return { status: 'done', view: shard.view(key, host, nowMicros) };
}
