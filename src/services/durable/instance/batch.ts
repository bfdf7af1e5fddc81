/**
 * Chooses the steps of one commit: the pending steps, due timers and messages, and then
 * the queued calls. Only `runActions` has side effects, so any other batch that loses a conflict
 * can run again on the newer record.
 */

import { isTruncated } from '../../../../actors/durable/messages.js';
import { lacksState, PLACEHOLDER } from '../../../../actors/durable/protocol.js';
import { NO_HEADER, type RecordHeader } from '../../../../machines/durable/header.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import { loadFailure, notFound, skipRefused } from '../instance-errors.js';
import { failureIdOf, isBlocked, keysOnlyRecord, recordOf, withHeader } from '../record/header.js';
import type { ActorTree } from '../xstate/actor-tree.js';
import { DEFERRED } from '../xstate/deferred.js';
import { createCallOf, encodeCall, type StepRequest } from '../xstate/pending-calls.js';
import { checkLoadable, loadTree, storedWorkOf, upgradeBeforeFailure } from '../xstate/record.js';
import { deadlineOf } from '../xstate/timers.js';
import { BATCH_BYTES, type Request, type Result } from './calls.js';
import { type ActionMode, Draft } from './draft.js';
import {
  breakLock,
  countAbandonedClaim,
  mayRepeatJobs,
  recordProbation,
  resume,
  sampleJitter,
  wouldSkipOutput,
} from './failures.js';
import { Lifecycle } from './lifecycle.js';
import type { DetailedView } from './look-up.js';
import { type BatchOptions, Steps } from './steps.js';

const SEPARATE = new Set<Request['type']>(['delete', 'retry', 'skip', 'abandoned', 'upgrade']);
/** These requests need no step, so they leave an expired lock to its holder. */
const PASSIVE = new Set<Request['type']>(['read', 'wake', 'abandoned']);

export class Batch {
  readonly draft: Draft;
  readonly lifecycle: Lifecycle;
  readonly steps: Steps;
  /** The record to commit: empty for a delete, and undefined if nothing has changed. */
  record: string | undefined;
  /** The results of the first requests. The remaining requests need another batch. */
  readonly results: Result[] = [];
  /** The jobs with this number or a higher one were started by this batch. */
  firstNewNumber = 0;
  /** The earliest deadline of the stored timers that the view does not show as due. */
  nextTimerMicros = Infinity;
  /** The batch has done nothing, because undelivered messages may precede a timer that is due. */
  needsFlush = false;
  /** The empty record is that of a `delete()`, and not of a failed creation. */
  isDelete = false;
  /** The other waiting steps need another batch. */
  #endsEarly = false;
  /** For a batch that locks the instance, the header that the lock has replaced. */
  #beforeLock = NO_HEADER;
  readonly #options: BatchOptions;
  readonly #view: DetailedView;

  /**
   * If the mode `detect` finds a plain action, the result is a batch that only locks the instance.
   * The view must not have a lock that is still valid.
   */
  static run(
    options: BatchOptions,
    view: DetailedView,
    cached: ActorTree | undefined,
    requests: readonly Request[],
    mode: Exclude<ActionMode, 'run'>,
    settledMicros: number,
  ): Batch {
    const saves = requests.length + view.inbox.length > 1 ? 'once' : 'eachStep';
    let batch = new Batch(options, new Draft(options, view, { mode, tree: cached, saves }));
    try {
      batch.#run(requests, settledMicros);
    } catch (error) {
      if (saves === 'eachStep') throw error;
      // A step has failed, and undoing only that step needs the state before it.
      batch = new Batch(options, new Draft(options, view, { mode })).#run(requests, settledMicros);
    }
    const { needsLock, storable } = batch.draft;
    if (!needsLock) return batch;
    return new Batch(options, new Draft(options, view, { mode, storable })).#lock(requests);
  }

