/**
 * The commands and queries that hosts send to a shard of durable statecharts, and the replies.
 * Commands are stored in logs: never change the fields of an operation, but add a new operation.
 * A shard keeps applying the commands that hosts no longer send, so that stored logs replay.
 *
 * Times are in microseconds on the shard's clock. Infinity means never. Fields whose names end in
 * `Ms` hold Unix times in milliseconds, which are comparable between shards.
 */
import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import {
  amount,
  blob,
  flag,
  list,
  oneOf,
  repeatedText,
  type Schema,
  struct,
  text,
  type ValueOf,
  view,
} from '../codec/schema.js';

/** The number of idempotency keys in an instance's list. `older-keys.ts` takes over the others. */
export const IDEMPOTENCY_KEYS_MAX = limit('durable.idempotencyKeys', 1_000, [1, 3]);

/** This prefix marks the key of a call that was undone. It shares the list of used keys. */
const MARK = '\0interrupted ';

export function marked(key: string): string {
  return MARK + key;
}

export function isMarkedKey(key: string): boolean {
  return key.startsWith(MARK);
}

/** The digest of a key whose event is not recorded. It matches every event. */
export const ANY_EVENT = 0;

/** The key of an instance. A machine's name contains no slash. */
export function keyOf(machine: string, id: string): string {
  return `${machine}/${id}`;
}

/** The record in which hosts track deploys. It is no instance: no machine has an empty name. */
export const DEPLOYS_KEY = '/deploys';

/** Whether the `state` of a commit includes the state with this path. */
export function isInState(state: string, path: string): boolean {
  return state.split('\n').some((leaf) => leaf === path || leaf.startsWith(`${path}.`));
}

export function machineOf(key: string): string {
  return key.slice(0, key.indexOf('/'));
}

export function idOf(key: string): string {
  return key.slice(key.indexOf('/') + 1);
}

/** FNV-1a. Stored data depends on this function, so it must never change. */
export function shardOf(key: string, shards: number): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return ((hash ^ (hash >>> 16)) >>> 0) % shards;
}

/**
 * A record may start with a header. The shard reads only these first characters of it. A record
 * without a header never starts with them.
 */
export const HEADER = '\xc1\xc1';
export const HEADERS = {
  open: `${HEADER}o`,
  locked: `${HEADER}l`,
  backoff: `${HEADER}b`,
  suspended: `${HEADER}s`,
  failed: `${HEADER}f`,
} as const;

/** The record of a missing instance that has messages in its inbox: an empty header. */
export const PLACEHOLDER = `${HEADERS.open}00000000`;

/** The size of a record's header. Eight hexadecimal digits give the size of its fields. */
export function headerLengthOf(record: string): number {
  const digits = record.slice(HEADERS.open.length, PLACEHOLDER.length);
  return PLACEHOLDER.length + Number.parseInt(digits, 16);
}

/** Whether the instance does not exist, or its creation is not complete. */
export function lacksState(record: string): boolean {
  return record === '' || (record.startsWith(HEADER) && headerLengthOf(record) === record.length);
}

/** The `state` of an instance whose creation is not complete. Queries omit it. */
export const CREATING = '#creating';

/** Whether a host is running the instance's plain actions. */
export function isLocked(record: string): boolean {
  return record.startsWith(HEADERS.locked);
}

/** Whether the instance handles no messages, because its work has failed. */
export function isFailing(record: string): boolean {
  return record.startsWith(HEADER) && !record.startsWith(HEADERS.open) && !isLocked(record);
}

/** Whether a finished instance keeps its messages, because `retry()` can continue it. */
export function isRevivable(record: string): boolean {
  return record.startsWith(HEADERS.failed);
}

/** An instance as one host sees it. */
const VIEW = struct({
  key: text,
  /** Grows with every commit, and is never reused after a delete. */
  version: amount,
  /** Empty if the instance does not exist. Only hosts can decode a record. */
  record: blob,
  /** The time of the last commit. The timers that the commit added count from this time. */
  committedMicros: amount,
  nowMicros: amount,
  idempotencyKeys: list(text),
  /**
   * The oldest messages from other instances that this version has not consumed. While they wait
   * for the instance's creation, only a list or a read without a host's name shows them.
   */
  inbox: list(blob),
  /** Whether the host that receives this view must run the instance's jobs. */
  isOwner: flag,
});
export type View = ValueOf<typeof VIEW>;

