/**
 * The part that a named actor and a partition of a family have in common. A driver turns the inputs
 * of the actor loop into calls of its `MachineInstance`s, and writes their records once per batch.
 * Threads and the simulator run this same code, each with its own `MachineHost`.
 */

import type { AnyActorDefinition, Driver, StepListener } from '../../../actors/define-actor.js';
import { Fifo } from '../../../actors/fifo.js';
import type {
  ActorPorts,
  Address,
  Envelope,
  Input,
  Micros,
  Outgoing,
} from '../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import { describeFailure } from '../../runtime/host/failure.js';
import { visitObjects } from '../../runtime/structured/visit-objects.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { warnOnce } from '../../runtime/support/misspelt.js';
import { BACKLOG_TIMER, Backpressure } from './backpressure.js';
import { type CallDriver, Calls, CLEANUP_TIMER } from './calls/calls.js';
import { innerTypeOf } from './child-table.js';
import type { SystemActor } from './define.js';
import { DelayedPromises } from './delayed-promises.js';
import { FatalWork } from './fatal-work.js';
import { type HistoryRows, readSteps } from './history/history-rows.js';
import { StepLog } from './history/step-log.js';
import {
  ACTOR_COUNTERS,
  type ActorQueries,
  type HistoryReport,
  type InstanceReport,
  type InvokeStatus,
  type LogRecord,
  type MachineHost,
  type RunningInvoke,
  type StoredTimes,
} from './host.js';
import type { InstanceDriver, LateEvent, MachineInstance, StepFailure } from './instance.js';
import type { StoredLetter } from './links/dead-letters.js';
import type { LetterQuery } from './links/letter-index.js';
import type { LinkDriver, LinkHost } from './links/link-host.js';
import { Links } from './links/links.js';
import { outgoing, splitKeyAddress } from './messaging/addresses.js';
import { type Delivery, deliveryOf, linkedDeliveryOf } from './messaging/delivery.js';
import { DELAYED, EXPECTED, isCallProbe, isFrame } from './messaging/frames.js';
import { encodeMessage, type Rejection } from './messaging/messages.js';
import { nameOfPeer, type Peer } from './messaging/peers.js';
import { Outbox } from './outbox.js';
import { invokesPromise } from './promise-options.js';
import type { Effect, MachineStepper } from './stepping/stepper.js';
import type { KeptMessage } from './storage/link-rows.js';
import type { Invoke } from './storage/records.js';
import type { RowLog } from './storage/row-log.js';
import type { RowKey } from './storage/rows.js';

/**
 * Messages leave at the end of a turn, so short turns let their receivers work in parallel. A
 * persistent actor keeps long turns, because each one costs a sync.
 */
const VOLATILE_TURN_INPUTS_MAX = 64;

/** On a thread, a turn ends after this time, so that its answers leave and others get a turn. */
const TURN_MICROS_MAX = 20_000;
/** A clock read is slow compared with a simple step, so a long turn reads it only this seldom. */
const STEPS_PER_CLOCK_READ = 8;

/** The arguments of a driver's constructor. */
export interface DriverParts<Host extends MachineHost = MachineHost> {
  readonly spec: SystemActor;
  readonly host: Host;
  readonly context: PortContext;
  readonly ports: ActorPorts;
  readonly onStep: StepListener;
}

export function driverBinding<Host extends MachineHost>(
  spec: SystemActor,
  hostOf: (context: PortContext) => Host,
  create: (parts: DriverParts<Host>) => Driver,
): ActorBinding {
  type Ports = ActorPorts & Pick<DriverParts<Host>, 'context' | 'host'>;
  const driver = (ports: Ports, onStep: StepListener): Driver => {
    return create({ spec, host: ports.host, context: ports.context, ports, onStep });
  };
  return {
    definition: { machine: spec.machine, driver } as unknown as AnyActorDefinition,
    ports: (context) => ({ context, host: hostOf(context) }),
    outlivesMachine: true,
    ...(!spec.persist && { turnInputsMax: VOLATILE_TURN_INPUTS_MAX }),
  };
}

