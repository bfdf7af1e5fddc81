/** The thread's end of the protocol in `feed.ts`, for one incarnation. */

import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import type { AnyMachineSnapshot } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import type { Address } from '../../../../actors/ports.js';
import type { ThreadContext } from '../../../runtime/host/binding.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import { clearTimeout, setTimeout } from '../../../runtime/support/timers.js';
import { isSameState } from '../../../runtime/xstate/snapshots.js';
import type { ActorQueries, InstanceReport, MemberQueries, PublishedState } from '../host.js';
import { BackupCapture } from '../storage/backup-capture.js';
import { type ActorState, encodeSnapshot } from '../storage/records.js';
import {
  BACKLOG_MAX,
  type FeedCounters,
  type FeedRequest,
  type Report,
  type ReportedState,
  sharedCounters,
} from './feed.js';

/**
 * In each interval, a sampled feed reports this many steps, and then only the last one. The steps
 * that enter other states have a count of their own, so that routine steps cannot hide them.
 */
const SAMPLING = { count: 250, intervalMs: 500 };

type Change = readonly [number: number, name: Address, state: PublishedState | Error | undefined];

export class Reporter {
  /** A partition replaces these. By default, a read gets the last published state. */
  queries: MemberQueries = {
    // A reader also watches, so it gets the first state even if that is not on disk yet.
    read: (_, answer) => this.#state && answer(this.#state),
    list: (answer) => answer([]),
  };
  /** The driver sets these before the channel opens. */
  actor: ActorQueries | undefined;
  readonly #counters: FeedCounters;
  readonly #backlog = sharedCounters();
  readonly #capture = new BackupCapture();
  #port: MessagePort | undefined;
  /** The reports of the first step, which precedes the channel. */
  readonly #early: Report[] = [];
  #watched: Set<Address> | 'all' = 'all';
  #isSampled = false;
  /** The steps of this interval. `omitted` counts those with a change that were not reported. */
  #counts = { moved: 0, stayed: 0, omitted: 0 };
  /** The last step, if it was not reported. */
  #unreported: Change | undefined;
  #timer: NodeJS.Timeout | undefined;
  #requested = 0;
  /** The listener of each slot that was requested, and not released. */
  readonly #tickets = new Map<number, () => void>();
  #ticketCount = 0;
  #state: PublishedState | Error | undefined;
  readonly #cluster: ClusterVersionSource;