/** Tells a host about another host's commit. A notice without a view reports lost notices. */
export const NOTICE = struct({ number: amount, views: list(VIEW), events: list(blob) });
export type Notice = ValueOf<typeof NOTICE>;

/**
 * A call-only host runs no jobs, so its commit leaves them with one of these owners until a worker
 * claims them. That worker gets a notice whose first event is this name. The other events are those
 * of the commits in between, and are only for the jobs.
 */
export const UNSTARTED = '#unstarted';
export const ORPHANED = '#orphaned';

/**
 * This prefix and the names of promises form the name of a backlog. The backlog owns the unstarted
 * jobs of the instances that wait in it. A host lists a backlog for each of its `concurrency`
 * limits in `machines`, and takes those jobs with `DEQUEUE`. For any other host, they are due.
 */
export const BACKLOG = '/backlog ';

/**
 * A host adds this to `machines`. It then dequeues from backlogs with several names too, and the
 * claim of a timer or message leaves the instance in its backlog. Log entries from before cluster
 * version 5 lack it.
 */
export const PULLS_JOBS = '/pulls-jobs';
const NAME_SEPARATOR = '\0';

export function backlogOf(names: Iterable<string>): string {
  return BACKLOG + [...new Set(names)].sort().join(NAME_SEPARATOR);
}

export function namesInBacklog(backlog: string): readonly string[] {
  return backlog.slice(BACKLOG.length).split(NAME_SEPARATOR);
}

export function isBacklog(owner: string | undefined): boolean {
  return owner?.startsWith(BACKLOG) === true;
}

export function isUnstarted(owner: string | undefined): boolean {
  return owner === UNSTARTED || isBacklog(owner);
}

export function awaitsWorker(owner: string | undefined): boolean {
  return isUnstarted(owner) || owner === ORPHANED;
}

/** A message to the instance `key`, which is stored in `shard`. */
export const MESSAGE = struct({ shard: amount, key: text, body: blob });
export type Message = ValueOf<typeof MESSAGE>;

/** Consecutive messages from one shard to another. `first` is the sequence number of the first. */
const TRANSFER = struct({ from: amount, to: amount, first: amount, messages: list(MESSAGE) });
export type Transfer = ValueOf<typeof TRANSFER>;

/** Identifies the host. `host` is its network address, a space, and a random suffix. */
const LEASE = { host: repeatedText(), leaseMicros: amount };

export interface Operation<Request, Reply> {
  readonly code: number;
  readonly isQuery: boolean;
  readonly request: Schema<Request>;
  readonly reply: Schema<Reply>;
  /**
   * The schema of the request's optional field `extension`, which follows the revision. A shard
   * ignores it until `UPGRADE_CODE`, so a host may send it at any cluster version.
   */
  readonly extension?: Schema<unknown>;
}

export type RequestOf<O extends Operation<unknown, unknown>> = ValueOf<O['request']>;
export type ReplyOf<O extends Operation<unknown, unknown>> = ValueOf<O['reply']>;

const COMMIT_FIELDS = {
  ...LEASE,
  key: text,
  /** 0 if the instance must not exist. */
  expected: amount,
  /** The number of times in a row that this commit has lost to other hosts. */
  conflicts: amount,
  /** Empty to delete the instance. */
  record: blob,
  /** The paths of the active leaf states, one per line. */
  state: repeatedText(),
  /** `kept`: a job of the previous version continues, so the owner stays. */
  jobs: oneOf('none', 'kept', 'new'),
  /** The earliest deadline of the earlier timers, and the shortest delay of the new timers. */
  timerAtMicros: amount,
  timerInMicros: amount,
  /** A finished instance has no timers. It is deleted after `timerInMicros`. */
  isFinished: flag,
  idempotencyKeys: list(text),
  /** The number of messages to remove from the inbox. */
  consumed: amount,
  messages: list(MESSAGE),
  /** Whether a full outbox refuses the commit. */
  isRefusable: flag,
  /** Emitted events and events for jobs, which the shard passes to other hosts in notices. */
  events: list(blob),
};