export abstract class MachineDriver<Host extends MachineHost = MachineHost>
  implements Driver, InstanceDriver, ActorQueries
{
  readonly spec: SystemActor;
  readonly host: Host;
  readonly outbox = new Outbox();
  readonly fatalWork: FatalWork | undefined;
  readonly running = new Map<Invoke, RunningInvoke>();
  readonly settled: InstanceDriver['settled'] = new Map();
  readonly delayed: DelayedPromises;
  /** Undefined without `history` and `onStep`. */
  readonly steps: StepLog | undefined;
  readonly historyRows: HistoryRows = {
    get: (key) => this.log.get(key)?.[1],
    set: (key, value) => this.#setRow(key, value),
  };
  /** While the pacer runs a batch, this list gets the receiver of each message. */
  receivers: Address[] | undefined;
  protected readonly context: PortContext;
  protected readonly ports: ActorPorts;
  protected readonly onStep: StepListener;
  protected log!: RowLog;
  /** Undefined if the host has no links. */
  protected links: Links | undefined;
  #calls!: Calls;
  /** The time at which the turn started. */
  protected now: Micros = 0;
  /** A named actor has crashed, and waits for the disk before it exits. It loses its mailbox. */
  protected hasCrashed = false;
  /** The work of each `completed` input in the mailbox, oldest first. */
  readonly #posted = new Fifo<() => void>();
  /** The events that the last of those inputs will handle, if `postEvent` has posted it. */
  #lateEvents: LateEvent[] | undefined;
  /** For each promise under a `concurrency` limit, the function that gives up its slot. */
  readonly #slots = new Map<Invoke, () => void>();
  #isTurnOver = (): boolean => false;
  protected readonly backpressure = new Backpressure({
    isFull: () => this.links?.isFull === true,
    now: () => this.now,
    setTimer: (name, micros) => this.ports.timers.set(name, micros),
    fireTimer: (name) => this.fireTimer(name),
    isTurnOver: () => this.#isTurnOver(),
  });
  /** The callbacks that have failed for too many waiting events. Their later ones are dropped. */
  readonly #overflowed = new WeakSet<Invoke>();
  /** The last result of `turnUnixMs`, and the start of its turn. */
  readonly #turnTime = { now: -1, unixMs: 0 };
  #publishedDueAt: Micros | undefined;
  #isDraining = false;
  /** The actor has handled the messages that were in its mailbox when the drain began. */
  #ignoresServers = false;

  constructor({ spec, host, context, ports, onStep }: DriverParts<Host>) {
    this.spec = spec;
    this.host = host;
    this.fatalWork = host.workMarks && new FatalWork(host.workMarks);
    this.delayed = new DelayedPromises(host);
    this.steps = spec.history || host.reportStep ? new StepLog(this) : undefined;
    this.context = context;
    this.ports = ports;
    this.onStep = onStep;
    context.onStop(() => {
      for (const invoke of this.running.keys()) this.stopInvoke(invoke);
    });
    context.thread?.onDrain(() => this.drain());
    host.serve?.(this);
  }

  abstract start(records: Iterable<Uint8Array>, now: Micros): void;
  abstract observe(instance: MachineInstance, ...step: Parameters<StepListener>): void;
  abstract updated(instance: MachineInstance): void;
  abstract store(instance: MachineInstance): void;
  abstract headerBytes(instance: MachineInstance): number;
  abstract setTimer(instance: MachineInstance, name: string, micros: Micros): void;
  abstract cancelTimer(instance: MachineInstance, name: string): void;
  abstract survives(instance: MachineInstance, error: Error): boolean;
  abstract crashed(instance: MachineInstance, failure: StepFailure): void;
  abstract inspect(...query: Parameters<ActorQueries['inspect']>): void;
  protected abstract deadlineOf(instance: MachineInstance, timer: string): Micros | undefined;
  /** Lets a member take its overdue steps, and returns its times. A named actor has none. */
  protected abstract timesOf(name: Address): StoredTimes | undefined;
  /** Whether the driver has this actor or member. */
  protected abstract exists(name: Address): boolean;
  /** Returns undefined if the message was handled. */
  protected abstract deliver(delivery: Delivery): Rejection | undefined;
  protected abstract fireTimer(name: string): void;

  receive(inputs: readonly Input[], now: Micros): number {
    this.now = now;
    this.#isTurnOver = this.turnLimit(now);
    let left = inputs.length;
    let messages = 0;
    for (const input of inputs) {
      if (input.type === 'message' && !this.hasCrashed) {
        // `health` counts the messages of local links at their senders instead.
        if (!this.links?.isLinkedTo(input.envelope.from)) messages++;
        this.#receiveMessage(input.envelope);
      } else if (input.type === 'completed') this.#posted.shift()?.();
      else if (input.type === 'timer') this.#onTimer(input.timer);
      else if (input.type === 'persisted') this.synced(input.upTo);
      if (--left > 0 && this.#isTurnOver()) break;
    }
    this.write();
    const { addCount } = this.host;
    if (addCount && messages > 0) {
      this.outbox.whenStored(() => addCount(ACTOR_COUNTERS.finished, messages));
    }
    return left;
  }

  capture(): Iterator<LogRecord> {
    this.outbox.isHeld = true;
    return this.log.capture();
  }

  release(): void {
    if (!this.outbox.isHeld) return;
    this.outbox.isHeld = false;
    this.post('release', '', () => this.outbox.synced());
  }

  readHistory(name: Address, limit: number, answer: (report: HistoryReport) => void): void {
    this.post('history', '', () => {
      if (this.hasCrashed) return;
      const times = this.timesOf(name);
      const steps = readSteps(this.historyRows, name, limit);
      this.outbox.whenStored(() => answer({ steps, times }));
    });
  }

  listLetters(answer: (letters: readonly StoredLetter[]) => void, query?: LetterQuery): void {
    this.post('letters', '', () => {
      const letters = this.links?.letters.list(query) ?? [];
      this.outbox.whenStored(() => answer(letters));
    });
  }

  repairLetter(action: 'retry' | 'discard', number: number, answer: (error?: Error) => void): void {
    this.post('letters', '', () => {
      if (this.hasCrashed) return;
      const error = this.links?.repair(action, number);
      this.outbox.whenStored(() => answer(error));
    });
  }

  onRestart(name: Address): void {
    this.post('links', '', () => this.links?.onRestart(name));
  }

  /** Call this first in `start`. */
  protected open(log: RowLog): void {
    const { links, table } = this.host;
    this.log = log;
    log.isCompacted = table === undefined;
    table?.onCommit((upTo) => this.post('table', '', () => this.synced(upTo)));
    const rows = [...log.linkRows()];
    this.links = links && new Links(this.#linkDriver(links), rows);
    this.#calls = new Calls(this.#callDriver(), rows);
  }

  /** Writes the changed rows, at the end of a batch. */
  protected write(): void {
    this.links?.seal();
    this.#calls.seal();
    const { table } = this.host;
    // Only a commit shows that this server has not been replaced, and that the effects are current.
    if (table && this.outbox.unwritten?.length) this.log.forceWrite();
    this.outbox.written(this.log.write(table ?? this.ports.storage));
    table?.flush();
    this.host.memory?.setPackedBytes(this.log.packedBytes);
  }

  protected synced(upTo: number): void {
    this.outbox.synced(upTo);
    this.log.synced(this.ports.storage, upTo);
  }

  /** Returns the refusal of a call to this actor or member, if the memory is nearly used up. */
  protected memoryError(_receiver: Address): ConclaveError | undefined {
    return this.host.memory?.dataError();
  }

  /** Describes an instance for `inspect`. */
  protected reportOf(instance: MachineInstance): InstanceReport {
    const { stage, record, lastSnapshot: snapshot } = instance;
    const now = this.stepTime();
    const dueInMs = (timer: string) => ((this.deadlineOf(instance, timer) ?? now) - now) / 1000;
    const isFailed = stage.name === 'failed';
    const error = isFailed ? stage.error.cause : 'error' in stage ? stage.error : undefined;
    return {
      state: record ?? stage.stepper?.state ?? (snapshot && { snapshot, timers: [], invokes: [] }),
      run: {
        nowMs: this.host.unixMs(),
        dueInMs: stage.stepper && [...stage.stepper.timers.keys()].map(dueInMs),
        invokes: stage.stepper && this.#statusesOf(stage.stepper),
        error: error === undefined ? undefined : describeFailure(error),
        status: isFailed ? 'failed' : undefined,
      },
    };
  }

  #statusesOf(stepper: MachineStepper): InvokeStatus[] {
    return stepper.state.invokes.map((invoke) => {
      if (stepper.work.attemptTimerOf(invoke, 'next') !== undefined) return 'backoff';
      // Any other invoke that has not started yet does so before this report leaves.
      const mayWait = this.host.slots?.limitOf(invoke) !== undefined || this.#isHeldBack(invoke);
      return mayWait && !this.running.has(invoke) ? 'waiting' : 'running';
    });
  }

  #isHeldBack(invoke: Invoke): boolean {
    return this.backpressure.holdsInvokes && invokesPromise(this.spec.machine, invoke);
  }

  /** Returns a function to call after each step. It returns true when the time is used up. */
  turnLimit(since = this.stepTime()): () => boolean {
    const onProbation = this.host.probationSteps?.();
    let steps = 0;
    return () => {
      if (onProbation !== undefined && onProbation !== this.host.probationSteps?.()) return true;
      const isRead = ++steps < STEPS_PER_CLOCK_READ || steps % STEPS_PER_CLOCK_READ === 0;
      return isRead && this.stepTime() - since > TURN_MICROS_MAX;
    };
  }

  /** A Unix time during this turn. All its steps share one read of the clock. */
  turnUnixMs(): number {
    const known = this.#turnTime;
    if (known.now !== this.now) known.unixMs = this.host.unixMs();
    known.now = this.now;
    return known.unixMs;
  }

  /** Shows the deadline of the first timer to the metrics. Infinity means that there is none. */
  protected publishDueTime(dueAt: Micros): void {
    if (dueAt === this.#publishedDueAt) return;
    this.#publishedDueAt = dueAt;
    const dueMs = this.host.monotonicMs() + (dueAt - this.stepTime()) / 1000;
    this.host.setCount?.(ACTOR_COUNTERS.dueMs, dueAt === Infinity ? 0 : dueMs);
  }

  /** The time now. On a thread, earlier steps of the turn may have taken long. */
  protected stepTime(): Micros {
    return this.host.now?.() ?? this.now;
  }

  post(port: string, label: string, work: () => void): void {
    this.#lateEvents = undefined;
    this.#posted.push(work);
    this.context.complete(port, label);
  }

  /**
   * One turn handles all such events that have arrived. Their sources run on this thread, so they
   * cannot outpace the machine. A drain cuts off callbacks. A promise that it lets finish does not
   * run again, so the machine must get that promise's events.
   */
  postEvent(late: LateEvent): void {
    const { sources } = late;
    if (this.#isDraining && ![...sources].some((it) => this.running.get(it)?.isPromise)) return;
    if (this.#lateEvents === undefined) {
      const batch: LateEvent[] = [];
      this.post('events', '', () => {
        if (this.#lateEvents === batch) this.#lateEvents = undefined;
        for (const each of batch) this.#handleOrHold(each);
      });
      this.#lateEvents = batch;
    }
    this.#lateEvents.push(late);
  }

  postOutcome(invoke: Invoke, handle: () => void): void {
    const end = (): void => {
      this.running.delete(invoke);
      this.releaseSlot(invoke);
      handle();
    };
    this.post('invoke', invoke.id, () => {
      if (this.backpressure.hasWorkOf(invoke)) this.backpressure.hold(invoke, end);
      else end();
    });
  }

  send(from: Address, { to, event, payload }: Extract<Effect, { type: 'send' }>): void {
    const message = outgoing(this.host.names, { from, to }, payload);
    this.receivers?.push(message.to);
    const ownKey = message.to === this.context.name ? splitKeyAddress(to) : undefined;
    if (ownKey !== undefined) this.#calls.onKeyReply(ownKey.tag, from, payload);
    else if (message.rpc === 'reply') this.#calls.reply(message);
    else if (!this.links?.send(message, event)) this.#sendWhenStored(message);
  }

  prepare(from: Address, effects: readonly Effect[]): void {
    const { links, outbox, host } = this;
    if (host.table && effects.length > 0) outbox.holdBack();
    if (effects.length < 2 || !this.spec.persist || outbox.unwritten !== undefined) return;
    const isReliable = (it: Effect): boolean => {
      if (it.type !== 'send') return false;
      return links?.receiverOf(outgoing(host.names, { from, to: it.to }, it.payload)) !== undefined;
    };
    if (effects.some(isReliable)) outbox.holdBack();
  }

  stopInvoke(invoke: Invoke): void {
    const running = this.running.get(invoke);
    this.running.delete(invoke);
    running?.stop();
    this.releaseSlot(invoke);
    if (!this.backpressure.hasWorkOf(invoke)) return;
    // A promise that has not started never will. A callback's events are handled as if they were
    // in the mailbox, so the machine drops and reports those that it no longer accepts.
    const held = this.backpressure.take(invoke);
    if (running !== undefined) for (const { run } of held) this.post('events', '', run);
  }

  whenAllowed(invoke: Invoke, startNow: () => void): void {
    const { slots } = this.host;
    const run = (): void => {
      this.delayed.delete('waitingPromises', invoke);
      startNow();
    };
    const start = (): void => {
      if (this.#isHeldBack(invoke)) this.backpressure.hold(invoke, () => this.hasCrashed || run());
      else run();
    };
    const name = slots?.limitOf(invoke);
    if (name !== undefined || this.#isHeldBack(invoke)) this.delayed.add('waitingPromises', invoke);
    if (slots === undefined || name === undefined) {
      start();
      return;
    }
    const release = slots.acquire(name, invoke.sinceMs ?? 0, () => {
      this.post('slot', invoke.id, () => this.#slots.has(invoke) && !this.hasCrashed && start());
    });
    this.#slots.set(invoke, release);
  }

  releaseSlot(invoke: Invoke): void {
    this.#slots.get(invoke)?.();
    this.#slots.delete(invoke);
    this.delayed.delete('retryingPromises', invoke);
    this.delayed.delete('waitingPromises', invoke);
  }

  #sendWhenStored(message: Outgoing): void {
    if (this.outbox.isEmpty) this.ports.router.send(message);
    else this.outbox.whenStored(() => this.ports.router.send(message));
  }

  #onTimer(name: string): void {
    if (this.links?.onTimer(name) || this.host.isClosing()) return;
    if (name === BACKLOG_TIMER) this.backpressure.release();
    else if (name === CLEANUP_TIMER) this.#calls.cleanUp();
    else this.fireTimer(name);
  }

  /** A promise's events never wait, because its result must not overtake them. */
  #handleOrHold({ event, sources, handle, fail }: LateEvent): void {
    const { backpressure, running } = this;
    // Otherwise a fast callback would lengthen the queue although the backlog has space again.
    backpressure.runOldest();
    const invokes = [...sources];
    const isOfPromise = invokes.some((it) => running.get(it)?.isPromise);
    if (!isOfPromise && invokes.some((it) => this.#overflowed.has(it))) return;
    const callback = invokes.find((it) => running.has(it));
    if (isOfPromise || callback === undefined || !backpressure.holdsInvokes) {
      handle();
      return;
    }
    const error = backpressure.holdEvent(callback, event, handle);
    if (error === undefined) return;
    this.#overflowed.add(callback);
    this.stopInvoke(callback);
    fail(callback, error);
  }

  #receiveMessage(envelope: Envelope): void {
    if (this.#ignoresServers && envelope.from.includes('@')) return;
    if (this.links !== undefined && isFrame(envelope.payload)) {
      if (isCallProbe(envelope.payload)) this.#calls.onProbe(envelope.from);
      else this.links.onFrame(envelope);
      return;
    }
    const delivery = deliveryOf(envelope, this.host.names.server);
    if (delivery === undefined) {
      const problem = `'${this.context.name}' drops the messages from '${envelope.from}'`;
      warnOnce('CONCLAVE_MESSAGE', `${problem}, because they are not events of a system`);
      this.host.addCount?.(ACTOR_COUNTERS.dropped, 1);
    } else if (delivery.caller === undefined) this.#reportDrop(delivery, this.#pass(delivery));
    else this.#calls.receive(envelope, delivery);
  }

  #reportDrop({ event, from }: Delivery, rejection: Rejection | undefined): void {
    if (rejection === undefined || rejection.isReported) return;
    const { error } = rejection;
    this.host.addCount?.(ACTOR_COUNTERS.dropped, 1);
    this.host.reportDrop(`dropped '${event.type}' from '${from}': ${error.message}`, error);
  }

  #pass(delivery: Delivery): Rejection | undefined {
    const { from, to, event, caller, linkFlags = 0 } = delivery;
    const key = splitKeyAddress(to);
    if (key !== undefined) {
      this.#calls.onKeyReply(key.tag, from, encodeMessage('event', event));
      return undefined;
    }
    if (from.includes('@')) visitObjects([event, delivery.input], markServer);
    const rejection = this.deliver(delivery);
    // A finished receiver rejects a call, and a message that was held or was a dead letter.
    const isIgnored =
      rejection?.reason === 'finished' && caller === undefined && (linkFlags & DELAYED) === 0;
    if (!isIgnored) return rejection;
    // A crash before the write repeats a reliable message, which must count only once.
    this.outbox.whenStored(() => this.host.reportIgnored?.(delivery));
    return undefined;
  }

  #passKept(message: KeptMessage, { mayCreate }: { mayCreate: boolean }): Rejection | undefined {
    const { to, flags } = message;
    const delivery = linkedDeliveryOf(message, { flags, mayCreate });
    const event = delivery?.event ?? { type: '' };
    const isOutdated = flags & EXPECTED && !this.host.links?.drivers.get(to)?.handles(event);
    if (delivery === undefined || (isOutdated && !splitKeyAddress(delivery.to))) {
      const type = innerTypeOf(event);
      const problem = `since a deploy, no state of '${delivery?.to ?? to}' handles '${type}'`;
      const remedy = 'deploy a transition for it and retry the message, or discard it';
      return {
        reason: 'ignored',
        error: new ConclaveError('EVENT_IGNORED', `${problem}; ${remedy}`),
      };
    }
    return this.#pass(delivery);
  }

  #setRow(key: RowKey, value: Uint8Array | undefined): void {
    this.outbox.holdBack();
    this.log.set(key, value);
  }

  #callDriver(): CallDriver {
    const { host, spec, outbox } = this;
    return {
      names: host.names,
      outbox,
      spec,
      log: this.log,
      fatalWork: this.fatalWork,
      isRestart: this.context.incarnation > 1,
      receipts: host.table?.receipts,
      callers: host.callers,
      setTimer: (name, micros) => this.ports.timers.set(name, micros),
      setRow: (key, value) => this.#setRow(key, value),
      unixMs: () => host.unixMs(),
      send: (message) => this.ports.router.send(message),
      deliver: (delivery) => this.#pass(delivery),
      capacityError: (to) => this.links?.backlogError() ?? this.memoryError(to),
    };
  }

  #linkDriver(host: LinkHost): LinkDriver {
    const { ports, outbox } = this;
    return {
      name: this.context.name,
      names: this.host.names,
      host,
      outbox,
      fatalWork: this.fatalWork as FatalWork,
      isReplicated: this.host.table !== undefined,
      setRow: (key, value) => this.#setRow(key, value),
      send: (to, payload) => ports.router.send({ to, kind: 'custom', payload }),
      post: (work) => this.post('links', '', work),
      setTimer: (name, micros) => ports.timers.set(name, micros),
      unixMs: () => this.host.unixMs(),
      monotonicMs: () => this.host.monotonicMs(),
      deliver: (message, options) => this.#passKept(message, options),
      exists: (receiver) => this.exists(receiver),
      isTurnOver: () => this.#isTurnOver(),
      hasCrashed: () => this.hasCrashed,
    };
  }

  /**
   * Cuts off all sources of new work, and returns true while effects wait for the disk, or
   * `close` waits for a promise. A callback keeps running until the stop, so that it still receives
   * the machine's last events.
   */
  protected drain(): boolean {
    const promises = [...this.running].filter(([, { isPromise }]) => isPromise);
    const waits = promises.length > 0 && this.host.finishesPromises?.();
    if (!waits) for (const [invoke] of promises) this.stopInvoke(invoke);
    if (!this.#isDraining && this.host.names.server !== '') {
      this.post('drain', '', () => {
        this.#ignoresServers = true;
      });
    }
    this.#isDraining = true;
    const { length } = this.backpressure.take().filter(({ bytes }) => bytes > 0);
    if (length > 0) {
      const reason = 'because the backlog is still full while the actors stop';
      this.host.reportDrop(`dropped ${length} waiting events of callbacks, ${reason}`);
    }
    return this.links?.drain() || waits || !this.outbox.isEmpty;
  }
}

/** See `Peer.$namesServer`. */
function markServer(object: object): void {
  const address = nameOfPeer(object);
  if (typeof address === 'string' && address.includes('@')) (object as Peer).$namesServer = true;
}
