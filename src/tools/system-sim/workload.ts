/**
 * Decides when a seed sends which of the system's `requests`.
 *
 * A run has a number of slots, each for at most one request. Most slots are milliseconds apart. The
 * others follow the actors' timers, so that requests race with timeouts, and also come after them.
 *
 * In `--keep`, `request.2:7` is the second listed request in slot 7, and `wait:7` is a long gap
 * before that slot. Each slot uses the same amount of randomness whatever happens in it, so the
 * shrinker can remove one request and keep the others. All variants of a seed have the same slots.
 */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { type Prng, stream } from '../../runtime/random/prng.js';
import { handledTypesOf } from '../../runtime/xstate/snapshots.js';
import { APPLICATION } from '../../services/system/messaging/addresses.js';
import { senderIfAny } from '../../services/system/messaging/peers.js';
import type { ListedRequest } from '../../services/system/requests.js';
import { DELAY_MICROS_MAX, type Effect } from '../../services/system/stepping/stepper.js';
import type { ScheduledEvent } from '../sim/kernel.js';
import type { Simulation } from '../sim/simulation.js';
import type { Application } from './application.js';
import { actorOf } from './families.js';
import { isSameData } from './snapshot-copy.js';
import type { SystemRun } from './system-run.js';
import { takes } from './vocabulary.js';

/** In each seed, a short gap between two slots lasts up to one of these times. */
const SHORT_GAPS_MICROS = [2_000, 10_000, 10_000, 50_000];
/** In each seed, one of these shares of the gaps is long. */
const LONG_GAP_PERCENTS = [0, 3, 10, 30];
/**
 * Without a pending timer, a long gap lasts up to one of these times. Only code that reads the
 * clock can notice an hour, a day or a year.
 */
const IDLE_GAPS_SECONDS = { usual: [1, 60], withClock: [1, 60, 3_600, 86_400, 31_536_000] };
/** A request that races with a timer comes at most this long before or after its deadline. */
const RACE_MICROS = 8_000;
/** After about nine years, no gap is long. A run's end must fit into the simulator's clock. */
const HORIZON_MICROS = DELAY_MICROS_MAX / 4;
/** In each seed, a request competes for one of these shares of the slots. */
const REQUEST_PERCENTS = [3, 30, 100, 100];
/** This share of the slots also accepts a request that no active state of its receiver handles. */
const UNHANDLED_PERCENT = 10;
/** A run has at most this many slots for each step of its fault phase. */
const SLOTS_PER_STEP = 4;

interface Candidate extends ListedRequest {
  /** The request's name in `--keep`. */
  readonly source: string;
  readonly percent: number;
  left: number;
  sent: number;
}

interface FaultPhase {
  /** Its possible lengths. */
  readonly steps: readonly number[];
  /** Whether it goes on until the last slot. Only then can a long gap outlast many heartbeats. */
  readonly isLong: boolean;
}

/** The latest step of an actor or a member. */
interface Latest {
  readonly snapshot: AnyMachineSnapshot;
  readonly incarnation: number;
  /** The time at which `expireAfterMs` removes the member. */
  readonly expiresAt: Micros;
}

/** Whether `--keep` may name this source. */
export function isWorkloadSource(source: string): boolean {
  return /^(request\.\d+|wait)$/.test(source);
}

export class Workload {
  /** The number of steps for which the faults last. */
  readonly faultSteps: number;
  readonly #run: SystemRun;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #candidates: readonly Candidate[];
  readonly #slotsMax: number;
  readonly #shortGapMicros: Micros;
  readonly #longGapPercent: number;
  /** Whether the slots wait while a receiver is down, so that requests also follow its restart. */
  readonly #waitsForRestarts: boolean;
  readonly #latest = new Map<Address, Latest>();
  /** When each type of timer of each actor or member is due, or its expiry. It may be cancelled. */
  readonly #deadlines = new Map<string, Micros>();
  #slot = 0;
  #next: ScheduledEvent | undefined;
  #isStopped = false;

