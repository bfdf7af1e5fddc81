/**
 * One instance in memory, and the steps that it can take: its creation, an event, a message, a
 * signal or a timer. `IsolatedSystem` keeps those steps free of side effects.
 */
import type { AnyEventObject, AnyMachineSnapshot, StateValue } from 'xstate';
import { payloadOf } from '../../../../actors/durable/messages.js';
import { idOf } from '../../../../actors/durable/protocol.js';
import { isRunning, machineSnapshotOf } from '../../../runtime/xstate/internals.js';
import { isSameState } from '../../../runtime/xstate/snapshots.js';
import type { Job, LocalEvent, Signal } from '../definition.js';
import { ADDRESS } from '../record/address.js';
import { decode, encode, rebind } from '../record/values.js';
import type { Actor, Snapshot, System } from './adapter.js';
import { DEFERRED, START_CHILD, startChild } from './deferred.js';
import { retimeDelays } from './delays.js';
import { remoteHandlersOf } from './handlers.js';
import { IsolatedSystem, type StoredMessage } from './isolated-system.js';
import { attemptOf, backOff, endBackoff, JOB_UPDATE, PlaceholderJob, RETRY } from './jobs.js';
import type { StoredEvent } from './kept-events.js';
import { detachTimers, isSetAside, type Timer } from './timers.js';

/** @internal */
export class ActorTree extends IsolatedSystem {
  /** Whether loading adapted the instance to a changed machine, and that is not yet committed. */
  isUpgraded = false;
  /** Whether the record describes its delays as an earlier machine or release had them. */
  hasEditedDelays = false;
  /** Takes the steps that the uncommitted upgrade has deferred. Throws `INCOMPATIBLE`. */
  completeUpgrade: (() => void) | undefined;
  /** The root's state value in the record, until the next commit. */
  storedValue: StateValue | undefined;

  get snapshot(): AnyMachineSnapshot {
    return machineSnapshotOf(this.root);
  }

  /** Also true if a deploy has only added child states, which the index does not have yet. */
  get isOutdated(): boolean {
    const { storedValue, snapshot } = this;
    return this.isUpgraded || !isSameState(storedValue ?? snapshot.value, snapshot.value);
  }

