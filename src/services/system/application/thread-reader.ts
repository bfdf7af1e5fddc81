/**
 * The application's end of the protocol in `feed.ts`, across all incarnations of one actor or
 * partition of this server.
 */
import type { MessagePort } from 'node:worker_threads';
import type { AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { readSteps } from '../history/history-rows.js';
import { committedStepOf } from '../history/steps.js';
import { lettersIn } from '../links/dead-letters.js';
import { memberOf } from '../messaging/addresses.js';
import { decodeMessage, type SystemMessage } from '../messaging/messages.js';
import type { CallOptions, SystemOptions } from '../options.js';
import type { BackupStep, RecordBatch } from '../storage/backup-capture.js';
import type { RowKey } from '../storage/rows.js';
import {
  type Answer,
  BACKLOG_MAX,
  type FeedCounters,
  type FeedRequest,
  type FeedSummary,
  type Question,
  type Report,
  sharedCounters,
} from '../threads/feed.js';
import type { PromiseSlots } from './promise-slots.js';
import {
  type Asker,
  type ReaderClock,
  SnapshotReader,
  warnIfUnreadable,
} from './snapshot-reader.js';

/** A subscription, or a pending `getSnapshot` or `waitFor`. */
interface Watcher {
  /** The number of states that were published before the watch began. Their reports are stale. */
  readonly after: number;
  readonly asker: Asker;
  /** False for a read, which a new incarnation gets again as a `Query`. */
  readonly isSubscription: boolean;
  /** The id of the read with which it catches up after a restart, until it gets any state. */
  catchUpId?: number | undefined;
}

/** A question that waits for a report. A new incarnation gets it again. */
interface Query {
  readonly request: Extract<FeedRequest, { id: number }>;
  readonly asker: Asker;
}

/** How the last incarnation has ended. */
interface Exit {
  /** Undefined after `kill`. */
  readonly error: Error | undefined;
  /** The supervisor has given up. */
  readonly isFinal: boolean;
}

type Rows = ReadonlyMap<RowKey, Uint8Array>;

type Listeners = { readonly [Name in 'onSnapshot' | 'onEmit' | 'onStep']: SystemOptions[Name] } & {
  readonly onSummary?: ((summary: FeedSummary) => void) | undefined;
  readonly slots: PromiseSlots;
};

/** The storage and the clock, which `testSystem` and a cluster replace. */
export interface ReaderHost extends ReaderClock {
  /** Reads the stored rows. It is called only while the actor is down. */
  readStored(): Rows | Promise<Rows>;
}

export class ThreadReader extends SnapshotReader {
  readonly counters: FeedCounters = { requested: sharedCounters(), published: sharedCounters() };
  /** Resolves when the last incarnation has ended, and its reports have been received. */
  drained: Promise<void> = Promise.resolve();
  readonly #host: ReaderHost;
  readonly #listeners: Listeners;
  readonly #watchers = new Map<Address, Set<Watcher>>();
  readonly #queries = new Map<number, Query>();
  /** The watchers by their `catchUpId`. */
  readonly #catchUps = new Map<number, Watcher>();
  #port: MessagePort | undefined;
  #queryCount = 0;
  /** Undefined while the actor is starting or running. */
  #exit: Exit | undefined;

  constructor(machine: AnyStateMachine, listeners: Listeners, host: ReaderHost) {
    super(machine, host);
    this.#host = host;
    this.#listeners = listeners;
  }

  get isDown(): boolean {
    return this.#exit !== undefined;
  }

  /** Switches to the channel of a new incarnation. */
  open(port: MessagePort): void {
    const isRestart = this.#port !== undefined;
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
      else this.#receive(report, port);
    });
    const isSampled = this.#listeners.onSummary !== undefined;
    const watched = this.#listeners.onSnapshot && !isSampled ? 'all' : [...this.#watchers.keys()];
    this.#request({ type: 'open', watched, isSampled });
    if (isRestart) this.#catchUp();
    for (const { request } of this.#queries.values()) this.#request(request);
  }

  /** Called when an incarnation has ended. */
  exited(exit: Exit): void {
    this.#exit = exit;
    for (const query of this.#queries.values()) this.#answerOffline(query, exit);
  }

  end(reason: Error): void {
    this.endReason = reason;
    for (const { asker } of this.#queries.values()) asker.fail(reason);
  }

  ask(question: Question, asker: Asker): () => void {
    const { type } = question;
    if (type === 'watch') return this.#watch(question.name, { asker, isSubscription: true });
    const unwatch =
      type === 'read' ? this.#watch(question.name, { asker, isSubscription: false }) : undefined;
    const id = ++this.#queryCount;
    const query = { request: { ...question, id }, asker };
    this.#queries.set(id, query);
    if (this.#exit === undefined || !this.#answerOffline(query, this.#exit)) {
      if (this.endReason === undefined) this.#request(query.request);
      else asker.fail(this.endReason);
    }
    return () => {
      this.#queries.delete(id);
      unwatch?.();
    };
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
    const what = `the backup's wait for '${name}'`;
    return this.query(what, { type: 'backup', step }, options, (answer, resolve) => {
      if (answer.type === 'backup') resolve(answer.batch);
    });
  }

  /** Like `backup`, without a wait. No query has the id 0. */
  endBackup(step: 'release' | 'end'): void {
    this.#request({ type: 'backup', id: 0, step });
  }

  /** Answers without the actor, which is down. Returns false if the question needs the actor. */
  #answerOffline({ request, asker }: Query, exit: Exit): boolean {
    const { id } = request;
    const fromRows = (answerOf: (rows: Rows) => Answer): void => {
      const read = async (): Promise<Answer> => answerOf(await this.#host.readStored());
      read().then(asker.answer, asker.fail);
    };
    if (request.type === 'inspect') fromRows((rows) => this.#inspection(request.name, rows, exit));
    else if (request.type === 'history' && request.limit > 0) {
      fromRows((rows) => ({
        type: 'history',
        steps: readSteps(rows, request.name, request.limit),
      }));
    } else if (request.type === 'letters') {
      fromRows((rows) => ({ type: 'letters', letters: lettersIn(rows) }));
    } else if (request.type === 'backup') asker.answer({ type: 'backup', batch: undefined });
    else if (request.type === 'repair') {
      const message = 'the actor that stores it is down; restart it, and list the letters again';
      const error = new ConclaveError('ACTOR_FAILED', message, exit.error && { cause: exit.error });
      asker.answer({ type: 'repair', error: describeFailure(error) });
    } else return false;
    this.#queries.delete(id);
    return true;
  }

  #inspection(name: Address, rows: Rows, { error, isFinal }: Exit): Answer {
    const state = rows.get(name);
    const run = {
      nowMs: this.#host.unixMs(),
      dueInMs: undefined,
      error: error && describeFailure(error),
      status: isFinal ? 'failed' : undefined,
    } as const;
    return { type: 'inspect', state, run: state === undefined && memberOf(name) ? undefined : run };
  }

  /** Returns a function that ends the watch. */
  #watch(name: Address, given: Pick<Watcher, 'asker' | 'isSubscription'>): () => void {
    const watcher: Watcher = { after: Atomics.load(this.counters.published, 0), ...given };
    const watchers = getOrAdd(this.#watchers, name, () => new Set());
    if (watchers.add(watcher).size === 1) this.#request({ type: 'watch', name });
    return () => {
      this.#endCatchUp(watcher);
      if (!watchers.delete(watcher) || watchers.size > 0) return;
      this.#watchers.delete(name);
      this.#request({ type: 'unwatch', name });
    };
  }

  /**
   * The last incarnation may have stored a step without publishing it, and a start publishes no
   * idle member. Each subscription of a member therefore reads the member's current state.
   */
  #catchUp(): void {
    for (const [name, watchers] of this.#watchers) {
      for (const watcher of watchers) {
        if (!watcher.isSubscription || memberOf(name) === undefined) continue;
        const id = ++this.#queryCount;
        this.#endCatchUp(watcher);
        watcher.catchUpId = id;
        this.#catchUps.set(id, watcher);
        this.#request({ type: 'read', id, name });
      }
    }
  }

  #endCatchUp(watcher: Watcher): void {
    if (watcher.catchUpId !== undefined) this.#catchUps.delete(watcher.catchUpId);
    watcher.catchUpId = undefined;
  }

  #request(request: FeedRequest): void {
    this.#port?.postMessage(request);
    Atomics.add(this.counters.requested, 0, 1);
  }

  #receive(report: Exclude<Report, { ticket: number }>, port: MessagePort): void {
    const { onEmit, onSnapshot } = this.#listeners;
    if (report.type === 'opened') return;
    if (report.type === 'summary') this.#listeners.onSummary?.(report);
    else if (report.type === 'stepped') this.#listeners.onStep?.(committedStepOf(report.step));
    else if (report.type === 'emitted') {
      onEmit?.(report.name, (decodeMessage(report.payload) as SystemMessage).event);
    } else if (report.type === 'changed') {
      const { name, number, state } = report;
      const answer = { type: 'read', state } as const;
      for (const watcher of [...(this.#watchers.get(name) ?? [])]) {
        if (((number - watcher.after) | 0) <= 0) continue;
        if (port === this.#port) this.#endCatchUp(watcher);
        watcher.asker.answer(answer);
      }
      const snapshot = onSnapshot && this.snapshotIn(name, answer);
      if (snapshot instanceof Error) warnIfUnreadable(snapshot);
      else if (snapshot !== undefined) onSnapshot?.(name, snapshot);
    } else {
      const watcher = this.#catchUps.get(report.id);
      if (watcher !== undefined) this.#endCatchUp(watcher);
      (watcher ?? this.#queries.get(report.id))?.asker.answer(report);
    }
  }
}