/**
 * Replaces or deletes a record, if the instance is still at the expected version. Hosts send it for
 * `DEPLOYS_KEY`. In logs of cluster version 2, it also commits instances.
 */
export const COMMIT = {
  code: 1,
  isQuery: false,
  request: struct(COMMIT_FIELDS),
  reply: struct({
    status: oneOf('done', 'conflict', 'full'),
    /** With `full`: 0 for a full queue, or one more than the index in `SCARCE_RESOURCES`. */
    version: amount,
    nowMicros: amount,
    isOwner: flag,
    /** When the commit's earliest timer or message needs a `SYNC`. */
    dueInMicros: amount,
    /**
     * The current view after a conflict, and after a commit to an instance that had messages but no
     * state. Before `UPGRADE_CODE`, also the last view of a deleted record with a header.
     */
    views: list(VIEW),
  }),
};

export interface HistoryChange {
  /** Whether the instance has handled an event, which sets its update time. */
  readonly isUpdate: boolean;
  /** The steps to append. If there are any, the oldest steps beyond the limits are dropped. */
  readonly steps: readonly Uint8Array[];
  readonly stepsMax: number;
  readonly bytesMax: number;
}

export const NO_UPDATE: HistoryChange = { isUpdate: false, steps: [], stepsMax: 0, bytesMax: 0 };
export const UNRECORDED_UPDATE: HistoryChange = { ...NO_UPDATE, isUpdate: true };

const STEP_BODIES = list(view);
/** Every commit has this field, so reading it allocates nothing unless there are steps. */
const HISTORY_CHANGE: Schema<HistoryChange> = {
  write: (writer, { isUpdate, steps, stepsMax, bytesMax }) => {
    flag.write(writer, isUpdate);
    STEP_BODIES.write(writer, steps);
    if (steps.length > 0) writer.u32(stepsMax).u32(bytesMax);
  },
  read: (reader) => {
    const isUpdate = flag.read(reader);
    const steps = STEP_BODIES.read(reader);
    if (steps.length === 0) return isUpdate ? UNRECORDED_UPDATE : NO_UPDATE;
    return { isUpdate, steps, stepsMax: reader.u32(), bytesMax: reader.u32() };
  },
};

/** The fields of a commit that stores only a record. */
export const PLAIN_COMMIT = {
  leaseMicros: 0,
  conflicts: 0,
  state: '',
  jobs: 'none',
  timerAtMicros: Infinity,
  timerInMicros: Infinity,
  isFinished: false,
  idempotencyKeys: [],
  consumed: 0,
  messages: [],
  isRefusable: false,
  events: [],
  beforeMicros: Infinity,
  history: NO_UPDATE,
} as const;

const TRACKED_FIELDS = { ...COMMIT_FIELDS, beforeMicros: amount, history: HISTORY_CHANGE };
const TRACKED_REQUEST = struct(TRACKED_FIELDS);

const COMMIT_EXTENSION = struct({
  /** Tells a `delete()` from a failed creation, which has an empty record too. */
  isDelete: flag,
  /** For each of the commit's `idempotencyKeys`, the digest of its event, or `ANY_EVENT`. */
  eventDigests: list(amount),
  /** The host assumes that these keys are new. Otherwise the commit is a conflict. */
  uncheckedKeys: list(text),
});
export interface ExtendedCommit {
  readonly extension?: ValueOf<typeof COMMIT_EXTENSION> | undefined;
}
type TrackedCommit = ValueOf<typeof TRACKED_REQUEST> & ExtendedCommit;

