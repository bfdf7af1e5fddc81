/**
 * The client of a replicated state machine. It runs in the caller's thread, batches requests, finds
 * the leader (`machines/rsm/client.ts`) and retries until it gets a reply. A request that was sent
 * but not answered may have been executed, so its outcome is reported as unknown.
 *
 * Many requests may be in flight, in no defined order. The host calls `flush()` to send the queued
 * requests, and reports the result of each network request.
 */

import type { SnapshotFrom } from 'xstate';
import {
  type RsmClientEffect,
  type RsmClientEvent,
  type RsmClientOptions,
  rsmClientMachine,
} from '../../machines/rsm/client.js';
import { createStepper } from '../../machines/step.js';
import { NumberTable } from '../number-table.js';
import type { Address, Micros } from '../ports.js';
import {
  type Attempt,
  type Batch,
  type Call,
  ClientSession,
  type Done,
  markUnknown,
  openAmong,
  Request,
  type RequestKind,
  takeBatch,
} from './requests.js';
import {
  answerIn,
  type BatchAnswer,
  COMMAND_BYTES_MAX,
  type CommandResult,
  decodeSession,
  encodeCommands,
  encodeOpenSession,
  encodeQueries,
  qualifiedBySender,
} from './wire.js';

export interface RsmClientSettings extends RsmClientOptions {
  /**
   * How long the replicas keep an idle session. The client opens a new session once its current one
   * has been idle for half this time.
   */
  readonly sessionTtlMicros: number;
}

export interface RsmClientHost {
  now(): Micros;
  /** Sends a request. The host must later call either `answered` or `noReply` for it, once. */
  request(to: Address, kind: 'rsmSubmit' | 'rsmRead', request: number, payload: Uint8Array): void;
  /** Calls `pauseOver()` after the delay. Replaces any earlier pause. */
  pause(delayMicros: Micros): void;
  /** Asks the host to call `flush()` soon. */
  wantFlush(): void;
}

/** Shared by all clients, so that they share its cache of statechart transitions. */
const STEPPER = createStepper(rsmClientMachine);

export class RsmClient {
  readonly #settings: RsmClientSettings;
  readonly #host: RsmClientHost;
  #state: SnapshotFrom<typeof rsmClientMachine>;
  readonly #events: RsmClientEvent[] = [];
  #isDispatching = false;
  #isFlushWanted = false;
  #waiting: Record<RequestKind, Request[]> = { once: [], plain: [], read: [] };
  readonly #batches = new NumberTable<Batch>();
  readonly #attempts = new NumberTable<Attempt>();
  #session: ClientSession | undefined;
  /** The number of queued requests that were cancelled since the queue was last pruned. */
  #cancelledCount = 0;
  #batchCount = 0;
  #attemptCount = 0;
  #isClosed = false;

