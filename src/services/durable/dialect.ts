/**
 * The differences between the current protocol and those of earlier releases. A
 * host uses an older dialect until a rolling upgrade has replaced the last server of that release.
 */
import {
  CLUSTER_VERSION_2,
  CLUSTER_VERSION_3,
  CLUSTER_VERSION_4,
  CLUSTER_VERSION_5,
} from '../../../actors/cluster-version.js';
import { withEnvelope } from '../../../actors/durable/messages.js';
import {
  COMMIT,
  type Operation,
  POLL,
  type ReplyOf,
  type RequestOf,
  SYNC,
  TRACKED_COMMIT,
  TRACKED_POLL,
  TRACKED_SYNC,
} from '../../../actors/durable/protocol.js';

type Like<Current extends Operation<unknown, unknown>> = Operation<
  RequestOf<Current>,
  ReplyOf<Current>
>;

export interface Dialect {
  /** Whether a record may have a header. Locks, probations and guarded loads all need one. */
  readonly hasHeaders: boolean;
  /** Whether a shard can flush messages before a timer, and check the deadline of a commit. */
  readonly ordersTimers: boolean;
  /** Whether a message can create its recipient. */
  readonly createsByMessage: boolean;
  /** Whether shards keep the times and the history of each instance. */
  readonly hasHistories: boolean;
  /** Whether every host stores the fingerprints of its machines, which a sweep relies on. */
  readonly hasFingerprints: boolean;
  /** Whether every server rejects the key of an undone send. Otherwise a crash suspends. */
  readonly undoesCalls: boolean;
  /** Whether a shard can list the instances whose jobs a host owns. */
  readonly listsOwned: boolean;
  /** Whether a shard can list its machines, and how long their work has been overdue. */
  readonly listsOverdue: boolean;
  /** Whether shards keep the order of deploys. */
  readonly ordersDeploys: boolean;
  /** Whether an operator can list the processes of each deploy, and roll a deploy back. */
  readonly listsDeploys: boolean;
  /** Whether shards keep the jobs that wait for `concurrency`, so that any worker can take them. */
  readonly hasBacklogs: boolean;
  /** Whether a commit can leave its jobs in a backlog, and a backlog can have several limits. */
  readonly queuesJobs: boolean;
  /** Whether timers share their handlers. Release 0.6.0 copies them, and may overfill a record. */
  readonly sharesStrings: boolean;
  /** Returns the stored form of a message from the shard `from`. */
  envelop(body: string, from: number, creates: boolean): string;
  readonly commit: Like<typeof TRACKED_COMMIT>;
  readonly sync: Like<typeof TRACKED_SYNC>;
  readonly poll: Like<typeof TRACKED_POLL>;
}

const CURRENT: Dialect = {
  hasHeaders: true,
  ordersTimers: true,
  createsByMessage: true,
  hasHistories: true,
  hasFingerprints: true,
  undoesCalls: true,
  listsOwned: true,
  listsOverdue: true,
  ordersDeploys: true,
  listsDeploys: true,
  hasBacklogs: true,
  queuesJobs: true,
  sharesStrings: true,
  envelop: withEnvelope,
  commit: TRACKED_COMMIT,
  sync: TRACKED_SYNC,
  poll: TRACKED_POLL,
};

const RELEASE_0_6: Dialect = { ...CURRENT, sharesStrings: false };

const RELEASE_0_4: Dialect = { ...RELEASE_0_6, listsDeploys: false, queuesJobs: false };

const RELEASE_0_3: Dialect = {
  ...RELEASE_0_4,
  undoesCalls: false,
  listsOwned: false,
  listsOverdue: false,
  ordersDeploys: false,
  hasBacklogs: false,
};

const RELEASE_0_2: Dialect = {
  ...RELEASE_0_3,
  hasHeaders: false,
  ordersTimers: false,
  createsByMessage: false,
  hasHistories: false,
  hasFingerprints: false,
  envelop: (body) => body,
  // A host only encodes requests, and this encoding omits the fields that were added later.
  commit: COMMIT as Dialect['commit'],
  sync: {
    ...SYNC,
    reply: {
      write: SYNC.reply.write,
      read: (reader) => ({ ...SYNC.reply.read(reader), abandoned: [], full: [] }),
    },
  },
  poll: {
    ...POLL,
    reply: {
      write: (writer, { dueInMicros }) => POLL.reply.write(writer, dueInMicros),
      read: (reader) => ({ dueInMicros: POLL.reply.read(reader), full: [] }),
    },
  },
};

/** The cluster version may rise at any time, so a caller must not keep the result. */
export function dialectOf(ports: { clusterVersion(): number }): Dialect {
  const version = ports.clusterVersion();
  if (version <= CLUSTER_VERSION_2) return RELEASE_0_2;
  if (version <= CLUSTER_VERSION_3) return RELEASE_0_3;
  if (version <= CLUSTER_VERSION_4) return RELEASE_0_4;
  return version <= CLUSTER_VERSION_5 ? RELEASE_0_6 : CURRENT;
}
