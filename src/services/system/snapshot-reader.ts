/** The application's end of the protocol in `feed.ts`, across all incarnations of one actor. */
import type { MessagePort } from 'node:worker_threads';
import type { AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { failureError } from '../../runtime/host/failure.js';
import { interrupted, onAbort, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { warnOnce } from '../../runtime/support/misspelt.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { BACKLOG_MAX, READ, type Report, sharedCounter } from './feed.js';
import { decodeMessage, type SystemMessage } from './messages.js';
import type { CallOptions } from './options.js';
import { decodeRecord } from './records.js';

/** Node.js would fire a longer timer at once, so a longer timeout means none. */
const TIMER_MS_MAX = 2 ** 31 - 1;

type Listener = (snapshot: AnyMachineSnapshot) => void;

/** A pending `getSnapshot` or `waitFor`. */
interface Waiter {
  /** The number of the actor's current snapshot when the wait began. */
  readonly after: number;
  offer(snapshot: AnyMachineSnapshot): void;
  fail(error: unknown): void;
}

export class SnapshotReader {
  /** See `ThreadInput`. */
  readonly subscribers = sharedCounter();
  readonly published = sharedCounter();
  /** Resolves when the last incarnation has ended, and its reports have been received. */
  drained: Promise<void> = Promise.resolve();
  readonly #name: string;
  readonly #machine: AnyStateMachine;
  readonly #onEmit: (event: AnyEventObject) => void;
  readonly #listeners = new Set<Listener>();
  readonly #waiters = new Set<Waiter>();
  #port: MessagePort | undefined;
  /** Why no further snapshot will come, unless the application restarts the actor. */
  #end: Error | undefined;

  constructor(name: string, machine: AnyStateMachine, onEmit: (event: AnyEventObject) => void) {
    this.#name = name;
    this.#machine = machine;
    this.#onEmit = onEmit;
  }

  /** Switches to the channel of a new incarnation. */
  open(port: MessagePort): void {
    this.#port = port;
    this.#end = undefined;
    this.drained = new Promise((resolve) => port.once('close', resolve));
    let backlog: Int32Array;
    port.on('message', (report: Report) => {
      if (report.type === 'opened') backlog = report.backlog;
      if (Atomics.sub(backlog, 0, 1) === BACKLOG_MAX) Atomics.notify(backlog, 0);
      this.#receive(report);
    });
  }

  end(reason: Error): void {
    this.#end = reason;
    for (const waiter of this.#waiters) waiter.fail(reason);
  }

  subscribe(listener: Listener): { unsubscribe(): void } {
    // The wrapper lets the same function subscribe twice.
    const own: Listener = (snapshot) => listener(snapshot);
    this.#listeners.add(own);
    this.#countSubscribers();
    return {
      unsubscribe: () => {
        this.#listeners.delete(own);
        this.#countSubscribers();
      },
    };
  }

  waitFor(
    test: (snapshot: AnyMachineSnapshot) => boolean,
    options: CallOptions,
  ): Promise<AnyMachineSnapshot> {
    const { timeoutMs = Infinity } = options;
    const signal = signalOf(options);
    const what = `the wait for a snapshot of '${this.#name}'`;
    return new Promise((resolve, reject) => {
      const finish = (): void => {
        clearTimeout(timer);
        ignoreSignal();
        this.#waiters.delete(waiter);
        this.#countSubscribers();
      };
      const fail = (error: unknown): void => {
        finish();
        reject(error);
      };
      const offer = (snapshot: AnyMachineSnapshot): void => {
        if (test(snapshot)) {
          finish();
          resolve(snapshot);
        } else if (snapshot.status === 'done') {
          const state = JSON.stringify(snapshot.value);
          fail(new ConclaveError('FINISHED', `${what} ended: the actor finished in ${state}`));
        }
      };
      const abort = (): void => fail(interrupted(`${what} was aborted`, signal));
      const expire = (): void => fail(new ConclaveError('TIMEOUT', `${what} timed out`));
      const timer = timeoutMs > TIMER_MS_MAX ? undefined : setTimeout(expire, timeoutMs);
      const ignoreSignal = onAbort(signal, abort);
      const waiter: Waiter = { after: Atomics.load(this.published, 0), offer, fail };
      this.#waiters.add(waiter);
      this.#countSubscribers();
      if (signal?.aborted) abort();
      else if (this.#end !== undefined) fail(this.#end);
      else this.#port?.postMessage(READ);
    });
  }

  #countSubscribers(): void {
    Atomics.store(this.subscribers, 0, this.#listeners.size + this.#waiters.size);
  }

  #receive(report: Report): void {
    if (report.type === 'opened') return;
    if (report.type === 'emitted') {
      this.#onEmit((decodeMessage(report.payload) as SystemMessage).event);
      return;
    }
    // A report that was already on its way may be out of date. The counter wraps around.
    const waiters = [...this.#waiters].filter(({ after }) => ((report.number - after) | 0) >= 0);
    const listeners = report.type === 'changed' ? [...this.#listeners] : [];
    let snapshot: AnyMachineSnapshot;
    try {
      if (!(report.record instanceof Uint8Array)) throw failureError(report.record);
      snapshot = decodeRecord(report.record, this.#machine).snapshot;
    } catch (cause) {
      const message = `cannot read a snapshot of '${this.#name}': ${messageOf(cause)}`;
      for (const { fail } of waiters) fail(new ConclaveError('APP', message, { cause }));
      if (listeners.length > 0) warnOnce('CONCLAVE_SNAPSHOT', message);
      return;
    }
    for (const { offer, fail } of waiters) {
      try {
        offer(snapshot);
      } catch (error) {
        fail(error);
      }
    }
    for (const listener of listeners) listener(snapshot);
  }
}
