/**
 * The pending timers and invokes of an actor and all its children, with the attempts of `retries`.
 * Each change adds an effect to the current step, and a checkpoint can undo it.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { hasClusterVersion8 } from '../../../../actors/cluster-version.js';
import type { Micros } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import {
  attemptTimeout,
  type RetryPolicy,
  retryDelayMs,
} from '../../../runtime/support/retry-policy.js';
import { type Actor, kindOf, type SendParams } from '../../../runtime/xstate/internals.js';
import { activeStatesOf } from '../../../runtime/xstate/snapshots.js';
import { defineHidden, destinationOf, isChildRef } from '../child-table.js';
import { nameOfPeer } from '../messaging/peers.js';
import { policyOf } from '../promise-options.js';
import {
  type ActorState,
  type Invoke,
  isInvokeOf,
  keepsDeadlines,
  type Timer,
} from '../storage/records.js';
import { encodeError } from '../storage/stored-outcomes.js';
import { refusing, unimplemented, unsupported } from '../supported.js';
import { type NamedTimer, PendingTimers } from './pending-timers.js';
import type {
  Checkpoint,
  Effect,
  FailedAttempt,
  StepperOptions,
  StepperState,
} from './step-types.js';

/** About 35 years. A longer delay, such as `Infinity`, is cut to this. */
export const DELAY_MICROS_MAX = 2 ** 50;

/** The start of the name of the timer for an attempt's `timeoutMs`, and of its event's type. */
export const ATTEMPT_TIMEOUT = 'conclave.timeout.';

export class PendingWork {
  /** The effects of the current step. Undefined between steps. */
  effects: Effect[] | undefined;
  readonly #options: StepperOptions;
  readonly #timers = new PendingTimers();
  /** The pending invokes, each with the child that stands for it in the snapshot. */
  #invokes = new Map<Invoke, unknown>();
  /** Whether a checkpoint has that map too. Most steps do not change it; see `#unshare`. */
  #isShared = false;
  /** An entry action runs before the invokes of its state start, so its events to them wait. */
  #earlySends: (SendParams & { readonly invoke: string })[] | undefined;

  constructor(options: StepperOptions) {
    this.#options = options;
  }

  /** By their names in the actor's timer port. */
  get timers(): ReadonlyMap<string, Timer> {
    return this.#timers.byName;
  }

  get invokes(): MapIterator<Invoke> {
    return this.#invokes.keys();
  }

