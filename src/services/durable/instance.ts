/**
 * One instance in one host: its cached state, its queue of calls, its subscribers and its running
 * jobs. The instance has at most one request in flight, which keeps its calls in order. The calls
 * that arrive meanwhile share the next commit.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { CLUSTER_VERSION_2 } from '../../../actors/cluster-version.js';
import { withKeys } from '../../../actors/durable/durable-machine.js';
import {
  COMMIT,
  COMMIT_BEFORE,
  type Message,
  READ,
  type ReplyOf,
  type RequestOf,
  shardOf,
  type View,
  WATCH,
} from '../../../actors/durable/protocol.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import {
  Batch,
  type BatchOptions,
  loadFailure,
  notFound,
  type Request,
  type Result,
} from './batch.js';
import { indexedStateOf, type Job, type LocalEvent, type RunningJob } from './definition.js';
import type { LinkOwner, ShardLink, Tenant, Update } from './shard-link.js';
import { type ActorTree, deadlineOf } from './xstate/actor-tree.js';
import { loadTree } from './xstate/record.js';

/** The most calls that share one commit. */
const BATCH_CALLS_MAX = 256;

export interface Call {
  readonly request: Request;
  done(result: Result): void;
}

export interface Subscriber {
  snapshot(snapshot: AnyMachineSnapshot): void;
  emitted(event: AnyEventObject): void;
  /** The subscription has ended with an error. */
  failed(error: ConclaveError): void;
}

export interface InstanceOwner extends LinkOwner {
  /** Called when an instance has no calls, jobs or subscribers, so the cache may drop it. */
  idle(instance: Instance): void;
}

export interface InstanceOptions extends BatchOptions {
  readonly expireAfterMs: number;
}

const NONE: readonly never[] = [];

export class Instance implements Tenant {
  readonly key: string;
  readonly #host: InstanceOwner;
  readonly #link: ShardLink;
  readonly #options: InstanceOptions;
  /** The newest known state. An instance that was never read is assumed not to exist. */
  #view: View;
  /** The loaded form of the view's record. A batch takes the tree until its commit succeeds. */
  #tree: ActorTree | undefined;
  /** A copy of the committed tree, which jobs read while there is no `#tree`. */
  #copy: { readonly version: number; readonly tree: ActorTree } | undefined;
  #calls: Call[] = [];
  readonly #updates: Update[] = [];
  readonly #subscribers = new Set<Subscriber>();
  /** By idempotency key. A finished job stays here until its result is committed. */
  readonly #jobs = new Map<string, { readonly job: Job; readonly running: RunningJob }>();
  #isBusy = false;
  /** Timers, messages or a migration may need a commit. */
  #hasWork = false;
  #isOwner = false;
  #isWatching = false;
  /** Notices may have been lost, so the instance must be read again. */
  #isStale = false;

