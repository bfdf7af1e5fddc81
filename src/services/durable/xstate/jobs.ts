/**
 * Promises, callbacks and observables. In an instance's actor tree, a placeholder represents each
 * such job. The real logic runs in a separate actor after the commit, and reports through signals.
 */
import type { AnyActorLogic, AnyEventObject } from 'xstate';
import type { Job, JobSupervisor, RunningJob, Signal } from '../definition.js';
import { ADDRESS } from '../record/address.js';
import { type Actor, newAdaptedActor, type Snapshot, type System } from './adapter.js';

/** The event that copies the real actor's snapshot to the placeholder. */
export const JOB_UPDATE = 'xstate.durable.update';

/** The id and the event type of the timer that ends a job's backoff. It is stored. */
export const RETRY = 'xstate.durable.retry';

/** The message counts toward `maxRecordBytes`, so a record keeps only its start. */
const RETRY_ERROR_CHARS_MAX = 300;

export function attemptOf(placeholder: Actor): number {
  return placeholder._snapshot.conclave$retry?.attempt ?? 1;
}

/** Counts a failed attempt. The timer belongs to the job, so it is cancelled if the job stops. */
export function backOff(job: Actor, delayMs: number, cause: unknown): void {
  const error = textOf(cause).slice(0, RETRY_ERROR_CHARS_MAX).toWellFormed();
  job._snapshot = { ...job._snapshot, conclave$retry: { attempt: attemptOf(job) + 1, error } };
  job.system.scheduler.schedule(job, job, { type: RETRY }, delayMs, RETRY);
}

/** The new number shows that the attempt has not run before, so it needs no probation. */
export function endBackoff(job: Actor, startNumber: number): void {
  const retry = { ...job._snapshot.conclave$retry, attempt: attemptOf(job), startNumber };
  job._snapshot = { ...job._snapshot, conclave$retry: retry };
}

/** A promise may reject with any value, such as a plain object from an HTTP client. */
function textOf(cause: unknown): string {
  const message: unknown = Object(cause) === cause ? (cause as Error).message : String(cause);
  return typeof message === 'string' && message !== '' ? message : 'an error without a message';
}

/** Only promise logic finishes on this event. The probe runs no user code of built-in logic. */
export function isPromiseLogic(logic: AnyActorLogic): boolean {
  const event = { type: 'xstate.promise.resolve' };
  try {
    const after = logic.transition({ status: 'active' }, event, { self: {} } as never);
    return after.status === 'done';
  } catch {
    return false;
  }
}

/** The signal that makes the job with this number fail. */
export function rejectionOf(job: number, error: unknown): Signal {
  const event = { type: JOB_UPDATE, snapshot: { status: 'error', error } };
  return { incarnation: undefined, to: job, event, isResult: true };
}

export function isRejection({ event }: Signal): boolean {
  return event.type === JOB_UPDATE && event['snapshot'].status === 'error';
}

/** The logic of a placeholder. `forward` receives the events that are meant for the real actor. */
export function placeholderFor(
  logic: AnyActorLogic,
  forward: (event: AnyEventObject) => void,
): AnyActorLogic {
  return {
    getInitialSnapshot: (scope, input) => {
      return { ...logic.getPersistedSnapshot(logic.getInitialSnapshot(scope, input)), input };
    },
    getPersistedSnapshot: (snapshot) => snapshot,
    transition: (snapshot, event) => {
      if (event.type === 'xstate.stop') return { ...snapshot, status: 'stopped', input: undefined };
      if (event.type !== JOB_UPDATE) {
        forward(event);
        return snapshot;
      }
      const input = event.snapshot.status === 'active' ? snapshot.input : undefined;
      return { ...snapshot, ...event.snapshot, input };
    },
  };
}

export class PlaceholderJob implements Job {
  readonly idempotencyKey: string;
  readonly number: number;
  readonly attempt: number;
  readonly startNumber: number;
  readonly id: string;
  readonly src: string;
  readonly input: unknown;
  supervisor?: JobSupervisor;
  readonly #placeholder: Actor;
  readonly #post: (signal: Omit<Signal, 'incarnation'>) => void;
  /** Returns the system of the instance's latest tree. */
  readonly #system: () => System;
  /** Set while the job starts or receives an event; see `Signal.burst`. */
  #burst: symbol | undefined;