/** Commits are the most frequent request, and naming each field is faster than `struct`'s loop. */
function readTrackedCommit(reader: ByteReader): TrackedCommit {
  const fields = TRACKED_FIELDS;
  return {
    host: fields.host.read(reader),
    leaseMicros: fields.leaseMicros.read(reader),
    key: fields.key.read(reader),
    expected: fields.expected.read(reader),
    conflicts: fields.conflicts.read(reader),
    record: fields.record.read(reader),
    state: fields.state.read(reader),
    jobs: fields.jobs.read(reader),
    timerAtMicros: fields.timerAtMicros.read(reader),
    timerInMicros: fields.timerInMicros.read(reader),
    isFinished: fields.isFinished.read(reader),
    idempotencyKeys: fields.idempotencyKeys.read(reader),
    consumed: fields.consumed.read(reader),
    messages: fields.messages.read(reader),
    isRefusable: fields.isRefusable.read(reader),
    events: fields.events.read(reader),
    beforeMicros: fields.beforeMicros.read(reader),
    history: fields.history.read(reader),
  };
}

function writeTrackedCommit(writer: ByteWriter, commit: TrackedCommit): void {
  const fields = TRACKED_FIELDS;
  fields.host.write(writer, commit.host);
  fields.leaseMicros.write(writer, commit.leaseMicros);
  fields.key.write(writer, commit.key);
  fields.expected.write(writer, commit.expected);
  fields.conflicts.write(writer, commit.conflicts);
  fields.record.write(writer, commit.record);
  fields.state.write(writer, commit.state);
  fields.jobs.write(writer, commit.jobs);
  fields.timerAtMicros.write(writer, commit.timerAtMicros);
  fields.timerInMicros.write(writer, commit.timerInMicros);
  fields.isFinished.write(writer, commit.isFinished);
  fields.idempotencyKeys.write(writer, commit.idempotencyKeys);
  fields.consumed.write(writer, commit.consumed);
  fields.messages.write(writer, commit.messages);
  fields.isRefusable.write(writer, commit.isRefusable);
  fields.events.write(writer, commit.events);
  fields.beforeMicros.write(writer, commit.beforeMicros);
  fields.history.write(writer, commit.history);
}

/**
 * A `COMMIT` that is a conflict once the shard's time has reached `beforeMicros`, the deadline of a
 * timer that the host has not fired. It also maintains the instance's times and history.
 */
export const TRACKED_COMMIT = {
  ...COMMIT,
  code: 10,
  request: { write: writeTrackedCommit, read: readTrackedCommit },
  extension: COMMIT_EXTENSION,
};

const QUEUE_FIELDS = struct({
  /**
   * The owner of the jobs if none has started: a backlog or `UNSTARTED`. It is empty if the host
   * starts its new jobs itself.
   */
  backlog: text,
  /** The host's Unix time, which orders new jobs across shards. */
  unixMicros: amount,
});
export type QueuePlace = ValueOf<typeof QUEUE_FIELDS>;

/** A `TRACKED_COMMIT` that names the jobs that wait for a worker. */
export const QUEUED_COMMIT = {
  ...TRACKED_COMMIT,
  code: 34,
  request: {
    write: (writer: ByteWriter, commit: TrackedCommit & QueuePlace): void => {
      writeTrackedCommit(writer, commit);
      QUEUE_FIELDS.write(writer, commit);
    },
    read: (reader: ByteReader) =>
      Object.assign(readTrackedCommit(reader), QUEUE_FIELDS.read(reader)),
  },
};

/**
 * Reads an instance. If it is locked, the host gets the first turn after the lock, unless another
 * host has that turn.
 */
export const RESERVE = {
  code: 11,
  isQuery: false,
  request: struct({ host: text, key: text }),
  reply: VIEW,
};

/** Starts or stops notices about an instance. */
export const WATCH = {
  code: 2,
  isQuery: false,
  request: struct({ ...LEASE, key: text, isOn: flag }),
  reply: VIEW,
};

const SYNC_REPLY = {
  notices: list(NOTICE),
  claims: list(VIEW),
  transfers: list(TRANSFER),
  dueInMicros: amount,
};

/**
 * Renews a host's lease, fetches its notices, and claims the work that is due. Only logs of cluster
 * version 2 have it. Hosts send `TRACKED_SYNC`.
 */
export const SYNC = {
  code: 3,
  isQuery: false,
  request: struct({
    ...LEASE,
    /** The machines that the host can run. */
    machines: list(text),
    /** With 0, the host still claims the instances that it owns or watches. */
    claimsMax: amount,
    /** The number of the last notice that the host has received. */
    lastNotice: amount,
    /** For each shard `to`, the sequence number of the first message that it lacks. */
    delivered: list(struct({ to: amount, next: amount })),
  }),
  reply: struct(SYNC_REPLY),
};