  constructor(host: InstanceOwner, options: InstanceOptions) {
    const { key } = options;
    this.key = key;
    this.#host = host;
    this.#link = host.link(shardOf(key, host.ports.shards));
    this.#options = options;
    this.#view = {
      ...{ key, version: 0, record: '', committedMicros: 0, nowMicros: 0 },
      ...{ idempotencyKeys: NONE, inbox: NONE, isOwner: false },
    };
  }

  call(call: Call): void {
    this.#calls.push(call);
    this.#schedule();
  }

  /** Removes a call from the queue. Returns false if the call has already started. */
  withdraw(call: Call): boolean {
    const at = this.#calls.indexOf(call);
    return at >= 0 && this.#calls.splice(at, 1).length > 0;
  }

  /** Returns a function that unsubscribes. */
  subscribe(subscriber: Subscriber): () => void {
    this.#subscribers.add(subscriber);
    this.#schedule();
    return () => {
      if (this.#subscribers.delete(subscriber)) this.#schedule();
    };
  }

  update(update: Update): void {
    this.#updates.push(update);
    this.#schedule();
  }

  resynchronize(hasExpired: boolean): void {
    this.#isStale = true;
    if (hasExpired) this.#disown();
    this.#schedule();
  }

  close(error: ConclaveError): void {
    this.#stopJobs(() => true);
    this.#failSubscribers(error);
    for (const call of this.#calls.splice(0)) call.done(error);
  }

  #schedule(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#host.ports.loop.gather(() => this.#next());
  }

  /** Starts the next request, or becomes idle. */
  #next(): void {
    if (this.#host.isClosed) return;
    for (const update of this.#updates.splice(0)) {
      this.#hasWork ||= update.isClaim;
      this.#adopt(update.view, update.term, update.events);
    }
    // The shard notifies the owner without a watch.
    const wantsWatch = this.#subscribers.size > 0 || (this.#jobs.size > 0 && !this.#isOwner);
    const isTenant = wantsWatch || this.#isOwner;
    if (isTenant) this.#link.tenants.add(this);
    else this.#link.tenants.delete(this);
    if (this.#isStale || wantsWatch !== this.#isWatching) this.#watch(wantsWatch);
    else if (this.#calls.length > 0 || this.#hasWork) {
      this.#run(this.#calls.splice(0, BATCH_CALLS_MAX), false, 0);
    } else {
      this.#isBusy = false;
      if (!isTenant) this.#host.idle(this);
    }
  }

  #watch(isOn: boolean): void {
    const { term } = this.#link;
    const { name: host, leaseMs } = this.#host;
    this.#isStale = false;
    const done = (view: View | ConclaveError): void => {
      this.#isWatching = isOn;
      if (!(view instanceof ConclaveError)) {
        if (!view.isOwner) this.#disown();
        this.#adopt(view, term);
      } else if (view.code === 'TIMEOUT') this.#isStale = true;
      else this.#failSubscribers(view);
      this.#next();
    };
    this.#link.request(
      WATCH,
      { host, leaseMicros: 1000 * leaseMs, key: this.key, isOn },
      done,
      true,
    );
  }

  /**
   * `isFresh` says that the view was read after the calls were made. An older view does not show
   * whether a timer was overdue by then, so the shard must confirm that none is.
   */
  #run(calls: Call[], isFresh: boolean, conflicts: number): void {
    if (this.#host.isClosed) {
      this.#fail(
        calls,
        new ConclaveError('CLOSED', 'the store was closed; the call had no effect'),
      );
      return;
    }
    const requests = calls.map(({ request }) => request);
    const batch = Batch.run(this.#options, this.#view, this.#tree, requests);
    const isCurrent = isFresh || calls.length === 0;
    const beforeMicros = isCurrent ? Infinity : batch.nextTimerMicros;
    const needsDeadline = batch.record !== undefined && beforeMicros < Infinity;
    if (needsDeadline && this.#host.ports.clusterVersion() <= CLUSTER_VERSION_2) {
      // Older replicas cannot check the deadline of a commit, so read the shard's time first.
      this.#tree = undefined;
      this.#verify(undefined, calls);
      return;
    }
    this.#hasWork = false;
    if (batch.results.length < calls.length) {
      this.#calls = [...calls.splice(batch.results.length), ...this.#calls];
    }
    this.#tree = batch.record === undefined ? batch.tree : undefined;
    if (batch.record !== undefined) this.#commit(batch, calls, conflicts, beforeMicros);
    else if (isCurrent) this.#finish(batch, calls);
    else this.#verify(batch, calls);
  }

  /**
   * A batch without a commit has not checked the version, so its results may be out of date. If
   * they are, if a timer has become due, or if there is no batch, the calls run on the new view.
   */
  #verify(batch: Batch | undefined, calls: Call[]): void {
    const { term } = this.#link;
    this.#link.request(READ, { host: this.#host.name, key: this.key }, (view) => {
      if (view instanceof ConclaveError) return this.#fail(calls, view);
      const isSame = batch !== undefined && view.version === this.#view.version;
      if (isSame && view.nowMicros < batch.nextTimerMicros) this.#finish(batch, calls);
      else {
        this.#adopt(view, term);
        this.#run(calls, true, 0);
      }
    });
  }

  #commit(batch: Batch, calls: Call[], conflicts: number, beforeMicros: number): void {
    const record = batch.record as string;
    const { term } = this.#link;
    const jobs = batch.tree?.jobs ?? NONE;
    const commit = this.#commitOf(batch, record, jobs, calls, conflicts);
    const done = (reply: ReplyOf<typeof COMMIT> | ConclaveError): void => {
      if (reply instanceof ConclaveError) {
        // The commit may have taken effect, and may have made this host the owner of jobs.
        this.#isStale = reply.code === 'TIMEOUT';
        this.#fail(calls, reply);
      } else if (reply.status === 'done') {
        this.#committed(batch, record, reply, term);
        this.#finish(batch, calls);
      } else if (reply.status === 'conflict') {
        this.#adopt(reply.views[0] as View, term);
        this.#run(calls, true, conflicts + 1);
      } else {
        for (const call of calls.filter(isRefusable)) call.done(outboxFull(this.key));
        const others = calls.filter((it) => !isRefusable(it));
        this.#run(others, false, 0);
      }
    };
    const renews = jobs.length > 0;
    if (beforeMicros === Infinity) this.#link.request(COMMIT, commit, done, renews);
    else this.#link.request(COMMIT_BEFORE, { ...commit, beforeMicros }, done, renews);
  }

  #commitOf(
    batch: Batch,
    record: string,
    jobs: readonly Job[],
    calls: readonly Call[],
    conflicts: number,
  ): RequestOf<typeof COMMIT> {
    const { tree } = batch;
    const isFinished = tree?.isFinished ?? false;
    let timerAtMicros = Infinity;
    let timerInMicros = isFinished ? Math.ceil(1000 * this.#options.expireAfterMs) : Infinity;
    for (const timer of tree?.timers ?? NONE) {
      if (timer.startMicros === undefined)
        timerInMicros = Math.min(timerInMicros, timer.delayMicros);
      else timerAtMicros = Math.min(timerAtMicros, deadlineOf(timer));
    }
    const messages: Message[] = [];
    for (const effect of batch.effects) {
      if (effect.type !== 'message') continue;
      const { key, body } = effect;
      messages.push({ shard: shardOf(key, this.#host.ports.shards), key, body });
    }
    const keepsJob = jobs.some(({ number }) => number < batch.firstNewNumber);
    return {
      host: this.#host.name,
      leaseMicros: 1000 * this.#host.leaseMs,
      key: this.key,
      expected: this.#view.record === '' ? 0 : this.#view.version,
      conflicts,
      record,
      state: tree === undefined ? '' : indexedStateOf(tree.snapshot),
      jobs: keepsJob ? 'kept' : jobs.length > 0 ? 'new' : 'none',
      timerAtMicros,
      timerInMicros,
      isFinished,
      idempotencyKeys: batch.idempotencyKeys,
      consumed: batch.consumed,
      messages,
      isRefusable: calls.some(isRefusable),
      events: batch.events,
    };
  }

  #committed(batch: Batch, record: string, reply: ReplyOf<typeof COMMIT>, term: number): void {
    const { version, nowMicros, isOwner } = reply;
    const { tree, effects } = batch;
    const { inbox, idempotencyKeys } = this.#view;
    this.#view = {
      key: this.key,
      version,
      record,
      committedMicros: nowMicros,
      nowMicros,
      isOwner,
      idempotencyKeys: tree ? withKeys(idempotencyKeys, batch.idempotencyKeys) : NONE,
      inbox: tree === undefined || tree.isFinished ? NONE : inbox.slice(batch.consumed),
    };
    this.#tree = tree;
    tree?.committed(nowMicros);
    this.#setOwner(isOwner, term);
    this.#link.syncIn(reply.dueInMicros);
    for (const effect of effects)
      if (effect.type === 'action') this.#guarded('an action', effect.run);
    const events = effects.filter((effect) => effect.type === 'event');
    this.#publish(batch.snapshots, events);
  }

  #finish(batch: Batch, calls: readonly Call[]): void {
    for (const error of batch.errors) this.#host.ports.onError(error);
    for (const [at, call] of calls.entries()) call.done(batch.results[at]);
    this.#next();
  }

  #fail(calls: readonly Call[], error: ConclaveError): void {
    for (const call of calls) call.done(error);
    this.#next();
  }

  /** Takes in a view from the shard, and the events of another host's commit. */
  #adopt(view: View, term: number, encodedEvents: readonly string[] = NONE): void {
    const known = this.#view;
    const isNewer = view.version > known.version;
    if (isNewer) {
      this.#view = view;
      this.#tree = undefined;
      this.#setOwner(view.isOwner, term);
    } else if (view.version === known.version) {
      // Replies can overtake each other. Within one version, the inbox and the time only grow.
      const inbox = view.inbox.length > known.inbox.length ? view.inbox : known.inbox;
      this.#view = { ...known, inbox, nowMicros: Math.max(view.nowMicros, known.nowMicros) };
      if (view.isOwner) this.#setOwner(true, term);
    }
    if (this.#subscribers.size === 0 && this.#jobs.size === 0 && !this.#isOwner) return;
    const { record, committedMicros } = this.#view;
    let events: readonly LocalEvent[] = NONE;
    try {
      if (record !== '') this.#tree ??= loadTree(this.#options, record, committedMicros);
      // An event may refer to a constant that this process lacks.
      events = encodedEvents.flatMap((it) => this.#tree?.decodeEvent(it) ?? []);
    } catch (error) {
      this.#failSubscribers(loadFailure(this.key, error));
      if (this.#isOwner) this.#host.ports.onError(loadFailure(this.key, error));
      return;
    }
    const tree = this.#tree;
    // An instance that does not exist yet may be created by a call in the queue.
    if (tree === undefined && known.record === '') return;
    this.#publish(isNewer && tree !== undefined ? [tree.snapshot] : NONE, events);
  }

  #setOwner(isOwner: boolean, term: number): void {
    const isTrusted = isOwner && term === this.#link.term && this.#link.hasLease;
    if (isTrusted) this.#link.tenants.add(this);
    else if (isOwner) this.#isStale = true;
    this.#isOwner = isTrusted;
  }

  /** Callbacks must not run in two hosts. A promise continues, because its result stays valid. */
  #disown(): void {
    this.#isOwner = false;
    this.#stopJobs((job) => !job.isPromise);
  }

  /** Brings the jobs and the subscribers up to date with the committed tree. */
  #publish(snapshots: readonly AnyMachineSnapshot[], events: readonly LocalEvent[]): void {
    // A job receives its last events before it stops, and its first events after it starts.
    const undelivered = events.filter((event) => !this.#sendToJob(event));
    this.#reconcileJobs();
    for (const event of undelivered) this.#sendToJob(event);
    for (const { job, event } of events) {
      if (job === '') this.#notify((subscriber) => subscriber.emitted(event));
    }
    for (const snapshot of snapshots) this.#notify((subscriber) => subscriber.snapshot(snapshot));
    if (this.#tree === undefined) this.#failSubscribers(notFound(this.key));
  }

  #sendToJob({ job, event }: LocalEvent): boolean {
    const running = this.#jobs.get(job)?.running;
    running?.send(event);
    return running !== undefined;
  }

  #reconcileJobs(): void {
    if (this.#jobs.size === 0 && !this.#isOwner) return;
    // Jobs start only from a committed state, so a migration is committed first.
    if (this.#tree?.isUpgraded) {
      this.#hasWork = true;
      return;
    }
    const jobs = this.#tree?.jobs ?? NONE;
    this.#tree?.follow(this.#latestTree);
    const wanted = new Set(jobs.map((job) => job.idempotencyKey));
    this.#stopJobs((job) => !wanted.has(job.idempotencyKey) || !(this.#isOwner || job.isPromise));
    for (const job of jobs) {
      if (!this.#isOwner || this.#host.isClosed || this.#jobs.has(job.idempotencyKey)) continue;
      const running = this.#host.ports.startJob(job, () => this.#link.checkLease());
      this.#jobs.set(job.idempotencyKey, { job, running });
    }
  }

  /** The tree that running jobs see. Undefined if the instance is deleted or cannot be loaded. */
  readonly #latestTree = (): ActorTree | undefined => {
    const { version, record, committedMicros } = this.#view;
    if (this.#tree !== undefined || record === '') return this.#tree?.follow(this.#latestTree);
    try {
      if (this.#copy?.version !== version) {
        this.#copy = { version, tree: loadTree(this.#options, record, committedMicros) };
      }
      return this.#copy.tree.follow(this.#latestTree);
    } catch {
      return undefined;
    }
  };

  #stopJobs(shouldStop: (job: Job) => boolean): void {
    for (const [key, { job, running }] of this.#jobs) {
      if (!shouldStop(job)) continue;
      this.#jobs.delete(key);
      running.stop();
    }
  }

  #notify(notify: (subscriber: Subscriber) => void): void {
    if (this.#subscribers.size === 0) return;
    for (const subscriber of [...this.#subscribers]) {
      if (this.#subscribers.has(subscriber)) this.#guarded('a listener', () => notify(subscriber));
    }
  }

  #failSubscribers(error: ConclaveError): void {
    this.#notify((subscriber) => {
      this.#subscribers.delete(subscriber);
      subscriber.failed(error);
    });
  }

  /** Runs user code. Its error is reported, and does not affect the instance. */
  #guarded(what: string, run: () => unknown): void {
    const report = (cause: unknown): void => {
      const message = `${what} of ${this.key} threw after the commit: ${messageOf(cause)}`;
      this.#host.ports.onError(new ConclaveError('APP', message, { cause }));
    };
    try {
      const result = run();
      if (result instanceof Promise) result.catch(report);
    } catch (cause) {
      report(cause);
    }
  }
}

/** Backpressure applies to callers. Timers, messages and results must make progress. */
function isRefusable({ request }: Call): boolean {
  return request.type === 'send' || request.type === 'create';
}

function outboxFull(key: string): ConclaveError {
  const problem = `too many messages between instances are undelivered, so ${key} is unchanged`;
  const advice = 'retry later, and check that a process runs the machines of their recipients';
  return new ConclaveError('LIMIT', `${problem}; ${advice}`);
}
