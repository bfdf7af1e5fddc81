/** Describes one actor or member for `inspect`: its state, its pending work, and its exception. */
import type { AnyEventObject, AnyStateMachine, Snapshot, SnapshotFrom } from 'xstate';
import { type Failure, failureError } from '../../../runtime/host/failure.js';
import { decodeStructured } from '../../../runtime/structured/structured.js';
import { childTableOf } from '../child-table.js';
import type { MemberStatus, RunState } from '../host.js';
import type { ActorState, Timer } from '../storage/records.js';

/**
 * A pending `after`, a delayed `raise` or `sendTo`, or the wait for a promise's next attempt.
 *
 * @example
 * const describe = ({ event, dueAt }: ActorTimer) => `${event.type} at ${dueAt?.toISOString()}`;
 */
export interface ActorTimer {
  /** The event to deliver. For `after`, its type is `xstate.after.DELAY.STATE`. */
  readonly event: AnyEventObject;
  readonly delayMs: number;
  /** 0 if the timer is overdue. */
  readonly remainingMs: number;
  /** Undefined if the actor is not running, and the timer will start again with the actor. */
  readonly dueAt: Date | undefined;
  /** The path of the child that has set the timer. A timer of the root has none. */
  readonly path?: readonly string[];
}

/**
 * The result of `inspect`.
 *
 * @example
 * const explain = ({ error }: ActorInspection) => error?.stack;
 */
export interface ActorInspection<M extends AnyStateMachine = AnyStateMachine> {
  readonly status: MemberStatus['status'];
  /** False if the actor has failed, was killed, or waits for its restart. */
  readonly isRunning: boolean;
  /** The last stored state. Undefined if the actor has no `persist`, and has lost its state. */
  readonly snapshot: SnapshotFrom<M> | undefined;
  /** The exception that has stopped the actor. */
  readonly error: Error | undefined;
  /** The earliest timer comes first. */
  readonly timers: readonly ActorTimer[];
  /** The invokes whose end the machine has not handled. A restart runs those without `outcome`. */
  readonly invokes: readonly {
    readonly id: string;
    readonly src: string;
    readonly input: unknown;
    readonly idempotencyKey: string | undefined;
    /** The number of the attempt that runs, or that a timer will start. It counts from 1. */
    readonly attempt: number;
    /**
     * `backoff` is the wait for the next attempt, and `waiting` the wait for `concurrency` or for
     * space in the backlog. An invoke is `stopped` while its actor is not running.
     */
    readonly status: 'running' | 'backoff' | 'waiting' | 'stopped';
    /** With `retries`, a copy of the error of the previous attempt. */
    readonly lastError?: unknown;
    /** The invoke has ended, but its step has failed. `unstorable` explains a lost outcome. */
    readonly outcome?: { output?: unknown; error?: unknown; unstorable?: string };
    /** Its path in `children`. An invoke of the root's own states has none. */
    readonly path?: readonly string[];
  }[];
  /** The children at all depths, parents first. The root's own promises are only in `invokes`. */
  readonly children: readonly {
    /** The ids from the root's child down to this child. */
    readonly path: readonly string[];
    /** The name of the logic. */
    readonly src: string | undefined;
    readonly systemId: string | undefined;
    /** False for a child that has ended, but to which a context or its parent still refers. */
    readonly isRunning: boolean;
    readonly snapshot: Snapshot<unknown> & { readonly value?: unknown; readonly context?: unknown };
  }[];
}

export function inspectionOf(state: ActorState | undefined, run: RunState): ActorInspection {
  const { snapshot, timers = [], invokes = [] } = state ?? {};
  const { nowMs, dueInMs, error } = run;
  const children = childTableOf(snapshot)?.byNumber;
  const placeOf = (number: number | undefined): { path?: readonly string[] } => {
    const child = number === undefined ? undefined : children?.get(number);
    return child ? { path: child.path } : {};
  };
  const describe = ({ event, delayMicros, dueMs }: Timer, at: number): ActorTimer => {
    const delayMs = delayMicros / 1000;
    const due = dueMs ?? (dueInMs && nowMs + (dueInMs[at] as number));
    if (due === undefined) return { event, delayMs, remainingMs: delayMs, dueAt: undefined };
    const remainingMs = Math.min(delayMs, Math.max(0, Math.round(due - nowMs)));
    return { event, delayMs, remainingMs, dueAt: new Date(due) };
  };
  return {
    status: run.status ?? (snapshot?.status === 'done' ? 'done' : 'active'),
    isRunning: dueInMs !== undefined,
    snapshot,
    error: error && reportedError(error),
    timers: timers
      .flatMap((timer, at) => {
        if (timer.attempt === 'timeout') return [];
        return { ...describe(timer, at), ...placeOf(timer.attempt ? timer.child : timer.owner) };
      })
      .sort((a, b) => a.remainingMs - b.remainingMs),
    invokes: invokes.map(({ id, src, input, key, attempt = 1, lastError, outcome, child }, at) => {
      const status = run.invokes?.[at] ?? 'stopped';
      const optional = {
        ...(lastError && { lastError: withVisibleMessage(decodeStructured(lastError)) }),
        ...(outcome && { outcome }),
        ...placeOf(child),
      };
      return { id, src, input, idempotencyKey: key, attempt, status, ...optional };
    }),
    children: Array.from(children?.values() ?? [], ({ path, src, systemId, phase, snapshot }) => {
      return { path, src, systemId, isRunning: phase === 'running', snapshot: snapshot as never };
    }),
  };
}

export function reportedError(failure: Failure): Error {
  return withVisibleMessage(failureError(failure));
}

/** Applications often serve a report as JSON, which would omit the message of an error. */
function withVisibleMessage<T>(error: T): T {
  if (!(error instanceof Error)) return error;
  const message = { value: error.message, enumerable: true, writable: true, configurable: true };
  return Object.defineProperty(error, 'message', message);
}
