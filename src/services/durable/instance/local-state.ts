/**
 * A host's copy of the committed state of one instance. Each new state, from this host's commit or
 * from the shard, is passed on to the instance's jobs and subscribers.
 */

import type { AnyMachineSnapshot } from 'xstate';
import { isTruncated } from '../../../../actors/durable/messages.js';
import {
  awaitsWorker,
  idOf,
  isBacklog,
  isUnstarted,
  machineOf,
  shardOf,
  type View,
} from '../../../../actors/durable/protocol.js';
import { ignoresMessages, withKeys } from '../../../../actors/durable/rows.js';
import { decodeStepBody } from '../../../runtime/history/history-step.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { LocalEvent } from '../definition.js';
import { loadFailure, messageDropped, notFound } from '../instance-errors.js';
import { type JobHost, JobRunner } from '../jobs/job-runner.js';
import { laterStampOf, type Standing } from '../link/own-deploys.js';
import type { ShardLink, Tenant } from '../link/shard-link.js';
import { headerOf, stateOf } from '../record/header.js';
import type { CommittedStep } from '../record/history.js';
import type { ActorTree } from '../xstate/actor-tree.js';
import type { Observers } from '../xstate/observers.js';
import { loadTree, saveTree, stampIn } from '../xstate/record.js';
import type { Call } from './calls.js';
import type { Commit, Expiry, Proposal, Receipt } from './commit.js';
import type { Draft } from './draft.js';
import type { DetailedView } from './look-up.js';
import { loadUnchanged } from './outdated-host.js';
import type { BatchOptions } from './steps.js';
import { Subscribers } from './subscribers.js';

export interface InstanceOptions extends BatchOptions, Expiry {
  readonly observers: Observers;
}

/** The methods of `Instance` that queue work. */
interface Scheduler {
  call(call: Call): void;
  wake(): void;
  schedule(): void;
}

const NONE: readonly never[] = [];

export class LocalState {
  readonly host: JobHost;
  readonly link: ShardLink;
  readonly options: InstanceOptions;
  readonly subscribers: Subscribers;
  /** The newest known state. An instance that was never read is assumed not to exist. */
  view: DetailedView;
  /** The loaded form of the view's record. A batch takes the tree until its commit succeeds. */
  tree: ActorTree | undefined;
  /** The view has the messages that were sent up to this time. A later timer needs a flush. */
  settledMicros = 0;
  /** The time of the creation, while messages that waited for it may be beyond the view; or 0. */
  createdMicros = 0;
  /** The newest version that arrived without its notice, whose events are still to come; or 0. */
  unnoticedVersion = 0;
  /** The encoded events for jobs that this host cannot run, until it hands those jobs over. */
  unsentEvents: readonly string[] = NONE;
  /** Created when the host first owns the instance's jobs. */
  jobs: JobRunner | undefined;
  /** Whether the shard sends notices. If `stale`, some may be lost, so the host reads again. */
  notices: 'off' | 'on' | 'stale' = 'off';
  /** A copy of the committed tree, which jobs read while there is no `tree`. */
  #copy: { readonly version: number; readonly tree: ActorTree } | undefined;
  /** The newest version that was reported as unloadable. A view may arrive more than once. */
  #reportedVersion = 0;
  readonly #instance: Scheduler & Tenant;

  constructor(host: JobHost, options: InstanceOptions, instance: Scheduler & Tenant) {
    const { key } = options;
    this.host = host;
    this.link = host.link(shardOf(key, host.ports.shards));
    this.options = options;
    this.subscribers = new Subscribers(key, host.ports);
    this.#instance = instance;
    this.view = {
      key,
      version: 0,
      record: '',
      committedMicros: 0,
      nowMicros: 0,
      idempotencyKeys: NONE,
      inbox: NONE,
      isOwner: false,
    };
  }

  /** The later deploys of the instance's machine, if its shard has any. */
  get standing(): Standing | undefined {
    return this.link.deploys.standingOf(machineOf(this.options.key));
  }

