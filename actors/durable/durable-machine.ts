/**
 * The replicated state of one shard of durable statecharts. The shard stores records that it cannot
 * decode, checks their versions, and hands out the work that is due. It never runs a statechart.
 * docs/inside/durable.md describes the protocol.
 */

import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { amount, list, struct } from '../codec/schema.js';
import { itemsRestoring } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/backlog.js';
import { closing } from '../rsm/closing.js';
import type { ApplyContext, MemoryUse, ReadContext, StateMachine } from '../rsm/state-machine.js';
import { dequeue, enqueue, readBacklogs, readWaiting, requeue } from './backlogs.js';
import { dueIn, endLease, handOver, listOwned, sync, trackedSync, watch } from './claims.js';
import { applyCommit, commitWithoutRefusedData, refuseUnnamedDeploy, reserve } from './commits.js';
import { DEPLOY_ORDER, DeployOrder } from './deploy-order.js';
import { matchesTimes, stepsOf } from './history.js';
import { deliver, INBOXES_BYTES_MAX, keepMessages } from './inboxes.js';
import {
  FINISHED,
  InstanceTable,
  QUEUED_ROW,
  ROW,
  type Row,
  UNQUEUED_ROW,
  UNTRACKED_ROW,
} from './instance-table.js';
import { bytesOfView, LEASE, Leases } from './leases.js';
import { OLDER_KEY, type OlderKey, OlderKeys } from './older-keys.js';
import { LANE, Outbox } from './outbox.js';
import { overdueWork } from './overdue.js';
import {
  ANNOUNCE,
  COMMIT,
  COUNT,
  COUNT_PLACEHOLDERS,
  DELIVER,
  DEPLOYS_KEY,
  DEQUEUE,
  ENQUEUE,
  FLUSH,
  HAND_OVER,
  HISTORY,
  isInState,
  LEAVE,
  LIST,
  LIST_DEPLOYS,
  LIST_OWNED,
  LOOK_UP,
  type Operation,
  OVERDUE,
  PEEK,
  QUEUED_COMMIT,
  READ_BACKLOGS,
  READ_DEPLOYS,
  READ_WAITING,
  REQUEUE,
  RESERVE,
  type ReplyOf,
  type RequestOf,
  ROLL_BACK,
  ROLL_CALL,
  STALE_REVISION,
  SYNC,
  TRACKED_COMMIT,
  TRACKED_LIST,
  TRACKED_POLL,
  TRACKED_SYNC,
  UPGRADE_CODE,
  WATCH,
} from './protocol.js';
import { ROLL, RollCall } from './roll-call.js';
import { historyOf, NONE, viewedInboxOf } from './rows.js';
import {
  ORDERED_SNAPSHOT,
  QUEUED_SNAPSHOT,
  REPLY_BYTES,
  RETAINING_SNAPSHOT,
  ShardState,
  UNTRACKED_SNAPSHOT,
} from './shard-state.js';
import { lookUp } from './used-keys.js';

/** A snapshot is its version, this head, the rows, and then the older idempotency keys. */
const HEAD = struct({
  counter: amount,
  leases: list(LEASE),
  lanes: list(LANE),
  received: list(struct({ from: amount, next: amount })),
  rows: amount,
});
const CHUNK_BYTES = limit('durable.chunkBytes', 64 * 1024, [4, 1024]);

/** The most rows that one `LIST` examines, and that one entry deletes because they expired. */
const SCAN_ROWS_MAX = limit('durable.scanRows', 2_000, [1, 4]);

/** The size of the most frequent reply, which then needs no copy. */
const COMMIT_REPLY_BYTES = 30;
const NOT_UNDERSTOOD = new Uint8Array(0);
const STALE = Uint8Array.of(STALE_REVISION);
/** The cluster version that allows `UPGRADE_CODE`. */
const UPGRADE_VERSION = 7;
const UPGRADE = Uint8Array.of(UPGRADE_CODE);

export class DurableMachine implements StateMachine {
  readonly #shard: ShardState;

  /** `notify` is called when a host has a new notice. It must not change the state. */
  constructor(shard: number, notify: (host: string) => void) {
    this.#shard = new ShardState(shard, notify);
  }

  withoutRefusedData(command: Uint8Array): Uint8Array {
    switch (command[0]) {
      case COMMIT.code:
        return commitWithoutRefusedData(COMMIT, command);
      case TRACKED_COMMIT.code:
        return commitWithoutRefusedData(TRACKED_COMMIT, command);
      case QUEUED_COMMIT.code:
        return commitWithoutRefusedData(QUEUED_COMMIT, command);
      default:
        return command;
    }
  }

