/**
 * One running machine: a named actor, or the member of a family. It takes the steps, makes their
 * records, and passes their effects to the outbox. It also decides what a failed step costs:
 *
 * - The step of a message is undone. Without `persist`, its changes in place stay.
 * - If the step for a promise's outcome fails, a persistent instance stores that outcome, and stays
 *   down. Each later start repeats the step.
 * - An uncaught exception in an invoke is a crash. If the same invoke crashes again, a persistent
 *   instance stores that its outcome is unknown, and stays down. A run that has lasted for the
 *   supervisor's window clears the invoke's earlier crashes.
 * - Any other failure stops the instance, and its driver has it restarted.
 */
import type { AnyEventObject, AnyMachineSnapshot, AnyStateNode } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import type { StepListener } from '../../../actors/define-actor.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import { addressed, type ChildRef, childTableOf, isChildRef } from './child-table.js';
import type { SystemFamily } from './define.js';
import type { DelayedPromises } from './delayed-promises.js';
import { FATAL_STEP, type FatalWork, fatalError, ownWork, type Work } from './fatal-work.js';
import type { Creation, StepCause, StepLog } from './history/step-log.js';
import { passTrace } from './history/trace-context.js';
import type { InvokeListener, MachineHost, PublishedState, RunningInvoke } from './host.js';
import type { Delivery } from './messaging/delivery.js';
import { assertEvent, plainEvent, type Rejection } from './messaging/messages.js';
import { hideSender, withSender } from './messaging/peers.js';
import type { Outbox } from './outbox.js';
import { invokesPromise } from './promise-options.js';
import { type IdleStage, STOPPED, type Stage } from './stages.js';
import { childPathOf } from './step-details.js';
import { Bursts } from './stepping/bursts.js';
import { eventOfTimer, restartInputs, settleInvoke } from './stepping/machine-inputs.js';
import { type Effect, MachineStepper, type Step } from './stepping/stepper.js';
import type { Outcome } from './storage/records.js';
import {
  type ActorState,
  decodeRecord,
  type Invoke,
  isSameBytes,
  type StoredOutcome,
  type Timer,
} from './storage/records.js';
import {
  copyOfOutcome,
  recordWithOutcomes,
  unstorable,
  unstorableError,
} from './storage/stored-outcomes.js';

/** Once the records of a batch are this large, subscribers skip to its last one. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/** Observers get these as the event of a first step. */
const BOOT = { type: 'boot' };
export const CREATION = { type: 'creation' };

export interface StepFailure {
  readonly error: Error;
  /** The step itself succeeded, but its state cannot be stored. */
  readonly isUnstorable?: boolean;
  /** No transition handles the invoke's error. */
  readonly isUnhandled?: boolean;
  /** The supervisor must not restart the instance. */
  readonly isFinal?: boolean;
  /** The invoke whose uncaught exception is the failure. */
  readonly invokeWork?: Work;
}

/** An event that reaches a machine between its steps, from an invoke or through `self.send()`. */
export interface LateEvent {
  readonly event: AnyEventObject;
  /** The invokes that may have sent it. */
  readonly sources: Iterable<Invoke>;
  handle(): void;
  /** Passes the error of a source that the driver has stopped to the machine. */
  fail(source: Invoke, error: Error): void;
}