  get #where(): string {
    return `the actor '${this.#options.name}'`;
  }

  /** Begins a step. */
  begin(effects: Effect[]): void {
    this.effects = effects;
  }

  end(): void {
    this.effects = undefined;
    this.#earlySends = undefined;
  }

  /** Starts the stored timers and invokes again. The invokes become the snapshot's children. */
  restore({ snapshot, timers, invokes }: ActorState): void {
    for (const timer of timers) {
      if (timer.attempt !== 'timeout') this.#setTimer({ ...timer });
      // An interrupted attempt does not count, and its repetition gets the whole timeout.
      else this.#setTimeoutOf(invokes.find((it) => isInvokeOf(timer, it)) as Invoke);
    }
    // An invoke that has ended stays a child until its state is left, and ignores its events.
    for (const { id } of activeStatesOf(snapshot).flatMap((state) => state.invoke)) {
      if (isChildRef(snapshot.children[id])) continue;
      snapshot.children[id] = this.#standIn({ id, send: () => {} });
    }
    for (const invoke of invokes) {
      // XState needs only the id of a child to stop it.
      const standIn = { id: invoke.id } as Actor;
      if (invoke.child === undefined) snapshot.children[invoke.id] = standIn;
      this.invoke(invoke, standIn);
    }
  }

  checkpoint(snapshot: AnyMachineSnapshot): Checkpoint {
    this.#isShared = true;
    return { snapshot, timers: this.#timers.checkpoint(), invokes: this.#invokes };
  }

  rollBack({ timers, invokes }: Checkpoint): void {
    this.#timers.rollBack(timers);
    this.#invokes = invokes;
    this.#isShared = true;
  }

  commit(): void {
    this.#timers.commit();
  }

  load(state: StepperState): void {
    this.#timers.load(state.timers);
    this.rollBack({ ...state, timers: this.#timers.checkpoint() });
  }

  /** Performs XState's `cancel` for the root, or for the child `owner`. */
  cancel(id: string, owner: number | undefined): void {
    this.cancelTimers(this.#timers.cancellable(id, owner));
  }

  sendToJob(child: number, event: AnyEventObject): void {
    const invoke = this.invokes.find((it) => it.child === child);
    if (invoke !== undefined) this.effects?.push({ type: 'sendToInvoke', invoke, event });
  }

  /** Ends the child's job, the timers that it has set, and those that it would receive. */
  cancelWorkOf(child: number): void {
    const invoke = this.invokes.find((it) => it.child === child);
    if (invoke !== undefined) this.#stopInvoke(invoke);
    this.cancelTimers(this.#timers.ofChild(child));
  }

  /** Removes a timer that has fired, and returns it. */
  takeTimer(name: string): Timer {
    const timer = this.timers.get(name) as Timer;
    this.#timers.delete(name);
    this.#timers.release(timer.id, timer.owner);
    return timer;
  }

  isPending(invoke: Invoke): boolean {
    return this.#invokes.has(invoke);
  }

  /** Returns the pending invoke to which a timer belongs. */
  invokeOf(timer: Pick<Timer, 'invoke' | 'child'>): Invoke | undefined {
    for (const invoke of this.#invokes.keys()) if (isInvokeOf(timer, invoke)) return invoke;
    return undefined;
  }

  /** Returns the name of the timer that starts or ends an attempt of the invoke. */
  attemptTimerOf(invoke: Invoke, kind: NonNullable<Timer['attempt']>): string | undefined {
    return this.#timers.ofInvoke(invoke).find(([, { attempt }]) => attempt === kind)?.[0];
  }

  remove(invoke: Invoke): void {
    this.#unshare();
    this.#invokes.delete(invoke);
  }

  /** The error of an attempt whose `timeout` timer has fired. */
  timeoutOf(timer: Timer): Error {
    const invoke = this.invokeOf(timer) as Invoke;
    return attemptTimeout(policyOf(this.#options.spec, invoke) as RetryPolicy);
  }

  sendToInvoke(id: string, params: SendParams, owner?: number): void {
    const { event, to: target } = params;
    const [invoke] = [...this.#invokes].find(([, child]) => child === target) ?? [];
    if (invoke === undefined) {
      this.#earlySends ??= [];
      this.#earlySends.push({ ...params, to: target, invoke: id });
    } else if (!this.delay(params, { to: undefined, invoke: id, ...(owner && { owner }) })) {
      this.effects?.push({ type: 'sendToInvoke', invoke, event });
    }
  }

  /** Sets a timer for the event. Returns false if the event has no delay. */
  delay(
    { event, id, delay }: SendParams,
    receiver: Pick<Timer, 'to' | 'invoke' | 'mayCreate' | 'input' | 'owner' | 'child'>,
  ): boolean {
    const isAfter = id === event.type && id.startsWith('xstate.after.');
    if (delay === undefined && !isAfter) return false;
    const delayMicros = delayMicrosOf(event.type, delay);
    this.#timers.release(id, receiver.owner);
    this.#setTimer({ event, delayMicros, id, ...receiver, isCancellable: id !== undefined });
    return true;
  }

  #setTimer(timer: Timer, failed?: FailedAttempt): void {
    const name = this.#timers.add(timer);
    const effect = { type: 'setTimer', name, timer, micros: this.#schedule(timer) } as const;
    this.effects?.push(failed === undefined ? effect : { ...effect, failed });
  }

  /** Updates the timer's due time, and returns how long the timer has left. */
  #schedule(timer: Timer): Micros {
    const { spec, host } = this.#options;
    if (!keepsDeadlines(spec)) {
      // The due time would be out of date if the option were turned on again.
      if ('dueMs' in timer) delete timer.dueMs;
      return timer.delayMicros;
    }
    const nowMs = host.unixMs();
    // A clock that was set back must not make the timer longer than its delay.
    timer.dueMs = Math.min(timer.dueMs ?? Infinity, nowMs + timer.delayMicros / 1000);
    return Math.max(0, Math.round((timer.dueMs - nowMs) * 1000));
  }

  cancelTimers(timers: readonly NamedTimer[]): void {
    for (const [name] of timers) {
      this.#timers.delete(name);
      this.effects?.push({ type: 'cancelTimer', name });
    }
  }

  /** XState implements `invoke` with `spawnChild`. The child itself never starts. */
  startChild({ id, src, input, actorRef }: Invoke & { readonly actorRef: Actor }): void {
    if (actorRef === undefined) throw unimplemented('actor logic', src, this.#where);
    if (kindOf(actorRef.logic) !== 'job')
      throw unsupported('children of an unknown version of XState', this.#where);
    // The attempts of the root's own promise are known by its id.
    const hasTwin = this.invokeOf({ invoke: id }) !== undefined;
    if (hasTwin && policyOf(this.#options.spec, { id, src, input }) !== undefined) {
      const problem = `${this.#where} starts a second promise with the id '${id}' and retries`;
      throw usage(`${problem}; give each one its own id`);
    }
    this.invoke({ id, src, input }, actorRef);
    const early = this.#earlySends ?? [];
    const isForChild = ({ to }: SendParams): boolean => to === id || to === actorRef;
    this.#earlySends = early.filter((it) => !isForChild(it));
    for (const it of early.filter(isForChild)) this.sendToInvoke(id, { ...it, to: actorRef });
  }

  invoke(invoke: Invoke, child: Pick<Actor, 'send'>): void {
    this.#unshare();
    const { name, host } = this.#options;
    if (host.newInvokeKey !== undefined) invoke.key ??= host.newInvokeKey(name);
    if (host.slots?.limitOf(invoke) !== undefined) invoke.sinceMs ??= host.unixMs();
    this.#invokes.set(invoke, this.#standIn(child));
    if (this.attemptTimerOf(invoke, 'next') === undefined) this.startAttempt(invoke);
    // A machine can reach the child through `snapshot.children`.
    child.send = (event) => {
      if (this.effects === undefined) this.#options.sendLate(event, invoke);
      else this.sendToInvoke(invoke.id, { event, to: child });
    };
  }

  startAttempt(invoke: Invoke): void {
    this.#setTimeoutOf(invoke);
    this.effects?.push({ type: 'invoke', invoke });
  }

  #setTimeoutOf(invoke: Invoke): void {
    const { timeoutMs } = policyOf(this.#options.spec, invoke) ?? {};
    if (timeoutMs === undefined || this.attemptTimerOf(invoke, 'timeout')) return;
    this.#setAttemptTimer(invoke, timeoutMs);
  }

  /** Sets the backoff after a failed attempt, or else the timeout of the present one. */
  #setAttemptTimer({ id, child }: Invoke, delayMs: number, failed?: FailedAttempt): void {
    const attempt = failed === undefined ? 'timeout' : 'next';
    const event = { type: (attempt === 'next' ? 'conclave.retry.' : ATTEMPT_TIMEOUT) + id };
    const delayMicros = delayMicrosOf(event.type, delayMs);
    const fixed = { id: undefined, to: undefined, isCancellable: false };
    const owner = { invoke: id, attempt, ...(child && { child }) } as const;
    this.#setTimer({ event, delayMicros, ...fixed, ...owner }, failed);
  }

  /**
   * Ends the attempt whose outcome the event is, if its promise has `retries`. Returns true if
   * another attempt follows, so that the machine must not get the event.
   */
  retries(input: AnyEventObject): boolean {
    const { type, actorId, error } = input;
    if (!type.startsWith('xstate.')) return false;
    const { name, spec, host } = this.#options;
    const { to, isOutcome = to === undefined } = destinationOf(input) ?? {};
    const invoke = isOutcome ? this.invokeOf({ invoke: actorId, child: to as number }) : undefined;
    const policy = invoke && policyOf(spec, invoke);
    if (invoke === undefined || policy === undefined) return false;
    const child = this.#invokes.get(invoke);
    this.#unshare();
    this.#invokes.delete(invoke);
    this.cancelTimers(this.#timers.ofInvoke(invoke).filter(([, it]) => it.attempt));
    if (!type.startsWith('xstate.error.')) return false;
    const { attempt = 1, outcome: _, ...kept } = invoke;
    const delayMs = retryDelayMs(policy, { attempt, error }, (problem, cause) => {
      host.reportException?.(name, problem, cause);
    });
    if (delayMs === undefined) return false;
    const next: Invoke = { ...kept, attempt: attempt + 1 };
    if (host.keepsErrors && hasClusterVersion8(host.cluster)) next.lastError = encodeError(error);
    if (invoke.logic !== undefined) defineHidden(next, { logic: invoke.logic });
    this.#invokes.set(next, child);
    const { maxAttempts } = policy;
    this.#setAttemptTimer(next, delayMs, { invoke, attempt, maxAttempts, error, delayMs });
    return true;
  }

  /** A child in the snapshot never runs, so it refuses whatever only the running child knows. */
  #standIn<Child extends object>(child: Child): Child {
    const unknown = refusing('the value or the result of a child', this.#where);
    const external = refusing('subscribe(), on() or stop() of a child', this.#where);
    const getSnapshot = (): object => {
      const [pending] = [...this.#invokes].find(([, it]) => it === child) ?? unknown();
      const snapshot = {
        status: 'active',
        output: undefined,
        error: undefined,
        input: pending.input,
      };
      return Object.defineProperty(snapshot, 'context', { get: unknown });
    };
    return Object.assign(child, { getSnapshot, subscribe: external, on: external, stop: external });
  }

  stopChild(stopped: unknown): void {
    if (nameOfPeer(stopped) !== undefined) throw usage('stopChild cannot stop another actor');
    for (const [invoke, child] of this.#invokes) if (child === stopped) this.#stopInvoke(invoke);
  }

  #stopInvoke(invoke: Invoke): void {
    this.#unshare();
    this.#invokes.delete(invoke);
    this.effects?.push({ type: 'stopInvoke', invoke });
    this.cancelTimers(this.#timers.ofInvoke(invoke));
  }

  /** Call this before each change to the map of invokes. */
  #unshare(): void {
    if (!this.#isShared) return;
    this.#isShared = false;
    this.#invokes = new Map(this.#invokes);
  }
}

/** Throws `USAGE` unless `delay` is a number of milliseconds. */
export function delayMicrosOf(eventType: string, delay: unknown): Micros {
  // XState would deliver the event at once, as if a timeout had already expired.
  if (typeof delay !== 'number' || Number.isNaN(delay)) {
    const given = typeof delay === 'string' ? JSON.stringify(delay) : String(delay);
    throw usage(`the delay of '${eventType}' is ${given}; use a number of milliseconds`);
  }
  return Math.min(Math.max(0, Math.round(delay * 1000)), DELAY_MICROS_MAX);
}
