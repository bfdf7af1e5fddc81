/** The instances of one shard, with indexes by deadline, state, owner and order of creation. */

import { limit } from '../../machines/limits.js';
import { BinaryHeap } from '../binary-heap.js';
import {
  amount,
  blob,
  flag,
  list,
  type Schema,
  struct,
  text,
  type ValueOf,
} from '../codec/schema.js';
import { getOrAdd } from '../get-or-add.js';
import type { ClosingIterator } from '../rsm/closing.js';
import { FrozenTable } from '../rsm/frozen-table.js';
import { bufferBytesOf, heapBytesOf, STORED_HISTORY } from './history.js';
import {
  BY_OWNER,
  CREATING,
  HANDED_OVER,
  isBacklog,
  isFailing,
  machineOf,
  PLACEHOLDER,
} from './protocol.js';

/** A stored instance. `COMMIT` in protocol.ts explains the fields that a host provides. */
const ROW_FIELDS = {
  key: text,
  /** The version of the first commit. */
  created: amount,
  version: amount,
  record: blob,
  state: text,
  committedMicros: amount,
  /** The deadline of the earliest timer. */
  timerMicros: amount,
  /** When a host may claim the instance or, if it is finished, when the instance is deleted. */
  wakeMicros: amount,
  isFinished: flag,
  hasJobs: flag,
  /** The host that runs the jobs, or an empty string. */
  owner: text,
  /** Until `reservedMicros`, only this host may commit. It has lost several conflicts in a row. */
  reservedFor: text,
  reservedMicros: amount,
  idempotencyKeys: list(text),
  inbox: list(blob),
};
const QUEUED_FIELDS = {
  ...ROW_FIELDS,
  /** A row has no history until its first `TRACKED_COMMIT`. */
  history: STORED_HISTORY,
  /**
   * The place of its jobs in a backlog. Before cluster version 5 it is 0, and the last commit
   * counts.
   */
  queuedMicros: amount,
};
export const ROW = struct({
  ...QUEUED_FIELDS,
  /** The digests of the events of the last `idempotencyKeys`. Earlier keys have none. */
  eventDigests: list(amount),
  /** The instance has no state, and no message in its inbox can create it. No host gets those. */
  isAwaited: flag,
});
export type Row = ValueOf<typeof ROW>;

const omitted = <T>(value: T): Schema<T> => ({ write: () => {}, read: () => value });
const BEFORE_UPGRADE = {
  eventDigests: omitted<Row['eventDigests']>([]),
  isAwaited: omitted(false),
};
/** A row in the snapshots of cluster versions 5 and 6. */
export const QUEUED_ROW = struct({ ...QUEUED_FIELDS, ...BEFORE_UPGRADE });
/** A row in the snapshots of cluster versions 3 and 4. */
export const UNQUEUED_ROW = struct({
  ...ROW_FIELDS,
  history: STORED_HISTORY,
  queuedMicros: omitted(0),
  ...BEFORE_UPGRADE,
});
/** A row in the snapshots of cluster version 2. */
export const UNTRACKED_ROW = struct({
  ...ROW_FIELDS,
  history: omitted<Row['history']>(undefined),
  queuedMicros: omitted(0),
  ...BEFORE_UPGRADE,
});

/** Without a reservation, `reservedFor` may mark one or more claims that no commit has followed. */
export const CLAIMED = '#claimed';
export const ABANDONED = '#abandoned';
/** This mark in `reservedFor` moves a row to the queue that only the current deploy claims. */
export const FOR_CURRENT_DEPLOY = '#current-deploy';

interface Deadline {
  readonly atMicros: number;
  readonly key: string;
}

/** The name of the deadline queue of finished instances. No machine has this name. */
export const FINISHED = '';
/** The approximate heap size of a row and its index entries, without its strings. */
const ROW_BYTES = 320;
const STRING_BYTES = 24;
const DIGEST_BYTES = 8;
/** An index is rebuilt when it has this many entries more than twice the number of rows. */
const STALE_ENTRIES_MIN = limit('durable.staleEntries', 1024, [0, 4]);
/** Hosts refuse calls that send messages to a stalled instance whose inbox has this size. */
export const STALLED_INBOX_BYTES_MAX = limit(
  'durable.stalledInboxBytes',
  16 * 1024 * 1024,
  [1, 256],
);

