/**
 * An endpoint is a mailbox without an actor. Code outside the actors, such as a client, a server or
 * a benchmark, uses one to talk to them. Its messages use the same network as the actors' messages.
 */

import type { Address, DropReason, Envelope, Micros, Outgoing } from '../../../actors/ports.js';
import { type Pending, PendingRequests } from '../router/pending-requests.js';
import { RequestNumbers } from '../router/request-numbers.js';
import type { Mailbox, ThreadRouter } from '../router/thread-router.js';
import { type Abortable, abortable, signalOf } from '../support/aborted.js';
import { ConclaveError } from '../support/errors.js';
import { checkOptions } from '../support/misspelt.js';
import { queueMicrotask } from '../support/timers.js';
import type { Notice, NoticeBoard } from './notices.js';
import type { Resident } from './thread-host.js';

/** The constructor arguments of an `Endpoint`. `ActorSystem.endpoint` provides them. */
export interface EndpointOptions {
  readonly name: Address;
  readonly id: number;
  readonly incarnation: number;
  /** See `RequestNumbers`; default 0. */
  readonly processOffset?: number;
  readonly router: Pick<ThreadRouter, 'send' | 'flush' | 'isReceiving'>;
  readonly now: () => Micros;
  /** Asks the thread's loop to run a turn no later than `deadline`. */
  readonly alarm: (deadline: Micros) => void;
  readonly onClose: (endpoint: Endpoint) => void;
  readonly notices?: NoticeBoard;
  /**
   * No request times out while this returns true.
   *
   * @internal
   */
  readonly isPaused?: () => boolean;
  /** The error of an actor that has crashed and has not been started again. */
  readonly crashOf?: (actor: Address) => Error | undefined;
}

/** The argument of `Endpoint.request`. */
export interface EndpointRequest extends Pick<Outgoing, 'to' | 'kind' | 'payload'>, Abortable {
  /** Rejects with `TIMEOUT` if no reply arrives within this many milliseconds; default 5,000. */
  readonly timeoutMs?: number;
}

/** The callbacks of a request. Exactly one of them is called, once. */
export interface Waiter {
  resolve(reply: Envelope): void;
  reject(error: ConclaveError): void;
}

interface Call extends Pending {
  readonly waiter: Waiter;
  /** The actor's error, if it crashed while this request was pending. */
  readonly crash?: Error;
  /** See `callRepeatably`. */
  readonly isRepeatable: boolean;
}

/** `call` numbers its requests above this. Lower numbers belong to the callers of `send`. */
const CALLS_FROM = 2 ** 32;
const DEFAULT_TIMEOUT_MS = 5_000;
/** A reply that an actor sent just before its crash has this long to arrive. */
const LAST_REPLY_MICROS = 250_000;
const REQUEST_OPTIONS = { to: 0, kind: 0, payload: 0, timeoutMs: 0, signal: 0 };

/**
 * A named mailbox through which ordinary code exchanges messages with actors.
 *
 * @example
 * const me = system.endpoint('me');
 * const payload = new TextEncoder().encode('1');
 * const reply = await me.request({ to: 'counter', kind: 'custom', payload });
 * me.close();
 */
export class Endpoint implements Mailbox, Resident {
  /**
   * Called for every message except replies to `request()`. That includes replies to messages
   * passed to `send` with a correlation below 2^32. Assign it before sending.
   */
  onMessage: (envelope: Envelope) => void = () => {};
  /** @internal The endpoint passes on the requests of others, so `onMessage` gets every reply. */
  isRelay = false;
  readonly #options: EndpointOptions;
  readonly #calls = new PendingRequests<Call>();
  readonly #subscriptions: (() => void)[] = [];
  readonly #numbers: RequestNumbers;
  #correlation = CALLS_FROM;
  #isFlushScheduled = false;
  #isClosed = false;

  constructor(options: EndpointOptions) {
    this.#options = options;
    this.#numbers = new RequestNumbers(options.processOffset ?? 0, options.incarnation);
  }

  get name(): Address {
    return this.#options.name;
  }