  constructor(settings: RsmClientSettings, host: RsmClientHost) {
    this.#settings = settings;
    this.#host = host;
    [this.#state] = STEPPER.initial(settings);
  }

  /** The node that currently receives the requests. */
  get target(): Address {
    return this.#state.context.target;
  }

  /** The number of unanswered batches. */
  get openCount(): number {
    return this.#batches.size;
  }

  /** The chart's state; read-only. */
  get state() {
    return this.#state;
  }

  /**
   * Queues a request. `done` is called exactly once. If the request is refused, `done` is called
   * immediately.
   */
  ask(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    const request = new Request(kind, bytes, done);
    const isTooLarge = bytes.length > COMMAND_BYTES_MAX;
    if (this.#isClosed || isTooLarge) {
      const error = this.#isClosed ? 'closed' : 'tooLarge';
      request.end({ ok: false, error, isUnknown: false });
      return request;
    }
    this.#waiting[kind].push(request);
    this.#wantFlush();
    return request;
  }

  /** Cancels the wait for a request. If it was already sent, it may still be executed. */
  giveUp(request: Request): void {
    if (request.isOver) return;
    const { batch } = request;
    const wasSent = batch !== undefined;
    request.end({ ok: false, error: 'timeout', isUnknown: wasSent });
    if (!wasSent) this.#pruneCancelled(request.kind);
    // The session window now has space for queued commands.
    if (wasSent && this.#waiting.once.length > 0) this.#wantFlush();
    if (batch === undefined || this.#batches.get(batch)?.requests.some((it) => !it.isOver)) return;
    this.#batches.delete(batch);
    this.#dispatch({ type: 'givenUp', batch });
  }

  /** Sends the queued requests, in separate batches for each kind. */
  flush(): void {
    this.#isFlushWanted = false;
    this.#submit('read', undefined);
    this.#submit('plain', undefined);
    if (this.#waiting.once.length === 0) return;
    this.#renewSession();
    const session = this.#session;
    if (session === undefined) this.#dispatch({ type: 'sessionWanted' });
    else this.#submit('once', session);
  }

  answered(attempt: number, from: Address, payload: Uint8Array): void {
    const sent = this.#attempts.get(attempt);
    if (sent === undefined) return;
    const answer = this.decode(payload);
    if (answer === undefined) {
      this.noReply(attempt);
      return;
    }
    this.#attempts.delete(attempt);
    const { batch } = sent;
    const of = this.#batches.get(batch);
    if (of === undefined) return;
    if (answer.status === 'done') {
      this.#finish(batch, of, sent, answer.results);
      this.#dispatch({ type: 'answered', batch, from });
    } else if (answer.status === 'expired') {
      this.#expire(batch, of, sent);
      this.#dispatch({ type: 'answered', batch, from });
    } else {
      const { status } = answer;
      const leader = qualifiedBySender(from, answer.leader);
      // If the network duplicated the message, another copy may have been accepted.
      const wasTaken = status === 'lost' || status === 'shutDown';
      if (wasTaken || of.kind === 'plain') markUnknown(sent);
      this.#dispatch({ type: 'refused', batch, from, leader });
    }
  }

  noReply(attempt: number): void {
    const sent = this.#attempts.get(attempt);
    if (sent === undefined) return;
    this.#attempts.delete(attempt);
    markUnknown(sent);
    const { batch, to } = sent;
    if (this.#batches.has(batch)) this.#dispatch({ type: 'noReply', batch });
    else if (!this.#isClosed) this.#dispatch({ type: 'unheard', from: to });
  }

  pauseOver(): void {
    this.#dispatch({ type: 'pauseTimer' });
  }

  /** Sends requests to these nodes from now on, including the unanswered ones. */
  moveTo(nodes: readonly Address[]): void {
    this.#dispatch({ type: 'moved', nodes });
  }

  /** Fails all pending requests with `closed`, and sends nothing more. */
  close(): void {
    this.#isClosed = true;
    const { once, plain, read } = this.#waiting;
    this.#waiting = { once: [], plain: [], read: [] };
    const sent = this.#batches.values().flatMap(({ requests }) => requests);
    this.#batches.clear();
    for (const it of sent) it.end({ ok: false, error: 'closed', isUnknown: true });
    for (const it of [...once, ...plain, ...read]) {
      it.end({ ok: false, error: 'closed', isUnknown: it.isUnknown });
    }
  }

  // ---- batches

  /** Prunes cancelled requests, so that the queue stays bounded while no session can be opened. */
  #pruneCancelled(kind: RequestKind): void {
    if (2 * ++this.#cancelledCount < this.#waiting[kind].length) return;
    this.#cancelledCount = 0;
    this.#waiting[kind] = [...openAmong(this.#waiting[kind])];
  }

  #submit(kind: RequestKind, session: ClientSession | undefined): void {
    while (this.#waiting[kind].length > 0) {
      const requests = this.#takeBatch(kind, session);
      if (requests.length === 0) return;
      const batch = ++this.#batchCount;
      for (const request of requests) {
        request.batch = batch;
        session?.number(request);
      }
      this.#batches.set(batch, { kind, session, requests });
      this.#dispatch({ type: 'submitted', batch });
    }
  }

  /** Dequeues as many requests as fit in a batch and in the session window. */
  #takeBatch(kind: RequestKind, session: ClientSession | undefined): readonly Request[] {
    const [batch, rest] = takeBatch(this.#waiting[kind], session);
    this.#waiting[kind] = rest;
    return batch;
  }

  #finish(id: number, batch: Batch, sent: Attempt, results: readonly CommandResult[]): void {
    this.#batches.delete(id);
    if (batch.kind === 'open') {
      this.#session = new ClientSession(decodeSession(results[0]), sent.at);
      this.#dispatch({ type: 'sessionOpened' });
      return;
    }
    if (batch.session !== undefined) {
      batch.session.usedAt = Math.max(batch.session.usedAt, sent.at);
    }
    for (const [at, request] of sent.requests.entries()) {
      const result = results[at];
      if (result !== undefined) {
        request.end({ ok: true, result, isRepeated: request.isUnknown });
      } else request.end({ ok: false, error: 'expired', isUnknown: true });
    }
    // The session window now has space for queued commands.
    if (this.#waiting.once.length > 0) this.#wantFlush();
  }

  /** The outcome is unknown: an earlier copy may have been executed before the session expired. */
  #expire(id: number, batch: Batch, sent: Attempt): void {
    this.#batches.delete(id);
    for (const request of sent.requests) {
      request.end({ ok: false, error: 'expired', isUnknown: true });
    }
    if (batch.session === this.#session) this.#loseSession();
  }

  /** Abandons a session that could expire before its next command arrives. */
  #renewSession(): void {
    const session = this.#session;
    if (session === undefined) return;
    if (session.isOld(this.#host.now(), this.#settings.sessionTtlMicros)) this.#loseSession();
  }

  #loseSession(): void {
    this.#session = undefined;
    this.#dispatch({ type: 'sessionLost' });
    if (this.#waiting.once.length > 0) this.#wantFlush();
  }

  #wantFlush(): void {
    if (this.#isFlushWanted) return;
    this.#isFlushWanted = true;
    this.#host.wantFlush();
  }

  // ---- the chart

  #dispatch(event: RsmClientEvent): void {
    this.#events.push(event);
    if (this.#isDispatching) return;
    this.#isDispatching = true;
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        const [state, effects] = STEPPER.step(this.#state, next);
        this.#state = state;
        for (const effect of effects) this.#perform(effect);
      }
    } finally {
      this.#isDispatching = false;
    }
  }

  #perform(effect: RsmClientEffect): void {
    switch (effect.type) {
      case 'send':
        this.#send(effect.batch, effect.to);
        break;
      case 'openSession': {
        const batch = ++this.#batchCount;
        this.#batches.set(batch, { kind: 'open', session: undefined, requests: [] });
        this.#dispatch({ type: 'submitted', batch });
        break;
      }
      case 'useSession':
        this.#wantFlush();
        break;
      case 'setTimer':
        this.#host.pause(effect.delayMicros);
        break;
    }
  }

  #send(id: number, to: Address): void {
    const batch = this.#batches.get(id);
    if (batch === undefined) return;
    const requests = openAmong(batch.requests);
    const attempt = ++this.#attemptCount;
    this.#attempts.set(attempt, { to, batch: id, at: this.#host.now(), requests });
    const kind = batch.kind === 'read' ? 'rsmRead' : 'rsmSubmit';
    this.#host.request(to, kind, attempt, this.encode(batch.kind, batch.session, requests));
  }

  protected decode(payload: Uint8Array): BatchAnswer | undefined {
    return answerIn(payload);
  }

  /** The simulator overrides this to inject bugs. */
  protected encode(
    kind: RequestKind | 'open',
    session: { readonly id: number; readonly first: number } | undefined,
    requests: readonly Request[],
  ): Uint8Array {
    if (kind === 'open') return encodeOpenSession();
    if (kind === 'read') return encodeQueries(requests.map(({ bytes }) => bytes));
    return encodeCommands({
      session: session?.id ?? 0,
      first: session?.first ?? 0,
      commands: requests.map(({ sequence, bytes }) => [sequence, bytes]),
    });
  }
}

/** Wraps a client's request as a `Call`, for a host that serves several clients. */
export function callOf(
  client: Pick<RsmClient, 'answered' | 'noReply'>,
  ...[to, kind, request, payload]: Parameters<RsmClientHost['request']>
): Call {
  return {
    to,
    kind,
    encode: () => payload,
    answered: (from, answer) => client.answered(request, from, answer),
    noReply: () => client.noReply(request),
  };
}