/** The instances of one machine. */
class MachineIndex {
  size = 0;
  placeholders = 0;
  /** Each entry also holds the one copy of the string that all rows in this state share. */
  readonly states = new Map<string, { readonly state: string; count: number }>();
  /** The number of rows of each owner that has any. */
  readonly owners = new Map<string, number>();
  /** Parallel arrays in ascending order of `Row.created`. They may include deleted rows. */
  created: number[] = [];
  keys: string[] = [];

  countOwned(owner: string, change: number): void {
    const count = (this.owners.get(owner) ?? 0) + change;
    if (count === 0) this.owners.delete(owner);
    else this.owners.set(owner, count);
  }
}

export class InstanceTable {
  readonly #rows = new FrozenTable<Row>();
  readonly #machines = new Map<string, MachineIndex>();
  /** A queue for each machine. An entry is stale if its row has another `wakeMicros` by now. */
  readonly #deadlines = new Map<string, BinaryHeap<Deadline>>();
  /** For each deadline queue, the rows in each backlog by their places. Entries may be stale. */
  readonly #backlogs = new Map<string, Map<string, BinaryHeap<Deadline>>>();
  readonly #owned = new Map<string, Set<string>>();
  readonly #full = new Set<string>();
  #rowBytes = 0;
  #bufferBytes = 0;
  #inboxBytes = 0;
  #stalledInboxBytes = 0;

  get size(): number {
    return this.#rows.size;
  }

  /** It omits the inboxes of stalled instances, which must not delay other messages. */
  get inboxBytes(): number {
    return this.#inboxBytes - this.#stalledInboxBytes;
  }

