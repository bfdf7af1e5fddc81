/** The data of one shard of durable statecharts. Commits, claims and deliveries all change it. */
import { limit } from '../../machines/limits.js';
import type { Shortage } from '../rsm/shortage.js';
import { DeployOrder } from './deploy-order.js';
import { InstanceTable } from './instance-table.js';
import { Leases } from './leases.js';
import { OlderKeys } from './older-keys.js';
import { Outbox } from './outbox.js';
import { ALL_INBOXES, type View } from './protocol.js';
import { NONE, viewedInboxOf } from './rows.js';

/** A shard writes the older version, which has no histories, until its first `TRACKED_COMMIT`. */
export const UNTRACKED_SNAPSHOT = 1;
export const TRACKED_SNAPSHOT = 2;
/** From the shard's first `ANNOUNCE`, the order of deploys follows the head. */
export const ORDERED_SNAPSHOT = 3;
/** From the first command of cluster version 5, the roll call follows, and each row has a place. */
export const QUEUED_SNAPSHOT = 4;
/** From `UPGRADE_CODE`, rows have digests and `isAwaited`, and the older keys follow them. */
export const RETAINING_SNAPSHOT = 5;

/** Flushes keep the outboxes from filling up, so at this size hosts refuse the senders' calls. */
export const FLUSHED_INBOXES_BYTES_MAX = limit(
  'durable.flushedInboxesBytes',
  80 * 1024 * 1024,
  [512, 1024],
);
/** The approximate size of the views in a reply. */
export const REPLY_BYTES = limit('durable.replyBytes', 512 * 1024, [1, 1024]);

export class ShardState {
  readonly number: number;
  readonly notify: (host: string) => void;
  table = new InstanceTable();
  olderKeys = new OlderKeys();
  outbox = new Outbox();
  deploys = new DeployOrder();
  leases: Leases = new Leases(() => ++this.counter);
  /** The last number that was used as a version or for a notice. */
  counter = 0;
  /** For each sending shard, the sequence number of the next message. */
  received = new Map<number, number>();
  /** The time of the last entry. Only `dueMicros` uses it between entries. */
  nowMicros = 0;
  /** Unix time minus the shard's time, for the entry that is being applied. */
  offsetMicros = 0;
  /** The mark of the entry that is being applied. */
  shortage: Shortage | undefined;
  snapshotVersion = UNTRACKED_SNAPSHOT;

  constructor(number: number, notify: (host: string) => void) {
    this.number = number;
    this.notify = notify;
  }

  /** Whether the shard has applied `UPGRADE_CODE`. */
  get isUpgraded(): boolean {
    return this.snapshotVersion >= RETAINING_SNAPSHOT;
  }

  get full(): readonly string[] {
    const { full, inboxBytes } = this.table;
    return inboxBytes < FLUSHED_INBOXES_BYTES_MAX() ? full : [ALL_INBOXES, ...full];
  }

  view(key: string, host: string, nowMicros: number): View {
    const row = this.table.get(key);
    return {
      key,
      version: row?.version ?? this.counter,
      record: row?.record ?? '',
      committedMicros: row?.committedMicros ?? 0,
      nowMicros,
      idempotencyKeys: row?.idempotencyKeys ?? NONE,
      // A host of cluster version 6 would drop the messages of a missing instance.
      inbox: row?.isAwaited && host !== '' ? NONE : viewedInboxOf(row),
      isOwner: row?.owner === host,
    };
  }
}
