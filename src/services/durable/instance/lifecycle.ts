/** Runs the lifecycle chart of `machines/durable/` for one batch, and performs its effects. */

import type { Hold, PendingStep, RecordHeader } from '../../../../machines/durable/header.js';
import {
  type FailurePolicy,
  type InstanceEvent,
  stepInstance,
} from '../../../../machines/durable/instance.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import { backingOff, creatorFailed, suspended } from '../instance-errors.js';
import { ERROR_CHARS_MAX, hasFailedCreator, headerOf, isSkippable } from '../record/header.js';
import type { Request } from './calls.js';
import type { Draft, StepFailure } from './draft.js';

export class Lifecycle {
  /** The header in the store. The batch has changed it if `header` is another object. */
  readonly stored: RecordHeader;
  /** The failures that have no caller. They are reported after the commit. */
  readonly errors: ConclaveError[] = [];
  /** The answer to all events, once a step that must precede them has failed. */
  blocker: ConclaveError | undefined;
  /** The interrupted calls that the chart has dropped. */
  readonly undone: PendingStep[] = [];
  #header: RecordHeader;
  readonly #policy: FailurePolicy & { readonly key: string };
  readonly #draft: Draft;

  constructor(policy: FailurePolicy & { readonly key: string }, draft: Draft) {
    this.#policy = policy;
    this.#draft = draft;
    this.stored = headerOf(draft.view.record);
    this.#header = this.stored;
  }

  get header(): RecordHeader {
    return this.#header;
  }

  /** A failed instance keeps its waiting steps for `retry()`. */
  get hasFailed(): boolean {
    return this.#header.beforeFailure !== undefined;
  }

  /** Whether a message has failed to create the instance, so that a call may create it instead. */
  get awaitsInput(): boolean {
    return hasFailedCreator(this.#header) && this.#draft.load() === undefined;
  }

  send(event: InstanceEvent, header = this.#header): void {
    const context = { header, policy: this.#policy, view: this.#draft.view };
    const [next, effects] = stepInstance(context, event);
    this.#header = next;
    for (const effect of effects) {
      if (effect.type === 'reportUndone') this.undone.push(effect.step);
      else {
        this.blocker = this.#suspension(effect.error);
        this.errors.push(this.blocker);
        this.#draft.note('suspension', effect.error);
      }
    }
  }

  /** Changes the fields of the header that do not affect the state of the chart. */
  amend(
    change: Partial<Pick<RecordHeader, 'pending' | 'loading' | 'recovery' | 'beforeFailure'>>,
  ): void {
    this.#header = { ...this.#header, ...change };
  }

  /** Sets `blocker` if the hold forbids an attempt. A call may try a step during its backoff. */
  checkHold(requests: readonly Request[]): void {
    const { hold } = this.#header;
    if (hold?.type === 'suspended') this.blocker = this.#suspension(hold.error);
    else if (this.#isBackingOff(hold) && (hold.mustWait || !requests.some(triesEarly))) {
      this.blocker = this.#backoff(hold.error, this.#header.pending[0]);
    }
  }

  /** An attempt before the end of a backoff counts only if it ran plain actions. */
  counts({ ranActions }: StepFailure): boolean {
    return ranActions || !this.#isBackingOff(this.#header.hold);
  }

  /** Handles the failure of a step that has no caller, and that must not be dropped. */
  stepFailed(step: PendingStep, failure: StepFailure): void {
    const { ranActions, isBackpressure = false } = failure;
    const error = failure.error.message.slice(0, ERROR_CHARS_MAX);
    this.blocker = this.#backoff(error, step);
    if (!this.counts(failure)) return;
    this.errors.push(failure.error);
    if (this.#draft.mode === 'trial') return;
    this.send({ type: 'stepFailed', step, error, ranActions, isBackpressure });
  }

  #isBackingOff(hold: Hold | undefined): hold is Extract<Hold, { type: 'backoff' }> {
    return hold?.type === 'backoff' && this.#draft.view.nowMicros < hold.untilMicros;
  }

  #backoff(reason: string, step: PendingStep | undefined): ConclaveError {
    const { key } = this.#policy;
    const isCreator = step?.type === 'message' && this.#draft.load() === undefined;
    return isCreator ? creatorFailed(key, reason, 'retrying') : backingOff(key, reason);
  }

  #suspension(reason: string): ConclaveError {
    if (this.awaitsInput) return creatorFailed(this.#policy.key, reason, 'suspended');
    const hasState = this.#draft.load() !== undefined;
    return suspended(this.#policy.key, reason, isSkippable(this.#header, hasState));
  }
}

function triesEarly({ type }: Request): boolean {
  return type === 'send' || type === 'signal' || type === 'read';
}
