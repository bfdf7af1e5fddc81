/**
 * Steps an ordinary XState machine for the actor loop. XState's own `transition` selects the
 * transitions and resolves the actions. This file supplies its actor scope, which runs plain
 * actions and turns the built-in ones into effects. It also tracks the pending timers and invokes.
 *
 * `test/services/system/generated.system.test.ts` compares the result with `createActor`.
 */

import type { AnyEventObject, AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { ConclaveError, messageOf, usage } from '../../../runtime/support/errors.js';
import {
  attemptTimeout,
  type RetryPolicy,
  retryDelayMs,
} from '../../../runtime/support/retry-policy.js';
import type { Action, Actor, Inspection } from '../../../runtime/xstate/internals.js';
import { runPlainAction } from '../../../runtime/xstate/plain-action.js';
import { refusingUnknownDelays, watchDelays } from '../../../runtime/xstate/unknown-delays.js';
import type { SystemActor } from '../define.js';
import { mayBeReliable, type SystemNames } from '../messaging/addresses.js';
import {
  encodeMessage,
  oversizedError,
  plainEvent,
  RESTORED,
  STORED_MESSAGE_BYTES_MAX,
} from '../messaging/messages.js';
import { nameOfPeer, type Peer, peer, peerData, withSender } from '../messaging/peers.js';
import { receiverOf } from '../messaging/receivers.js';
import { policyOf } from '../promise-options.js';
import { listOfFields } from '../storage/initial-fields.js';
import { encodeInput } from '../storage/member-input.js';
import {
  type ActorState,
  encodeRecord,
  type Invoke,
  keepsDeadlines,
  readRecord,
  type Timer,
  versionOf,
} from '../storage/records.js';
import {
  invokesOf,
  namesInvoke,
  oldXStateError,
  unimplemented,
  unsupported,
} from '../supported.js';
import { type WithCopies, withCopiedAssignments } from './assignments.js';
import { type ActorScope, transition } from './fast-path.js';
import { withFreshContext, withoutWildcards } from './machine-overrides.js';
import { type NamedTimer, PendingTimers } from './pending-timers.js';
import { copiedData } from './plain-data.js';

/** A step with more microsteps fails. Otherwise a cycle of transitions would exhaust the memory. */
const MICROSTEPS_MAX = 100_000;
/** About 35 years. A longer delay, such as `Infinity`, is cut to this. */
export const DELAY_MICROS_MAX = 2 ** 50;

/** The start of the name of the timer for an attempt's `timeoutMs`, and of its event's type. */
export const ATTEMPT_TIMEOUT = 'conclave.timeout.';

/** One key for a whole machine would stand for all of its payments. */
const NO_KEY = {
  get(): never {
    const remedy = 'call it inside the promise, as in fromPromise(({ self }) => …)';
    throw usage(`idempotencyKeyOf() needs the 'self' of an invoke, not of its machine; ${remedy}`);
  },
};

export type Effect =
  | {
      readonly type: 'send';
      readonly to: Address;
      readonly event: AnyEventObject;
      readonly payload: Uint8Array;
    }
  | { readonly type: 'emit'; readonly event: AnyEventObject; readonly payload: Uint8Array }
  /** `micros` is shorter than the timer's delay if the timer has kept its deadline. */
  | {
      readonly type: 'setTimer';
      readonly name: string;
      readonly timer: Timer;
      readonly micros: Micros;
    }
  | { readonly type: 'cancelTimer'; readonly name: string }
  | { readonly type: 'invoke' | 'stopInvoke'; readonly invoke: Invoke }
  | { readonly type: 'sendToInvoke'; readonly invoke: Invoke; readonly event: AnyEventObject }
  /** Only for observers, who would otherwise miss the states that a step passes through. */
  | {
      readonly type: 'microstep';
      readonly snapshot: AnyMachineSnapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    };

export type Step = readonly [snapshot: AnyMachineSnapshot, effects: Effect[]];

export interface InvokeSlots {
  /** Returns the name under which the invoke is limited, if it is. */
  limitOf(invoke: Invoke): string | undefined;
  /** Returns a function that gives up the slot, or the wait for it. */
  acquire(name: string, sinceMs: number, onGrant: () => void): () => void;
}

export interface StepperHost {
  readonly names: SystemNames;
  /** Decides which values the actor may send and store. A simulation has none. */
  readonly cluster?: ClusterVersionSource | undefined;
  /** Performs XState's `log` action. */
  log(name: Address, ...values: unknown[]): void;
  /** The time for timers that keep their deadlines. */
  unixMs(): number;
  /** Receives the rejection of an action's promise. Without this, the rejection is unhandled. */
  reportRejection?(name: Address, action: string, error: unknown): void;
  /** Reports an exception that does not end the router's actor. */
  reportException?(name: Address, message: string, error: unknown): void;
  /** Returns the idempotency key of a new invoke. Without this, invokes have no keys. */
  newInvokeKey?(name: Address): string;
  /** Applies `concurrency`. A seed has no limits, but uses this to start attempts late. */
  readonly slots?: InvokeSlots;
  /** Receives each microstep, even if no transition takes its event. */
  onMicrostep?(event: AnyEventObject, transitions: readonly AnyTransitionDefinition[]): void;
}

export interface StepperOptions {
  /** The name of the actor, or the address of the member. */
  readonly name: Address;
  readonly spec: SystemActor;
  readonly host: StepperHost;
  /** Receives an event that is sent between the steps: to `self`, or else to an invoke. */
  sendLate(event: AnyEventObject, invoke?: Invoke): void;
}

/** The state of a stepper between two steps. It shares its data with the machine. */
export interface StepperState {
  readonly snapshot: AnyMachineSnapshot;
  readonly timers: Map<string, Timer>;
  readonly invokes: Map<Invoke, unknown>;
}

/** Like `StepperState`, but without a copy of the timers. It is valid until the next `commit`. */
interface Checkpoint extends Omit<StepperState, 'timers'> {
  readonly timers: number;
}

/** The receiver of a message that leaves the machine. */
interface Receiver extends Pick<Timer, 'mayCreate' | 'input'> {
  readonly to: Address;
}

/** The resolved parameters of `raise`, `sendTo` and `emit`. */
interface SendParams {
  readonly event: AnyEventObject;
  readonly to?: unknown;
  readonly id?: string;
  readonly delay?: unknown;
}

export class MachineStepper {
  snapshot!: AnyMachineSnapshot;
  /** Whether the last step has taken a transition with a target or an action. */
  hasTakenTransition = false;
  /** Whether the last step has failed because no transition handles an invoke's error. */
  hasUnhandledError = false;
  readonly #timers = new PendingTimers();
  /** The pending invokes, each with the child that stands for it in the snapshot. */
  #invokes = new Map<Invoke, unknown>();
  /** Whether a checkpoint has that map too. Most steps do not change it; see `#unshare`. */
  #isShared = false;
  readonly #options: StepperOptions;
  readonly #scope: ActorScope;
  readonly #withCopies: WithCopies | undefined;
  /** The effects of the current step. Undefined between steps. */
  #effects: Effect[] | undefined;
  /** Events that the machine has sent to itself. As in XState, no other event can overtake them. */
  readonly #ownEvents: AnyEventObject[] = [];
  /** `self.send()` queues its event at once, but `sendTo(self)` only after the transition. */
  #deferredEvents: AnyEventObject[] | undefined;
  /** An entry action runs before the invokes of its state start, so its events to them wait. */
  #earlySends: (SendParams & { readonly invoke: string })[] | undefined;
  /** As in XState, the first actions wait until `self.getSnapshot()` has a result. */
  #firstActions: Action[] | undefined;
  #microsteps = 0;
  #version: ActorState['version'];
  #fields: ActorState['fields'];
  #input: ActorState['input'];

  constructor(options: StepperOptions) {
    this.#options = options;
    this.#scope = this.#createScope() as never;
    this.#withCopies = withCopiedAssignments(options.spec.machine);
    watchDelays(options.spec.machine);
  }

  get state(): ActorState {
    const { snapshot } = this;
    const timers = [...this.timers.values()];
    const invokes = [...this.#invokes.keys()];
    const input = this.#input;
    return { snapshot, timers, invokes, version: this.#version, fields: this.#fields, input };
  }

  /** The pending timers, by their names in the actor's timer port. */
  get timers(): ReadonlyMap<string, Timer> {
    return this.#timers.byName;
  }

  /** `ownInput` is the input with which a member is created. It replaces that of the family. */
  initial(ownInput?: unknown): Step {
    const { spec } = this.#options;
    this.#version = versionOf(spec);
    this.#input = spec.persist ? encodeInput(ownInput) : undefined;
    return this.#run(() => {
      const actions: Action[] = [];
      this.#firstActions = actions;
      const fresh = copiedData();
      const input = fresh(ownInput === undefined ? spec.input : ownInput, 'declared');
      const start = () => spec.machine.getInitialSnapshot(this.#scope, input);
      const freshContext: typeof fresh = (data, origin) => {
        if (spec.persist) this.#fields = listOfFields(data);
        return fresh(data, origin);
      };
      this.#enter(withFreshContext(spec.machine, freshContext, start));
      this.#firstActions = undefined;
      for (const action of actions) this.#execute(action);
    });
  }

  /** Continues from a stored state. It runs no action, but starts the timers and invokes again. */
  restore(stored: ActorState): Step {
    const { snapshot, timers, invokes } = stored;
    this.#version = versionOf(this.#options.spec, stored);
    this.#fields = stored.fields;
    this.#input = stored.input;
    return this.#run(() => {
      this.snapshot = snapshot;
      this.reviveSelf(snapshot.context);
      for (const timer of timers) {
        if (timer.attempt !== 'timeout') this.#setTimer({ ...timer });
        // An interrupted attempt does not count, and its repetition gets the whole timeout.
        else this.#setTimeoutOf(invokes.find(({ id }) => id === timer.invoke) as Invoke);
      }
      // An invoke that has ended stays a child until its state is left, and ignores its events.
      for (const { id } of snapshot._nodes.flatMap((state) => state.invoke)) {
        snapshot.children[id] = this.#standIn({ id, send: () => {} });
      }
      for (const invoke of invokes) {
        // XState needs only the id of a child to stop it.
        snapshot.children[invoke.id] = { id: invoke.id };
        this.#invoke(invoke, snapshot.children[invoke.id]);
      }
    });
  }

  step(event: AnyEventObject): Step {
    return this.#run(() => {
      if (this.#options.spec.retries !== undefined && this.#retries(event)) return;
      if (event.type !== RESTORED) this.#transition(event);
      else withoutWildcards(this.snapshot, event, () => this.#transition(event));
    });
  }

  /** Performs a delayed `sendTo`, or starts the next attempt. The machine takes no step. */
  sendDelayed(timer: Timer): Step {
    const { event, invoke, attempt } = timer;
    return this.#run(() => {
      if (attempt === 'next') this.#startAttempt(this.invokeWithId(invoke) as Invoke);
      else if (invoke !== undefined) this.#sendToInvoke(invoke, { event });
      else this.#send(timer as Receiver, event);
    });
  }

  checkpoint(): Checkpoint {
    this.#isShared = true;
    return { snapshot: this.snapshot, timers: this.#timers.checkpoint(), invokes: this.#invokes };
  }

  /** Undoes a failed step, apart from the changes that it has made to data in place. */
  rollBack({ snapshot, timers, invokes }: Checkpoint): void {
    this.snapshot = snapshot;
    this.#timers.rollBack(timers);
    this.#invokes = invokes;
    this.#isShared = true;
  }

  /** Call this once a step can no longer be rolled back. */
  commit(): void {
    this.#timers.commit();
  }

  save(): StepperState {
    return { ...this.checkpoint(), timers: new Map(this.timers) };
  }

  /** Continues from a result of `save`. Later steps change its timers, so pass a copy. */
  load(state: StepperState): void {
    this.#timers.load(state.timers);
    this.rollBack({ ...state, timers: this.#timers.checkpoint() });
  }

  /** Replaces all data with an earlier copy of it. The timers and invokes keep running. */
  replaceData({ snapshot, timers, invokes }: ActorState): void {
    this.snapshot = Object.assign(snapshot, { children: this.snapshot.children });
    this.reviveSelf(snapshot.context);
    for (const [at, timer] of [...this.timers.values()].entries()) Object.assign(timer, timers[at]);
    for (const [at, invoke] of [...this.#invokes.keys()].entries())
      invoke.input = invokes[at]?.input;
  }

  /**
   * Returns the record of a persistent actor's `state`. The copy of an error loses its class and
   * some fields. After a new error, the machine therefore continues with the record's data, as it
   * would after a restart.
   */
  encode(state: ActorState, headerBytes?: number): Uint8Array {
    let hasNewError = false;
    const { cluster } = this.#options.host;
    const record = encodeRecord(state, headerBytes, cluster, () => (hasNewError = true));
    if (!hasNewError) return record;
    const { context, output, timers, invokes } = readRecord(record);
    const snapshot = Object.assign(this.snapshot, { context, output });
    this.replaceData({ snapshot, timers, invokes });
    return record;
  }

  /** A copy of `self` has only its address. This gives each copy in the value its methods back. */
  reviveSelf(value: unknown): void {
    const { self } = this.#scope;
    const address = nameOfPeer(self);
    visitObjects(value, (object) => {
      if (nameOfPeer(object) !== address || 'send' in object || Object.isFrozen(object)) return;
      // The copy may be a result of `member`, which must still create the member when passed on.
      const { $mayCreate: _, ...members } = Object.getOwnPropertyDescriptors(self);
      Object.defineProperties(object, members);
    });
  }

  /** Removes a timer that has fired, and returns it. */
  takeTimer(name: string): Timer {
    const timer = this.timers.get(name) as Timer;
    this.#timers.delete(name);
    this.#timers.release(timer.id);
    return timer;
  }

  isPending(invoke: Invoke): boolean {
    return this.#invokes.has(invoke);
  }

  invokeWithId(id: unknown): Invoke | undefined {
    for (const invoke of this.#invokes.keys()) if (invoke.id === id) return invoke;
    return undefined;
  }

  /** Returns the name of the timer that starts or ends an attempt of the invoke. */
  attemptTimerOf({ id }: Invoke, kind: NonNullable<Timer['attempt']>): string | undefined {
    return this.#timers.ofInvoke(id).find(([, { attempt }]) => attempt === kind)?.[0];
  }

  /** Removes an invoke that has settled. With `retries`, the step for its outcome does that. */
  takeInvoke(invoke: Invoke): void {
    if (this.snapshot.status === 'active' && policyOf(this.#options.spec, invoke)) return;
    this.#unshare();
    this.#invokes.delete(invoke);
  }

  /** The error of an attempt whose `timeout` timer has fired. */
  timeoutOf({ invoke }: Timer): Error {
    return attemptTimeout(
      policyOf(this.#options.spec, this.invokeWithId(invoke) as Invoke) as RetryPolicy,
    );
  }

  get #where(): string {
    return `the actor '${this.#options.name}'`;
  }

  /** Call this before each change to the map of invokes. */
  #unshare(): void {
    if (!this.#isShared) return;
    this.#isShared = false;
    this.#invokes = new Map(this.#invokes);
  }

  #run(begin: () => void): Step {
    const effects: Effect[] = [];
    this.#effects = effects;
    this.#microsteps = 0;
    this.hasTakenTransition = false;
    this.hasUnhandledError = false;
    try {
      const complete = (): void => this.#complete(begin);
      if (this.#withCopies === undefined) refusingUnknownDelays(complete);
      else this.#withCopies(() => refusingUnknownDelays(complete));
    } catch (error) {
      this.#ownEvents.length = 0;
      this.#deferredEvents = undefined;
      throw this.#explained(error);
    } finally {
      this.#effects = undefined;
      this.#earlySends = undefined;
    }
    return [this.snapshot, effects];
  }

  /** Continues the step until the machine has handled its own events. */
  #complete(begin: () => void): void {
    begin();
    while (this.snapshot.status === 'active') {
      if (this.#deferredEvents !== undefined) {
        for (const event of this.#deferredEvents) this.#ownEvents.push(event);
        this.#deferredEvents = undefined;
      }
      const event = this.#ownEvents.shift();
      if (event === undefined) break;
      this.#transition(withSender(plainEvent(event), this.#options.name));
    }
    if (this.snapshot.status === 'active') return;
    this.#cancelTimers([...this.timers]);
    // After `rollBack`, the next step must not handle the events that a final step has left.
    this.#ownEvents.length = 0;
    this.#deferredEvents = undefined;
  }

  #explained(error: unknown): Error {
    if (!(error instanceof Error)) return new Error(messageOf(error), { cause: error });
    const { machine } = this.#options.spec;
    // An old XState calls parts of the actor scope that are refused or missing.
    const mayBeOld = error instanceof ConclaveError || error instanceof TypeError;
    const tooOld = mayBeOld ? oldXStateError(machine, this.#where) : undefined;
    if (tooOld !== undefined)
      return Object.assign(tooOld, error instanceof TypeError && { cause: error });
    // XState looks for a child or a parent if the target of `sendTo` is a string.
    const [, target] = /^Unable to send event to actor '(.*?)'/.exec(error.message) ?? [];
    if (target === undefined || namesInvoke(machine, target)) return error;
    const feature = target === '#_parent' ? 'sendParent' : 'sendTo or forwardTo without peer()';
    return unsupported(feature, this.#where);
  }

  #transition(event: AnyEventObject): void {
    const next = transition(this.#options.spec.machine, this.snapshot, event, this.#scope);
    // A wrapper of the machine may handle the event itself, and then XState reports no microstep.
    this.hasTakenTransition ||= next !== this.snapshot;
    this.#enter(next);
  }

  #enter(snapshot: AnyMachineSnapshot): void {
    this.hasUnhandledError = snapshot.status === 'error';
    if (this.hasUnhandledError) throw snapshot.error;
    if (snapshot.status === 'stopped') throw usage("'xstate.stop' is internal; use a final state");
    this.snapshot = snapshot;
  }

  #execute(action: Action): void {
    const { type, info, params, exec } = action;
    if (this.#firstActions !== undefined) this.#firstActions.push(action);
    else if (type === 'xstate.sendTo') this.#sendTo(params as SendParams);
    // XState has already queued a `raise` without a delay.
    else if (type === 'xstate.raise') this.#delay(params as SendParams, { to: undefined });
    else if (type === 'xstate.cancel') {
      const { sendId } = params as { sendId: string };
      this.#cancelTimers(this.#timers.cancellable(sendId));
    } else if (type === 'xstate.emit') {
      const { event } = params as SendParams;
      const { cluster } = this.#options.host;
      this.#effects?.push({
        type: 'emit',
        event,
        payload: encodeMessage('event', event, undefined, cluster),
      });
    } else if (type === 'xstate.spawnChild') this.#startChild(params as never);
    else if (type === 'xstate.stopChild') this.#stopChild(params);
    else if (exec === undefined) throw unimplemented('action', type, this.#where);
    else this.#watch(runPlainAction({ type, exec, info, params }), type);
  }

  /** Other thenables are left alone, because `then` may start their work. */
  #watch(result: unknown, action: string): void {
    const { name, host } = this.#options;
    if (!(result instanceof Promise) || host.reportRejection === undefined) return;
    result.catch((error) => host.reportRejection?.(name, action, error));
  }

  #sendTo(params: SendParams): void {
    const { name, spec, host } = this.#options;
    const { event, to: target } = params;
    if (target === this.#scope.self) {
      if (this.#delay(params, { to: name })) return;
      this.#deferredEvents ??= [];
      this.#deferredEvents.push(event);
    } else if (nameOfPeer(target) !== undefined) {
      const to = receiverOf(target as Peer, host.names, name);
      const { $mayCreate, $input: input } = target as Peer;
      let receiver: Receiver = $mayCreate === false ? { to, mayCreate: false } : { to };
      if (input !== undefined) receiver = { to, input };
      if (params.delay === undefined) this.#send(receiver, event);
      else {
        // This reports a bad value now, and not when the timer fires.
        this.#encode(receiver, event);
        this.#delay(params, receiver);
      }
    } else {
      const id = typeof target === 'string' ? target : (target as Partial<Actor>).id;
      if (id === undefined || !namesInvoke(spec.machine, id)) {
        throw unsupported('sendTo or forwardTo without peer()', this.#where);
      }
      // The running child has another parent than the one in the snapshot.
      const { _parent: parent = this.#scope.self } = target as Partial<Actor>;
      if (parent !== this.#scope.self)
        throw unsupported("an invoke's self as a target", this.#where);
      this.#sendToInvoke(id, params);
    }
  }

  #send(receiver: Receiver, event: AnyEventObject): void {
    const payload = this.#encode(receiver, event);
    this.#effects?.push({ type: 'send', to: receiver.to, event, payload });
  }

  #encode({ to, mayCreate, input }: Receiver, event: AnyEventObject): Uint8Array {
    const { host, name } = this.#options;
    const options = { isStrict: false, mayCreate: mayCreate !== false, input };
    const payload = encodeMessage('event', event, options, host.cluster);
    if (payload.length > STORED_MESSAGE_BYTES_MAX && mayBeReliable(host.names, name, to)) {
      throw oversizedError(event, 'between persistent actors');
    }
    return payload;
  }

  #sendToInvoke(id: string, params: SendParams): void {
    const { event, to: target = this.snapshot.children[id] } = params;
    const [invoke] = [...this.#invokes].find(([, child]) => child === target) ?? [];
    if (invoke === undefined) {
      this.#earlySends ??= [];
      this.#earlySends.push({ ...params, to: target, invoke: id });
    } else if (!this.#delay(params, { to: undefined, invoke: id })) {
      this.#effects?.push({ type: 'sendToInvoke', invoke, event });
    }
  }

  /** Sets a timer for the event. Returns false if the event has no delay. */
  #delay(
    { event, id, delay }: SendParams,
    receiver: Pick<Timer, 'to' | 'invoke' | 'mayCreate' | 'input'>,
  ): boolean {
    const isAfter = id === event.type && id.startsWith('xstate.after.');
    if (delay === undefined && !isAfter) return false;
    const delayMicros = delayMicrosOf(event.type, delay);
    this.#timers.release(id);
    this.#setTimer({ event, delayMicros, id, ...receiver, isCancellable: id !== undefined });
    return true;
  }

  #setTimer(timer: Timer): void {
    const name = this.#timers.add(timer);
    this.#effects?.push({ type: 'setTimer', name, timer, micros: this.#schedule(timer) });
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

  #cancelTimers(timers: readonly NamedTimer[]): void {
    for (const [name] of timers) {
      this.#timers.delete(name);
      this.#effects?.push({ type: 'cancelTimer', name });
    }
  }

  /** XState implements `invoke` with `spawnChild`. The child itself never starts. */
  #startChild({ id, src, input, actorRef }: Invoke & { readonly actorRef: Actor }): void {
    if (!invokesOf(this.#options.spec.machine).some((it) => it.id === id && it.src === src)) {
      throw unsupported('spawnChild', this.#where);
    }
    this.#invoke({ id, src, input }, actorRef);
    const early = this.#earlySends ?? [];
    const isForChild = ({ to }: SendParams): boolean => to === id || to === actorRef;
    this.#earlySends = early.filter((it) => !isForChild(it));
    for (const it of early.filter(isForChild)) this.#sendToInvoke(id, { ...it, to: actorRef });
  }

  #invoke(invoke: Invoke, child: Pick<Actor, 'send'>): void {
    this.#unshare();
    const { name, host } = this.#options;
    if (host.newInvokeKey !== undefined) invoke.key ??= host.newInvokeKey(name);
    if (host.slots?.limitOf(invoke) !== undefined) invoke.sinceMs ??= host.unixMs();
    this.#invokes.set(invoke, this.#standIn(child));
    if (this.attemptTimerOf(invoke, 'next') === undefined) this.#startAttempt(invoke);
    // A machine can reach the child through `snapshot.children`.
    child.send = (event) => {
      if (this.#effects === undefined) this.#options.sendLate(event, invoke);
      else this.#sendToInvoke(invoke.id, { event, to: child });
    };
  }

  #startAttempt(invoke: Invoke): void {
    this.#setTimeoutOf(invoke);
    this.#effects?.push({ type: 'invoke', invoke });
  }

  #setTimeoutOf(invoke: Invoke): void {
    const { timeoutMs } = policyOf(this.#options.spec, invoke) ?? {};
    if (timeoutMs === undefined || this.attemptTimerOf(invoke, 'timeout')) return;
    this.#setAttemptTimer(invoke, 'timeout', timeoutMs);
  }

  #setAttemptTimer({ id }: Invoke, attempt: 'next' | 'timeout', delayMs: number): void {
    const event = { type: (attempt === 'next' ? 'conclave.retry.' : ATTEMPT_TIMEOUT) + id };
    const delayMicros = delayMicrosOf(event.type, delayMs);
    const fixed = { id: undefined, to: undefined, isCancellable: false };
    this.#setTimer({ event, delayMicros, ...fixed, invoke: id, attempt });
  }

  /**
   * Ends the attempt whose outcome the event is, if its promise has `retries`. Returns true if
   * another attempt follows, so that the machine must not get the event.
   */
  #retries({ type, actorId, error }: AnyEventObject): boolean {
    const { name, spec, host } = this.#options;
    const invoke = type.startsWith('xstate.') ? this.invokeWithId(actorId) : undefined;
    const policy = invoke && policyOf(spec, invoke);
    if (invoke === undefined || policy === undefined) return false;
    const child = this.#invokes.get(invoke);
    this.#unshare();
    this.#invokes.delete(invoke);
    this.#cancelTimers(this.#timers.ofInvoke(invoke.id).filter(([, it]) => it.attempt));
    if (!type.startsWith('xstate.error.')) return false;
    const { attempt = 1, outcome: _, ...kept } = invoke;
    const delayMs = retryDelayMs(policy, { attempt, error }, (problem, cause) => {
      host.reportException?.(name, problem, cause);
    });
    if (delayMs === undefined) return false;
    const next = { ...kept, attempt: attempt + 1 };
    this.#invokes.set(next, child);
    this.#setAttemptTimer(next, 'next', delayMs);
    return true;
  }

  /** A child in the snapshot never runs, so it refuses whatever only the running child knows. */
  #standIn<Child extends object>(child: Child): Child {
    const unknown = this.#refusing('the value or the result of a child');
    const external = this.#refusing('subscribe(), on() or stop() of a child');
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

  #stopChild(stopped: unknown): void {
    if (nameOfPeer(stopped) !== undefined) throw usage('stopChild cannot stop another actor');
    for (const [invoke, child] of this.#invokes) {
      if (child !== stopped) continue;
      this.#unshare();
      this.#invokes.delete(invoke);
      this.#effects?.push({ type: 'stopInvoke', invoke });
      this.#cancelTimers(this.#timers.ofInvoke(invoke.id));
    }
  }

  #inspect({ type, event, snapshot, _transitions: transitions = [] }: Inspection): void {
    if (type !== '@xstate.microstep') return;
    if (++this.#microsteps > MICROSTEPS_MAX) {
      const advice = "look for a cycle of 'always' transitions, raised events or events to self";
      throw usage(`${this.#where} took ${MICROSTEPS_MAX} transitions in one step; ${advice}`);
    }
    this.#options.host.onMicrostep?.(event as AnyEventObject, transitions);
    if (transitions.length === 0) return;
    this.hasTakenTransition ||= transitions.some(hasEffect);
    this.#effects?.push({ type: 'microstep', snapshot: snapshot as never, transitions });
  }

  #refusing(feature: Parameters<typeof unsupported>[0]): () => never {
    return () => {
      throw unsupported(feature, this.#where);
    };
  }

  #createScope(): object {
    const { name, host } = this.#options;
    const system = {
      get: peer,
      getAll: () => Object.fromEntries([...host.names.actors].map((it) => [it, peer(it)])),
      _bookId: () => name,
      _set: this.#refusing('systemId'),
      _sendInspectionEvent: (inspection: Inspection) => this.#inspect(inspection),
    };
    const external = this.#refusing('self.subscribe(), self.on() or self.stop()');
    // An event or a record keeps only the enumerable fields, so `self` arrives there as a peer.
    const self = peerData(name + host.names.server);
    const members = {
      id: name,
      sessionId: name,
      system,
      getSnapshot: () => this.snapshot,
      send: (event: AnyEventObject): void => {
        if (this.#effects === undefined) this.#options.sendLate(event);
        else this.#ownEvents.push(event);
      },
      subscribe: external,
      on: external,
      stop: external,
    };
    for (const [key, value] of Object.entries(members)) Object.defineProperty(self, key, { value });
    Object.defineProperty(self, 'idempotencyKey', NO_KEY);
    return {
      self,
      system,
      id: name,
      sessionId: name,
      logger: (...values: unknown[]) => host.log(name, ...values),
      // Only `spawn` defers work without passing through the executor.
      defer: this.#refusing('spawn'),
      actionExecutor: (action: Action) => this.#execute(action),
    };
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

function hasEffect({ target, actions }: AnyTransitionDefinition): boolean {
  return target !== undefined || actions.length > 0;
}
