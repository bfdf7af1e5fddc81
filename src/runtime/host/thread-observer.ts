/**
 * Collects a thread's trace events in a fixed-size ring buffer. The buffer is sent to the main
 * thread at most once per `SHIP_INTERVAL_MS`, and only after the previous batch was received.
 * Observing therefore never blocks a message, and its cost is bounded.
 */

import type { Observation } from '../../../actors/actor.js';
import type { Address, DropReason, Micros, Outgoing } from '../../../actors/ports.js';
import { payloadBytes } from '../router/payload.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import {
  ALL_EVENTS,
  type EventBatch,
  EventRing,
  type Interest,
  type ObservedMessage,
} from '../trace/event-ring.js';
import type { Recorder, StateValue, StepDetails, TraceBody } from '../trace/record.js';
import type { StateSampler } from './state-sampler.js';

/** The maximum number of events per batch. Further events are only counted (`gap`). */
const RING_EVENTS = 4_096;
const SHIP_INTERVAL_MS = 100;
/** A message number is the thread's number times 2^32, plus the thread's message count. */
const TWO_32 = 2 ** 32;

export interface ThreadObserverOptions {
  readonly thread: number;
  readonly now: () => Micros;
  readonly router: ThreadRouter;
  readonly nameOf: (id: number) => Address | undefined;
  readonly ship: (batch: EventBatch) => void;
  /** Whether the main thread has received the last batch. */
  readonly isTaken: () => boolean;
}

export class ThreadObserver implements Recorder {
  /** True between `start` and `stop`. */
  isOn = false;
  /** See `ThreadContext.describeSteps`. */
  detailsOf: ((step: Omit<Observation, 'now'>) => StepDetails) | undefined;
  readonly #options: ThreadObserverOptions;
  /** The actors of this thread. */
  readonly #samplers = new Map<Address, StateSampler>();
  #ring: EventRing | undefined;
  #interest = ALL_EVENTS;
  #messageCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ThreadObserverOptions) {
    this.#options = options;
  }

  /** Adds an actor whose state is sampled into the trace. */
  sample(sampler: StateSampler): void {
    this.#samplers.set(sampler.name, sampler);
  }

  /** Takes the last sample of an actor that has ended, and sends the buffered events. */
  remove(actor: Address): void {
    this.flush();
    this.#samplers.delete(actor);
  }

  /** Starts recording. All actors' states are sampled again, for the new observer. */
  start(interest: Interest = ALL_EVENTS): void {
    const old = this.#interest;
    const isSame = old.perSlot === interest.perSlot && old.payloadBytes === interest.payloadBytes;
    if (this.#ring === undefined || !isSame) {
      this.flush();
      this.#ring = new EventRing(RING_EVENTS, interest);
    }
    this.#interest = interest;
    this.isOn = true;
    this.#options.router.observer = this;
    for (const sampler of this.#samplers.values()) sampler.forget();
    if (this.#samplers.size > 0) this.#arm();
  }

  /** Whether steps that change only the actor's context are sampled too. */
  samplesEachStep(actor: Address): boolean {
    return this.#samplers.get(actor)?.isSystemActor === true;
  }

  /** Records the step of an actor or a member. Returns true if its state has changed. */
  stepped(name: Address, step: Omit<Observation, 'now'>): boolean {
    const { before, event, after } = step;
    const { detailsOf } = this;
    const from = before === undefined ? null : stateValue(before);
    const to = stateValue(after);
    const body = { type: 'transition', event: event.type, from, to } as const;
    this.#ring?.record(this.#options.now(), name, body, detailsOf && (() => detailsOf(step)));
    this.#arm();
    // A step that does not change the state keeps the same value object.
    return from !== to;
  }

  /** Samples the actor again soon, although its own snapshot has not changed. */
  resample(actor: Address): void {
    if (!this.isOn) return;
    this.#samplers.get(actor)?.invalidate();
    this.#arm();
  }

  /** Samples an actor's state after a transition. */
  moved(actor: Address, state: unknown): void {
    const now = this.#options.now();
    const body = this.#samplers.get(actor)?.moved(state, now);
    if (body !== undefined) this.record(now, actor, body);
  }

  /** Sends the remaining events and stops recording. */
  stop(): void {
    this.flush();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#ring = undefined;
    this.isOn = false;
    this.#options.router.observer = undefined;
  }

  /** Sends the buffered events immediately, for example before the thread exits. */
  flush(): void {
    this.#takeSamples((sampler, now) => sampler.last(now));
    if (this.#ring?.isEmpty === false) this.#options.ship(this.#ring.take(this.#options.nameOf));
  }

  record(at: Micros, actor: Address, body: TraceBody): void {
    if ('timer' in body && this.#interest.untraced?.timers.includes(body.timer)) return;
    this.#ring?.record(at, actor, body);
    this.#arm();
  }

  /** Allocates the number of an outgoing message. */
  numberOfNext(): number {
    return this.#options.thread * TWO_32 + ++this.#messageCount;
  }

  sent(header: ObservedMessage, payload: Outgoing['payload']): void {
    if (this.#isUntraced(header, payload)) return;
    this.#ring?.sent(this.#options.now(), header, payloadBytes(payload), payload);
    this.#arm();
  }

  delivered(header: ObservedMessage, payload: Outgoing['payload']): void {
    if (this.#isUntraced(header, payload)) return;
    this.#ring?.delivered(this.#options.now(), header, payloadBytes(payload));
    this.#arm();
  }

  dropped(
    header: ObservedMessage,
    payload: Outgoing['payload'],
    reason: DropReason,
    isSender: boolean,
  ): void {
    if (this.#isUntraced(header, payload)) return;
    this.#ring?.dropped(this.#options.now(), header, payloadBytes(payload), reason, isSender);
    this.#arm();
  }

  #isUntraced({ kind }: ObservedMessage, payload: Outgoing['payload']): boolean {
    const { untraced } = this.#interest;
    if (untraced === undefined || kind !== 'custom') return false;
    const mark = payload instanceof Uint8Array ? payload[0] : payload[0]?.[0];
    return mark !== undefined && untraced.marks.includes(mark);
  }

  #arm(): void {
    if (this.#timer !== undefined) return;
    this.#timer = setTimeout(this.#onTimer, SHIP_INTERVAL_MS);
    this.#timer.unref();
  }

  #isBehind(): boolean {
    return [...this.#samplers.values()].some((sampler) => sampler.isBehind);
  }

  #takeSamples(take: (sampler: StateSampler, now: Micros) => TraceBody | undefined): void {
    if (this.#ring === undefined) return;
    const now = this.#options.now();
    for (const sampler of this.#samplers.values()) {
      const body = take(sampler, now);
      if (body !== undefined) this.#ring.record(now, sampler.name, body);
    }
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    if (this.#ring === undefined) return;
    if (!this.#options.isTaken()) {
      this.#arm();
      return;
    }
    this.#takeSamples((sampler, now) => sampler.latest(now));
    if (!this.#ring.isEmpty) this.#options.ship(this.#ring.take(this.#options.nameOf));
    if (this.#isBehind()) this.#arm();
  };
}

/** The state value of a machine's snapshot. */
function stateValue(snapshot: unknown): StateValue {
  return (snapshot as { value: StateValue }).value;
}
