/**
 * The application's reads of one actor or partition: their timeouts, and the decoding of their
 * answers. A subclass reaches the actor, on this server or on the active one of a cluster.
 */
import type { AnyMachineSnapshot, AnyStateMachine, Subscription } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { failureError } from '../../../runtime/host/failure.js';
import { interrupted, onAbort } from '../../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../../runtime/support/errors.js';
import { warnOnce } from '../../../runtime/support/misspelt.js';
import {
  clearTimeout,
  queueMicrotask,
  setTimeout,
  TIMER_MS_MAX,
  unixMs,
} from '../../../runtime/support/timers.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import type { HistoryReport, MemberFilter, MemberStatus } from '../host.js';
import type { StoredLetter } from '../links/dead-letters.js';
import type { LetterQuery } from '../links/letter-index.js';
import type { CallOptions, MachineRef } from '../options.js';
import { type ActorState, decodeRecord } from '../storage/records.js';
import type { Answer, Question, ReportedState } from '../threads/feed.js';
import { type ActorInspection, inspectionOf } from './inspection.js';

/** Receives the answer to a question. A `read` or a `watch` also gets each later state. */
export interface Asker {
  answer(answer: Answer): void;
  fail(error: unknown): void;
}

/** `testSystem` has its own clock. */
export interface ReaderClock {
  unixMs(): number;
  /** Returns a function that cancels the timer. */
  setTimer(ms: number, expire: () => void): () => void;
}

export const REAL_CLOCK: ReaderClock = {
  unixMs,
  setTimer: (ms, expire) => {
    const timer = ms > TIMER_MS_MAX ? undefined : setTimeout(expire, ms);
    return () => clearTimeout(timer);
  },
};

export abstract class SnapshotReader {
  /** Why no further answer will come, unless the application restarts the actor. */
  endReason: Error | undefined;
  /** A remote caller replaces it after a deploy. */
  machine: AnyStateMachine;
  readonly #clock: ReaderClock;
  /** All watchers of an actor get the same report, which is decoded once. */
  readonly #snapshots = new WeakMap<Answer, AnyMachineSnapshot | undefined | Error>();

  constructor(machine: AnyStateMachine, clock: ReaderClock) {
    this.machine = machine;
    this.#clock = clock;
  }

  /** The asker may be called at once. Returns a function that withdraws the question. */
  abstract ask(question: Question, asker: Asker): () => void;

  /** The end of a timeout's message, if the reader knows why the actor cannot answer. */
  outageText(): string {
    return '';
  }

  subscribe(name: Address, subscriber: Parameters<MachineRef['subscribe']>[0]): Subscription {
    const observer = typeof subscriber === 'function' ? { next: subscriber } : subscriber;
    if (typeof observer !== 'object' || observer === null) {
      throw usage('subscribe needs a function, or an observer such as { next, error, complete }');
    }
    const answer = (it: Answer): void => {
      const snapshot = this.snapshotIn(name, it);
      if (snapshot instanceof Error) warnIfUnreadable(snapshot);
      else if (snapshot !== undefined) notify(() => observer.next?.(snapshot));
    };
    const unwatch = this.ask({ type: 'watch', name }, { answer, fail: () => {} });
    if (!observer.complete && !observer.error) return { unsubscribe: unwatch };
    const stop = new AbortController();
    const unsubscribe = (): void => {
      unwatch();
      stop.abort();
    };
    const end = (error?: unknown): void => {
      if (stop.signal.aborted) return;
      unsubscribe();
      const isComplete = error === undefined || hasCode(error, 'CLOSED');
      notify(() => (isComplete ? observer.complete?.() : observer.error?.(error)));
    };
    const options = { timeoutMs: Infinity, signal: stop.signal };
    this.waitFor(name, (it) => it?.status === 'done', options).then(() => end(), end);
    return { unsubscribe };
  }

  /** Resolves with the first snapshot that passes. An absent member's snapshot is undefined. */
  waitFor(
    name: Address,
    test: (snapshot: AnyMachineSnapshot | undefined) => boolean,
    options: Required<CallOptions>,
  ): Promise<AnyMachineSnapshot | undefined> {
    const what = `the wait for a snapshot of '${name}'`;
    return this.query(what, { type: 'read', name }, options, (answer, resolve) => {
      const snapshot = this.snapshotIn(name, answer);
      if (snapshot instanceof Error) throw snapshot;
      if (test(snapshot)) resolve(snapshot);
      else if (snapshot?.status === 'done') {
        const state = JSON.stringify(snapshot.value);
        throw new ConclaveError('FINISHED', `${what} ended: the actor finished in ${state}`);
      }
    });
  }