  upgradeCommands(clusterVersion: number): readonly Uint8Array[] {
    return clusterVersion < UPGRADE_VERSION || this.#shard.isUpgraded ? NONE : [UPGRADE];
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    const shard = this.#shard;
    this.advance(context);
    shard.shortage = context.shortage;
    switch (command[0]) {
      case COMMIT.code:
        return this.#serve(COMMIT, command, (request) => applyCommit(shard, request));
      case TRACKED_COMMIT.code:
        return this.#serve(TRACKED_COMMIT, command, (it, revision) => {
          const refusal = revision === undefined ? refuseUnnamedDeploy(shard, it) : undefined;
          return refusal ?? applyCommit(shard, it, it.beforeMicros, it.history);
        });
      case QUEUED_COMMIT.code:
        return this.#serve(QUEUED_COMMIT, command, (it) =>
          applyCommit(shard, it, it.beforeMicros, it.history, it),
        );
      case REQUEUE.code:
        return this.#serve(REQUEUE, command, (request) => requeue(shard, request));
      case ANNOUNCE.code:
        return this.#serve(ANNOUNCE, command, (request) => this.#announce(request));
      case ROLL_CALL.code:
        return this.#serve(ROLL_CALL, command, () => this.#callRoll());
      case ROLL_BACK.code:
        return this.#serve(ROLL_BACK, command, (it) => shard.deploys.rollBack(it, shard.nowMicros));
      case HAND_OVER.code:
        return this.#serve(HAND_OVER, command, (request) => handOver(shard, request));
      case ENQUEUE.code:
        return this.#serve(ENQUEUE, command, (request) => enqueue(shard, request));
      case DEQUEUE.code:
        return this.#serve(DEQUEUE, command, (request) => dequeue(shard, request));
      case RESERVE.code:
        return this.#serve(RESERVE, command, (request) => reserve(shard, request));
      case WATCH.code:
        return this.#serve(WATCH, command, (request) => watch(shard, request));
      case SYNC.code:
        return this.#serve(SYNC, command, (request) => sync(shard, request, false));
      case TRACKED_SYNC.code:
        return this.#serve(TRACKED_SYNC, command, (it, revision) =>
          trackedSync(shard, it, revision),
        );
      case DELIVER.code:
        return this.#serve(DELIVER, command, (it) => deliver(shard, it, INBOXES_BYTES_MAX()));
      case FLUSH.code:
        return this.#serve(FLUSH, command, (it) => deliver(shard, it, Infinity));
      case LEAVE.code:
        return this.#serve(LEAVE, command, ({ host }) => endLease(shard, host));
      case UPGRADE_CODE:
        shard.snapshotVersion = Math.max(shard.snapshotVersion, RETAINING_SNAPSHOT);
        return UPGRADE;
      default:
        return NOT_UNDERSTOOD;
    }
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array {
    const shard = this.#shard;
    const { nowMicros, offsetMicros } = context;
    switch (query[0]) {
      case LOOK_UP.code:
        return this.#serve(LOOK_UP, query, (request) => lookUp(shard, request, nowMicros));
      case TRACKED_POLL.code:
        return this.#serve(TRACKED_POLL, query, (request) => {
          return { dueInMicros: dueIn(shard, request, nowMicros), full: shard.full };
        });
      case READ_DEPLOYS.code:
        return this.#serve(READ_DEPLOYS, query, (request) =>
          shard.deploys.report(request, nowMicros),
        );
      case LIST_DEPLOYS.code:
        return this.#serve(LIST_DEPLOYS, query, (it) =>
          shard.deploys.list(it.sinceMicros, nowMicros),
        );
      case READ_BACKLOGS.code:
        return this.#serve(READ_BACKLOGS, query, (it) => readBacklogs(shard, it, nowMicros));
      case READ_WAITING.code:
        return this.#serve(READ_WAITING, query, (it) => readWaiting(shard, it, offsetMicros));
      case LIST_OWNED.code:
        return this.#serve(LIST_OWNED, query, (request) => listOwned(shard, request));
      case PEEK.code:
        return this.#serve(PEEK, query, ({ destination, next }) => {
          return shard.outbox.peek(shard.number, destination, next, nowMicros);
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
          const row = shard.table.get(key);
          if (row === undefined) return NONE;
          const history = historyOf(row, offsetMicros);
          return [{ state: row.state, times: history, steps: stepsOf(history, limit) }];
        });
      case COUNT_PLACEHOLDERS.code:
        return this.#serve(COUNT_PLACEHOLDERS, query, () => shard.table.placeholders);
      case OVERDUE.code:
        return this.#serve(OVERDUE, query, () => overdueWork(shard, nowMicros));
      case COUNT.code:
        return this.#serve(COUNT, query, ({ machine }) => shard.table.counts(machine));
      default:
        return NOT_UNDERSTOOD;
    }
  }

  /** Deletes the finished instances and the idempotency keys that have expired. */
  advance({ timeMicros, offsetMicros = 0 }: ApplyContext): void {
    const shard = this.#shard;
    shard.offsetMicros = offsetMicros;
    shard.nowMicros = timeMicros;
    shard.olderKeys.advance(timeMicros);
    for (let left = SCAN_ROWS_MAX(); left > 0; left--) {
      const row = shard.table.earliest(FINISHED);
      if (row === undefined || row.wakeMicros > timeMicros) return;
      // The view of a missing instance has the counter as its version, which must be the newer one.
      shard.counter++;
      shard.table.delete(row);
      if (shard.isUpgraded) keepMessages(shard, row.key, row.inbox);
    }
  }

  /** Overdue timers are left out: they wait for a host, and more time entries would not help. */
  dueMicros(): number | undefined {
    let due = this.#shard.olderKeys.dueMicros;
    for (const queue of this.#shard.table.queues) {
      const wakeMicros = this.#shard.table.earliest(queue)?.wakeMicros ?? Infinity;
      if (queue === FINISHED || wakeMicros > this.#shard.nowMicros) due = Math.min(due, wakeMicros);
    }
    return due === Infinity ? undefined : due;
  }

  memoryUse(): MemoryUse {
    const shard = this.#shard;
    const { size, heapBytes, bufferBytes } = shard.table;
    const keys = shard.table.get(DEPLOYS_KEY) === undefined ? size : size - 1;
    const otherBytes = shard.outbox.sizeBytes + shard.leases.heapBytes + shard.deploys.heapBytes;
    return { keys, heapBytes: heapBytes + shard.olderKeys.heapBytes + otherBytes, bufferBytes };
  }

  snapshot(): Iterable<Uint8Array> {
    const shard = this.#shard;
    const head = new ByteWriter().u8(shard.snapshotVersion);
    HEAD.write(head, {
      counter: shard.counter,
      leases: shard.leases.stored,
      lanes: shard.outbox.lanes,
      received: [...shard.received].map(([from, next]) => ({ from, next })),
      rows: shard.table.size,
    });
    if (shard.snapshotVersion >= ORDERED_SNAPSHOT) DEPLOY_ORDER.write(head, shard.deploys.stored);
    if (shard.snapshotVersion >= QUEUED_SNAPSHOT) ROLL.write(head, shard.deploys.roll.stored);
    if (shard.isUpgraded) amount.write(head, shard.olderKeys.size);
    const rows = shard.table.freeze();
    const keys = shard.olderKeys.freeze();
    return closing(chunksOf(head, this.#rowSchema, rows, keys), () => {
      rows.return();
      keys.return();
    });
  }

  restore(bytes: Uint8Array): void {
    const sink = this.beginRestore();
    sink.take(bytes);
    sink.end();
  }

  beginRestore(): RestoreSink {
    const table = new InstanceTable();
    const olderKeys = new OlderKeys();
    this.#shard.table = table;
    this.#shard.olderKeys = olderKeys;
    let rows = 0;
    return itemsRestoring(
      (reader) => {
        const counts = this.#readHead(reader);
        rows = counts.rows;
        return rows + counts.olderKeys;
      },
      (reader) => {
        if (table.size < rows) table.set(this.#rowSchema.read(reader));
        else olderKeys.add(OLDER_KEY.read(reader));
      },
    );
  }

  raiseVersions(floor: number): void {
    this.#shard.counter = Math.max(this.#shard.counter, floor);
  }

  /**
   * Repairs the message sequence numbers of shards whose states are from different moments, as
   * after a recovery. Otherwise a destination would wait forever for messages that the source has
   * deleted, or drop new messages as duplicates. Returns the number of messages that the source has
   * deleted and the destination lacks, and the number that only the destination knows of.
   */
  static reconnect(shards: readonly DurableMachine[]): { lost: number; unsent: number } {
    const counts = { lost: 0, unsent: 0 };
    const lanes = shards.map(
      (it) => new Map(it.#shard.outbox.lanes.map((lane) => [lane.to, lane])),
    );
    for (const [to, destination] of shards.entries()) {
      for (const from of shards.keys()) {
        const { first = 0, messages = NONE } = lanes[from]?.get(to) ?? {};
        const received = destination.#shard.received.get(from) ?? 0;
        const next = Math.min(Math.max(received, first), first + messages.length);
        if (next !== received) destination.#shard.received.set(from, next);
        counts[next > received ? 'lost' : 'unsent'] += Math.abs(next - received);
      }
    }
    return counts;
  }

  get #rowSchema(): typeof ROW {
    const version = this.#shard.snapshotVersion;
    if (version === UNTRACKED_SNAPSHOT) return UNTRACKED_ROW;
    if (version < QUEUED_SNAPSHOT) return UNQUEUED_ROW;
    return version < RETAINING_SNAPSHOT ? QUEUED_ROW : ROW;
  }

  /** Returns the numbers of the items that follow. */
  #readHead(reader: ByteReader): { readonly rows: number; readonly olderKeys: number } {
    const shard = this.#shard;
    const version = reader.u8();
    if (version < UNTRACKED_SNAPSHOT || version > RETAINING_SNAPSHOT) {
      throw new MalformedMessage(`unsupported snapshot version ${version}`);
    }
    const head = HEAD.read(reader);
    const order = version >= ORDERED_SNAPSHOT ? DEPLOY_ORDER.read(reader) : undefined;
    shard.deploys = new DeployOrder(order);
    if (version >= QUEUED_SNAPSHOT) shard.deploys.roll = new RollCall(ROLL.read(reader));
    const olderKeys = version >= RETAINING_SNAPSHOT ? amount.read(reader) : 0;
    shard.snapshotVersion = version;
    shard.counter = head.counter;
    shard.leases = new Leases(() => ++shard.counter, head.leases);
    shard.outbox = new Outbox(head.lanes);
    shard.received = new Map(head.received.map(({ from, next }) => [from, next]));
    return { rows: head.rows, olderKeys };
  }

  #announce(request: RequestOf<typeof ANNOUNCE>): ReplyOf<typeof ANNOUNCE> {
    this.#shard.snapshotVersion = Math.max(this.#shard.snapshotVersion, ORDERED_SNAPSHOT);
    this.#shard.deploys.announce(request, this.#shard.nowMicros);
    return this.#shard.deploys.report(request, this.#shard.nowMicros);
  }

  #callRoll(): number {
    const shard = this.#shard;
    shard.snapshotVersion = Math.max(shard.snapshotVersion, QUEUED_SNAPSHOT);
    shard.deploys.callRoll(shard.nowMicros);
    return shard.nowMicros;
  }

  #list(
    request: RequestOf<typeof LIST | typeof TRACKED_LIST>,
    { nowMicros, offsetMicros }: ReadContext,
  ): ReplyOf<typeof TRACKED_LIST> {
    const items: ReplyOf<typeof TRACKED_LIST>['items'][number][] = [];
    const filter = 'limit' in request ? request : undefined;
    let [scanned, bytes] = [0, 0];
    for (const row of this.#shard.table.createdAfter(request.machine, request.cursor)) {
      const times = historyOf(row, offsetMicros);
      const isInRange = filter === undefined || matchesTimes(times, filter);
      if (isInRange && request.states.every((state) => isInState(row.state, state))) {
        const inbox = viewedInboxOf(row);
        const view = { ...row, nowMicros, isOwner: false, inbox, idempotencyKeys: NONE };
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
      if (!reader.isAtEnd && operation.extension && this.#shard.isUpgraded) {
        Object.assign(request as object, { extension: operation.extension.read(reader) });
      }
    } catch (error) {
      if (error instanceof MalformedMessage) return NOT_UNDERSTOOD;
      throw error;
    }
    if (revision !== undefined && revision !== this.#shard.deploys.revision) return STALE;
    const writer = new ByteWriter(COMMIT_REPLY_BYTES);
    operation.reply.write(writer, handle(request, revision));
    return writer.finish();
  }
}

function* chunksOf(
  head: ByteWriter,
  schema: typeof ROW,
  rows: Iterable<readonly [key: string, row: Row]>,
  keys: Iterable<readonly [name: string, key: OlderKey]>,
): Generator<Uint8Array, void, Uint8Array | undefined> {
  let writer = head;
  for (const [, row] of rows) {
    schema.write(writer, row);
    if (writer.sizeBytes < CHUNK_BYTES()) continue;
    writer = ByteWriter.in(yield writer.finishInPlace(), 1.25 * CHUNK_BYTES());
  }
  for (const [, key] of keys) {
    OLDER_KEY.write(writer, key);
    if (writer.sizeBytes < CHUNK_BYTES()) continue;
    writer = ByteWriter.in(yield writer.finishInPlace(), 1.25 * CHUNK_BYTES());
  }
  yield writer.finishInPlace();
}
