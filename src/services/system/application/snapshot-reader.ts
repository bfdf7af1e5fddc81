/**
 * The application's end of the protocol in `feed.ts`, across all incarnations of one actor or
 * partition.
 */
import type { MessagePort } from 'node:worker_threads';
import type { AnyMachineSnapshot, AnyStateMachine, Subscription } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { describeFailure, failureError } from '../../../runtime/host/failure.js';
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
import type { MemberFilter, MemberStatus, RunState } from '../host.js';
import { lettersIn, type StoredLetter } from '../links/dead-letters.js';
import { memberOf } from '../messaging/addresses.js';
import { decodeMessage, type SystemMessage } from '../messaging/messages.js';
import type { CallOptions, MachineRef, SystemOptions } from '../options.js';
import type { BackupStep, RecordBatch } from '../storage/backup-capture.js';
import { type ActorState, decodeRecord } from '../storage/records.js';
import type { RowKey } from '../storage/rows.js';
import {
  BACKLOG_MAX,
  type FeedCounters,
  type FeedRequest,
  type FeedSummary,
  type Report,
  type ReportedState,
  sharedCounters,
} from '../threads/feed.js';
import { type ActorInspection, inspectionOf } from './inspection.js';
import type { PromiseSlots } from './promise-slots.js';

/** Gets a snapshot, undefined for a key without a member, or the reason why there is neither. */
type Offer = (snapshot: AnyMachineSnapshot | undefined | Error) => void;

/** A subscription, or a pending `getSnapshot` or `waitFor`. */
interface Watcher {
  /** The number of states that were published before the watch began. Their reports are stale. */
  readonly after: number;
  readonly offer: Offer;
}

/** A call that waits for a report. A new incarnation gets its request again. */
interface Query {
  readonly request: FeedRequest;
  answer(report: Extract<Report, { id: number }>): void;
  fail(error: unknown): void;
  /** Answers without the actor, which is down. */
  answerOffline?(exit: Exit): void;
}

/** How the last incarnation has ended. */
interface Exit {
  /** Undefined after `kill`. */
  readonly error: Error | undefined;
  /** The supervisor has given up. */
  readonly isFinal: boolean;
}

type Listeners = { readonly [Name in 'onSnapshot' | 'onEmit']: SystemOptions[Name] } & {
  readonly onSummary?: ((summary: FeedSummary) => void) | undefined;
  readonly slots: PromiseSlots;
};

/** The disk and the clock, which `testSystem` replaces. */
export interface ReaderHost {
  /** Reads the rows of the log. It is called only while the actor is down. */
  readStored(): ReadonlyMap<RowKey, Uint8Array>;
  unixMs(): number;
  /** Returns a function that cancels the timer. */
  setTimer(ms: number, expire: () => void): () => void;
}

export const REAL_CLOCK: Omit<ReaderHost, 'readStored'> = {
  unixMs,
  setTimer: (ms, expire) => {
    const timer = ms > TIMER_MS_MAX ? undefined : setTimeout(expire, ms);
    return () => clearTimeout(timer);
  },
};

export class SnapshotReader {
  readonly counters: FeedCounters = { requested: sharedCounters(), published: sharedCounters() };
  /** Resolves when the last incarnation has ended, and its reports have been received. */
  drained: Promise<void> = Promise.resolve();
  /** Why no further report will come, unless the application restarts the actor. */
  endReason: Error | undefined;
  readonly machine: AnyStateMachine;
  readonly #host: ReaderHost;
  readonly #listeners: Listeners;
  readonly #watchers = new Map<Address, Set<Watcher>>();
  readonly #queries = new Map<number, Query>();
  #port: MessagePort | undefined;
  #queryCount = 0;
  /** Undefined while the actor is starting or running. */
  #exit: Exit | undefined;

  constructor(machine: AnyStateMachine, listeners: Listeners, host: ReaderHost) {
    this.machine = machine;
    this.#host = host;
    this.#listeners = listeners;
  }

  get isDown(): boolean {
    return this.#exit !== undefined;
  }

  /** Switches to the channel of a new incarnation. */
  open(port: MessagePort): void {
    this.#port = port;
    this.#exit = undefined;
    this.endReason = undefined;
    this.drained = new Promise((resolve) => port.once('close', resolve));
    const slots = this.#listeners.slots.connect((ticket) => {
      if (this.#port === port) this.#request({ type: 'grant', ticket });
    });
    port.once('close', slots.close);
    let backlog: Int32Array;
    port.on('message', (report: Report) => {
      if (report.type === 'opened') backlog = report.backlog;
      if (Atomics.sub(backlog, 0, 1) === BACKLOG_MAX) Atomics.notify(backlog, 0);
      if (report.type === 'acquire') slots.acquire(report.ticket, report.name, report.sinceMs);
      else if (report.type === 'release') slots.release(report.ticket);
      else this.#receive(report);
    });
    const isSampled = this.#listeners.onSummary !== undefined;
    const watched = this.#listeners.onSnapshot && !isSampled ? 'all' : [...this.#watchers.keys()];
    this.#request({ type: 'open', watched, isSampled });
    for (const { request } of this.#queries.values()) this.#request(request);
  }