/** The router's actor that runs an instance; see `driver.ts`. */
export interface InstanceDriver {
  readonly spec: SystemFamily;
  readonly host: MachineHost;
  readonly outbox: Outbox;
  readonly fatalWork: FatalWork | undefined;
  /** The invokes of all its instances that have started, and have not ended. */
  readonly running: Map<Invoke, RunningInvoke>;
  /** The outcomes of persistent instances' promises that wait for their steps, oldest first. */
  readonly settled: Map<MachineInstance, Map<Invoke, StoredOutcome>>;
  readonly delayed: DelayedPromises;
  readonly steps: StepLog | undefined;
  /** Runs `work` in a turn, after the inputs that are in the mailbox now. */
  post(port: string, label: string, work: () => void): void;
  /** Handles the event in a turn. While the backlog is full, a callback's event waits. */
  postEvent(late: LateEvent): void;
  /** Ends an invoke, and calls `handle` in a turn after the invoke's events. */
  postOutcome(invoke: Invoke, handle: () => void): void;
  /**
   * Called before a step's effects. If one is a reliable message, all of them wait for its write,
   * even if the step has changed no state.
   */
  prepare(from: Address, effects: readonly Effect[]): void;
  send(from: Address, message: Extract<Effect, { type: 'send' }>): void;
  stopInvoke(invoke: Invoke): void;
  /** Calls `start` when `concurrency` and the backlog allow it, unless the invoke stops first. */
  whenAllowed(invoke: Invoke, start: () => void): void;
  /** Called when an attempt has ended, or will not start. */
  releaseSlot(invoke: Invoke): void;
  /** Receives each step of an instance, before its effects. */
  observe(instance: MachineInstance, ...step: Parameters<StepListener>): void;
  /** Called when a transition has changed the state, before `store`. */
  updated(instance: MachineInstance): void;
  /** Called when `instance.record` has changed. */
  store(instance: MachineInstance): void;
  /** The size of the header with which the log stores the instance's record. */
  headerBytes(instance: MachineInstance): number;
  setTimer(instance: MachineInstance, name: string, micros: Micros): void;
  cancelTimer(instance: MachineInstance, name: string): void;
  /** Counts an exception that need not end the instance. Returns false at the limit. */
  survives(instance: MachineInstance, error: Error): boolean;
  /** Called when a failure has stopped the instance. */
  crashed(instance: MachineInstance, failure: StepFailure): void;
}

export class MachineInstance {
  readonly name: Address;
  /** The record of a persistent instance's latest step. */
  record: Uint8Array | undefined;
  /** See `ActorState.finishedMs`. */
  finishedMs: number | undefined;
  /** Only for a member: the counts of `StateCounts` that include it. */
  countedIn: readonly (AnyStateNode | 'failed')[] | undefined;
  /** See `RecordedInstance`. */
  historyTail: Uint8Array | undefined;
  readonly #driver: InstanceDriver;
  #stage: Stage = STOPPED;
  /** The input of a member without `persist`, with which it starts afresh after a crash. */
  #input: unknown;
  /** The last snapshot before a crash, until the instance runs again. */
  #stoppedIn: AnyMachineSnapshot | undefined;
  /** The keys of the invokes that have had an uncaught exception since the last retry. */
  #crashedKeys: Set<Invoke['key']> | undefined;
  /** The records to publish once the outbox's `write` is on disk. Only the last one is written. */
  #batch: { readonly write: unknown; readonly records: Uint8Array[] } | undefined;

  constructor(name: Address, driver: InstanceDriver, record?: Uint8Array) {
    this.name = name;
    this.#driver = driver;
    this.record = record;
  }

  get stage(): Stage {
    return this.#stage;
  }

  /** Undefined in the idle stages. */
  get snapshot(): AnyMachineSnapshot | undefined {
    return this.#stepper()?.snapshot;
  }

  /** Like `snapshot`, but an idle instance gives its stored state, or the one before its crash. */
  get lastSnapshot(): AnyMachineSnapshot | undefined {
    const stage = this.#stage;
    return stage.name === 'stored' ? stage.state.snapshot : (this.snapshot ?? this.#stoppedIn);
  }

  #stepper(): MachineStepper | undefined {
    return this.#stage.stepper;
  }