/**
 * A `SYNC` that marks each instance that it claims for a step, until the next commit. `abandoned`
 * lists the claims that still had such a mark. `full` lists the stalled instances whose inboxes are
 * full.
 */
export const TRACKED_SYNC = {
  ...SYNC,
  code: 12,
  reply: struct({ ...SYNC_REPLY, abandoned: list(text), full: list(text) }),
};

/** Appends messages to inboxes, skipping the messages that were delivered before. */
export const DELIVER = {
  code: 4,
  isQuery: false,
  request: TRANSFER,
  /** Before `UPGRADE_CODE`, `missing` lists the recipients whose messages were dropped. */
  reply: struct({ next: amount, missing: list(text) }),
};

/** A `DELIVER` before a timer, which ignores the limit on inboxes. */
export const FLUSH = { ...DELIVER, code: 22 };

/** In the list `full`, this entry stands for all instances of the shard. */
export const ALL_INBOXES = '*';
/** In the same list, this says that a voter of the group is short of memory or disk space. */
export const VOTER_FULL = '!';

/**
 * Reads the outbox's messages for one shard from the sequence number `next`, even if a host
 * has claimed them. `end` is the number after the last message.
 */
export const PEEK = {
  code: 20,
  isQuery: true,
  request: struct({ destination: amount, next: amount }),
  reply: struct({ transfer: TRANSFER, end: amount, nowMicros: amount }),
};

/** Ends a host's lease, so that other hosts take over its jobs at once. */
export const LEAVE = { code: 5, isQuery: false, request: struct({ host: text }), reply: flag };

export const READ = {
  code: 6,
  isQuery: true,
  request: struct({ host: text, key: text }),
  reply: VIEW,
};

const USED_KEY = struct({ key: text, eventDigest: amount });
export type UsedKey = ValueOf<typeof USED_KEY>;

const FOUND = struct({
  /** The requested keys that the instance has used, and their marked forms. */
  usedKeys: list(USED_KEY),
  /** The first message that can create the instance, if that has no state. It may be empty. */
  creator: blob,
});
export type Found = ValueOf<typeof FOUND>;

/** A `READ` that also finds the data that a view omits. Its extension lists idempotency keys. */
export const LOOK_UP: Operation<
  RequestOf<typeof READ> & { readonly extension?: readonly string[] },
  { readonly view: View; readonly found?: Found }
> = {
  ...READ,
  extension: list(text),
  reply: {
    write: (writer, { view, found }) => {
      VIEW.write(writer, view);
      if (found !== undefined) FOUND.write(writer, found);
    },
    read: (reader) => {
      const view = VIEW.read(reader);
      return reader.isAtEnd ? { view } : { view, found: FOUND.read(reader) };
    },
  },
};

/**
 * The leader proposes this command at cluster version 7. From then on, a message waits for a
 * missing recipient, and the shard keeps older idempotency keys and the digests of their events.
 */
export const UPGRADE_CODE = 37;

/** Returns the time until a sync would find work, and the list `full` of `TRACKED_SYNC`. */
export const TRACKED_POLL = {
  code: 13,
  isQuery: true,
  request: struct({ host: text, machines: list(text) }),
  reply: struct({ dueInMicros: amount, full: list(text) }),
};

const LIST_FIELDS = { machine: text, states: list(text), cursor: amount };

/** Returns a page of the instances that are in all of `states`, in the order of creation. */
export const LIST = {
  code: 8,
  isQuery: true,
  request: struct(LIST_FIELDS),
  /** The cursor is Infinity after the last page. */
  reply: struct({ views: list(VIEW), cursor: amount }),
};

export const TIME_FIELDS = {
  /** Unless `isCreationKnown`, it is an upper bound: the last commit before cluster version 3. */
  createdMs: amount,
  isCreationKnown: flag,
  updatedMs: amount,
};
const TIMES = struct(TIME_FIELDS);
export type Times = ValueOf<typeof TIMES>;