  /** Takes the steps of this lock with their plain actions, once the lock is committed. */
  runActions(requests: readonly Request[]): Batch {
    const { tree, storable } = this.draft;
    const draft = new Draft(this.#options, this.#view, { mode: 'run', tree, storable });
    const batch = new Batch(this.#options, draft);
    batch.lifecycle.send({ type: 'lockReleased', before: this.#beforeLock }, this.header);
    return batch.#run(requests);
  }

  private constructor(options: BatchOptions, draft: Draft) {
    this.#options = options;
    this.#view = draft.view;
    this.draft = draft;
    this.lifecycle = new Lifecycle(options, draft);
    this.steps = new Steps(options, draft, this.lifecycle);
  }

  /** The header to commit. A deleted instance has none. */
  get header(): RecordHeader {
    return this.record === '' ? NO_HEADER : this.lifecycle.header;
  }

  #run(requests: readonly Request[], settledMicros = Infinity): this {
    const [first] = requests;
    if (first?.type === 'delete') return this.#delete();
    const refusal = this.#open(requests, first?.type === 'retry' ? 'retry' : 'run', settledMicros);
    if (this.needsFlush || this.draft.needsLock || this.results.length > 0) return this;
    if (refusal !== undefined) return this.#refuse(requests, refusal);
    // The undo is committed first, because the lock's holder can commit until then.
    if (this.lifecycle.undone.length > 0) return this.#seal();
    if (first !== undefined && needsOwnBatch(first)) {
      this.results.push(this.#handleAlone(first));
      return this.#seal();
    }
    // A closing host still records its probations, but must not take a new lock.
    if (!requests.every(({ type }) => type === 'recovery')) this.#catchUp(requests);
    for (const request of requests) {
      if (needsOwnBatch(request) || this.#isFull || this.#mustAwaitInbox) break;
      // No event may overtake the message, but a read shows the state before it.
      if (this.steps.leftMessage !== undefined && request.type !== 'read') break;
      const result = this.#handle(request);
      // The request has only created the instance. A later batch applies its event.
      if (this.#mustAwaitInbox && request.type !== 'create') break;
      this.results.push(result);
      if (this.#awaitsJob || (request.type === 'read' && request.endsBatch)) break;
    }
    return this.#seal();
  }

  /**
   * A delete must work even if the record cannot be loaded. A placeholder is no instance, even
   * after a message has tried to create it.
   */
  #delete(): this {
    const { record } = this.#view;
    const hasOnlyMessages = lacksState(record) && this.header.pending[0]?.type === 'message';
    const exists = record !== '' && record !== PLACEHOLDER && !hasOnlyMessages;
    this.draft.tree = undefined;
    this.isDelete = true;
    if (exists) this.record = '';
    this.results.push(exists ? undefined : notFound(this.#options.key, 'nothing was deleted'));
    return this;
  }

  /** Stores the steps without taking them. `results` has an empty item for each covered request. */
  #lock(requests: readonly Request[]): this {
    const refusal = this.#open(requests, 'lock');
    if (refusal !== undefined) return this.#refuse(requests, refusal);
    // A migration is committed first.
    if (this.draft.snapshots.length > 0) return this.#seal();
    const pending = this.steps.waiting();
    let bytes = 0;
    for (const request of requests) {
      if (needsOwnBatch(request) || bytes >= BATCH_BYTES()) break;
      this.results.push(undefined);
      if (request.type === 'read' && request.endsBatch) break;
      const { type } = request;
      if (type !== 'send' && type !== 'signal' && (type !== 'create' || this.draft.tree)) continue;
      // After a crash, a stored event would run before the waiting messages.
      if ((this.#mayHideMessages || this.#view.hasOlderMessages) && pending.length > 0) break;
      const call = this.#mayHideMessages ? createCallOf(request) : request;
      if (call === undefined) continue;
      const step = encodeCall(this.steps.codec, call, this.#options.maxRecordBytes);
      pending.push(step);
      bytes += step.encoded.length;
    }
    const token = this.#options.randomName();
    const jitter = sampleJitter(this.#options);
    const holder = this.#options.address;
    // Stored pending steps are committed one by one.
    const steps = this.lifecycle.stored.pending.length > 1 ? 1 : pending.length;
    this.#beforeLock = this.header;
    // A call creates the suspended instance. The suspension returns if that call fails.
    const isSuspended = this.header.hold?.type === 'suspended';
    if (isSuspended && this.lifecycle.awaitsInput) this.lifecycle.send({ type: 'retried' });
    this.lifecycle.send({ type: 'actionsFound', pending, steps, token, jitter, holder });
    if (this.header.hold?.type !== 'locked') throw new Error('a blocked instance has taken a step');
    return this.#seal();
  }

  #refuse(requests: readonly Request[], refusal: ConclaveError): this {
    const end = requests.findIndex(({ type }) => type === 'delete');
    this.results.push(...requests.slice(0, end < 0 ? undefined : end).map(() => refusal));
    return this;
  }

  /** Loads and migrates the instance. Returns an error if that fails. */
  #open(
    requests: readonly Request[],
    purpose: 'run' | 'retry' | 'lock',
    settledMicros = Infinity,
  ): ConclaveError | undefined {
    const { beforeFailure, hold, loading } = this.header;
    const isRevived = purpose === 'retry' && beforeFailure !== undefined;
    let tree: ActorTree | undefined;
    try {
      if (loading && purpose !== 'retry') checkLoadable(this.#options, this.#view.record);
      if (isRevived) this.draft.tree = loadTree(this.#options, beforeFailure, undefined);
      tree = this.draft.load();
      tree?.retime(requests[0]?.type === 'upgrade' ? undefined : this.#view.nowMicros);
      this.#findDeadlines(tree, purpose === 'run' ? settledMicros : Infinity);
      if (this.needsFlush) return undefined;
      if (tree && this.#mayNotUpgrade(tree, requests)) return this.#preview(tree, requests);
    } catch (error) {
      return loadFailure(this.#options.key, error);
    }
    if (loading) this.lifecycle.amend({ loading: undefined });
    if (isRevived) this.lifecycle.send({ type: 'retried' });
    else this.firstNewNumber = tree?.nextNumber ?? 0;
    if (!isRevived && (tree?.isUpgraded || requests[0]?.type === 'upgrade')) this.#upgradeFailed();
    const completes = purpose === 'run' && !isBlocked(this.lifecycle.stored);
    if (tree?.isUpgraded || isRevived) {
      const error = this.draft.migrate(completes ? 'complete' : 'defer');
      if (error || this.draft.needsLock) return error;
    }
    if (tree?.isUpgraded) this.#renumberTimers(tree);
    if (hold?.type !== 'locked') return undefined;
    const isPassive = !tree?.isUpgraded && requests.every(({ type }) => PASSIVE.has(type));
    breakLock(this.steps, hold, isPassive ? 'onlyRead' : 'needInstance');
    return undefined;
  }

  /** A later `migrate` may accept only this version, so the state for `retry()` must keep up. */
  #upgradeFailed(): void {
    try {
      const beforeFailure = upgradeBeforeFailure(this.#options, this.#view.record);
      if (beforeFailure !== undefined) this.lifecycle.amend({ beforeFailure });
    } catch {
      // The instance stays readable. `retry()` and the check of a deploy report the error.
    }
  }

  #findDeadlines(tree: ActorTree | undefined, settledMicros: number): void {
    for (const timer of tree?.timers ?? []) {
      const deadline = deadlineOf(timer);
      if (deadline > this.#view.nowMicros) {
        this.nextTimerMicros = Math.min(this.nextTimerMicros, deadline);
      } else if (deadline > settledMicros) this.needsFlush = true;
    }
  }

  /** While processes with another machine run, only a step may commit an upgrade. */
  #mayNotUpgrade(tree: ActorTree, requests: readonly Request[]): boolean {
    const { loading, hold } = this.header;
    if (!(tree.isUpgraded || loading?.error) || !this.#options.isContested?.()) return false;
    if (!requests.every(({ type }) => type === 'read' || type === 'create')) return false;
    if (this.lifecycle.hasFailed || (hold !== undefined && hold.type !== 'locked')) return true;
    // The timers that the upgrade has added do not count as due work.
    const stored = storedWorkOf(this.#view).timers.map(({ number }) => number);
    return !this.steps.waiting().some((it) => it.type !== 'timer' || stored.includes(it.number));
  }

  /** Answers the requests from the upgraded tree, and discards that tree. */
  #preview(tree: ActorTree, requests: readonly Request[]): undefined {
    this.draft.tree = undefined;
    const snapshot = tree.preview(isBlocked(this.header) ? 'defer' : 'complete');
    this.results.push(...requests.map(({ type }) => (type === 'read' ? snapshot : undefined)));
  }

  /** A migration may replace a pending timer. Its successors keep its place if they are due. */
  #renumberTimers({ timers }: ActorTree): void {
    const { pending } = this.header;
    const at = pending.findIndex((it) => {
      return it.type === 'timer' && !timers.some(({ number }) => number === it.number);
    });
    if (at < 0) return;
    const deferred = timers.filter(({ id }) => id === DEFERRED.id).map(({ number }) => number);
    const due = this.steps.waiting().filter((it) => {
      return it.type === 'timer' && !pending.includes(it) && !deferred.includes(it.number);
    });
    this.lifecycle.amend({ pending: pending.toSpliced(at, 0, ...due) });
  }

  /** Takes the waiting steps, until one fails or the batch is full. */
  #catchUp(requests: readonly Request[]): void {
    const { draft, lifecycle, steps } = this;
    const { inbox } = this.#view;
    lifecycle.checkHold(requests);
    if (lifecycle.blocker !== undefined || this.header.hold?.type === 'locked') return;
    for (const step of steps.waiting()) {
      // The messages that did not fit into the view may precede the timer.
      const hasTakenAll = step.type === 'timer' && steps.consumed === inbox.length;
      if (hasTakenAll && isTruncated(inbox)) this.#endsEarly = true;
      if (step.type === 'message' && steps.consumed > 0 && this.#awaitsJob) this.#endsEarly = true;
      if (this.#isFull || lifecycle.hasFailed) break;
      const recorded = draft.recorder?.steps.length ?? 0;
      const failure = steps.take(step);
      if (failure !== undefined) {
        // Otherwise each read during a backoff would add the same failure to the history.
        if (!lifecycle.counts(failure)) draft.recorder?.discardFrom(recorded);
        lifecycle.stepFailed(step, failure);
        break;
      }
      if (steps.leftMessage !== undefined) break;
      const { pending } = this.header;
      if (step === pending[0]) lifecycle.send({ type: 'stepSucceeded' });
      else if (pending.length > 0) this.#endsEarly = true;
    }
    if (this.#view.hasOlderMessages && steps.consumed === inbox.length) this.#endsEarly = true;
  }

  #handle(request: Request): Result {
    const { draft, steps } = this;
    const { blocker } = this.lifecycle;
    const { type } = request;
    const tree = draft.load();
    let error: ConclaveError | undefined;
    draft.hasCaller = type === 'send' || type === 'create';
    if (tree === undefined) {
      if (type === 'wake') return undefined;
      if (type === 'signal' && !request.signal.create) {
        // Only an event through a reference is meant for any instance with this id.
        const { incarnation, to, event } = request.signal;
        return incarnation === undefined && to === 0 ? draft.postpone(event) : undefined;
      }
      const isStep = type === 'create' || type === 'send' || type === 'signal';
      if (!isStep) return blocker ?? notFound(this.#options.key);
      const creation = this.#mayHideMessages ? createCallOf(request) : undefined;
      if (creation && this.lifecycle.awaitsInput) error = this.#createInsteadOfMessage(creation);
      else error = blocker ?? steps.apply(creation ?? request)?.error;
    } else if (type === 'create') return undefined;
    else if (type === 'signal') error = steps.applyOrStore(tree, request.signal);
    else if (type === 'send' && steps.isDuplicate(request)) error = steps.reuseOfKey(request);
    else if (type === 'send') error = blocker ?? steps.apply(request)?.error;
    else if (type === 'check') error = blocker;
    else if (type === 'recovery') recordProbation(steps, tree, request.phase);
    return error ?? draft.tree?.snapshot;
  }

  /** A success ends the attempts of the failed message, which stays in its place in the inbox. */
  #createInsteadOfMessage(creation: StepRequest): ConclaveError | undefined {
    const failure = this.steps.apply(creation);
    if (failure !== undefined || this.draft.needsLock) return failure?.error;
    this.lifecycle.send({ type: 'skipped', pending: [], error: '' });
    return undefined;
  }

  /** Handles a request that does not take the waiting steps first. */
  #handleAlone(request: Request): Result {
    const { draft, steps } = this;
    const { stored } = this.lifecycle;
    const { type } = request;
    if (type === 'retry' || type === 'skip') {
      const isLate = type === 'skip' && request.failureId !== failureIdOf(stored);
      // This batch may have suspended the instance, so the caller cannot make this check.
      if (type === 'skip' && !isLate && !request.isForced && wouldSkipOutput(this.lifecycle)) {
        return skipRefused(this.#options.key);
      }
      const result = isLate ? draft.tree?.snapshot : resume(steps, type);
      if (this.header !== stored) draft.note(type);
      return result;
    }
    if (type === 'abandoned' && request.version === this.#view.version) countAbandonedClaim(steps);
    const migrates = type === 'upgrade' && draft.snapshots.length === 0 && draft.tree?.isOutdated;
    return migrates ? draft.migrate('defer') : undefined;
  }

  /** Sets the record, if there is anything to commit. A lock is always released. */
  #seal(): this {
    const { draft, lifecycle, steps } = this;
    if (draft.needsLock) return this;
    const hasSteps = draft.snapshots.length > 0;
    const hasMessages = steps.consumed > 0 || draft.effects.length > 0;
    const isChanged = hasSteps || hasMessages || this.header !== lifecycle.stored;
    if (!isChanged && !draft.recorder?.steps.length && draft.mode !== 'run') return this;
    const state = draft.save();
    const { recovery: crashCount, hold, pending } = this.header;
    if (crashCount && !mayRepeatJobs(steps, crashCount)) lifecycle.amend({ recovery: undefined });
    if (draft.tree?.isFinished) lifecycle.send({ type: 'finished' });
    else if (hold?.type === 'suspended' && (hasSteps || pending !== lifecycle.stored.pending)) {
      lifecycle.send({ type: 'recordChanged' });
    }
    const record = recordOf(this.header, state) || (steps.hasMarkedKeys ? keysOnlyRecord() : '');
    // Other hosts assume that a record without a header has a new snapshot for their subscribers.
    this.record = hasSteps ? record : withHeader(record);
    return this;
  }

  /** The instance has a row without a state, so its view may omit messages that wait for it. */
  get #mayHideMessages(): boolean {
    return this.#view.record !== '' && lacksState(this.#view.record);
  }

  /**
   * This batch has created such an instance. The reply to the commit returns the waiting messages,
   * and no call may overtake them.
   */
  get #mustAwaitInbox(): boolean {
    return this.#mayHideMessages && this.draft.load() !== undefined;
  }

  /** Pending steps are committed one by one, so that a crash counts against the right step. */
  get #isFull(): boolean {
    const left = this.header.pending.length;
    const hasAdvanced = left > 0 && left < this.lifecycle.stored.pending.length;
    return this.draft.isFull || this.draft.needsLock || this.#endsEarly || hasAdvanced;
  }

  /**
   * Whether a new job has events that it should receive before a later step can stop it. A batch
   * still takes its first call and its first message, so that a frequent timer cannot starve them.
   */
  get #awaitsJob(): boolean {
    return this.draft.newestRecipient >= this.firstNewNumber;
  }
}

function needsOwnBatch({ type }: Request): boolean {
  return SEPARATE.has(type);
}