  constructor(
    placeholder: Actor,
    idempotencyKey: string,
    post: (signal: Omit<Signal, 'incarnation'>) => void,
    system: () => System,
  ) {
    this.idempotencyKey = idempotencyKey;
    this.number = placeholder[ADDRESS].actor;
    this.attempt = attemptOf(placeholder);
    this.startNumber = placeholder._snapshot.conclave$retry?.startNumber ?? this.number;
    this.id = placeholder.id;
    this.src = typeof placeholder.src === 'string' ? placeholder.src : placeholder.id;
    this.input = placeholder._snapshot.input;
    this.#placeholder = placeholder;
    this.#post = post;
    this.#system = system;
  }

  get isPromise(): boolean {
    return isPromiseLogic(this.logic);
  }

  resolve(output: unknown): void {
    this.#update({ status: 'done', output });
  }

  reject(error: unknown): void {
    this.#update({ status: 'error', error });
  }

  sendBack(event: AnyEventObject): void {
    const to = (this.#placeholder._parent as Actor)[ADDRESS].actor;
    this.#post({ to, from: this.number, event, burst: this.#burst });
  }

  start(checkLease: () => void): RunningJob {
    const { id, input } = this;
    const placeholder = this.#placeholder;
    let isStopped = false;
    const isRunning = (): boolean => {
      checkLease();
      return !isStopped;
    };
    const system: System = {
      ...placeholder.system,
      ...{ _register: () => {}, _unregister: () => {} },
      get: (systemId) => this.#system().get(systemId),
      getAll: () => this.#system().getAll(),
      _bookId: () => placeholder.sessionId,
      _sendInspectionEvent: () => {},
      scheduler: { schedule: () => {}, cancel: () => {}, cancelAll: () => {} },
      _relay: (_source, target, event) => {
        if (target === actor) actor._send(event);
        // The placeholder reports the result to the parent, so drop the real actor's report.
        else if (actor._snapshot.status === 'active' && isRunning()) this.sendBack(event);
      },
    };
    const parent = Object.create(placeholder._parent as Actor, { system: { value: system } });
    // As in XState, custom logic continues from its last stored snapshot.
    const snapshot = { ...placeholder._snapshot };
    const actor = newAdaptedActor(this.logic, { id, input, parent, snapshot });
    actor.idempotencyKey = this.idempotencyKey;
    actor[ADDRESS] = placeholder[ADDRESS];
    let last = actor._snapshot;
    actor.subscribe({
      next: (snapshot) => {
        if (snapshot !== last && isRunning()) this.#update(actor.getPersistedSnapshot());
        last = snapshot;
      },
      error: (error) => {
        if (isRunning()) this.reject(error);
      },
    });
    this.#asBurst(() => actor.start());
    return {
      send: (event) => this.#asBurst(() => actor._send(event)),
      stop: (reason) => {
        isStopped = true;
        if (reason !== undefined && this.isPromise) stopWithReason(actor, reason);
        else actor._stop();
      },
    };
  }

  get logic(): AnyActorLogic {
    return this.#placeholder.jobLogic as AnyActorLogic;
  }

  #asBurst(run: () => void): void {
    this.#burst = Symbol('burst');
    try {
      run();
    } finally {
      this.#burst = undefined;
    }
  }

  #update(snapshot: Snapshot): void {
    const isResult = snapshot.status !== 'active';
    const { supervisor, attempt } = this;
    const signal = { to: this.number, event: { type: JOB_UPDATE, snapshot }, isResult };
    if (isResult) supervisor?.settled();
    const delayMs =
      snapshot.status === 'error' ? supervisor?.retryDelayMs(snapshot.error) : undefined;
    this.#post(delayMs === undefined ? signal : { ...signal, retry: { attempt, delayMs } });
  }
}

/** XState hides a promise's controller, and aborts it without a reason. */
function stopWithReason(promise: Actor, reason: Error): void {
  const { prototype } = AbortController;
  const { abort } = prototype;
  prototype.abort = function (this: AbortController): void {
    // The signal's listeners must see the original method.
    prototype.abort = abort;
    this.abort(reason);
  };
  try {
    promise._stop();
  } finally {
    prototype.abort = abort;
  }
}
