/** A client's state for one group, and the batched messages that it sends to that group. */
import { firstRoute, type Miss, type Route } from '../../machines/rsm/route.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import { ByteWriter, briefBytes } from '../codec/bytes.js';
import type { Address, Micros } from '../ports.js';
import type { Call } from '../rsm/requests.js';
import {
  BATCH_HEAD_BYTES,
  COMMAND_HEAD_BYTES,
  QUERY_HEAD_BYTES,
  writeBatchHead,
  writeCommandHead,
} from '../rsm/wire.js';
import { BatchPolicy } from './batch-policy.js';
import type { ShardBatch, ShardQueue } from './shard-queue.js';

export class Group {
  readonly gid: GroupId;
  /** Tracks which replica to send to. */
  route: Route;
  /** Backoff: every replica was tried without success, so nothing is sent for a while. */
  isPausing = false;
  /** Every replica has failed since the controller last replied. The shards may have moved. */
  isSilent = false;
  readonly reads = new BatchPolicy();
  readonly writes = new BatchPolicy();
  /** The shard queues that have requests for this group. */
  readonly waiting = new Set<ShardQueue>();
  /** The messages in flight. */
  out: readonly GroupMessage[] = [];

  constructor(gid: GroupId, nodes: readonly Address[]) {
    this.gid = gid;
    this.route = firstRoute(nodes);
  }

  batchPolicyOf(isRead: boolean): BatchPolicy {
    return isRead ? this.reads : this.writes;
  }

  /** The number of queries (or commands) waiting to be sent to this group. */
  gathered(isRead: boolean): number {
    let count = 0;
    for (const queue of this.waiting) count += queue.countOf(isRead);
    return count;
  }
}

/** Receives the outcome of a message. */
export interface MessageSender {
  answered(message: GroupMessage, from: Address, payload: Uint8Array): void;
  missed(message: GroupMessage, miss: Miss): void;
}

/** A batch of parts for one replica. It becomes one read or one log entry in the group. */
export class GroupMessage implements Call {
  readonly #sender: MessageSender;
  readonly group: Group;
  readonly to: Address;
  readonly isRead: boolean;
  readonly sentAt: Micros;
  /** In the order of their results. */
  readonly parts: readonly ShardBatch[];
  /** The total number of requests in the parts. */
  readonly count: number = 0;
  /**
   * The number of requests that have not timed out, plus the number of parts that open a session.
   */
  waiterCount = 0;

  /** The parts must be either all queries or all commands. */
  constructor(sender: MessageSender, group: Group, parts: readonly ShardBatch[], sentAt: Micros) {
    this.#sender = sender;
    this.group = group;
    this.to = group.route.target;
    this.isRead = (parts[0] as ShardBatch).isRead;
    this.sentAt = sentAt;
    this.parts = parts;
    for (const part of parts) {
      part.message = this;
      this.count += part.requests.length;
      this.waiterCount += part.kind === 'open' ? 1 : part.requests.length;
    }
  }

  get kind(): Call['kind'] {
    return this.isRead ? 'rsmRead' : 'rsmSubmit';
  }

  /** The outer batch has no session. Each part carries the session of its shard. */
  encode(): Uint8Array {
    const { isRead, parts } = this;
    const headBytes = isRead ? QUERY_HEAD_BYTES : COMMAND_HEAD_BYTES;
    let sizeBytes = isRead ? 0 : BATCH_HEAD_BYTES;
    for (const part of parts) sizeBytes += headBytes + part.sizeBytes;
    const writer = new ByteWriter(briefBytes(sizeBytes));
    if (!isRead) writeBatchHead(writer, 0, 0);
    for (const part of parts) {
      if (isRead) writer.u32(part.sizeBytes);
      else writeCommandHead(writer, 0, part.sizeBytes);
      part.write(writer);
    }
    return writer.finish();
  }

  answered(from: Address, payload: Uint8Array): void {
    this.#sender.answered(this, from, payload);
  }

  noReply(): void {
    this.#sender.missed(this, { asked: this.to, isRefusal: false, leader: null });
  }
}