  /** Called when an incarnation has ended. */
  exited(exit: Exit): void {
    this.#exit = exit;
    for (const query of this.#queries.values()) query.answerOffline?.(exit);
  }

  end(reason: Error): void {
    this.endReason = reason;
    for (const query of this.#queries.values()) query.fail(reason);
  }

  subscribe(name: Address, subscriber: Parameters<MachineRef['subscribe']>[0]): Subscription {
    const observer = typeof subscriber === 'function' ? { next: subscriber } : subscriber;
    if (typeof observer !== 'object' || observer === null) {
      throw usage('subscribe needs a function, or an observer such as { next, error, complete }');
    }
    const unwatch = this.#watch(name, (snapshot) => {
      if (snapshot instanceof Error) warnIfUnreadable(snapshot);
      else if (snapshot !== undefined) notify(() => observer.next?.(snapshot));
    });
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
    return this.#query(what, options, (id, resolve, fail) => {
      const offer: Offer = (snapshot) => {
        try {
          if (snapshot instanceof Error) throw snapshot;
          if (test(snapshot)) resolve(snapshot);
          else if (snapshot?.status === 'done') {
            const state = JSON.stringify(snapshot.value);
            throw new ConclaveError('FINISHED', `${what} ended: the actor finished in ${state}`);
          }
        } catch (error) {
          fail(error);
        }
      };
      return {
        request: { type: 'read', id, name },
        answer: (report) => report.type === 'read' && offer(this.#snapshotOf(name, report.state)),
        onEnd: this.#watch(name, offer),
      };
    });
  }

  /** Resolves with undefined for a key without a member. */
  inspect(
    type: 'inspect' | 'retry',
    name: Address,
    options: Required<CallOptions>,
  ): Promise<ActorInspection | undefined> {
    return this.#query(`${type}() of '${name}'`, options, (id, resolve, fail) => {
      const settle = (state: ReportedState, run: RunState | undefined): void => {
        const decoded = this.#decode(name, state);
        if (decoded instanceof Error) fail(decoded);
        else resolve(run && inspectionOf(decoded, run));
      };
      const answerOffline = ({ error, isFinal }: Exit): void => {
        try {
          const record = this.#host.readStored().get(name);
          const status = isFinal ? 'failed' : undefined;
          const run = {
            nowMs: this.#host.unixMs(),
            dueInMs: undefined,
            error: error && describeFailure(error),
            status,
          } as const;
          settle(record, record === undefined && memberOf(name) ? undefined : run);
        } catch (problem) {
          fail(problem);
        }
      };
      return {
        request: { type, id, name },
        answer: (report) => report.type === 'inspect' && settle(report.state, report.run),
        ...(type === 'inspect' && { answerOffline }),
      };
    });
  }

  list(
    family: string,
    options: Required<CallOptions>,
    filter: MemberFilter | undefined,
  ): Promise<readonly MemberStatus[]> {
    return this.#query(`the list of the family '${family}'`, options, (id, resolve) => ({
      request: { type: 'list', id, filter },
      answer: (report) => report.type === 'list' && resolve(report.members),
    }));
  }

  count(family: string, options: Required<CallOptions>): Promise<MemberCounts> {
    return this.#query(`the count of the family '${family}'`, options, (id, resolve) => ({
      request: { type: 'count', id },
      answer: (report) => report.type === 'count' && resolve(report.counts),
    }));
  }

  letters(options: Required<CallOptions>): Promise<readonly StoredLetter[]> {
    return this.#query('the list of dead letters', options, (id, resolve, fail) => ({
      request: { type: 'letters', id },
      answer: (report) => report.type === 'letters' && resolve(report.letters),
      answerOffline: () => {
        try {
          resolve(lettersIn(this.#host.readStored()));
        } catch (error) {
          fail(error);
        }
      },
    }));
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
    return this.#query(`the ${action} of a dead letter`, options, (id, resolve) => ({
      request: { type: 'repair', id, action, number },
      answer: (report) =>
        report.type === 'repair' && resolve(report.error && failureError(report.error)),
      answerOffline: ({ error: cause }) => {
        const message = 'the actor that stores it is down; restart it, and list the letters again';
        resolve(new ConclaveError('ACTOR_FAILED', message, cause && { cause }));
      },
    }));
  }

  /** Notifies the actor that one of its receivers has restarted. */
  notifyOfRestart(name: Address): void {
    this.#request({ type: 'restarted', name });
  }

  /** Resolves with undefined if the step has no batch, or the actor is down. */
  backup(
    step: BackupStep,
    name: Address,
    options: Required<CallOptions>,
  ): Promise<RecordBatch | undefined> {
    return this.#query(`the backup's wait for '${name}'`, options, (id, resolve) => ({
      request: { type: 'backup', id, step },
      answer: (report) => report.type === 'backup' && resolve(report.batch),
      answerOffline: () => resolve(undefined),
    }));
  }

  /** Like `backup`, without a wait. No query has the id 0. */
  endBackup(step: 'release' | 'end'): void {
    this.#request({ type: 'backup', id: 0, step });
  }

  #query<T>(
    what: string,
    { timeoutMs, signal }: Required<CallOptions>,
    begin: (
      id: number,
      resolve: (result: T) => void,
      fail: Query['fail'],
    ) => Omit<Query, 'fail'> & { onEnd?(): void },
  ): Promise<T> {
    const id = ++this.#queryCount;
    return new Promise((resolve, reject) => {
      const settler =
        <Result>(settle: (result: Result) => void) =>
        (result: Result): void => {
          cancelTimer();
          ignoreSignal();
          this.#queries.delete(id);
          query.onEnd?.();
          settle(result);
        };
      const fail = settler(reject);
      const abort = (): void => fail(interrupted(`${what} was aborted`, signal));
      const expire = (): void => fail(new ConclaveError('TIMEOUT', `${what} timed out`));
      const cancelTimer = this.#host.setTimer(timeoutMs, expire);
      const ignoreSignal = onAbort(signal, abort);
      const query = { ...begin(id, settler(resolve), fail), fail };
      this.#queries.set(id, query);
      if (signal?.aborted) abort();
      else if (this.#exit && query.answerOffline) query.answerOffline(this.#exit);
      else if (this.endReason !== undefined) fail(this.endReason);
      else this.#request(query.request);
    });
  }

  /** Returns a function that ends the watch. */
  #watch(name: Address, offer: Offer): () => void {
    const watcher = { after: Atomics.load(this.counters.published, 0), offer };
    const watchers = getOrAdd(this.#watchers, name, () => new Set());
    if (watchers.add(watcher).size === 1) this.#request({ type: 'watch', name });
    return () => {
      if (!watchers.delete(watcher) || watchers.size > 0) return;
      this.#watchers.delete(name);
      this.#request({ type: 'unwatch', name });
    };
  }

  #request(request: FeedRequest): void {
    this.#port?.postMessage(request);
    Atomics.add(this.counters.requested, 0, 1);
  }

  #receive(report: Exclude<Report, { ticket: number }>): void {
    const { onEmit, onSnapshot } = this.#listeners;
    if (report.type === 'opened') return;
    if (report.type === 'summary') this.#listeners.onSummary?.(report);
    else if (report.type === 'emitted') {
      onEmit?.(report.name, (decodeMessage(report.payload) as SystemMessage).event);
    } else if (report.type === 'changed') {
      const { name, number, state } = report;
      const watchers = this.#watchers.get(name);
      if (watchers === undefined && onSnapshot === undefined) return;
      const snapshot = this.#snapshotOf(name, state);
      for (const { after, offer } of [...(watchers ?? [])]) {
        if (((number - after) | 0) > 0) offer(snapshot);
      }
      if (snapshot instanceof Error) warnIfUnreadable(onSnapshot && snapshot);
      else if (snapshot !== undefined) onSnapshot?.(name, snapshot);
    } else this.#queries.get(report.id)?.answer(report);
  }

  #snapshotOf(name: Address, state: ReportedState): AnyMachineSnapshot | undefined | Error {
    const decoded = this.#decode(name, state);
    return decoded instanceof Error ? decoded : decoded?.snapshot;
  }

  #decode(name: Address, state: ReportedState): ActorState | undefined | Error {
    if (state === undefined) return undefined;
    if ('failed' in state) return failureError(state.failed);
    try {
      if ('unreadable' in state) throw failureError(state.unreadable);
      return decodeRecord(state, this.machine);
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
function warnIfUnreadable(error: Error | undefined): void {
  if (error instanceof ConclaveError && error.code === 'APP') {
    warnOnce('CONCLAVE_SNAPSHOT', error.message);
  }
}