  /** The tree that running jobs see. Undefined if the instance is deleted or cannot be loaded. */
  readonly latestTree = (): ActorTree | undefined => {
    const { version, record } = this.view;
    if (this.tree !== undefined || record === '') return this.tree?.follow(this.latestTree);
    try {
      if (this.#copy?.version !== version) this.#copy = { version, tree: this.#load() };
      return this.#copy.tree.follow(this.latestTree);
    } catch {
      return undefined;
    }
  };

  /** Whether the commit's events could overtake events of other hosts on their way to the jobs. */
  mayLackEvents({ events, jobs }: Commit, { isOwner }: Receipt['reply']): boolean {
    if (events.length === 0) return false;
    return this.jobs?.isOwner ? this.unnoticedVersion > 0 : isOwner && jobs === 'kept';
  }

  /** Takes in this host's own commit. */
  committed({ batch, commit }: Proposal, { reply, term }: Receipt): void {
    const { record, jobs } = commit;
    const { version, nowMicros, isOwner } = reply;
    const { tree, effects, snapshots } = batch.draft;
    const { inbox, idempotencyKeys } = this.view;
    // The shard returns the messages that have waited for the creation.
    const returned = record === '' ? NONE : reply.views[0]?.inbox;
    if (returned && isTruncated(returned)) this.createdMicros = nowMicros;
    if (batch.steps.consumed > 0 && isTruncated(inbox)) this.settledMicros = 0;
    this.view = {
      key: this.options.key,
      version,
      record,
      committedMicros: nowMicros,
      nowMicros,
      isOwner,
      idempotencyKeys:
        record === '' ? NONE : withKeys(idempotencyKeys, batch.steps.idempotencyKeys),
      inbox: returned ?? (ignoresMessages(commit) ? NONE : inbox.slice(batch.steps.consumed)),
      burst: batch.steps.burst,
    };
    // At cluster version 6, a creation that fails or is skipped drops its messages.
    const removed = record === '' ? reply.views[0] : undefined;
    if (removed && removed.inbox.length > batch.steps.consumed && stateOf(removed.record) === '') {
      this.host.ports.onError(messageDropped(this.options.key));
    }
    this.tree = tree;
    tree?.committed(nowMicros);
    this.#setOwner(reply, term, jobs);
    this.link.syncIn(reply.dueInMicros);
    for (const effect of effects)
      if (effect.type === 'action') this.subscribers.guarded('an action', effect.run);
    const events = effects.filter((effect) => effect.type === 'event');
    this.#reportSteps(batch.draft);
    this.#publish(snapshots, events);
  }

  handedOver(view: View): void {
    this.unsentEvents = NONE;
    this.view = view;
    this.tree = undefined;
  }

  /** Takes in a view from the shard, and the events of another host's commit. */
  adopt(view: View, term: number, encodedEvents: readonly string[] = NONE): void {
    const isHandOver = awaitsWorker(encodedEvents[0]);
    const jobs = isUnstarted(encodedEvents[0]) ? 'new' : 'kept';
    const known = this.view;
    const isNewer = view.version > known.version;
    if (view.version >= known.version) {
      this.settledMicros = Math.max(this.settledMicros, this.link.flush.settledMicros(view));
      if (isNewer || (view.isOwner && !this.jobs?.isOwner)) this.unnoticedVersion = view.version;
    }
    if (isNewer) {
      this.view = view;
      this.tree = undefined;
      this.#setOwner(view, term, jobs);
    } else if (view.version === known.version) {
      // Replies can overtake each other. Within one version, the inbox and the time only grow.
      const inbox = view.inbox.length > known.inbox.length ? view.inbox : known.inbox;
      this.view = { ...known, inbox, nowMicros: Math.max(view.nowMicros, known.nowMicros) };
      if (view.isOwner) this.#setOwner(view, term, jobs);
    }
    const isBacklogMove = isBacklog(encodedEvents[0]);
    if (isBacklogMove && this.jobs?.isOwner) this.jobs.isFromBacklog = true;
    const hasListeners = this.subscribers.size > 0 || this.options.observers.hasListeners;
    if (!hasListeners && !this.jobs?.isActive) return;
    let events: readonly LocalEvent[] = NONE;
    const isOfLaterDeploy = laterStampOf(this.standing, this.view) !== undefined;
    try {
      // A cached tree may be older than a deploy.
      if (isOfLaterDeploy) this.tree = undefined;
      if (stateOf(this.view.record) !== '') this.tree ??= this.#load();
      // An event may refer to a constant that this process lacks.
      events = encodedEvents
        .slice(isHandOver ? 1 : 0)
        .flatMap((it) => this.tree?.decodeEvent(it) ?? [])
        .filter(({ job }) => !isHandOver || job !== '');
    } catch (error) {
      this.subscribers.fail(loadFailure(this.options.key, error));
      if (isOfLaterDeploy) {
        if (this.jobs?.isOwner) this.unsentEvents = [...this.unsentEvents, ...encodedEvents];
        if (this.jobs?.isActive) this.#instance.wake();
      } else if (this.jobs?.isOwner && this.#reportedVersion < this.view.version) {
        this.#reportedVersion = this.view.version;
        this.host.ports.onError(loadFailure(this.options.key, error));
      }
      return;
    }
    const tree = this.tree;
    // An instance that does not exist yet may be created by a call in the queue.
    if (tree === undefined && stateOf(known.record) === '') return;
    const hasCommit = isNewer && !(isBacklogMove && view.record === known.record);
    // A commit that takes a lock or counts an attempt leaves the snapshot as it is.
    const isChanged = hasCommit && tree !== undefined && !this.#hasSameState(known);
    const changes = isChanged ? this.options.observers.changesIn(tree) : undefined;
    for (const report of changes ?? NONE) this.subscribers.guarded('a listener', report);
    this.#publish(isChanged ? [tree.snapshot] : NONE, events);
  }

  #reportSteps({ recorder }: Draft): void {
    const { onStep, key } = this.options;
    if (onStep === undefined || recorder === undefined) return;
    for (const [at, body] of recorder.steps.entries()) {
      const time = new Date(this.host.ports.loop.unixMs());
      const step = { machine: machineOf(key), id: idOf(key), time, ...decodeStepBody(body) };
      Object.defineProperty(step, 'originalEvent', { value: recorder.events[at] });
      this.subscribers.guarded('onStep', () => onStep(step as CommittedStep));
    }
  }