  /** Starts from a stored state, or else afresh. `recover` must follow before any input. */
  start(stored?: ActorState, cause = BOOT, creation?: Creation): StepFailure | undefined {
    const { input = this.#input, traceparent } = creation ?? {};
    if (!this.#driver.spec.persist) this.#input = input;
    const stepper = this.#runNewStepper();
    this.finishedMs = stored?.finishedMs;
    const first = (): Step => (stored ? stepper.restore(stored) : stepper.initial(input));
    const step = this.#attempt(undefined, first, traceparent);
    if ('error' in step) {
      this.#stage = STOPPED;
      this.#stoppedIn ??= stored?.snapshot;
      return step;
    }
    this.#stoppedIn = undefined;
    const hasWork =
      stored?.invokes.some((it) => it.outcome) ||
      (stored && !restartInputs(stepper, this.#driver).next().done);
    if (hasWork) this.#stage = { name: 'recovering', stepper, postponed: [] };
    if (!stored) this.#driver.steps?.created(this, step, creation);
    this.#publish();
    this.#perform(undefined, cause, step);
    return undefined;
  }

  /**
   * Continues from the state of an idle member, which has no invoke. Unlike `start`, this is not a
   * step, and nothing learns of it. Returns the timers, which the caller must set.
   */
  resume(stored: ActorState): ReadonlyMap<string, Timer> {
    const stepper = this.#runNewStepper();
    this.finishedMs = stored.finishedMs;
    stepper.restore(stored);
    stepper.commit();
    return stepper.timers;
  }

  /**
   * After a restart, handles the stored outcomes, the restart event and the overdue timers, and
   * then starts the invokes. With `isRetry`, the application has asked for this very restart.
   */
  recover({ isRetry }: { readonly isRetry: boolean }): void {
    const stage = this.#stage;
    if (isRetry) this.#forgetCrashes();
    if (stage.name !== 'recovering') return;
    for (const invoke of stage.stepper.state.invokes) {
      const failure =
        stage.stepper.work.isPending(invoke) && this.#repeatOutcome(invoke, { isRetry });
      if (!failure) continue;
      this.#crashOn({ ...failure, isFinal: true });
      return;
    }
    for (const input of restartInputs(stage.stepper, this.#driver)) {
      if ('event' in input) this.#crashOn(this.#ownStep(input.event));
      else {
        this.#driver.cancelTimer(this, input.timer);
        this.fireTimer(input.timer);
      }
      if (this.#stage !== stage) return;
    }
    this.#stage = { name: 'running', stepper: stage.stepper };
    this.#publish();
    for (const effect of stage.postponed) this.#performEffect(effect);
  }

  /** Cancels the timers and invokes. The effects of earlier steps still leave. */
  stop(next: IdleStage = STOPPED): void {
    const driver = this.#driver;
    const { timers = [], invokes = [] } = this.#stepper()?.save() ?? {};
    for (const [name] of timers) driver.cancelTimer(this, name);
    for (const [invoke] of invokes) driver.outbox.whenStored(() => driver.stopInvoke(invoke));
    driver.settled.delete(this);
    this.#stoppedIn = this.snapshot ?? this.#stoppedIn;
    this.#stage = next;
  }

  /** Returns undefined if the machine has handled the message. */
  receive(delivery: Delivery): Rejection | undefined {
    const { kind, event, from, caller, isStrict } = delivery;
    const { type } = event;
    if (this.snapshot?.status !== 'active') {
      const message = `'${type}' reached '${this.name}' in its final state`;
      return this.#ignore(delivery, message);
    }
    if (this.#stepper()?.isForStoppedChild(event)) {
      const message = `'${event['event']?.type}' reached a stopped child of '${this.name}'`;
      return this.#ignore(delivery, message);
    }
    const sender = kind === 'awaited' ? from : (caller ?? from);
    const failure = this.#handle(withSender(event, sender), delivery);
    if (failure !== undefined) {
      const { error: cause } = failure;
      const message = `the event '${type}' threw in '${this.name}': ${messageOf(cause)}`;
      const error = new ConclaveError('STEP_FAILED', message, { cause });
      return { reason: 'threw', error, isReported: true };
    }
    if (!isStrict || this.#stepper()?.hasTakenTransition) return undefined;
    const leaves = leavesOf(this.snapshot.value).join(', ');
    const state = leaves === '' ? '' : ` in the state '${leaves}'`;
    const message = `'${this.name}' takes no transition for '${type}'${state}`;
    return { reason: 'ignored', error: new ConclaveError('EVENT_IGNORED', message) };
  }

  fireTimer(name: string): void {
    const stepper = this.#stepper();
    if (!stepper?.timers.has(name)) return;
    const { attempt } = stepper.timers.get(name) as Timer;
    if (attempt === 'timeout') {
      this.#timeOut(stepper, stepper.timers.get(name) as Timer);
      return;
    }
    const before = stepper.checkpoint();
    const timer = stepper.work.takeTimer(name);
    const event = eventOfTimer(timer, this.name);
    let failure: StepFailure | undefined;
    if (event !== undefined) failure = this.#ownStep(event, timer);
    else {
      // The new record keeps a restart from sending the event again.
      const step = this.#attempt(timer.event, () => stepper.sendDelayed(timer), timer.traceparent);
      if ('error' in step) failure = step;
      else for (const effect of step[1]) this.#performEffect(effect);
    }
    if (failure === undefined) return;
    stepper.rollBack(before);
    this.#crashOn(failure);
  }

  #runNewStepper(): MachineStepper {
    const { spec, host } = this.#driver;
    const stepper: MachineStepper = new MachineStepper({
      name: this.name,
      spec,
      host,
      laterSnapshot: () => (this.#stage.name === 'evicted' ? this.#stage.snapshot() : undefined),
      sendLate: (event, to) => this.#sendLate(stepper, event, to),
    });
    this.#stage = { name: 'running', stepper };
    return stepper;
  }

  #ignore(cause: Delivery, message: string): Rejection {
    const before = this.snapshot;
    if (before !== undefined)
      this.#driver.steps?.ignored(this, { event: cause.event, cause, before });
    return { reason: 'finished', error: new ConclaveError('FINISHED', message) };
  }

  /** Handles a message, or an event from a callback. */
  #handle(event: AnyEventObject, cause: Delivery | Invoke | undefined): StepFailure | undefined {
    const driver = this.#driver;
    const { type } = event;
    const failure = this.#step(event, cause);
    if (failure === undefined) return undefined;
    const delivery = cause && 'kind' in cause ? cause : undefined;
    const { error } = failure;
    if (driver.host.countsEveryException && !driver.survives(this, error)) {
      this.#crashOn({ error, isFinal: true });
      return failure;
    }
    const threw = `the event '${type}'${delivery ? ` from '${delivery.from}'` : ''} threw`;
    const isDeadLetter = delivery?.linkFlags !== undefined;
    const fate = isDeadLetter ? 'is a dead letter' : 'is dropped';
    driver.host.reportException(this.name, `${threw}, and ${fate}`, error, { isDeadLetter });
    if (driver.spec.persist) this.#undoChangesInPlace();
    return failure;
  }

  #crashOn(failure: StepFailure | undefined): void {
    if (failure === undefined) return;
    this.#storeOutcomes();
    this.stop();
    this.#driver.crashed(this, failure);
  }

  /** Call this while the stepper has the invokes of the record, as it does after a failed step. */
  #storeOutcomes(): void {
    const { settled, spec, host } = this.#driver;
    const invokes = this.#stepper()?.state.invokes ?? [];
    const pending = [...(settled.get(this) ?? [])].filter(([it]) => invokes.includes(it));
    if (pending.length === 0) return;
    const outcomes = new Map(pending.map(([it, outcome]) => [invokes.indexOf(it), outcome]));
    const state = decodeRecord(this.record as Uint8Array, spec.machine);
    const record = recordWithOutcomes(
      state,
      outcomes,
      this.#driver.headerBytes(this),
      host.cluster,
    );
    if (record !== undefined && !isSameBytes(record, this.record)) this.#store(record);
  }

  /** Takes a step that a restart would repeat, although no message or call has caused it. */
  #ownStep(event: AnyEventObject, cause?: Invoke | Timer): StepFailure | undefined {
    const { spec, fatalWork } = this.#driver;
    if (!spec.persist || fatalWork === undefined) return this.#step(event, cause);
    const work = ownWork(this.name, event.type);
    if (fatalWork.isFatal(work)) {
      return { error: fatalError(`the step of '${event.type}'`, 'thread'), isFinal: true };
    }
    const failure = fatalWork.run(work, () => this.#step(event, cause));
    // A periodic timer has the same event each time, so only deaths in a row count.
    fatalWork.forget(work);
    return failure;
  }

  /** Takes a step and performs its effects. If the step fails, it is rolled back instead. */
  #step(event: AnyEventObject, cause: StepCause): StepFailure | undefined {
    const { steps, spec } = this.#driver;
    const stepper = this.#stepper() as MachineStepper;
    const before = stepper.checkpoint();
    const step = this.#attempt(event, () => stepper.step(event), cause?.traceparent);
    if ('error' in step) {
      stepper.rollBack(before);
      steps?.rolledBack(this, { event, cause, before: before.snapshot }, step.error);
      return { ...step, isUnhandled: stepper.hasUnhandledError };
    }
    steps?.taken(this, { event, cause, before: before.snapshot }, step, stepper);
    if (spec.persist) hideSender(event);
    else this.#publish();
    this.#perform(before.snapshot, event, step);
    return undefined;
  }

  #attempt(
    event: AnyEventObject | undefined,
    advance: () => Step,
    traceparent: string | undefined,
  ): Step | StepFailure {
    const { spec, host } = this.#driver;
    const { finishedMs } = this;
    let isUnstorable = false;
    let record: Uint8Array | undefined;
    const advanceAndEncode = (): Step => {
      const step = advance();
      if (traceparent !== undefined) passTrace(this.name, step[1], traceparent);
      isUnstorable = true;
      if (step[0].status !== 'done') this.finishedMs = undefined;
      else if (spec.expireAfterMs !== undefined) this.finishedMs ??= host.unixMs();
      if (spec.persist) record = this.#encode();
      return step;
    };
    let step: Step;
    try {
      step = host.run(this.name, advanceAndEncode, event);
    } catch (error) {
      this.finishedMs = finishedMs;
      return { error: error as Error, isUnstorable, isFinal: FATAL_STEP in Object(error) };
    }
    this.#stepper()?.commit();
    // A comparison of the bytes sees changes in place too.
    if (record !== undefined && isSameBytes(record, this.record)) return step;
    if (event !== undefined && this.#stepper()?.hasTakenTransition) this.#driver.updated(this);
    if (record === undefined) return step;
    this.#store(record);
    if (event !== undefined) this.#publish();
    return step;
  }

  /** Decoding would replace frozen constants by copies, so unchanged data is kept as it is. */
  #undoChangesInPlace(): void {
    if (this.#matchesRecord()) return;
    const stored = decodeRecord(this.record as Uint8Array, this.#driver.spec.machine);
    this.#stepper()?.replaceData(stored);
  }

  #matchesRecord(): boolean {
    try {
      return isSameBytes(this.#encode(), this.record);
    } catch {
      return false;
    }
  }

  #encode(): Uint8Array {
    const stepper = this.#stepper() as MachineStepper;
    const { state } = stepper;
    if (this.finishedMs !== undefined) state.finishedMs = this.finishedMs;
    return stepper.encode(state, this.#driver.headerBytes(this));
  }

  #store(record: Uint8Array): void {
    this.record = record;
    this.#driver.outbox.holdBack();
    this.#driver.store(this);
  }

  /** The whole batch is published before its effects leave, so a caller can read its own write. */
  #publish(): void {
    const { outbox, host } = this.#driver;
    const { record } = this;
    if (this.#stage.name === 'recovering') return;
    if (record === undefined) host.publish(this.name, this.snapshot as PublishedState);
    else if (this.#batch?.write !== undefined && this.#batch.write === outbox.unwritten) {
      const { records } = this.#batch;
      if (records.length * record.length > BATCH_BYTES_MAX) records.pop();
      records.push(record);
    } else {
      const batch = { write: outbox.unwritten, records: [record] };
      this.#batch = batch;
      outbox.whenStored(() => {
        if (this.#batch === batch) this.#batch = undefined;
        for (const each of batch.records) host.publish(this.name, each);
      });
    }
  }

  #perform(before: unknown, event: AnyEventObject, [after, effects]: Step): void {
    this.#driver.observe(this, before, event, after, effects);
    this.#driver.prepare(this.name, effects);
    for (const effect of effects) this.#performEffect(effect);
  }

  #performEffect(effect: Effect): void {
    const driver = this.#driver;
    if (effect.type === 'microstep' || effect.type === 'childMicrostep') return;
    if (effect.type === 'send') driver.send(this.name, effect);
    else if (effect.type === 'setTimer') {
      if (effect.timer.attempt === 'next') this.#beginBackoff(effect);
      if (effect.timer.attempt === 'timeout' && mayStartAttemptsLate(driver.host)) return;
      driver.setTimer(this, effect.name, effect.micros);
    } else if (effect.type === 'cancelTimer') driver.cancelTimer(this, effect.name);
    else if (effect.type === 'emit') {
      driver.outbox.whenStored(() => driver.host.emit(this.name, effect.payload));
    } else if (this.#stage.name === 'recovering') this.#stage.postponed.push(effect);
    else if (effect.type === 'sendToInvoke') {
      this.#sendToInvoke(effect.invoke, effect.event);
    } else if (effect.type === 'invoke') this.#invoke(effect.invoke);
    else driver.outbox.whenStored(() => driver.stopInvoke(effect.invoke));
  }

  #beginBackoff({ timer, failed }: Extract<Effect, { type: 'setTimer' }>): void {
    const { delayed, outbox, host } = this.#driver;
    const invoke = this.#stepper()?.work.invokeOf(timer);
    if (invoke !== undefined) delayed.add('retryingPromises', invoke);
    const root = this.#stepper()?.snapshot;
    if (failed === undefined || root === undefined || host.reportRetry === undefined) return;
    const path = childPathOf(root.machine, childTableOf(root)?.byNumber, failed.invoke.child);
    outbox.whenStored(() => host.reportRetry?.(this.name, failed, path ?? failed.invoke.id));
  }

  #sendToInvoke(invoke: Invoke, given: AnyEventObject): void {
    const { spec, host, outbox, running } = this.#driver;
    // Later steps may change the event's data before this step is on disk.
    const event = spec.persist ? copyData(given) : given;
    outbox.whenStored(() => {
      if (running.has(invoke)) running.get(invoke)?.send(event);
      else if (host.isClosing() && this.#stepper()?.work.isPending(invoke)) {
        const reason = 'because no invoke starts during close()';
        host.reportDrop(`dropped '${event.type}' for the invoke '${invoke.id}', ${reason}`);
      }
    });
  }

