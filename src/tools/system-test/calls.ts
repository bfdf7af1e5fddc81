/** Decides when each call of a test settles, and passes the system's failures to those calls. */
import type { Address } from '../../../actors/ports.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Monitor } from './monitor.js';
import { afterTurn } from './real-loop.js';
import type { Scheduler } from './scheduler.js';

/** These calls send a message, so their rejections have a `reason`. */
const SENDING = ['send', 'ask', 'remove', 'create'];
/**
 * These calls copy their event or start to watch at once. All others first let the actors finish,
 * so that a read sees the result of a stub that the test has just resolved.
 */
const IMMEDIATE = [...SENDING, 'waitFor'];

interface Call {
  readonly method: string;
  /** The actor, member or family. Undefined for a call on the system. */
  readonly target: Address | undefined;
  reject(error: unknown): void;
}

export class Calls {
  readonly #scheduler: Scheduler;
  readonly #monitor: Monitor;
  /** In the order of their start. */
  readonly #pending = new Set<Call>();
  /** Each function begins a call that waits for the actors to finish. */
  readonly #deferred = new Set<() => void>();
  #isWatching = false;

  constructor(scheduler: Scheduler, monitor: Monitor) {
    this.#scheduler = scheduler;
    this.#monitor = monitor;
  }

  /** Returns a copy of a reference or a system in which each asynchronous method is tracked. */
  tracked<T extends object>(methods: T): T {
    const target = 'name' in methods ? String(methods.name) : undefined;
    const entries = Object.entries(methods).map(([method, value]) => {
      if (typeof value !== 'function') return [method, value];
      const call = (...given: unknown[]): unknown => {
        if (method === 'get') return this.tracked(value(...given));
        if (method === 'subscribe' || method === 'health') return value(...given);
        const begin = () => value(...given);
        const answer = IMMEDIATE.includes(method) ? begin() : this.#defer(method, begin);
        return this.#track(answer, method, target);
      };
      return [method, call];
    });
    return Object.fromEntries(entries);
  }

  /** Call this before `close`, which must refuse only the calls that the test makes after it. */
  beginDeferred(): void {
    for (const begin of this.#deferred) begin();
  }

  #defer(method: string, begin: () => unknown): Promise<unknown> {
    return new Promise((resolve) => {
      const start = (): void => {
        if (this.#deferred.delete(start)) resolve(begin());
      };
      // No timer fires during `close`, so an `advance` that has not begun must reject.
      if (method === 'advance') this.#scheduler.whenSettled(() => resolve(begin()));
      else {
        this.#deferred.add(start);
        this.#scheduler.whenSettled(start);
      }
    });
  }

  /** The call settles only after the actors have finished all work that it has caused. */
  #track(answer: Promise<unknown>, method: string, target: Call['target']): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const call = { method, target, reject };
      const settle = (): void => {
        this.#scheduler.whenSettled(() => {
          this.#reportFailure();
          if (this.#pending.delete(call)) resolve(answer);
        });
      };
      this.#pending.add(call);
      answer.then(settle, (error) => {
        // The test never sees this error if the call has already rejected with another one.
        if (this.#pending.has(call)) this.#monitor.received(target, Object(error).cause);
        settle();
      });
      if (!this.#isWatching) void this.#expireUnanswered();
    });
  }

  /** The latest call gets the failure, because the test may not be awaiting an earlier one yet. */
  #reportFailure(): void {
    const failure = this.#pending.size > 0 ? this.#monitor.takeFailure() : undefined;
    if (failure === undefined) return;
    const call = [...this.#pending].at(-1) as Call;
    this.#pending.delete(call);
    call.reject(failure);
  }

  async #expireUnanswered(): Promise<void> {
    this.#isWatching = true;
    do await afterTurn();
    while (!this.#scheduler.isIdle);
    this.#isWatching = false;
    this.#reportFailure();
    for (const { method, target, reject } of this.#pending) {
      const name = target === undefined ? 'the system' : `'${target}'`;
      const problem = `${method}() of ${name} has no answer, and time does not pass by itself`;
      const remedy = 'if the answer needs a timer, call advance(ms) before you await this call';
      const reason = SENDING.includes(method) && { reason: 'unanswered' };
      reject(Object.assign(new ConclaveError('TIMEOUT', `${problem}; ${remedy}`), reason));
    }
    this.#pending.clear();
  }
}