  #load(): ActorTree {
    return loadUnchanged(this.options, this.standing, this.view);
  }

  /** Whether only the header of the record has changed since the earlier view. */
  #hasSameState({ record, committedMicros }: View): boolean {
    const [before, after] = [stateOf(record), stateOf(this.view.record)];
    if (before === '' || after === this.view.record) return false;
    try {
      if (before === after) return true;
      return saveTree(loadTree(this.options, before, committedMicros), stampIn(after)) === after;
    } catch {
      return false;
    }
  }

  #setOwner({ isOwner }: Pick<View, 'isOwner'>, term: number, jobs: Commit['jobs']): void {
    const isTrusted = isOwner && term === this.link.term && this.link.hasLease;
    if (isTrusted) {
      this.link.tenants.add(this.#instance);
      this.jobs ??= new JobRunner(this.host, {
        checkLease: () => this.link.checkLease(),
        crashCount: () => headerOf(this.view.record).recovery,
        record: (phase, done) => {
          const request = { type: 'recovery', phase } as const;
          this.#instance.call({ request, done: (it) => done(!(it instanceof ConclaveError)) });
        },
        refresh: () => {
          if (this.latestTree() !== undefined) this.#reconcileJobs(NONE);
          this.#instance.schedule();
        },
      });
    } else if (isOwner) this.notices = 'stale';
    this.jobs?.setOwner(isTrusted, jobs === 'new');
  }

  /** Brings the jobs and the subscribers up to date with the committed tree. */
  #publish(snapshots: readonly AnyMachineSnapshot[], events: readonly LocalEvent[]): void {
    this.#reconcileJobs(events);
    if (this.subscribers.size === 0 && this.tree !== undefined) return;
    for (const { job, event } of events) {
      if (job === '') this.subscribers.notify((subscriber) => subscriber.emitted(event));
    }
    for (const snapshot of snapshots)
      this.subscribers.notify((subscriber) => subscriber.snapshot(snapshot));
    if (this.tree !== undefined) return;
    for (const report of this.options.observers.changesIn())
      this.subscribers.guarded('a listener', report);
    this.subscribers.fail(notFound(this.options.key));
  }

  #reconcileJobs(events: readonly LocalEvent[]): void {
    if (!this.jobs?.isActive) return;
    const tree = this.latestTree();
    if (tree?.isUpgraded) {
      for (const event of events) this.jobs.send(event);
      // Jobs start only from a committed state, so a migration is committed first.
      this.#instance.wake();
    } else this.jobs.reconcile(tree?.jobs ?? NONE, headerOf(this.view.record), events);
  }
}