/** A `LIST` with a limit and with filters on times. */
export const TRACKED_LIST = {
  code: 14,
  isQuery: true,
  request: struct({
    ...LIST_FIELDS,
    limit: amount,
    createdSinceMs: amount,
    createdBeforeMs: amount,
    updatedSinceMs: amount,
    updatedBeforeMs: amount,
  }),
  reply: struct({
    /** `position` is the cursor that continues after the item. */
    items: list(struct({ view: VIEW, times: TIMES, position: amount })),
    cursor: amount,
  }),
};

/** A step in a history. The shard does not decode its body. */
export const STEP = struct({ number: amount, atMs: amount, body: view });
export type StoredStep = ValueOf<typeof STEP>;

/** Returns an instance's newest steps, or no item if it is missing. */
export const HISTORY = {
  code: 15,
  isQuery: true,
  request: struct({ key: text, limit: amount }),
  reply: list(struct({ state: text, times: TIMES, steps: list(STEP) })),
};

/** Returns the number of instances for each value of the commits' `state`. */
export const COUNT = {
  code: 9,
  isQuery: true,
  request: struct({ machine: text }),
  reply: list(struct({ state: text, count: amount })),
};

/**
 * With this prefix before a machine's name or an instance's key, `COUNT` counts the instances by
 * the owner of their jobs instead.
 */
export const BY_OWNER = '/by-owner ';

/** For each machine that has any, returns the number of missing instances that have messages. */
export const COUNT_PLACEHOLDERS = {
  code: 21,
  isQuery: true,
  request: struct({}),
  reply: list(struct({ machine: text, count: amount })),
};

/**
 * For each machine that has instances or messages in the shard, returns how long its oldest due
 * work has waited for a worker, or 0.
 */
export const OVERDUE = {
  code: 30,
  isQuery: true,
  request: struct({}),
  reply: list(struct({ machine: text, overdueMicros: amount })),
};

/** The deploy of one machine that a host runs. */
const DEPLOY_ANNOUNCEMENT = struct({
  machine: text,
  id: text,
  version: text,
  /** Empty unless the shard has reported that it does not know the deploy. */
  shape: text,
  /** The host has seen that a different machine ran before. */
  isChange: flag,
  hasMigrate: flag,
  /**
   * - `running`: the usual role.
   * - `alone`: no process of a later deploy can be running, so those deploys are rolled back.
   * - `replaced`: a hot reload has undone this deploy, so the host must not keep it current.
   */
  role: oneOf('running', 'alone', 'replaced'),
});
export type DeployAnnouncement = ValueOf<typeof DEPLOY_ANNOUNCEMENT>;

/** The position of a host's deploy in a shard's order. */
const DEPLOY_STANDING = struct({
  machine: text,
  isKnown: flag,
  /** The deploy has recently replaced another one, whose processes may still be running. */
  isRollingOut: flag,
  /** Oldest first. */
  later: list(
    struct({
      id: text,
      shape: text,
      hasMigrate: flag,
      addedMicros: amount,
      /** Infinity unless the deploy is rolled back. */
      rolledBackMicros: amount,
    }),
  ),
});
export type DeployStanding = ValueOf<typeof DEPLOY_STANDING>;

/** Adds a host's deploys to the order, and shows that they run. */
export const ANNOUNCE = {
  code: 23,
  isQuery: false,
  request: struct({ ...LEASE, revision: amount, deploys: list(DEPLOY_ANNOUNCEMENT) }),
  /** `standings` is empty if the request has the current revision. */
  reply: struct({ revision: amount, mustAnnounce: flag, standings: list(DEPLOY_STANDING) }),
};

/** Returns the reply of `ANNOUNCE` without changing the order. */
export const READ_DEPLOYS = { ...ANNOUNCE, code: 24, isQuery: true };

/**
 * Makes each live host announce itself at its next heartbeat, so that `LIST_DEPLOYS` shows it.
 * Returns the shard's time.
 */
export const ROLL_CALL = { code: 31, isQuery: false, request: struct({}), reply: amount };

/**
 * Returns each machine's deploys, oldest first, with the hosts that have announced them since the
 * given time.
 */