  #invoke(invoke: Invoke): void {
    const driver = this.#driver;
    const { spec, host } = driver;
    const stepper = this.#stepper() as MachineStepper;
    // As in XState, an invoke does not start if the same step has already left its state.
    if (!stepper.work.isPending(invoke)) return;
    if (invoke.attempt !== undefined) driver.delayed.add('retryingPromises', invoke);
    // The invoke may consume its input, but a restart needs all of it.
    const own = spec.persist ? copyData(invoke) : invoke;
    if (spec.persist) stepper.reviveSelf(own.input);
    const bursts = new Bursts(() => stepper.work.isPending(invoke));
    const parent = stepper.parentOf(invoke);
    const send = (given: AnyEventObject): void => {
      const { accepts } = bursts;
      this.#receiveLate(given, stepper, [invoke], (event) => {
        if (accepts()) this.#handleLate(event, parent, invoke);
        else if (!event.type?.startsWith('xstate.')) this.#reportStopped(invoke, event);
      });
    };
    const settle = (outcome: Outcome): void => {
      this.#noteOutcome(stepper, invoke, outcome);
      driver.postOutcome(invoke, () => this.#handleOutcome(stepper, invoke, outcome));
    };
    const start = (): void => {
      // The record keeps the invoke for the next start.
      const isLeft = host.isHandingOver?.() && invokesPromise(spec.machine, invoke);
      if ((isLeft || host.isClosing()) && (spec.persist || invoke.attempt !== undefined)) {
        driver.releaseSlot(invoke);
        return;
      }
      const timeout =
        mayStartAttemptsLate(host) &&
        spec.retries &&
        stepper.work.attemptTimerOf(invoke, 'timeout');
      if (timeout && this.#stepper() === stepper && stepper.work.isPending(invoke)) {
        driver.setTimer(this, timeout, (stepper.timers.get(timeout) as Timer).delayMicros);
      }
      this.#runInvoke(stepper, invoke, (onCrashes) => {
        const namedChildren = () => stepper.namedChildren();
        const listener = { send, settle, bursts, namedChildren, ...onCrashes };
        return bursts.start(() => host.invoke(this.name, own, listener));
      });
    };
    driver.outbox.whenStored(() => driver.whenAllowed(invoke, start));
  }

  /** Calls `start`, unless earlier runs of the invoke have ended the thread. */
  #runInvoke(
    stepper: MachineStepper,
    invoke: Invoke,
    start: (onCrashes: Pick<InvokeListener, 'crash' | 'exit'>) => RunningInvoke,
  ): void {
    const driver = this.#driver;
    const { fatalWork, host } = driver;
    const work = this.#workOf(invoke);
    const healthyFromMs = host.monotonicMs() + (host.supervisor?.windowMs ?? Infinity);
    const forgetOldCrashes = (): void => {
      // The timers and sockets of an earlier run can outlast that run, and prove nothing.
      if (this.#stepper() !== stepper || host.monotonicMs() < healthyFromMs) return;
      this.#crashedKeys?.delete(invoke.key);
      fatalWork?.forget(work);
    };
    const crash = (error: unknown): void => {
      forgetOldCrashes();
      driver.post('invoke', invoke.id, () => this.#handleCrash(stepper, invoke, error));
    };
    const exit = (): void => {
      forgetOldCrashes();
      fatalWork?.mark(work);
    };
    const run = (): RunningInvoke => start({ crash, exit });
    if (fatalWork?.isFatal(work)) crash(fatalError(`the invoke '${invoke.id}'`, 'thread'));
    else driver.running.set(invoke, fatalWork ? fatalWork.run(work, run) : run());
  }

  /**
   * The first exception may have another cause. If the invoke has opened a connection that other
   * members use too, their code runs in its context. Such a connection stays in the context of the
   * first run, so an exception in the second run is the invoke's own.
   */
  #handleCrash(stepper: MachineStepper, invoke: Invoke, cause: unknown): void {
    const { spec, host, settled, fatalWork } = this.#driver;
    const problem = `the invoke '${invoke.id}' has an uncaught exception`;
    if (
      this.#stepper() !== stepper ||
      !stepper.work.isPending(invoke) ||
      settled.get(this)?.has(invoke)
    ) {
      host.reportException(this.name, problem, cause);
      return;
    }
    const error =
      FATAL_STEP in Object(cause)
        ? (cause as Error)
        : new ConclaveError('STEP_FAILED', `${problem}: ${messageOf(cause)}`, { cause });
    const invokeWork = this.#workOf(invoke);
    if (this.#crashedKeys?.has(invoke.key) || fatalWork?.deathsOf(invokeWork)) {
      getOrAdd(settled, this, () => new Map()).set(invoke, unstorable(error));
      this.#crashOn({ error, isFinal: true });
    } else if (spec.persist) {
      this.#crashedKeys = (this.#crashedKeys ?? new Set()).add(invoke.key);
      this.#crashOn({ error, invokeWork });
    } else this.#crashOn({ error });
  }

  #workOf({ key, id }: Invoke): Work {
    return ownWork(this.name, key ?? id);
  }

  #forgetCrashes(): void {
    this.#crashedKeys = undefined;
    this.#driver.fatalWork?.forgetAllOf(this.name);
  }

  /** A persistent instance stores the outcome of a promise if it crashes before its step. */
  #keepsOutcomeOf(invoke: Invoke): boolean {
    const { persist, machine } = this.#driver.spec;
    return persist === true && invokesPromise(machine, invoke);
  }

  #noteOutcome(stepper: MachineStepper, invoke: Invoke, outcome: Outcome): void {
    if (this.#stepper() !== stepper || !this.#keepsOutcomeOf(invoke)) return;
    getOrAdd(this.#driver.settled, this, () => new Map()).set(invoke, copyOfOutcome(outcome));
  }

  #handleOutcome(stepper: MachineStepper, invoke: Invoke, outcome: Outcome): void {
    if (this.#stepper() !== stepper) return;
    const failure = stepper.work.isPending(invoke) ? this.#settle(invoke, outcome) : undefined;
    // A restart would only repeat the step, or fail to store its state in the same way.
    const isFinal = failure && (this.#keepsOutcomeOf(invoke) || failure.isUnstorable === true);
    this.#crashOn(failure && { ...failure, isFinal: isFinal === true });
    const { settled } = this.#driver;
    if (settled.get(this)?.delete(invoke) && settled.get(this)?.size === 0) settled.delete(this);
  }

  #timeOut(stepper: MachineStepper, timer: Timer): void {
    const invoke = stepper.work.invokeOf(timer) as Invoke;
    // The promise has settled in time, and its outcome waits in the mailbox.
    if (this.#driver.settled.get(this)?.has(invoke)) return;
    const outcome = { error: stepper.work.timeoutOf(timer) };
    this.#driver.stopInvoke(invoke);
    this.#noteOutcome(stepper, invoke, outcome);
    this.#handleOutcome(stepper, invoke, outcome);
  }

  /** If the step fails, the invoke stays pending. */
  #settle(invoke: Invoke, outcome: Outcome): StepFailure | undefined {
    const stepper = this.#stepper() as MachineStepper;
    const before = stepper.checkpoint();
    const event = settleInvoke(stepper, invoke, outcome);
    const failure = event && this.#ownStep(event, invoke);
    if (failure !== undefined) stepper.rollBack(before);
    return failure;
  }

  /**
   * Repeats the step for a stored outcome. A retry instead forgets an outcome that is missing, or a
   * rejection that is still unhandled, so that the end of the recovery runs the promise again.
   */
  #repeatOutcome(invoke: Invoke, { isRetry }: { isRetry: boolean }): StepFailure | undefined {
    const { id, outcome } = invoke;
    if (outcome === undefined) return undefined;
    const isMissing = 'unstorable' in outcome;
    const failure: StepFailure | undefined = isMissing
      ? { error: unstorableError(id, outcome.unstorable) }
      : this.#settle(invoke, outcome);
    if (failure === undefined || !isRetry || !(isMissing || failure.isUnhandled)) return failure;
    this.#undoChangesInPlace();
    delete invoke.outcome;
    this.#store(this.#encode());
    return undefined;
  }

  #sendLate(stepper: MachineStepper, event: AnyEventObject, to?: Invoke | ChildRef): void {
    this.#driver.host.checkLateSend(this.name);
    assertEvent(event);
    if (to !== undefined && !isChildRef(to)) this.#sendToInvoke(to, event);
    else {
      const handle = (it: AnyEventObject): void => this.#handleLate(withSender(it, this.name), to);
      this.#receiveLate(event, stepper, stepper.checkpoint().invokes.keys(), handle);
    }
  }

  /** The sender may change the event before a turn handles it, so the machine gets a copy. */
  #receiveLate(
    given: AnyEventObject,
    stepper: MachineStepper,
    sources: Iterable<Invoke>,
    handle: (event: AnyEventObject) => void,
  ): void {
    const event = this.#driver.spec.persist ? copyData(plainEvent(given)) : plainEvent(given);
    this.#driver.postEvent({
      event,
      sources,
      handle: () => {
        const stage = this.#stage;
        if ((stage.name === 'evicted' ? stage.last : stage.stepper) === stepper) handle(event);
      },
      fail: (source, error) => this.#handleOutcome(stepper, source, { error }),
    });
  }

  /** The event is for the root, unless `to` names a child. */
  #handleLate(event: AnyEventObject, to?: ChildRef, source?: Invoke): void {
    const successor = this.#stage.name === 'evicted' ? this.#stage.load() : undefined;
    // A copy of the reference finds its child in another instance, as a stored one does.
    if (successor instanceof MachineInstance) successor.#handleLate(event, to && { ...to });
    if (this.snapshot?.status !== 'active') return;
    this.#handle(to === undefined ? event : addressed({ to, event }), source);
  }

  /** Under `createActor`, a stopped callback cannot send either. See also `Bursts`. */
  #reportStopped(invoke: Invoke, { type }: AnyEventObject): void {
    const { host } = this.#driver;
    if (host.isFirstDrop?.(invoke) === false) return;
    const dropped = `dropped '${type}' from the invoke '${invoke.id}' of '${this.name}'`;
    const advice = 'to keep all events of a stream, invoke it in a parent state';
    host.reportDrop(`${dropped}, because the machine has left that invoke's state; ${advice}`);
  }
}

/** With such a host, an attempt's timeout starts with the attempt, and not with its step. */
function mayStartAttemptsLate({ now, slots }: MachineHost): boolean {
  return now !== undefined || slots !== undefined;
}