  constructor(thread: ThreadContext, counters: FeedCounters) {
    this.#cluster = thread;
    this.#counters = counters;
    thread.onChannel((port) => {
      this.#port = port;
      this.post({ type: 'opened', backlog: this.#backlog });
      for (const report of this.#early.splice(0)) this.post(report);
      port.on('message', (request: FeedRequest) => this.#handle(request));
    });
  }

  publish(name: Address, state: PublishedState | Error | undefined): void {
    this.#receiveRequests();
    const before = this.#state;
    this.#state = state;
    const number = (Atomics.add(this.#counters.published, 0, 1) + 1) | 0;
    const isWatched = this.#watched === 'all' || this.#watched.has(name);
    if (isWatched) this.#postChange([number, name, state]);
    else if (this.#isSampled) this.#sample([number, name, state], before);
  }

  /** Ends a sampled feed with the last state. The last incarnation also counts its members. */
  stop({ isLast }: { isLast: boolean }): void {
    if (!this.#isSampled) return;
    this.#endInterval();
    if (isLast) this.post({ type: 'summary', omitted: 0, members: this.queries.count?.() });
  }

  /** See `InvokeSlots.acquire`. */
  acquireSlot(name: string, sinceMs: number, onGrant: () => void): () => void {
    const ticket = ++this.#ticketCount;
    this.#tickets.set(ticket, onGrant);
    this.post({ type: 'acquire', ticket, name, sinceMs });
    return () => {
      if (this.#tickets.delete(ticket)) this.post({ type: 'release', ticket });
    };
  }

  post(report: Report): void {
    if (this.#port === undefined) {
      this.#early.push(report);
      return;
    }
    Atomics.add(this.#backlog, 0, 1);
    this.#port.postMessage(report);
    while (Atomics.wait(this.#backlog, 0, BACKLOG_MAX) === 'ok');
  }

  #postChange([number, name, state]: Change): void {
    this.post({ type: 'changed', number, name, state: this.#reported(state) });
  }

  #postInspection(id: number, report: InstanceReport | undefined): void {
    const { state, run } = report ?? {};
    const isLive = state !== undefined && 'snapshot' in state;
    const encoded = isLive ? this.#reported(state.snapshot, state) : this.#reported(state);
    this.post({ type: 'inspect', id, state: encoded, run });
  }

  #sample(change: Change, before: Change[2]): void {
    this.#timer ??= setTimeout(() => this.#endInterval(), SAMPLING.intervalMs).unref();
    const [was, now] = [before, change[2]].map((it) => (isSnapshot(it) ? it : undefined));
    const hasStayed = was && now && (was.value === now.value || isSameState(was.value, now.value));
    const isReported = ++this.#counts[hasStayed ? 'stayed' : 'moved'] <= SAMPLING.count;
    this.#unreported = isReported ? undefined : change;
    if (isReported) this.#postChange(change);
    else if (!hasStayed || was.context !== now.context) this.#counts.omitted++;
  }

  #endInterval(): void {
    clearTimeout(this.#timer);
    if (this.#unreported !== undefined) this.#postChange(this.#unreported);
    const omitted = this.#counts.omitted - (this.#unreported === undefined ? 0 : 1);
    if (omitted > 0) this.post({ type: 'summary', omitted });
    this.#timer = undefined;
    this.#unreported = undefined;
    this.#counts = { moved: 0, stayed: 0, omitted: 0 };
  }

  /** A message can overtake an earlier request to watch its step, because they use two ports. */
  #receiveRequests(): void {
    const requested = Atomics.load(this.#counters.requested, 0);
    if (requested === this.#requested || this.#port === undefined) return;
    this.#requested = requested;
    for (let it = receiveMessageOnPort(this.#port); it; it = receiveMessageOnPort(this.#port)) {
      this.#handle(it.message as FeedRequest);
    }
  }

  #handle(request: FeedRequest): void {
    if (request.type === 'open') {
      this.#watched = request.watched === 'all' ? 'all' : new Set(request.watched);
      this.#isSampled = request.isSampled;
    } else if (request.type === 'read') {
      const { id, name } = request;
      this.queries.read(name, (state) =>
        this.post({ type: 'read', id, state: this.#reported(state) }),
      );
    } else if (request.type === 'list') {
      const { id, filter } = request;
      this.queries.list((members) => this.post({ type: 'list', id, members }), filter);
    } else if (request.type === 'count') {
      this.queries.readCounts?.((counts) => this.post({ type: 'count', id: request.id, counts }));
    } else if (request.type === 'backup') {
      const batch = this.#capture.take(request.step, this.actor as ActorQueries);
      this.post({ type: 'backup', id: request.id, batch });
    } else if (request.type === 'inspect') {
      this.actor?.inspect(request.name, (report) => this.#postInspection(request.id, report));
    } else if (request.type === 'history') {
      const { id, name, limit } = request;
      this.actor?.readHistory(name, limit, (it) => this.post({ type: 'history', id, ...it }));
    } else if (request.type === 'retry') {
      this.queries.retry?.(request.name, (report) => this.#postInspection(request.id, report));
    } else if (request.type === 'letters') {
      const { id, query } = request;
      this.actor?.listLetters((letters) => this.post({ type: 'letters', id, letters }), query);
    } else if (request.type === 'repair') {
      this.actor?.repairLetter(request.action, request.number, (error) => {
        this.post({ type: 'repair', id: request.id, error: error && describeFailure(error) });
      });
    } else if (request.type === 'restarted') this.actor?.onRestart(request.name);
    else if (request.type === 'grant') this.#tickets.get(request.ticket)?.();
    else if (this.#watched !== 'all' && 'name' in request) {
      if (request.type === 'watch') this.#watched.add(request.name);
      else this.#watched.delete(request.name);
    }
  }

  #reported(state: PublishedState | Error | undefined, work?: ActorState): ReportedState {
    if (state === undefined || state instanceof Uint8Array) return state;
    if (state instanceof Error) return { failed: describeFailure(state) };
    try {
      return encodeSnapshot(state, work, this.#cluster);
    } catch (error) {
      // Reading a snapshot must not crash the actor.
      return { unreadable: describeFailure(error) };
    }
  }
}

function isSnapshot(state: Change[2]): state is AnyMachineSnapshot {
  return !(state === undefined || state instanceof Uint8Array || state instanceof Error);
}