  /** Resolves with undefined for a key without a member. */
  inspect(
    type: 'inspect' | 'retry',
    name: Address,
    options: Required<CallOptions>,
  ): Promise<ActorInspection | undefined> {
    return this.query(`${type}() of '${name}'`, { type, name }, options, (answer, resolve) => {
      if (answer.type !== 'inspect') return;
      const decoded = this.#decode(name, answer.state);
      if (decoded instanceof Error) throw decoded;
      resolve(answer.run && inspectionOf(decoded, answer.run));
    });
  }

  history(name: Address, limit: number, options: Required<CallOptions>): Promise<HistoryReport> {
    const what = `the read of the history of '${name}'`;
    return this.query(what, { type: 'history', name, limit }, options, (answer, resolve) => {
      if (answer.type === 'history') resolve(answer);
    });
  }

  list(
    family: string,
    options: Required<CallOptions>,
    filter: MemberFilter | undefined,
  ): Promise<readonly MemberStatus[]> {
    const what = `the list of the family '${family}'`;
    return this.query(what, { type: 'list', filter }, options, (answer, resolve) => {
      if (answer.type === 'list') resolve(answer.members);
    });
  }

  count(family: string, options: Required<CallOptions>): Promise<MemberCounts> {
    const what = `the count of the family '${family}'`;
    return this.query(what, { type: 'count' }, options, (answer, resolve) => {
      if (answer.type === 'count') resolve(answer.counts);
    });
  }

  letters(query: LetterQuery, options: Required<CallOptions>): Promise<readonly StoredLetter[]> {
    const what = 'the list of dead letters';
    return this.query(what, { type: 'letters', query }, options, (answer, resolve) => {
      if (answer.type === 'letters') resolve(answer.letters);
    });
  }

  /**
   * Resolves with the reason why the letter has stayed, if any. A new incarnation never gets the
   * request, because the letter itself may have ended the last one.
   */
  repair(
    action: 'retry' | 'discard',
    number: number,
    options: Required<CallOptions>,
  ): Promise<Error | undefined> {
    const what = `the ${action} of a dead letter`;
    return this.query(what, { type: 'repair', action, number }, options, (answer, resolve) => {
      if (answer.type === 'repair') resolve(answer.error && failureError(answer.error));
    });
  }

  /** Passes each answer to `take`, until that resolves the query or throws. */
  protected query<T>(
    what: string,
    question: Question,
    { timeoutMs, signal }: Required<CallOptions>,
    take: (answer: Answer, resolve: (result: T) => void) => void,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      let isOver = false;
      let withdraw: (() => void) | undefined;
      const settler =
        <Result>(settle: (result: Result) => void) =>
        (result: Result): void => {
          isOver = true;
          cancelTimer();
          ignoreSignal();
          withdraw?.();
          settle(result);
        };
      const fail = settler(reject);
      const abort = (): void => fail(interrupted(`${what} was aborted`, signal));
      const expire = (): void =>
        fail(new ConclaveError('TIMEOUT', `${what} timed out${this.outageText()}`));
      const cancelTimer = this.#clock.setTimer(timeoutMs, expire);
      const ignoreSignal = onAbort(signal, abort);
      const answer = (it: Answer): void => {
        try {
          if (!isOver) take(it, settler(resolve));
        } catch (error) {
          fail(error);
        }
      };
      if (signal?.aborted) abort();
      else withdraw = this.ask(question, { answer, fail });
      if (isOver) withdraw?.();
    });
  }

  /** Returns a snapshot, undefined for a key without a member, or why there is neither. */
  protected snapshotIn(name: Address, answer: Answer): AnyMachineSnapshot | undefined | Error {
    if (!this.#snapshots.has(answer)) {
      const decoded = this.#decode(name, 'state' in answer ? answer.state : undefined);
      this.#snapshots.set(answer, decoded instanceof Error ? decoded : decoded?.snapshot);
    }
    return this.#snapshots.get(answer);
  }

  protected decodeRecord(record: Uint8Array): ActorState {
    return decodeRecord(record, this.machine);
  }

  #decode(name: Address, state: ReportedState): ActorState | undefined | Error {
    if (state === undefined) return undefined;
    if ('failed' in state) return failureError(state.failed);
    try {
      if ('unreadable' in state) throw failureError(state.unreadable);
      return this.decodeRecord(state);
    } catch (cause) {
      const message = `cannot read a snapshot of '${name}': ${messageOf(cause)}`;
      return new ConclaveError('APP', message, { cause });
    }
  }
}

/** As in XState, a listener's exception is thrown later, so that the other listeners still run. */
function notify(call: () => void): void {
  try {
    call();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

/** A listener cannot receive an error. The failure of a member is reported elsewhere. */
export function warnIfUnreadable(error: Error): void {
  if (hasCode(error, 'APP')) warnOnce('CONCLAVE_SNAPSHOT', error.message);
}