  /** `earlier` is the workload before a deploy. The slots and the limits continue from it. */
  constructor(
    run: SystemRun,
    requests: readonly ListedRequest[],
    phase: FaultPhase,
    earlier?: Workload,
  ) {
    const { sim } = run;
    const random = stream(sim.kernel.seed, earlier ? 'new requests' : 'requests');
    this.#run = run;
    this.#sim = sim;
    this.#random = random;
    this.faultSteps = random.pick(phase.steps);
    this.#slot = earlier === undefined ? 0 : earlier.#slotsMax;
    this.#slotsMax =
      this.#slot + random.uniform(1, random.uniform(1, SLOTS_PER_STEP * this.faultSteps));
    this.#shortGapMicros = random.pick(SHORT_GAPS_MICROS);
    this.#longGapPercent = random.pick(LONG_GAP_PERCENTS.slice(phase.isLong ? -1 : 0));
    this.#waitsForRestarts = random.bernoulli(1, 2);
    const uncounted = (earlier === undefined ? [] : earlier.#candidates).map((it) => ({ ...it }));
    this.#candidates = requests.map((request, at) => {
      const percent = random.pick(REQUEST_PERCENTS);
      const sent = takeSent(uncounted, request);
      return { ...request, source: `request.${at + 1}`, percent, left: request.times - sent, sent };
    });
  }

  /** The number of slots that have passed. */
  get slot(): number {
    return this.#slot;
  }

  /** Whether the run may still send a request. */
  get isActive(): boolean {
    if (this.#isStopped || this.#slot >= this.#slotsMax) return false;
    return this.#candidates.some(({ left }) => left > 0);
  }

  /** Must see each step of each actor and member. */
  onStep(instance: Address, { before, after, effects }: Observation): void {
    // A final member's step only reports that it has ignored an event.
    if ((before as AnyMachineSnapshot | undefined)?.status === 'done') return;
    const sim = this.#sim;
    const snapshot = after as AnyMachineSnapshot;
    const { name, incarnation } = sim.actor(actorOf(instance));
    const { expireAfterMs = Infinity } = this.#run.system.families?.[name] ?? {};
    const expiresAt = snapshot.status === 'done' ? sim.now + 1000 * expireAfterMs : Infinity;
    this.#latest.set(instance, { snapshot, incarnation, expiresAt });
    if (expiresAt < HORIZON_MICROS) this.#deadlines.set(instance, expiresAt);
    for (const effect of effects as readonly Effect[]) {
      if (effect.type !== 'setTimer' || effect.micros > HORIZON_MICROS) continue;
      const { event, owner, child = owner } = effect.timer;
      this.#deadlines.set(`${instance} ${child} ${event.type}`, sim.now + effect.micros);
    }
  }

  /** Returns the current slot if a request has caused the step. */
  slotOf({ event }: Observation): number | undefined {
    return actorOf(senderIfAny(event) ?? '') === APPLICATION ? this.#slot : undefined;
  }

  /** Call this after each event. It schedules the next slot, unless one is pending. */
  advance(application: Application): void {
    if (this.#next !== undefined || !this.isActive) return;
    if (this.#waitsForRestarts && !this.#candidates.every((it) => this.#isUp(it))) return;
    this.#next = this.#sim.kernel.after(this.#nextGap(), () => {
      this.#next = undefined;
      const request = this.#nextRequest();
      if (request === undefined) return;
      request.left--;
      request.sent++;
      application.request({ ...request, as: request.as ?? this.#callOf(this.#slot) });
    });
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#next !== undefined) this.#next.run = undefined;
  }

  /**
   * The two calls differ in their senders. A seed has only asks, only sends, or both in turn. The
   * first seeds ask, because their stories show which reply belongs to which request.
   */
  #callOf(slot: number): 'send' | 'ask' {
    const pattern = Number(BigInt(this.#sim.kernel.seed) % 8n);
    return pattern >= 6 || (pattern === 0 && slot % 2 === 0) ? 'send' : 'ask';
  }

  #nextGap(): Micros {
    const random = this.#random;
    const { now, kernel } = this.#sim;
    const slot = this.#slot + 1;
    const isLong = random.bernoulli(this.#longGapPercent, 100);
    const kind = random.pick(['before', 'race', 'race', 'after']);
    const share = random.uint32() / 2 ** 32;
    const position = random.uint32();
    if (!isLong || now > HORIZON_MICROS || !kernel.choices.allows('wait', 'wait', '', '', slot)) {
      return Math.ceil(share * this.#shortGapMicros);
    }
    for (const [timer, due] of this.#deadlines) if (due <= now) this.#deadlines.delete(timer);
    const waits = Array.from(this.#deadlines.values(), (due) => due - now);
    if (waits.length === 0) {
      const seconds = IDLE_GAPS_SECONDS[this.#run.hasReadClock ? 'withClock' : 'usual'];
      return Math.ceil(share * elementAt(seconds, position) * 1_000_000);
    }
    const wait = elementAt(waits, position);
    if (kind === 'before') return Math.ceil(share * wait);
    if (kind === 'race') return Math.max(1, Math.ceil(wait + (2 * share - 1) * RACE_MICROS));
    return Math.ceil((1 + share) * waits.reduce((a, b) => Math.max(a, b)));
  }

  #nextRequest(): Candidate | undefined {
    const random = this.#random;
    const slot = ++this.#slot;
    const competing = this.#candidates.filter(({ percent }) => random.bernoulli(percent, 100));
    const mayBeUnhandled = random.bernoulli(UNHANDLED_PERCENT, 100);
    const position = random.uint32();
    const possible = competing.filter((it) => {
      return it.left > 0 && this.#isUp(it) && (mayBeUnhandled || this.#isHandled(it));
    });
    if (possible.length === 0) return undefined;
    // In a shrunk run, other requests may be possible than in the original. Only one is kept.
    const { choices } = this.#sim.kernel;
    const inOrder = [elementAt(possible, position), ...possible];
    return inOrder.find(({ source }) => choices.allows('operation', source, '', '', slot));
  }

  #isUp({ name }: ListedRequest): boolean {
    const { isAlive, isPaused } = this.#sim.actor(name);
    return isAlive && !isPaused;
  }

  /** Guards do not count. A member that may be absent counts as handling each event. */
  #isHandled({ name, address, event, as }: ListedRequest): boolean {
    const { snapshot, incarnation, expiresAt = 0 } = this.#latest.get(address) ?? {};
    if (snapshot === undefined || incarnation !== this.#sim.actor(name).incarnation) return true;
    if (snapshot.status !== 'active') return this.#sim.now >= expiresAt;
    return as !== 'create' && handledTypesOf(snapshot).some((key) => takes(key, event.type));
  }
}

/** Selects an element with a random number that was taken before the list was known. */
function elementAt<T>(list: readonly T[], position: number): T {
  return list[position % list.length] as T;
}

/**
 * A limit holds across a deploy. Returns how many of the earlier requests count toward this entry,
 * and removes them from `earlier`, because a request may be listed more than once.
 */
function takeSent(earlier: readonly Candidate[], request: ListedRequest): number {
  const { address, event, input, times } = request;
  let sent = 0;
  for (const it of earlier) {
    if (it.address !== address || !isSameData([it.event, it.input], [event, input])) continue;
    const count = Math.min(it.sent, times - sent);
    it.sent -= count;
    sent += count;
  }
  return sent;
}
