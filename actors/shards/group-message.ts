/** A group as one client sees it, and one attempt to have it execute what was gathered. */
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
import type { Part, ShardQueue } from './shard-queue.js';

export class Group {
  readonly gid: GroupId;
  /** Which of its replicas is asked. */
  route: Route;
  /** All of them were asked in vain: nothing leaves for a while. */
  isPausing = false;
  /** So it was since the controller last answered: its shards may be elsewhere. */
  isSilent = false;
  readonly reads = new BatchPolicy();
  readonly writes = new BatchPolicy();
  /** These have more for it. */
  readonly waiting = new Set<ShardQueue>();
  /** Sent, and somebody waits for the answer. */
  out: readonly GroupMessage[] = [];

  constructor(gid: GroupId, nodes: readonly Address[]) {
    this.gid = gid;
    this.route = firstRoute(nodes);
  }

  batchPolicyOf(isRead: boolean): BatchPolicy {
    return isRead ? this.reads : this.writes;
  }

  /** How many queries, or commands, wait for it. */
  gathered(isRead: boolean): number {
    let count = 0;
    for (const queue of this.waiting) count += queue.countOf(isRead);
    return count;
  }
}

/** Who is told how a message has ended. */
export interface MessageSender {
  answered(message: GroupMessage, from: Address, payload: Uint8Array): void;
  missed(message: GroupMessage, miss: Miss): void;
}

/** Parts that leave for one replica together: one read of the group, or one entry of its log. */
export class GroupMessage implements Call {
  readonly #sender: MessageSender;
  readonly group: Group;
  readonly to: Address;
  readonly isRead: boolean;
  readonly sentAt: Micros;
  /** In the order of their results. */
  readonly parts: readonly Part[];
  /** How many requests they have. */
  readonly count: number = 0;
  /** Those that have not been given up, and the queues that wait for a session. */
  waiterCount = 0;

  /** All parts are queries, or none is. */
  constructor(sender: MessageSender, group: Group, parts: readonly Part[], sentAt: Micros) {
    this.#sender = sender;
    this.group = group;
    this.to = group.route.target;
    this.isRead = (parts[0] as Part).isRead;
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

  /** The group's commands have no session: those of its shards are within them. */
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
