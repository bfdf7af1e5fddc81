/** The handle of one instance. It adds promises, timeouts and types to the host's callbacks. */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  EmittedFrom,
  EventFromLogic,
  InputFrom,
  Observer,
  OutputFrom,
  SnapshotFrom,
  Subscription,
} from 'xstate';
import { idOf, machineOf, READ, shardOf, type View } from '../../../../actors/durable/protocol.js';
import type { HistoryStep } from '../../../runtime/history/history-step.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { BOOLEAN, checkCallOptions } from '../../../runtime/support/misspelt.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import { type RequestOptions, withCloseReason } from '../../../store/clients/base-client.js';
import type { PromiseRetry } from '../definition.js';
import { type Backend, call, limited, query, readerOf } from '../host/calls.js';
import type { Subscriber } from '../instance/subscribers.js';
import {
  closedError,
  failedReadBack,
  instanceError,
  notFound,
  retryFailure,
  unhandledFailure,
} from '../instance-errors.js';
import { checkEvent, checkedCreation, checkName } from '../options.js';
import { ADDRESS, type Address } from '../record/address.js';
import {
  failureIdOf,
  headerOf,
  isSkippable,
  isVisible,
  stateOf,
  suspensionOf,
} from '../record/header.js';
import { copyOf } from '../record/values.js';
import { promiseRetriesOf } from '../xstate/record.js';
import { deadlineOf, isSetAside } from '../xstate/timers.js';
import { type InstanceTimes, readHistory } from './stored-instances.js';

/** The options of `DurableRef.send`. */
export interface SendOptions extends RequestOptions {
  /**
   * The event applies once, however often it is sent with this key. The instance remembers its last
   * 1,000 keys, and each key for at least an hour. Another event with the key rejects with `USAGE`.
   */
  readonly idempotencyKey?: string;
  /** Rejects with `EVENT_IGNORED` if the event takes no transition. Its key then stays unused. */
  readonly strict?: boolean;
}

/** The options of a `DurableRef.send` that may create the instance. */
export interface SendOrCreateOptions<Input> extends SendOptions {
  /** Creates the instance first if it does not exist, in the same commit; default false. */
  readonly create?: undefined extends Input
    ? boolean | { readonly input?: Input }
    : false | { readonly input: Input };
}

/** The options of `DurableRef.skip`. */
export interface SkipOptions extends RequestOptions {
  /** Also drops the result of a promise that succeeded; default false. */
  readonly force?: boolean;
}

/**
 * A timer that has not fired yet.
 *
 * @example
 * const [timer]: readonly PendingTimer[] = await ref.timers();
 * console.log(timer.event.type, timer.remainingMs);
 */
export interface PendingTimer {
  /** The event to deliver. For `after`, its type is `xstate.after.DELAY.STATE`. */
  readonly event: AnyEventObject;
  /** The id of the actor that set the timer. For the instance's own machine, the instance's id. */
  readonly actor: string;
  readonly delayMs: number;
  /** 0 if the timer is overdue. */
  readonly remainingMs: number;
}

export const CALL_OPTIONS = { timeoutMs: 0, signal: 0 };
const SEND_OPTIONS = { ...CALL_OPTIONS, idempotencyKey: 0, strict: 0, create: 0 };
/** The errors of a read while the instance is missing, or its creation is failing. */
const NO_INSTANCE: readonly string[] = ['NOT_FOUND', 'STEP_FAILED', 'SUSPENDED'];

/**
 * One instance of a machine. The handle holds no state, so it is cheap to create. A machine can
 * receive it in an input or an event, and use it as the target of `sendTo`.
 *
 * @example
 * const ref = durable.get('order', '42');
 * await ref.send({ type: 'pay' });
 * const { context } = await ref.waitFor((snapshot) => snapshot.matches('paid'));
 */
export class DurableRef<Machine extends AnyStateMachine = AnyStateMachine> {
  /** The name of the machine. */
  readonly machine: string;
  readonly id: string;
  /** True if this handle is the result of the `create` call that created the instance. */
  readonly created: boolean;
  readonly [ADDRESS]: Address;

