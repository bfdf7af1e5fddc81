/** Applies single steps to a draft: a timer, a message, a call, or a signal from an actor. */

import { createsRecipient, sentMicrosOf } from '../../../../actors/durable/messages.js';
import { ANY_EVENT, isMarkedKey } from '../../../../actors/durable/protocol.js';
import type { PendingCall, PendingStep } from '../../../../machines/durable/header.js';
import type { FailurePolicy } from '../../../../machines/durable/instance.js';
import { limit } from '../../../../machines/limits.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import type { Signal } from '../definition.js';
import {
  callUndone,
  eventDropped,
  eventIgnored,
  eventLost,
  eventSetAside,
  eventWithoutHandler,
  type HandlerChange,
  keyReused,
  notFound,
  sendRefused,
  unhandledFailure,
} from '../instance-errors.js';
import { isOutdated } from '../link/own-deploys.js';
import { eventDigestOf } from '../record/event-digest.js';
import { ActorTree } from '../xstate/actor-tree.js';
import type { StoredMessage } from '../xstate/isolated-system.js';
import { isRejection, rejectionOf } from '../xstate/jobs.js';
import { reasonToKeep, type StoredEvent } from '../xstate/kept-events.js';
import {
  creationOf,
  decodeCall,
  encodeCall,
  encodeRejection,
  type StepRequest,
} from '../xstate/pending-calls.js';
import { saveTree } from '../xstate/record.js';
import { deadlineOf, setAside } from '../xstate/timers.js';
import { BATCH_BYTES } from './calls.js';
import type { Draft, DraftOptions, StepFailure } from './draft.js';
import { wasInterrupted } from './interrupted.js';
import type { Lifecycle } from './lifecycle.js';
import {
  CREATION,
  describeMessage,
  describeSignal,
  describeStep,
  eventOfStep,
  waitingStepsOf,
} from './waiting-steps.js';

export interface BatchOptions extends DraftOptions, FailurePolicy {
  randomName(): string;
  /** Whether the process with this address is known to have stopped or disconnected. */
  isGone?(address: string | undefined): boolean;
  /** The address of this process. */
  readonly address?: string;
}

interface KeptEvent {
  readonly type: string;
  readonly change: HandlerChange;
}

/** A blocked instance keeps this many events of its actors, and reports further ones as errors. */
const PENDING_MAX = limit('durable.pendingEvents', 1_000, [1, 4]);

export class Steps {
  readonly options: BatchOptions;
  readonly draft: Draft;
  readonly lifecycle: Lifecycle;
  /** The keys that the commit adds to the instance. */
  readonly idempotencyKeys: string[] = [];
  /** The digest of each of those keys' events. */
  readonly eventDigests: number[] = [];
  /** The number of messages taken from the inbox. */
  consumed = 0;
  /** Whether the machine has received an event from a caller or an actor. */
  hasEvents = false;
  /** The type of the next message, if this host must leave that message to a later deploy. */
  leftMessage: string | undefined;
  /** The last burst of which the machine has handled an event; see `DetailedView.burst`. */
  burst: symbol | undefined;

  constructor(options: BatchOptions, draft: Draft, lifecycle: Lifecycle) {
    this.options = options;
    this.draft = draft;
    this.lifecycle = lifecycle;
    this.burst = draft.view.burst;
  }

  /** The tree that encodes and decodes calls. It is empty until the instance is created. */
  get codec(): ActorTree {
    return this.draft.load() ?? new ActorTree(this.options, '');
  }

  get hasMarkedKeys(): boolean {
    return [...this.draft.view.idempotencyKeys, ...this.idempotencyKeys].some(isMarkedKey);
  }

  addKey(key: string, eventDigest: number): void {
    this.idempotencyKeys.push(key);
    this.eventDigests.push(eventDigest);
  }

  /** The steps that must precede any new event. */
  waiting(header = this.lifecycle.header): PendingStep[] {
    const { inbox, nowMicros } = this.draft.view;
    const messages = this.#takesMessages ? inbox.slice(this.consumed) : [];
    return waitingStepsOf(this.draft.load(), header, messages, nowMicros);
  }