  /** The jobs that must be running. A job in backoff is only a timer. */
  get jobs(): readonly Job[] {
    const jobs: Job[] = [];
    for (const actor of this.actors.values()) {
      if (actor.jobLogic === undefined || !isRunning(actor) || this.isFinished) continue;
      if (attemptOf(actor) > 1 && this.timers.some((it) => it.source === actor)) continue;
      const system = (): System => this.latest.root.system;
      jobs.push(new PlaceholderJob(actor, this.idempotencyKey(actor), this.#post, system));
    }
    return jobs;
  }

  /** Whether a promise has failed, and its next attempt is waiting or running. */
  get isRetryingPromise(): boolean {
    for (const actor of this.actors.values()) {
      if (actor.jobLogic !== undefined && attemptOf(actor) > 1 && isRunning(actor)) return true;
    }
    return false;
  }

  get hasSetAside(): boolean {
    return this.timers.some(isSetAside);
  }

  /** False if the signal's sender or its attempt has ended, or its recipient no longer exists. */
  accepts({ incarnation = this.incarnation, to, from = to, retry }: Signal): boolean {
    const source = this.actors.get(from);
    if (retry && source && retry.attempt !== attemptOf(source)) return false;
    return incarnation === this.incarnation && this.actors.has(to) && !!source && isRunning(source);
  }

  decodeMessage(body: string): StoredMessage {
    return this.#decode(payloadOf(body)) as StoredMessage;
  }

  /** The body of a message to this instance's own machine. Throws if it cannot be stored. */
  encodeMessage(event: AnyEventObject): string {
    const { definition, key } = this.options;
    const handlers = remoteHandlersOf(definition, { key, actor: 0 }, event.type);
    const message: StoredMessage = [0, event, undefined, undefined, undefined, handlers];
    return encode(this.flattener()(message));
  }

  /** The event of a message from an inbox, and the actor that would receive it. */
  eventOfMessage(message: StoredMessage, sentMicros: number): StoredEvent {
    const [to, event, incarnation, , , origin] = message;
    const target = this.accepts({ incarnation, to, event }) ? this.actors.get(to) : undefined;
    if (typeof origin === 'string') return { target, event, handlers: origin };
    return { target, event, storedMicros: sentMicros - (origin ?? 0) };
  }

  /** Moves the deadlines of the delays whose numbers a deploy has changed; see `retimeDelays`. */
  retime(dueMicros?: number): this {
    if (retimeDelays(this, dueMicros)) this.isUpgraded = true;
    // The sweep stores each edit, so that the next deploy is compared with this one.
    if (dueMicros === undefined && this.hasEditedDelays) this.isUpgraded = true;
    return this;
  }

  /**
   * The snapshot that the upgrade would commit, or the one before its first plain action. The tree
   * must be discarded. Throws `INCOMPATIBLE`.
   */
  preview(deferred: 'complete' | 'defer'): AnyMachineSnapshot {
    const { snapshot, plainActions } = this;
    try {
      if (deferred === 'complete') this.completeUpgrade?.();
    } catch (error) {
      if (this.plainActions === plainActions) throw error;
    }
    return this.plainActions === plainActions ? this.snapshot : snapshot;
  }

  // The methods from here to `#deliver` are steps. If a step throws, the tree must be discarded.

  start(given: unknown): void {
    const { definition, key } = this.options;
    this.recorder?.begin('create', {}, { type: 'xstate.init', input: given });
    const input = rebind(given, this.resolve);
    this.step(() => this.newActor(definition.machine, { id: idOf(key), input }).start());
  }

  /**
   * The step gets its own copy of the event, because the step may run again. The actors in the
   * event may come from a snapshot of an earlier tree, so this tree's actors replace them.
   */
  send(event: AnyEventObject): void {
    this.recorder?.begin('send', this.snapshot.value, event);
    this.#deliver(this.root, rebind(event, this.resolve));
  }

  /** Starts with the input of a message that creates its recipient. */
  startFor(body: string): void {
    this.start(this.decodeMessage(body)[4]);
  }

  /** Handles a message from an inbox. Another tree of the instance may have decoded it. */
  receive([to, event, incarnation, sender]: StoredMessage): void {
    this.recorder?.begin('message', this.snapshot.value, event, sender);
    this.signal({ incarnation, to, event });
  }

  /** Copies the event, as `send` does. */
  signal(signal: Signal): void {
    if (!this.accepts(signal)) return;
    const event = rebind(signal.event, this.resolve);
    const target = this.actors.get(signal.to) as Actor;
    const failure = event.type === JOB_UPDATE ? event['snapshot'] : undefined;
    if (failure !== undefined) this.recorder?.beginJob(this.snapshot.value, target.id, failure);
    else this.recorder?.begin('actor', this.snapshot.value, event, this.#childId(signal.from));
    const { retry } = signal;
    if (retry === undefined) this.#deliver(target, event, failure);
    else this.step(() => backOff(target, retry.delayMs, failure?.error));
  }

  /** Ends a job without an event for its parent. */
  stopJob(number: number): void {
    this.step(() => this.actors.get(number)?._stop());
  }

  /** Fires the timer at this position in `timers`. */
  fire(at: number): void {
    const timer = this.timers[at] as Timer;
    const { source, target, event, id } = timer;
    this.recorder?.begin('timer', this.snapshot.value, event, this.#childId(source[ADDRESS].actor));
    this.timers = this.timers.toSpliced(at, 1);
    if (id !== DEFERRED.id) detachTimers(this, source, id);
    if (event.type === START_CHILD) this.step(() => startChild(target, event['id']));
    else if (id === RETRY) this.step(() => endBackoff(target, this.nextNumber++));
    else this.#deliver(target, event, undefined, timer);
  }

  fireAll(matches: (timer: Timer) => boolean): void {
    for (let at = this.timers.findIndex(matches); at >= 0; at = this.timers.findIndex(matches)) {
      this.fire(at);
    }
  }

  /** An event that has waited since before an upgrade may need the children of the new state. */
  #deliver(target: Actor, event: AnyEventObject, failure?: Snapshot, timer?: Timer): void {
    this.fireAll(startsChild);
    this.step(() => this.relay(target, event, timer), failure);
  }

  /** Starts the timers that the committed steps have added. */
  committed(nowMicros: number): void {
    for (const timer of this.timers) timer.startMicros ??= nowMicros;
    this.isUpgraded = false;
    this.hasEditedDelays = false;
    this.completeUpgrade = undefined;
    this.storedValue = undefined;
  }

  encodeEvent({ job, event }: LocalEvent): string {
    return encode(this.flattener()([job, event]));
  }

  decodeEvent(encoded: string): LocalEvent {
    const [job, event] = this.#decode(encoded) as [string, AnyEventObject];
    return { type: 'event', job, event };
  }

  #childId(number = 0): string | undefined {
    return number === 0 ? undefined : this.actors.get(number)?.id;
  }

  #decode(encoded: string): unknown {
    return this.reviver()(decode(encoded));
  }

  readonly #post = (signal: Omit<Signal, 'incarnation'>): void => {
    this.options.post(this.options.key, { ...signal, incarnation: this.incarnation });
  };
}

export function eventTypeOf(body: string): string {
  try {
    return (decode(payloadOf(body)) as StoredMessage)[1].type;
  } catch {
    return 'unreadable';
  }
}

function startsChild({ event }: Timer): boolean {
  return event.type === START_CHILD;
}