  /** The keys of the stalled instances whose inboxes are full, sorted so that replicas agree. */
  get full(): readonly string[] {
    return [...this.#full].sort();
  }

  /** See `COUNT_PLACEHOLDERS`. */
  get placeholders(): readonly { readonly machine: string; readonly count: number }[] {
    const all = [...this.#machines].map(([machine, it]) => ({ machine, count: it.placeholders }));
    return all.filter(({ count }) => count > 0);
  }

  /** The names of the machines that have rows. */
  get machines(): readonly string[] {
    return [...this.#machines].filter(([, it]) => it.size > 0).map(([machine]) => machine);
  }

  get heapBytes(): number {
    return this.#rows.heapBytes + this.#rowBytes + this.#inboxBytes;
  }

  get bufferBytes(): number {
    return this.#bufferBytes;
  }

  /** The names of the deadline queues. */
  get queues(): Iterable<string> {
    return this.#deadlines.keys();
  }

  get(key: string): Row | undefined {
    return this.#rows.get(key);
  }

  freeze(): ClosingIterator<readonly [key: string, row: Row]> {
    return this.#rows.freeze();
  }

  /** Takes over a new row. To save memory, its key and state become the table's equal strings. */
  set(row: Row & { key: string; state: string }): void {
    const before = this.#rows.get(row.key);
    const key = before?.key ?? row.key;
    const index = this.#indexOf(key);
    const counter = index.states.get(row.state) ?? { state: row.state, count: 0 };
    if (counter.count++ === 0) index.states.set(counter.state, counter);
    row.key = key;
    row.state = counter.state;
    this.#rows.set(key, row);
    this.#account(index, before, row);
    if (before === undefined) {
      index.size++;
      index.created.push(row.created);
      index.keys.push(key);
    }
    const isQueued =
      before?.wakeMicros === row.wakeMicros &&
      before.isFinished === row.isFinished &&
      isHandedOver(before) === isHandedOver(row);
    if (!isQueued && row.wakeMicros !== Infinity) this.#enqueue(row);
    if (isBacklog(row.owner)) this.#addToBacklog(row, before);
  }

  delete(row: Row): void {
    const index = this.#indexOf(row.key);
    this.#rows.delete(row.key);
    this.#account(index, row, undefined);
    if (index.keys.length <= 2 * --index.size + STALE_ENTRIES_MIN()) return;
    const isLive = index.keys.map((key, at) => this.get(key)?.created === index.created[at]);
    index.keys = index.keys.filter((_, at) => isLive[at]);
    index.created = index.created.filter((_, at) => isLive[at]);
  }

  /** The row with the earliest `wakeMicros` in a machine's queue, or in the queue `FINISHED`. */
  earliest(queue: string): Row | undefined {
    const deadlines = this.#deadlines.get(queue);
    for (let next = deadlines?.peek(); next !== undefined; next = deadlines?.peek()) {
      const row = this.#rowOf(queue, next);
      if (row !== undefined) return row;
      deadlines?.pop();
    }
    return undefined;
  }

  /** The oldest row in each backlog of each of these queues, oldest first. */
  backlogHeads(queues: readonly string[]): readonly Row[] {
    const heads: Deadline[] = [];
    for (const queue of queues) {
      const backlogs = this.#backlogs.get(queue);
      for (const [backlog, entries] of backlogs ?? []) {
        const isValid = (it: Deadline): boolean => this.#isInBacklog(queue, backlog, it);
        while (entries.size > 0 && !isValid(entries.peek() as Deadline)) entries.pop();
        if (entries.size > 0) heads.push(entries.peek() as Deadline);
        else backlogs?.delete(backlog);
      }
    }
    return heads.sort((a, b) => (isEarlier(a, b) ? -1 : 1)).map(({ key }) => this.get(key) as Row);
  }

  /** The places of the first rows in the backlog that has this head, in order. */
  placesFrom(head: Row, count: number): readonly number[] {
    const queue = backlogQueueOf(head);
    const entries = this.#backlogs.get(queue)?.get(head.owner) as BinaryHeap<Deadline>;
    const first = new Map<string, Deadline>();
    while (first.size < count && entries.size > 0) {
      const entry = entries.pop() as Deadline;
      if (this.#isInBacklog(queue, head.owner, entry)) first.set(entry.key, entry);
    }
    for (const entry of first.values()) entries.push(entry);
    return [...first.values()].map(({ atMicros }) => atMicros);
  }

  ownedBy(host: string): ReadonlySet<string> | undefined {
    return this.#owned.get(host);
  }

  hasOwner(machine: string, host: string): boolean {
    return this.#machines.get(machine)?.owners.has(host) === true;
  }

  /** See `COUNT` and `BY_OWNER`. */
  counts(machine: string): readonly { readonly state: string; readonly count: number }[] {
    if (!machine.startsWith(BY_OWNER))
      return [...(this.#machines.get(machine)?.states.values() ?? [])];
    const name = machine.slice(BY_OWNER.length);
    const row = this.get(name);
    if (row !== undefined) return row.hasJobs ? [{ state: row.owner, count: 1 }] : [];
    return [...(this.#machines.get(name)?.owners ?? [])].map(([state, count]) => ({
      state,
      count,
    }));
  }

  /** The rows of a machine whose `created` is greater than `cursor`, in ascending order. */
  *createdAfter(machine: string, cursor: number): Generator<Row> {
    const { created, keys } = this.#machines.get(machine) ?? new MachineIndex();
    let [low, high] = [0, created.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((created[middle] as number) > cursor) high = middle;
      else low = middle + 1;
    }
    for (let at = low; at < keys.length; at++) {
      const row = this.get(keys[at] as string);
      if (row !== undefined && row.created === created[at]) yield row;
    }
  }

  #indexOf(key: string): MachineIndex {
    return getOrAdd(this.#machines, machineOf(key), () => new MachineIndex());
  }

  /** Updates the sizes and the owners, and removes the previous row from its state's count. */
  #account(index: MachineIndex, before: Row | undefined, after: Row | undefined): void {
    const counter = before && index.states.get(before.state);
    if (counter !== undefined && --counter.count === 0) index.states.delete(counter.state);
    if (isPlaceholder(before)) index.placeholders--;
    if (isPlaceholder(after)) index.placeholders++;
    this.#bufferBytes += bufferBytesOf(after?.history) - bufferBytesOf(before?.history);
    this.#rowBytes += bytesOfRow(after) - bytesOfRow(before);
    if (before?.inbox !== after?.inbox) {
      this.#inboxBytes += bytesOfInbox(after?.inbox) - bytesOfInbox(before?.inbox);
    }
    const [bytesBefore, bytesAfter] = [stalledInboxBytesOf(before), stalledInboxBytesOf(after)];
    this.#stalledInboxBytes += bytesAfter - bytesBefore;
    if (before && bytesBefore >= STALLED_INBOX_BYTES_MAX()) this.#full.delete(before.key);
    if (after && bytesAfter >= STALLED_INBOX_BYTES_MAX()) this.#full.add(after.key);
    if (before?.owner === after?.owner) return;
    if (after?.owner) getOrAdd(this.#owned, after.owner, () => new Set()).add(after.key);
    if (after?.owner) index.countOwned(after.owner, 1);
    if (!before?.owner) return;
    index.countOwned(before.owner, -1);
    const owned = this.#owned.get(before.owner);
    if (owned?.delete(before.key) && owned.size === 0) this.#owned.delete(before.owner);
  }

  #enqueue(row: Row): void {
    const queue = queueOf(row);
    const deadlines = getOrAdd(this.#deadlines, queue, () => new BinaryHeap(isEarlier));
    deadlines.push({ atMicros: row.wakeMicros, key: row.key });
    this.#compact(deadlines, (it) => this.#rowOf(queue, it) !== undefined);
  }

  #addToBacklog(row: Row, before: Row | undefined): void {
    const { key, owner } = row;
    const queue = backlogQueueOf(row);
    const atMicros = placeOf(row);
    if (before?.owner === owner && placeOf(before) === atMicros && backlogQueueOf(before) === queue)
      return;
    const backlogs = getOrAdd(this.#backlogs, queue, () => new Map<string, BinaryHeap<Deadline>>());
    const entries = getOrAdd(backlogs, owner, () => new BinaryHeap(isEarlier));
    entries.push({ atMicros, key });
    this.#compact(entries, (it) => this.#isInBacklog(queue, owner, it));
  }

  #isInBacklog(queue: string, backlog: string, { key, atMicros }: Deadline): boolean {
    const row = this.get(key);
    return row?.owner === backlog && placeOf(row) === atMicros && backlogQueueOf(row) === queue;
  }

  #compact(deadlines: BinaryHeap<Deadline>, isValid: (entry: Deadline) => boolean): void {
    if (deadlines.size <= 2 * this.size + STALE_ENTRIES_MIN()) return;
    // A row that returns to an earlier deadline has two valid entries. Keep one.
    const kept = new Set<string>();
    deadlines.filter((it) => isValid(it) && kept.size < kept.add(it.key).size);
  }

  #rowOf(queue: string, { key, atMicros }: Deadline): Row | undefined {
    const row = this.get(key);
    return row?.wakeMicros === atMicros && queueOf(row) === queue ? row : undefined;
  }
}

/** A missing instance may also have a record for a lock, or for the keys of undone creations. */
function isPlaceholder(row: Row | undefined): boolean {
  return row?.record === PLACEHOLDER || (row?.state === CREATING && row.inbox.length > 0);
}

export function isHandedOver({ reservedFor }: Row): boolean {
  return reservedFor === FOR_CURRENT_DEPLOY;
}

/** The name of the row's deadline queue. */
export function queueOf(row: Row): string {
  if (row.isFinished) return FINISHED;
  return isHandedOver(row) ? HANDED_OVER + machineOf(row.key) : machineOf(row.key);
}

/** Any host may dequeue a row that has no place, as it could before cluster version 5. */
function backlogQueueOf(row: Row): string {
  const machine = machineOf(row.key);
  return row.queuedMicros > 0 && isHandedOver(row) ? HANDED_OVER + machine : machine;
}

export function placeOf({ queuedMicros, committedMicros }: Row): number {
  return queuedMicros || committedMicros;
}

/** A total order, so that a replica that restored a snapshot picks the same rows as the others. */
function isEarlier(a: Deadline, b: Deadline): boolean {
  return a.atMicros < b.atMicros || (a.atMicros === b.atMicros && a.key < b.key);
}

/** The inbox of a suspended instance can be long, so a delivery must not measure it again. */
const inboxSizes = new WeakMap<Row['inbox'], number>();

export function noteGrowth(before: Row['inbox'], added: Row['inbox'], after: Row['inbox']): void {
  if (before.length > 0) inboxSizes.set(after, bytesOfInbox(before) + bytesOfAll(added));
}

function bytesOfInbox(inbox: Row['inbox'] = []): number {
  return inboxSizes.get(inbox) ?? bytesOfAll(inbox);
}

/** An instance is stalled if it is failing, is missing, or waits for a worker that can step it. */
function stalledInboxBytesOf(row: Row | undefined): number {
  if (row === undefined || row.inbox.length === 0) return 0;
  const { record, reservedFor, inbox } = row;
  const isStalled = isFailing(record) || record === PLACEHOLDER || reservedFor === ABANDONED;
  return isStalled || row.isAwaited || isHandedOver(row) ? bytesOfInbox(inbox) : 0;
}

function bytesOfRow(row: Row | undefined): number {
  if (row === undefined) return 0;
  const { record, idempotencyKeys, eventDigests, history } = row;
  const keyBytes = bytesOfAll(idempotencyKeys) + DIGEST_BYTES * eventDigests.length;
  return ROW_BYTES + record.length + keyBytes + heapBytesOf(history);
}

export function bytesOfAll(strings: readonly string[] = []): number {
  let bytes = 0;
  for (const { length } of strings) bytes += STRING_BYTES + length;
  return bytes;
}