  // These declarations make a handle assignable to `ActorRefFrom<Machine>`. They have no values.
  declare readonly sessionId: never;
  declare readonly system: never;
  declare readonly src: never;
  declare readonly start: never;
  declare readonly stop: never;
  declare readonly select: never;
  declare readonly getPersistedSnapshot: never;
  declare readonly [Symbol.observable]: never;

  readonly #backend: Backend;
  readonly #key: string;

  constructor(backend: Backend, key: string, created = false) {
    this.created = created;
    this.machine = machineOf(key);
    this.id = idOf(key);
    this[ADDRESS] = { key, actor: 0 };
    this.#backend = backend;
    this.#key = key;
  }

  /**
   * Sends an event, and resolves with the resulting snapshot once a majority has stored it. Rejects
   * with `STEP_FAILED` if the machine throws; the instance is then unchanged. A failed instance
   * rejects with `INSTANCE_FAILED`.
   */
  send(
    event: EventFromLogic<Machine>,
    options?: SendOrCreateOptions<InputFrom<Machine>>,
  ): Promise<SnapshotFrom<Machine>> {
    return call(this.#backend, this.#key, options, () => {
      checkCallOptions('send', options, SEND_OPTIONS);
      checkEvent(event);
      this.#backend.assertCapacity((shards) => shardOf(this.#key, shards));
      const idempotencyKey = options?.idempotencyKey;
      if (idempotencyKey !== undefined) checkName('an idempotency key', idempotencyKey);
      const create = checkedCreation(options?.create);
      const strict = options?.strict ?? false;
      if (typeof strict !== 'boolean') throw usage('strict must be a boolean');
      const request = { type: 'send', event: copyOf(event), idempotencyKey, create } as const;
      return strict ? { ...request, isStrict: true } : request;
    });
  }

  /** This signature cannot be called. It makes a handle assignable to `ActorRefFrom<Machine>`. */
  getSnapshot(this: never): SnapshotFrom<Machine>;
  /** Resolves with a snapshot that includes every send that has finished, in any process. */
  getSnapshot(options?: RequestOptions): Promise<SnapshotFrom<Machine>>;
  getSnapshot(options?: RequestOptions): unknown {
    return call(this.#backend, this.#key, options, () => {
      checkCallOptions('getSnapshot', options, CALL_OPTIONS);
      return { type: 'read' };
    });
  }

  /**
   * Deletes the instance, cancels its timers and stops its jobs. No exit action runs. If the
   * instance is stuck, this also drops the messages that wait for it. Rejects with `NOT_FOUND` if
   * the instance is missing or a message has failed to create it, and then keeps those messages.
   */
  delete(options?: RequestOptions): Promise<void> {
    return call(this.#backend, this.#key, options, () => {
      checkCallOptions('delete', options, CALL_OPTIONS);
      return { type: 'delete' };
    });
  }

  /** Resolves with the reason why the instance is suspended, or with undefined if it is not. */
  async suspension(options?: RequestOptions): Promise<string | undefined> {
    checkCallOptions('suspension', options, CALL_OPTIONS);
    return suspensionOf(headerOf((await this.#read(options)).record));
  }

  /**
   * For the visualizer.
   * @internal
   */
  async promiseRetries(options?: RequestOptions): Promise<readonly PromiseRetry[]> {
    return promiseRetriesOf((await this.#read(options)).record);
  }

  /**
   * Continues a suspended or failed instance by running the failed work again, with its plain
   * actions. Rejects if a step fails again. Any other instance stays as it is.
   */
  async retry(options?: RequestOptions): Promise<SnapshotFrom<Machine>> {
    checkCallOptions('retry', options, CALL_OPTIONS);
    await call(this.#backend, this.#key, options, () => ({ type: 'retry' }));
    return this.#snapshotAfter('retry', options);
  }

  /**
   * Continues a suspended instance without the failed work. A timer, message or event is dropped.
   * A promise or callback fails, so that the machine takes its `onError`. If the promise has
   * succeeded, the call rejects with `REFUSED`, unless `force` is set.
   *
   * Resolves with undefined if the instance does not exist afterwards, because the dropped message
   * was meant to create it.
   */
  async skip(options?: SkipOptions): Promise<SnapshotFrom<Machine> | undefined> {
    checkCallOptions('skip', options, { ...CALL_OPTIONS, force: BOOLEAN });
    const { record } = await this.#read(options);
    if (!isSkippable(headerOf(record), stateOf(record) !== '')) {
      const message = `${this.#key} has no state without its creation; call retry() or delete()`;
      throw instanceError(this.#key, 'USAGE', message);
    }
    const failureId = failureIdOf(headerOf(record));
    const isForced = options?.force === true;
    await call(this.#backend, this.#key, options, () => ({ type: 'skip', failureId, isForced }));
    return this.#snapshotAfter('skip', options).catch((error: unknown) => {
      const lacksInstance = error instanceof ConclaveError && NO_INSTANCE.includes(error.code);
      if (stateOf(record) === '' && lacksInstance) return undefined;
      throw error;
    });
  }

  /** The command is committed, so no error may say that the call has had no effect. */
  async #snapshotAfter(
    command: 'retry' | 'skip',
    options: RequestOptions | undefined,
  ): Promise<SnapshotFrom<Machine>> {
    const type = command === 'retry' ? 'check' : 'read';
    try {
      return await call(this.#backend, this.#key, options, () => ({ type, isFollowUp: true }));
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      const hasFailed = command === 'retry' && ['SUSPENDED', 'STEP_FAILED'].includes(error.code);
      throw hasFailed ? retryFailure(this.#key, error) : failedReadBack(this.#key, command, error);
    }
  }

  async #read(options: RequestOptions | undefined): Promise<View> {
    const shard = shardOf(this.#key, this.#backend.host.links.length);
    const view = await query(this.#backend, shard, READ, { host: '', key: this.#key }, options);
    if (!isVisible(view.record)) throw notFound(this.#key);
    return view;
  }

  /**
   * Resolves with the steps that the option `history` has recorded, oldest first. With `limit`, it
   * returns only that many of the newest steps.
   */
  async history(
    options?: RequestOptions & { readonly limit?: number },
  ): Promise<readonly HistoryStep[]> {
    checkCallOptions('history', options, { ...CALL_OPTIONS, limit: 0 });
    return (await readHistory(readerOf(this.#backend, options), this.#key, options?.limit)).steps;
  }

  /** Resolves with the creation and update times. They do not need the option `history`. */
  async times(options?: RequestOptions): Promise<InstanceTimes> {
    checkCallOptions('times', options, CALL_OPTIONS);
    return (await readHistory(readerOf(this.#backend, options), this.#key, 0)).times;
  }

  /** Resolves with the pending timers of the instance and of its children, earliest first. */
  async timers(options?: RequestOptions): Promise<readonly PendingTimer[]> {
    checkCallOptions('timers', options, CALL_OPTIONS);
    let view = await this.#read(options);
    let tree = this.#backend.host.load(view);
    if (tree.isUpgraded) {
      // A timer that a deploy has added starts only when the upgrade is committed.
      await this.getSnapshot(options);
      view = await this.#read(options);
      tree = this.#backend.host.load(view);
    }
    tree.committed(view.nowMicros);
    return tree.timers
      .filter((it) => !isSetAside(it))
      .toSorted((a, b) => deadlineOf(a) - deadlineOf(b))
      .map((timer) => ({
        event: timer.event,
        actor: timer.source.id,
        delayMs: timer.delayMicros / 1000,
        remainingMs: Math.max(0, deadlineOf(timer) - view.nowMicros) / 1000,
      }));
  }

  /**
   * Resolves with the first snapshot that satisfies the predicate, starting with the current one.
   * Rejects with `FINISHED` if the instance finishes first. It has no timeout by default.
   */
  async waitFor(
    predicate: (snapshot: SnapshotFrom<Machine>) => boolean,
    options?: RequestOptions,
  ): Promise<SnapshotFrom<Machine>> {
    checkCallOptions('waitFor', options, CALL_OPTIONS);
    const limits = { ...this.#backend, timeoutMs: undefined };
    return limited('waiting for', this.#key, options, limits, (resolve, reject) => {
      checkFunction('the predicate of waitFor', predicate);
      const check = (snapshot: AnyMachineSnapshot): void => {
        const typed = snapshot as SnapshotFrom<Machine>;
        try {
          if (predicate(typed)) resolve(typed);
          else if (snapshot.status === 'active') return;
          else reject(finishedError(this.#key, snapshot));
        } catch (error) {
          reject(error);
        }
        unsubscribe();
      };
      const subscriber = { snapshot: check, emitted: () => {}, failed: reject };
      const unsubscribe = this.#backend.host.subscribe(this.#key, subscriber);
      return () => {
        unsubscribe();
        return '';
      };
    });
  }

  /**
   * Resolves with the machine's output when the instance finishes, like XState's `toPromise`.
   * Rejects with `INSTANCE_FAILED` if it fails. It has no timeout by default.
   */
  async result(options?: RequestOptions): Promise<OutputFrom<Machine>> {
    const isFinished = (it: AnyMachineSnapshot): boolean => it.status !== 'active';
    const snapshot: AnyMachineSnapshot = await this.waitFor(isFinished, options);
    if (snapshot.status === 'error') throw unhandledFailure(this.#key, snapshot);
    return snapshot.output;
  }

  /**
   * Calls the listener with the current snapshot, and then after each committed change in any
   * process. The subscription ends when the instance finishes or is deleted.
   */
  subscribe(
    listener: Observer<SnapshotFrom<Machine>> | ((snapshot: SnapshotFrom<Machine>) => void),
  ): Subscription & Disposable {
    if (typeof listener !== 'object' || !listener) checkFunction('a listener', listener);
    const observer = typeof listener === 'function' ? { next: listener } : listener;
    return this.#subscribe(observer as Observer<AnyMachineSnapshot>, () => {});
  }

  /** Calls the listener with the events of this type that the machine emits; `*` matches all. */
  on<Type extends EmittedFrom<Machine>['type'] | '*'>(
    type: Type,
    listener: (event: EmittedFrom<Machine> & (Type extends '*' ? unknown : { type: Type })) => void,
  ): Subscription & Disposable {
    checkName('an event type', type);
    checkFunction('a listener', listener);
    return this.#subscribe({}, (event) => {
      return type === '*' || type === event.type ? listener(event as never) : undefined;
    });
  }

  #subscribe(
    observer: Observer<AnyMachineSnapshot>,
    emitted: Subscriber['emitted'],
  ): Subscription & Disposable {
    const { host, closeReason } = this.#backend;
    const reason = closeReason?.();
    if (reason !== undefined) throw withCloseReason(closedError(), reason);
    let hasStarted = false;
    const unsubscribe = host.subscribe(this.#key, {
      emitted,
      snapshot: (snapshot) => {
        hasStarted = true;
        if (snapshot.status === 'active') return observer.next?.(snapshot);
        unsubscribe();
        observer.next?.(snapshot);
        if (snapshot.status === 'error') return observer.error?.(snapshot.error);
        return observer.complete?.();
      },
      failed: (cause) => {
        const error = withCloseReason(cause, closeReason?.());
        const isClosed = error.code === 'CLOSED' && error === cause;
        const isEnd = isClosed || (error.code === 'NOT_FOUND' && hasStarted);
        if (isEnd) observer.complete?.();
        else if (observer.error !== undefined) observer.error(error);
        else host.ports.onError(error);
      },
    });
    return { unsubscribe, [Symbol.dispose]: unsubscribe };
  }

  /** `JSON.stringify` shows the reference in a context like this. */
  toJSON(): { readonly machine: string; readonly id: string } {
    return { machine: this.machine, id: this.id };
  }
}

function checkFunction(what: string, value: unknown): void {
  if (typeof value !== 'function') throw usage(`${what} must be a function, not ${typeof value}`);
}

function finishedError(key: string, { status, value, error }: AnyMachineSnapshot): ConclaveError {
  const verb = status === 'error' ? 'failed' : 'finished';
  const how = `${verb} in state '${leavesOf(value).join(', ')}'`;
  const message = `${key} ${how} without satisfying the predicate of waitFor`;
  return instanceError(key, 'FINISHED', message, status === 'error' ? { cause: error } : {});
}