  /** The messages to a missing instance wait until a call or a message creates it. */
  get #takesMessages(): boolean {
    return this.draft.load() !== undefined || this.#creator !== undefined;
  }

  /** The first message that can create the instance. It may follow messages that cannot. */
  get #creator(): string | undefined {
    const { inbox, found } = this.draft.view;
    return inbox.find(createsRecipient) ?? (found?.creator || undefined);
  }

  describe(step: PendingStep | undefined): string {
    return step ? describeStep(this.codec, step, this.draft.view.inbox[this.consumed]) : 'an event';
  }

  /** Takes a waiting step. */
  take(step: PendingStep): StepFailure | undefined {
    const { draft } = this;
    if (step.type === 'message') {
      const body = draft.view.inbox[this.consumed];
      // A stored step may refer to a message that must wait for the creation.
      if (body === undefined || !this.#takesMessages) return undefined;
      const failure = this.#receive(step, body);
      if (failure === undefined && this.leftMessage === undefined) this.consumed++;
      return failure;
    }
    const kept = this.#keptEventOf((it) => eventOfStep(it, step));
    if (step.type === 'call') return kept === undefined ? this.#resume(step) : this.#block(kept);
    const { timers } = draft.load() as ActorTree;
    const at = timers.findIndex(({ number }) => number === step.number);
    const timer = timers[at];
    // An earlier step may have cancelled the timer, and a deploy may have extended it.
    if (timer === undefined || deadlineOf(timer) > draft.view.nowMicros) return undefined;
    if (kept !== undefined) return this.#setAside(step.number, kept);
    return draft.step(this.describe(step), (it) => it.fire(at));
  }

  /** Takes the step of a request, after creating the instance if the request asks for that. */
  apply(request: StepRequest): StepFailure | undefined {
    const { draft } = this;
    const { key, repeatActions } = this.options;
    if (!repeatActions && wasInterrupted(request, draft.view)) {
      return { error: callUndone(key), ranActions: false };
    }
    const creation = draft.load() === undefined ? creationOf(request) : undefined;
    const refusal = creation && this.#create((it) => it.start(creation.input));
    if (refusal !== undefined || draft.needsLock || request.type === 'create') return refusal;
    const { tree } = draft;
    if (tree === undefined) return { error: notFound(key), ranActions: false };
    if (request.type === 'signal') return this.#signal(request.signal);
    if (this.isDuplicate(request)) {
      const error = this.reuseOfKey(request);
      return error && { error, ranActions: false };
    }
    const { event, idempotencyKey, isStrict } = request;
    const what = `the event '${event.type}'`;
    // The event's key stays unused, for a resend after `retry()`.
    if (tree.isFinished) {
      const { snapshot } = tree;
      if (isStrict) return { error: eventIgnored(key, what, snapshot), ranActions: false };
      if (snapshot.status !== 'error') return undefined;
      return { error: sendRefused(key, what, snapshot), ranActions: false };
    }
    this.hasEvents = true;
    const digest = idempotencyKey === undefined ? ANY_EVENT : this.#digestOf(event);
    const failure = draft.step(what, (it) => it.send(event), { isStrict });
    if (!failure && idempotencyKey !== undefined) this.addKey(idempotencyKey, digest);
    return failure;
  }

  /** A signal that cannot be applied now is stored, because no caller can repeat it. */
  applyOrStore(tree: ActorTree, given: Signal): ConclaveError | undefined {
    const signal = this.#continueBurst(tree, given);
    const { isResult, to } = signal;
    const isStored = this.lifecycle.header.pending.some(
      (it) => it.type === 'call' && it.job === to,
    );
    if ((isResult && isStored) || !tree.accepts(signal)) return undefined;
    const waits = this.lifecycle.blocker !== undefined || this.lifecycle.hasFailed;
    const failure = waits ? undefined : this.#signal(signal);
    if (signal.burst !== undefined && !waits && !failure) this.burst = signal.burst;
    const error = failure?.error ?? this.lifecycle.blocker;
    const isKept = waits || (failure !== undefined && (isResult || failure.isBackpressure));
    if (!isKept || this.draft.mode === 'trial') return error;
    const pending = this.waiting();
    const bytesMax = isResult ? this.options.maxRecordBytes : freeBytesOf(pending);
    let step = encodeCall(this.codec, { type: 'signal', signal }, bytesMax);
    if (step.encoded === '') {
      if (!isResult && !failure && error) {
        return eventDropped(this.options.key, describeSignal(tree, signal), error);
      }
      // The host keeps a result that the machine has not rejected, and offers it again.
      if (!isResult || !failure || (failure.isBackpressure && !failure.ranActions)) return error;
      step = encodeRejection(this.codec, to, `the result cannot be stored, and ${error?.message}`);
    }
    if (failure !== undefined) this.lifecycle.stepFailed(step, failure);
    else this.lifecycle.amend({ pending: [...pending, step] });
    return undefined;
  }

  /** The rest of a burst outlives its sender. A signal without `from` needs only its recipient. */
  #continueBurst(tree: ActorTree, signal: Signal): Signal {
    const { burst } = signal;
    if (burst === undefined || burst !== this.burst || tree.accepts(signal)) return signal;
    const { from: _, ...withoutSender } = signal;
    return withoutSender;
  }

  isDuplicate(request: StepRequest): boolean {
    const key = request.type === 'send' ? request.idempotencyKey : undefined;
    if (key === undefined) return false;
    return this.draft.view.idempotencyKeys.includes(key) || this.idempotencyKeys.includes(key);
  }

  /** The refusal of a duplicate whose key was used for another event. */
  reuseOfKey(request: StepRequest & { type: 'send' }): ConclaveError | undefined {
    const { event, idempotencyKey = '' } = request;
    const stored = this.draft.view.found?.usedKeys.find(({ key }) => key === idempotencyKey);
    const added = this.eventDigests[this.idempotencyKeys.indexOf(idempotencyKey)];
    const digests = [added ?? stored?.eventDigest ?? ANY_EVENT, this.#digestOf(event)];
    const matches = digests.includes(ANY_EVENT) || digests[0] === digests[1];
    return matches ? undefined : keyReused(this.options.key, idempotencyKey, event.type);
  }

  #digestOf(event: unknown): number {
    return eventDigestOf(event, this.options.definition.constants);
  }

  /** The step's event, if the machine must not ignore it; see `kept-events.ts`. */
  #keptEventOf(eventIn: (tree: ActorTree) => StoredEvent | undefined): KeptEvent | undefined {
    const { definition, standing } = this.options;
    const tree = this.draft.load();
    if (tree === undefined || tree.isFinished) return undefined;
    try {
      const stored = eventIn(tree);
      const change = stored && reasonToKeep(definition, standing?.()?.writers ?? [], stored);
      return change && { type: stored.event.type, change };
    } catch {
      // The step reports a message that cannot be decoded.
      return undefined;
    }
  }

  /** Like a full inbox, a missing handler is no fault of the instance, so no attempt is counted. */
  #block({ type, change }: KeptEvent): StepFailure {
    const error = eventWithoutHandler(this.options.key, type, change);
    return { error, ranActions: false, isBackpressure: true };
  }

  #setAside(number: number, { type, change }: KeptEvent): StepFailure | undefined {
    const { draft } = this;
    const error = eventSetAside(this.options.key, type, change);
    const failure = draft.step(`the event '${type}'`, (it) => setAside(it.timers, number));
    if (failure !== undefined) return failure;
    this.lifecycle.errors.push(error);
    const { snapshot, timers } = draft.load() as ActorTree;
    draft.recorder?.begin(
      'timer',
      snapshot.value,
      timers.find((it) => it.number === number)?.event,
    );
    draft.recorder?.rollBack(error);
    return undefined;
  }

  #resume(step: PendingCall): StepFailure | undefined {
    const request = decodeCall(this.codec, step);
    if (request === undefined) return step.isRepeatable ? undefined : this.#lost();
    const failure = this.apply(request);
    if (failure === undefined || failure.isBackpressure || step.job !== undefined) return failure;
    // The machine has rejected an event whose caller is gone.
    this.lifecycle.errors.push(failure.error);
    return undefined;
  }

  #receive(step: PendingStep, body: string): StepFailure | undefined {
    if (this.draft.load() === undefined) {
      const failure = this.#create((it) => it.startFor(this.#creator as string));
      if (failure !== undefined) return failure;
    }
    if (this.draft.needsLock || this.draft.tree?.isFinished) return undefined;
    let message: StoredMessage | undefined;
    const messageIn = (tree: ActorTree): StoredMessage => (message ??= tree.decodeMessage(body));
    const kept = this.#keptEventOf((it) => it.eventOfMessage(messageIn(it), sentMicrosOf(body)));
    if (kept === undefined) {
      const what = message ? describeMessage(message[1].type) : this.describe(step);
      return this.draft.step(what, (it) => it.receive(messageIn(it)));
    }
    if (!isOutdated(this.options.standing?.())) return this.#block(kept);
    this.leftMessage = kept.type;
    return undefined;
  }

  #create(start: (tree: ActorTree) => void): StepFailure | undefined {
    this.draft.tree = new ActorTree(this.options, this.options.randomName());
    return this.draft.step(CREATION, start);
  }

  /** The actions of a lost call may have run, so only an operator or `repeatActions` drops it. */
  #lost(): StepFailure | undefined {
    const { key, repeatActions } = this.options;
    const [advice, drop] = this.draft.load()
      ? ['send the event again', 'skip()']
      : ['create the instance again', 'delete()'];
    if (!repeatActions)
      return { error: eventLost(key, `${advice} after ${drop}`), ranActions: true };
    this.lifecycle.errors.push(eventLost(key, advice));
    return undefined;
  }

  #signal(signal: Signal): StepFailure | undefined {
    const { draft } = this;
    let before: string | undefined;
    this.hasEvents = true;
    const run = (tree: ActorTree): void => {
      if (isRejection(signal) && !tree.isFinished) before = saveTree(tree);
      tree.signal(signal);
    };
    const isOutput = signal.isResult && !isRejection(signal);
    const what = describeSignal(this.codec, signal);
    const failure = draft.step(what, run, isOutput ? { output: signal } : {});
    if (isOutput && failure?.isUnstorable && !failure.ranActions) {
      // Another attempt would fail in the same way, so the job fails instead.
      this.lifecycle.errors.push(failure.error);
      return this.#signal(rejectionOf(signal.to, failure.error.cause));
    }
    if (before !== undefined && draft.tree?.snapshot.status === 'error') {
      this.lifecycle.errors.push(unhandledFailure(this.options.key, draft.tree.snapshot));
      if (draft.mode !== 'trial') this.lifecycle.send({ type: 'errorUnhandled', before });
    }
    return failure;
  }
}

/** The capacity that a blocked instance has left for the events of its actors. */
export function freeBytesOf(pending: readonly PendingStep[]): number {
  let bytes = pending.length < PENDING_MAX() ? BATCH_BYTES() : 0;
  for (const step of pending) if (step.type === 'call') bytes -= step.encoded.length;
  return bytes;
}