export const LIST_DEPLOYS = {
  code: 32,
  isQuery: true,
  request: struct({ sinceMicros: amount }),
  reply: list(
    struct({
      machine: text,
      id: text,
      version: text,
      ageMicros: amount,
      leaseMicros: amount,
      isRolledBack: flag,
      hosts: list(text),
    }),
  ),
};

/** Rolls deploys back, unless a host announces them again. */
export const ROLL_BACK = {
  code: 33,
  isQuery: false,
  request: struct({ deploys: list(struct({ machine: text, id: text })) }),
  reply: flag,
};

/**
 * Leaves an instance's work to the hosts of the current deploy, until its next commit. It changes
 * no timer, and removes the mark of a claim.
 */
export const HAND_OVER = {
  code: 25,
  isQuery: false,
  request: struct({
    host: text,
    key: text,
    expected: amount,
    /** The same state with further pending steps, or an empty string to keep the record. */
    record: blob,
    /** Whether the host continues to run the jobs, if it owns them. */
    keepsJobs: flag,
    /** The events that the host has received for the jobs. The first may be `UNSTARTED`. */
    events: list(blob),
  }),
  reply: struct({ status: oneOf('done', 'conflict'), view: VIEW }),
};

/**
 * Moves a host's jobs to a backlog, unless the version has changed. Only logs of cluster version 4
 * have it. Hosts send `REQUEUE`.
 */
export const ENQUEUE = {
  code: 26,
  isQuery: false,
  request: struct({ host: text, key: text, expected: amount, backlog: text }),
  reply: VIEW,
};

/** An `ENQUEUE` whose jobs keep their place through later commits. */
export const REQUEUE = { ...ENQUEUE, code: 35 };

/**
 * Returns the oldest instances of each backlog that the host limits, per machine, with the Unix
 * time at which each began to wait.
 */
export const READ_WAITING = {
  code: 36,
  isQuery: true,
  request: struct({ machines: list(text), limit: amount }),
  reply: list(struct({ backlog: text, unixMicros: list(amount) })),
};

/** Returns the age of each backlog's oldest instance, per machine. */
export const READ_BACKLOGS = {
  code: 27,
  isQuery: true,
  request: struct({ machines: list(text) }),
  reply: list(struct({ backlog: text, ageMicros: amount })),
};

/**
 * Gives a host the oldest jobs of a backlog. Each claim is also a notice, because either the reply
 * or the notice may be lost.
 */
export const DEQUEUE = {
  code: 28,
  isQuery: false,
  request: struct({ ...LEASE, machines: list(text), backlog: text, claimsMax: amount }),
  reply: struct({ claims: list(VIEW), heads: READ_BACKLOGS.reply }),
};

/**
 * Returns the next page of the sorted keys whose jobs a host owns. The last page is empty.
 */
export const LIST_OWNED = {
  code: 29,
  isQuery: true,
  request: struct({ host: text, after: text }),
  reply: list(text),
};

/** In `machines`, this prefix and a machine's name select its instances that were handed over. */
export const HANDED_OVER = '/handed-over ';

/**
 * A request may end with the revision of the order of deploys that its host has read. If the shard
 * has another revision, it does nothing and replies with this one byte.
 */
export const STALE_REVISION = 0xff;

export function isStaleRevision(reply: Uint8Array): boolean {
  return reply.length === 1 && reply[0] === STALE_REVISION;
}

const INITIAL_BYTES = 512;

export function encodeRequest<Request>(
  { code, request, extension }: Operation<Request, unknown>,
  value: Request,
  revision?: number,
): Uint8Array {
  const writer = new ByteWriter(briefBytes(INITIAL_BYTES)).u8(code);
  request.write(writer, value);
  if (revision === undefined) return writer.finishInPlace();
  writer.number(revision);
  const extended = (value as { readonly extension?: unknown }).extension;
  if (extended !== undefined) extension?.write(writer, extended);
  return writer.finishInPlace();
}

/** Throws `MalformedMessage` for the empty reply of a shard that did not understand the request. */
export function decodeReply<Reply>({ reply }: Operation<unknown, Reply>, bytes: Uint8Array): Reply {
  return reply.read(new ByteReader(bytes));
}