  get id(): number {
    return this.#options.id;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Sends a message, batched with others from the same tick. Throws `CLOSED` after `close()`. */
  send(message: Outgoing): void {
    if (this.#isClosed) throw this.#closedError();
    this.#route(this.#numbers.outgoing(message));
  }

  #route(message: Outgoing): void {
    const { router, id, incarnation } = this.#options;
    router.send(id, incarnation, message);
    if (!this.#isFlushScheduled && !router.isReceiving) {
      this.#isFlushScheduled = true;
      queueMicrotask(this.#flush);
    }
  }

  /** Answers a request. */
  reply(request: Envelope, answer: Pick<Outgoing, 'kind' | 'payload'>): void {
    this.send({ ...answer, to: request.from, rpc: 'reply', correlation: request.correlation });
  }

  /**
   * Sends a request and resolves with its reply. Rejects with `TIMEOUT` when none came in time or
   * the network reported the loss: whether the request had an effect is then unknown. If the actor
   * has crashed, its error is the `cause`. Rejects with `CLOSED` when the endpoint closes first,
   * and with `INTERRUPTED` when the signal is aborted.
   */
  async request(request: EndpointRequest): Promise<Envelope> {
    checkOptions('request', request, REQUEST_OPTIONS);
    return abortable('the request', signalOf(request), () => {
      return new Promise((resolve, reject) => this.call(request, { resolve, reject }));
    });
  }

  /** Like `request`, but with callbacks, which avoids allocating a promise. */
  call(request: Omit<EndpointRequest, 'signal'>, waiter: Waiter): void {
    this.#call(request, waiter, { isRepeatable: false });
  }

  /**
   * Like `call`, but the request stays pending while a crashed actor restarts. Returns the number
   * for `isPending` and `repeat`.
   *
   * @internal
   */
  callRepeatably(request: Omit<EndpointRequest, 'signal'>, waiter: Waiter): number {
    this.#call(request, waiter, { isRepeatable: true });
    return this.#correlation;
  }

  /** @internal */
  isPending(correlation: number): boolean {
    return this.#calls.has(correlation);
  }

  /** @internal Sends a pending request again. */
  repeat(request: Pick<Outgoing, 'to' | 'kind' | 'payload'> & { correlation: number }): void {
    const correlation = this.#numbers.toWire(request.correlation);
    this.#route({ ...request, rpc: 'request', correlation });
  }

  #call(
    request: Omit<EndpointRequest, 'signal'>,
    waiter: Waiter,
    { isRepeatable }: Pick<Call, 'isRepeatable'>,
  ): void {
    const { to, kind, payload, timeoutMs = DEFAULT_TIMEOUT_MS } = request;
    if (this.#isClosed) {
      waiter.reject(this.#closedError());
      return;
    }
    this.#correlation += 1;
    const correlation = this.#correlation;
    const deadline = this.#options.now() + Math.round(timeoutMs * 1000);
    this.#calls.open({ to, kind, correlation, deadline, waiter, isRepeatable });
    const numbered = this.#numbers.toWire(correlation);
    this.#route({ to, kind, payload, rpc: 'request', correlation: numbered });
    this.#options.alarm(deadline);
  }

  /** The number of requests that are waiting for a reply. */
  get openCount(): number {
    return this.#calls.size;
  }

  /**
   * Calls the listener when any actor of the cluster dies or becomes the leader of a Raft group,
   * until this endpoint closes. Notices are best effort, so requests still need timeouts.
   */
  onNotice(listener: (notice: Notice) => void): void {
    if (this.#isClosed) return;
    const unsubscribe = this.#options.notices?.subscribe(listener);
    if (unsubscribe !== undefined) this.#subscriptions.push(unsubscribe);
  }

  /** Fails the pending requests to a dead node now, without waiting for their timeouts. */
  nodeDied(node: Address): void {
    for (const call of this.#calls.closeAll(node)) this.#fail(call, ': it is down');
  }

  /** @internal Fails the pending requests up to this number. `why` ends the error's message. */
  failUpTo(last: number, why: string): void {
    const calls = this.#calls.closeAll();
    for (const call of calls) if (call.correlation > last) this.#calls.open(call);
    for (const call of calls) if (call.correlation <= last) this.#fail(call, `: ${why}`);
  }

  /** Pending requests to the actor fail shortly, with its error as their `cause`. */
  actorCrashed(actor: Address, crash: Error, restartInMs?: number): void {
    const latest = this.#options.now() + LAST_REPLY_MICROS;
    for (const call of this.#calls.closeAll(actor)) {
      const waits = call.isRepeatable && restartInMs !== undefined;
      const deadline = waits ? call.deadline : Math.min(call.deadline, latest);
      this.#calls.open({ ...call, deadline, crash: call.crash ?? crash });
      this.#options.alarm(deadline);
    }
  }

  /** Closes the endpoint and frees its name. Pending requests reject with `CLOSED`. */
  close(): void {
    if (this.#isClosed) return;
    this.#options.router.flush();
    this.#isClosed = true;
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    for (const { waiter } of this.#calls.closeAll()) waiter.reject(this.#closedError());
    this.#options.onClose(this);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  deliver(envelope: Envelope): DropReason | undefined {
    const correlation = this.#numbers.fromWire(envelope.correlation);
    if (envelope.rpc !== 'reply' || correlation <= CALLS_FROM || this.isRelay) {
      this.onMessage(this.#numbers.incoming(envelope));
      return undefined;
    }
    const call = this.#calls.close(correlation);
    if (call === undefined) return 'stray';
    call.waiter.resolve(envelope);
    return undefined;
  }

  lost(correlation: number): void {
    const call = this.#calls.close(this.#numbers.fromWire(correlation));
    if (call !== undefined) this.#fail(call, ': the network lost a message');
  }

  nextDeadline(): Micros | undefined {
    return this.#options.isPaused?.() ? undefined : this.#calls.nextDeadline();
  }

  turn(now: Micros): boolean {
    for (const call of this.#calls.closeDue(now)) this.#fail(call, ' in time');
    return false;
  }

  #fail({ waiter, kind, to, crash }: Call, what: string): void {
    const cause = crash ?? this.#options.crashOf?.(to);
    if (cause === undefined) {
      waiter.reject(new ConclaveError('TIMEOUT', `no reply to '${kind}' from '${to}'${what}`));
      return;
    }
    const message = `no reply to '${kind}' from '${to}', which crashed: ${cause.message}`;
    waiter.reject(new ConclaveError('TIMEOUT', message, { cause }));
  }

  #closedError(): ConclaveError {
    return new ConclaveError('CLOSED', `endpoint '${this.name}' is closed`);
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false;
    this.#options.router.flush();
  };
}
