/** The jobs that wait in a shard until a worker has capacity under its `concurrency` limit. */
import { limit } from '../../machines/limits.js';
import { ALL_WORKERS, isCaller } from '../client-address.js';
import { bytesOfAll, placeOf, type Row } from './instance-table.js';
import { bytesOfView, type Lease } from './leases.js';
import {
  BACKLOG,
  type DEQUEUE,
  type ENQUEUE,
  HANDED_OVER,
  isBacklog,
  namesInBacklog,
  PULLS_JOBS,
  type QueuePlace,
  type READ_BACKLOGS,
  type READ_WAITING,
  type ReplyOf,
  type RequestOf,
  type View,
} from './protocol.js';
import { NONE, type Queue } from './rows.js';
import { QUEUED_SNAPSHOT, REPLY_BYTES, type ShardState } from './shard-state.js';

/** A host's clock moves its jobs by at most this time, so a wrong clock starves no job. */
const CLOCK_ERROR_MICROS_MAX = 1_000_000;
/** The most places of one backlog in a reply. A host with more capacity reads again. */
const PLACES_MAX = limit('durable.backlogPlaces', 128, [1, 2]);

/**
 * The shards' clocks differ by more than the time between two calls, so the host's clock counts.
 */
export function queueOf(shard: ShardState, { backlog, unixMicros }: QueuePlace): Queue {
  const { nowMicros, offsetMicros } = shard;
  shard.snapshotVersion = Math.max(shard.snapshotVersion, QUEUED_SNAPSHOT);
  const earliestMicros = Math.max(1, nowMicros - CLOCK_ERROR_MICROS_MAX);
  const atMicros = Math.min(unixMicros - offsetMicros, nowMicros + CLOCK_ERROR_MICROS_MAX);
  return { backlog, atMicros: Math.max(earliestMicros, atMicros) };
}

export function requeue(shard: ShardState, request: RequestOf<typeof ENQUEUE>): View {
  shard.snapshotVersion = Math.max(shard.snapshotVersion, QUEUED_SNAPSHOT);
  const view = enqueue(shard, request);
  const row = shard.table.get(request.key);
  if (row === undefined || !isBacklog(row.owner)) return view;
  shard.table.set({ ...row, queuedMicros: placeOf(row) });
  shard.notify(`${ALL_WORKERS} `);
  return view;
}

export function enqueue(
  shard: ShardState,
  { host, key, expected, backlog }: RequestOf<typeof ENQUEUE>,
): View {
  const row = shard.table.get(key);
  if (row?.version === expected && row.owner === host && !row.isFinished && isBacklog(backlog)) {
    // The new version keeps a delayed view from restoring the host's ownership.
    shard.table.set({ ...row, owner: backlog, version: ++shard.counter });
  }
  return shard.view(key, host, shard.nowMicros);
}

export function dequeue(
  shard: ShardState,
  request: RequestOf<typeof DEQUEUE>,
): ReplyOf<typeof DEQUEUE> {
  const { host, machines, backlog } = request;
  const { table, leases, nowMicros } = shard;
  if (isCaller(host)) return { claims: NONE, heads: NONE };
  const lease = leases.renew(host, nowMicros + request.leaseMicros);
  const claims: View[] = [];
  let bytes = 0;
  while (claims.length < request.claimsMax && bytes < REPLY_BYTES()) {
    const row = table.backlogHeads(machines).find(({ owner }) => owner === backlog);
    if (row === undefined) break;
    table.set({ ...row, owner: host });
    const events = [backlog, ...leases.takeEvents(row.key)];
    const view = shard.view(row.key, host, nowMicros);
    leases.addNotice(lease, view, events);
    claims.push(view);
    bytes += bytesOfView(view) + bytesOfAll(events);
  }
  // Sessions store this reply, so a replay must give the same ages, which count from the commit.
  const heads = table.backlogHeads(machines).map(({ owner, committedMicros }) => {
    return { backlog: owner, ageMicros: Math.max(0, nowMicros - committedMicros) };
  });
  return { claims, heads };
}

export function readBacklogs(
  { table }: ShardState,
  { machines }: RequestOf<typeof READ_BACKLOGS>,
  nowMicros: number,
): ReplyOf<typeof READ_BACKLOGS> {
  return table.backlogHeads(machines).map((row) => {
    return { backlog: row.owner, ageMicros: Math.max(0, nowMicros - placeOf(row)) };
  });
}

export function readWaiting(
  { table }: ShardState,
  { machines, limit: count }: RequestOf<typeof READ_WAITING>,
  offsetMicros = 0,
): ReplyOf<typeof READ_WAITING> {
  const heads = table.backlogHeads(machines).filter(({ owner }) => isLimited(owner, machines));
  return heads.map((head) => {
    const places = table.placesFrom(head, Math.min(count, PLACES_MAX()));
    return { backlog: head.owner, unixMicros: places.map((it) => Math.max(0, it + offsetMicros)) };
  });
}

/** Whether the host that lists `machines` has a limit for each promise of the backlog. */
export function isLimited(backlog: string, machines: readonly string[]): boolean {
  if (machines.includes(backlog)) return true;
  const hasLimit = (name: string): boolean => machines.includes(BACKLOG + name);
  return machines.includes(PULLS_JOBS) && namesInBacklog(backlog).every(hasLimit);
}

/** The oldest row in a backlog that has a promise without a limit in this host. */
export function oldestUnlimited(
  { table }: ShardState,
  machines: readonly string[],
): Row | undefined {
  return table.backlogHeads(machines).find(({ owner }) => !isLimited(owner, machines));
}

/** Records the machines whose backlogs a worker serves, as watches that end with its lease. */
export function watchBacklogs(
  { table, leases }: ShardState,
  lease: Lease,
  machines: readonly string[],
): void {
  // A restored replica may list the machines in another order.
  for (const queue of table.machines.toSorted().flatMap((it) => [it, HANDED_OVER + it])) {
    const isServed = machines.includes(queue) && table.backlogHeads([queue]).length > 0;
    leases.setWatched(lease, BACKLOG + queue, isServed);
  }
}

/** The time from which a queue's backlogs have jobs but no worker, not even a busy one. */
export function unservedFromMicros({ table, leases }: ShardState, queue: string): number {
  const workers = [...leases.all()].filter(({ watched }) => watched.has(BACKLOG + queue));
  const [head] = table.backlogHeads([queue]);
  const oldestMicros = head === undefined ? Infinity : placeOf(head);
  return Math.max(oldestMicros, ...workers.map(({ untilMicros }) => untilMicros));
}
