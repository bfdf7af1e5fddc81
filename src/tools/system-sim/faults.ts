/**
 * The faults of the search. A protocol may be over in milliseconds or wait for hours, so no fault
 * follows the clock. Each one strikes at a step or a message, and lasts about as long as a message
 * or as one of the protocol's own timers.
 *
 * Each seed enables only some kinds of faults, and concentrates them on some event types. Each
 * combination of a fault, an actor and an event type has its own random stream. Removing one fault
 * therefore leaves most others where they were, which the shrinker needs.
 */
import type { Observation } from '../../../actors/actor.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Envelope, Micros } from '../../../actors/ports.js';
import { type Prng, stream } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import {
  DEFAULT_FAULTS,
  type SystemDefinition,
  type SystemFaults,
} from '../../services/system/define.js';
import { reliableNamesOf } from '../../services/system/messaging/link-kind.js';
import { labelOf } from '../../services/system/messaging/messages.js';
import type { Simulation } from '../sim/simulation.js';
import { endsOf, specsOf } from './families.js';
import type { FaultHooks } from './fault-hooks.js';
import type { Recovery } from './recovery.js';
import { narrateArrival } from './story.js';
import { eventName, messageText } from './words.js';
import type { Workload } from './workload.js';

/** Each fault, with the field of `SystemFaults` that allows it, and its rates in percent. */
const FAULTS = {
  loss: { field: 'loss', percents: [3, 10, 30] },
  partition: { field: 'loss', percents: [1, 3, 10] },
  duplicate: { field: 'duplicate', percents: [3, 10, 30] },
  reorder: { field: 'reorder', percents: [3, 10, 30] },
  stall: { field: 'delay', percents: [3, 10, 30] },
  pause: { field: 'delay', percents: [1, 3, 10] },
  crash: { field: 'crash', percents: [2, 6, 20] },
  permanent: { field: 'permanentCrash', percents: [1, 3, 10] },
} as const;
type Fault = keyof typeof FAULTS;

/** Each seed multiplies a fault's rate by one of these, for each event type. */
const EMPHASES = [0, 1, 1, 2.5];
/** A few messages and syncs take this long. */
const SHORT_MICROS = 5_000;
/** A step's record is on disk, and its messages have left, after this time. */
const STEP_MICROS = 2_500;
/** A late message may wait for up to this many steps of its receiver. */
const WAITED_STEPS_MAX = 8;

/** Whether `--keep` may name this source. */
export function isFaultSource(source: string): boolean {
  return Object.hasOwn(FAULTS, source.split('.')[0] as string);
}

/** Whether `faults` allow a fault at an actor, or on the link between two. */
export function allowsFault(
  { faults }: SystemDefinition,
  field: keyof SystemFaults,
  actors: readonly Address[],
): boolean {
  const allowed = faults?.[field] ?? DEFAULT_FAULTS[field];
  return typeof allowed === 'boolean' ? allowed : actors.some((it) => allowed.includes(it));
}

/** The fields of `faults` that apply only to lossy links. */
export const LOSSY_FAULTS: readonly (keyof SystemFaults)[] = ['loss', 'duplicate', 'reorder'];

export function hasLossyLinks(system: SystemDefinition): boolean {
  return reliableNamesOf(system).size < specsOf(system).size;
}

/**
 * Throws `USAGE` if `faults` choose among the faults of lossy links, but the system has no such
 * link. The search would otherwise pass without the faults that the module expects.
 */
export function assertFaultsApply(system: SystemDefinition): void {
  const isChosen = LOSSY_FAULTS.some((field) => system.faults?.[field] !== undefined);
  if (!isChosen || hasLossyLinks(system)) return;
  const names = [...specsOf(system).keys()];
  const wanted = LOSSY_FAULTS.filter((field) => allowsFault(system, field, names));
  if (wanted.length === 0) return;
  const problem = `'faults' leave ${wanted.join(', ')} on, but no link is lossy`;
  const reason = 'every actor persists, so each message arrives exactly once';
  const remedy =
    "To search a protocol on a network that fails, add 'lossy: true' to defineSystem. " +
    "Otherwise remove loss, duplicate and reorder from 'faults'";
  throw usage(`${problem}: ${reason}. ${remedy}`);
}

/** Where a fault may strike: at an actor or on a link, and at an event type. */
interface Site {
  readonly actors: readonly Address[];
  readonly type: string;
  /** Set for the step of a request, whose faults must not depend on the number of earlier ones. */
  readonly slot?: number | undefined;
}

interface FaultParts {
  readonly random: Prng;
  readonly recovery: Recovery;
  readonly workload: Workload | undefined;
}

export class AimedFaults implements FaultHooks {
  readonly #sim: Simulation;
  readonly #recovery: Recovery;
  #workload: Workload | undefined;
  readonly #seed: number;
  #system: SystemDefinition;
  /** The names of the actors and the families. A fault strikes a family as a whole. */
  #actors: readonly Address[];
  /** A link between two of these is reliable. */
  #reliable: ReadonlySet<Address>;
  /** The rate of each fault that this seed enables, in percent. */
  readonly #percents = new Map<Fault, number>();
  readonly #sources = new Map<string, { readonly random: Prng; readonly ppm: number }>();
  /** Ends each fault that still lasts. */
  readonly #repairs = new Set<() => void>();
  /** The waiting deliveries of each stalled link, in order. */
  readonly #stalled = new Map<string, (() => void)[]>();
  /** The late messages that wait for a number of steps of their receiver. */
  readonly #late = new Set<{ readonly to: Address; steps: number; readonly end: () => void }>();
  /** The actors that are about to crash, or are down. */
  readonly #crashing = new Set<Address>();
  #isPartitioned = false;
  /** A deploy loses the messages with lower ids, on the links that allow losses. */
  #lostBefore = 0;

  constructor(sim: Simulation, system: SystemDefinition, parts: FaultParts) {
    const { random, recovery, workload } = parts;
    this.#workload = workload;
    this.#sim = sim;
    this.#recovery = recovery;
    this.#system = system;
    this.#actors = [...specsOf(system).keys()];
    this.#reliable = reliableNamesOf(system);
    this.#seed = random.uint32();
    const share = random.pick([30, 50, 80]);
    for (const [fault, { percents }] of Object.entries(FAULTS)) {
      if (random.bernoulli(share, 100)) this.#percents.set(fault as Fault, random.pick(percents));
    }
    sim.interceptArrivals((envelope, id, arrive) => {
      if (this.#actors.includes(envelope.to)) this.#onArrival(envelope, id, arrive);
      else arrive();
    });
  }

  /** Injects no further fault, and ends those that still last, apart from a permanent crash. */
  stop(): void {
    this.#percents.clear();
    for (const repair of this.#repairs) repair();
  }

  /** Continues with the faults that the new module allows. The faults that still last stay. */
  deploy(system: SystemDefinition, workload: Workload | undefined): void {
    this.#workload = workload;
    this.#system = system;
    this.#actors = [...specsOf(system).keys()];
    this.#reliable = reliableNamesOf(system);
    const isLossy = stream(this.#seed, 'loss.deploy').bernoulli(1, 2);
    if (isLossy && this.#sim.kernel.choices.allowsGroup('loss.deploy')) {
      this.#lostBefore = this.#sim.messageCount;
    }
  }

  onStep(actor: Address, step: Observation): void {
    this.#recovery.noteStep(step);
    const slot = this.#workload?.slotOf(step);
    // The shrinker could not remove an ignored request that has triggered or ended a fault.
    if (slot !== undefined && !step.effects.some(({ type }) => type === 'microstep')) return;
    for (const late of this.#late) {
      if (late.to !== actor || --late.steps > 0) continue;
      this.#late.delete(late);
      this.#sim.after(0, late.end);
    }
    if (this.#percents.size === 0) return;
    const site = { actors: [actor], type: eventName(step.event.type), slot };
    this.#inject('permanent', site, (random) => this.#crash(actor, step, random, 'permanent'));
    this.#inject('crash', site, (random) => this.#crash(actor, step, random, 'crash'));
    this.#inject('pause', site, (random) => this.#pause(actor, random));
    if (this.#reliable.size === this.#actors.length) return;
    this.#inject('partition', site, (random) => this.#partition(actor, random));
  }

  onInvoke(actor: Address, what: string, proceed: () => void): void {
    const isSlow = this.#inject('stall', { actors: [actor], type: 'invoke' }, (random) => {
      this.#report(actor, `waits long for ${what}`);
      this.#repairLater(random, proceed);
    });
    if (!isSlow) proceed();
  }

  /** On threads, an attempt waits for its step's sync and for `concurrency`. */
  onAttempt(actor: Address, invoke: string, proceed: () => void): void {
    this.onInvoke(actor, `its turn to run ${invoke}, so the timeout starts late`, proceed);
  }

  #onArrival(envelope: Envelope, id: number, arrive: () => void): void {
    const deliver = (): void => {
      narrateArrival(this.#sim, envelope);
      arrive();
    };
    const { from, to, payload } = envelope;
    const ends = endsOf(envelope);
    const link = `${ends.from}\n${ends.to}`;
    const pass = (): unknown => this.#stalled.get(link)?.push(deliver) ?? deliver();
    // No fault strikes the messages of a named actor to itself, unlike those within a family.
    if (this.#percents.size === 0 || ends.from === to) {
      pass();
      return;
    }
    const site = { actors: [from, to], type: labelOf(payload) as string };
    const report = (outcome: string): void => {
      this.#report('', `${messageText(payload)} from ${ends.from} to ${ends.to} ${outcome}`);
    };
    const lose = (): void => {
      report('is lost');
      this.#sim.dropMessage(id);
      arrive();
    };
    const isLossy = !this.#sim.isReliable(envelope);
    const isLostInDeploy = isLossy && id < this.#lostBefore && this.#allows('loss', site.actors);
    if (isLostInDeploy) lose();
    if (isLostInDeploy || (isLossy && this.#inject('loss', site, lose))) return;
    this.#inject('stall', site, (random) => {
      if (this.#stalled.has(link)) return;
      report('is delayed, and so are the messages after it');
      this.#stall(link, to, random);
    });
    if (!isLossy) {
      pass();
      return;
    }
    this.#inject('duplicate', site, (random) => {
      report('is duplicated');
      const isLate = this.#allows('reorder', site.actors) && random.bernoulli(2, 3);
      if (isLate) this.#deliverLate(to, random, deliver);
      else pass();
    });
    const isLate = this.#inject('reorder', site, (random) => {
      report('is delayed');
      this.#deliverLate(to, random, deliver);
    });
    if (!isLate) pass();
  }

  /** Decides whether the fault strikes now. If so, calls `strike` and returns true. */
  #inject(fault: Fault, site: Site, strike: (random: Prng) => void): boolean {
    const { actors, type, slot } = site;
    const percent = this.#percents.get(fault);
    if (!percent || !this.#allows(fault, actors)) return false;
    const { choices } = this.#sim.kernel;
    const source = `${fault}.${actors.join('.')}.${slot === undefined ? '' : 'request.'}${type}`;
    const { random: shared, ppm } = getOrAdd(this.#sources, source, () => {
      const emphasis = stream(this.#seed, `${fault} ${type}`).pick(EMPHASES);
      return { random: stream(this.#seed, source), ppm: 10_000 * percent * emphasis };
    });
    const random = slot === undefined ? shared : stream(this.#seed, `${source} ${slot}`);
    if (!random.bernoulli(ppm)) return false;
    const ownSeed = random.uint32();
    if (!choices.allows('group', source.replace(/[^\w.-]/g, '-'), '', '', slot)) return false;
    strike(stream(ownSeed, 'fault'));
    return true;
  }

  #allows(fault: Fault, actors: readonly Address[]): boolean {
    return allowsFault(this.#system, FAULTS[fault].field, actors);
  }

  /** Counts a fault. With a text, it also gets a row in the story. */
  #report(actor: Address, text: string): void {
    this.#sim.kernel.choices.require('fault', actor, text);
  }

  /** Calls `repair` after a random time. Returns a function that calls it early instead. */
  #repairLater(random: Prng, repair: () => void, scale = this.#timeScale(random)): () => void {
    const end = (): void => {
      event.run = undefined;
      if (this.#repairs.delete(end)) repair();
    };
    const percent = random.uniform(0, random.pick([100, 200, 500]));
    const isStopped = this.#percents.size === 0;
    const event = this.#sim.kernel.after(isStopped ? 0 : Math.ceil(scale * (percent / 100)), end);
    this.#repairs.add(end);
    return end;
  }

  #timeScale(random: Prng): Micros {
    const isShort = random.bernoulli(1, 3) || this.#recovery.delays.size === 0;
    return isShort ? SHORT_MICROS : random.pick([...this.#recovery.delays.values()]);
  }

  /**
   * A stale message does most harm in the few milliseconds in which its receiver waits for a newer
   * one. Half of the late messages therefore arrive right after one of the receiver's steps.
   */
  #deliverLate(to: Address, random: Prng, deliver: () => void): void {
    if (random.bernoulli(1, 2)) this.#repairLater(random, deliver);
    else {
      const steps = random.uniform(1, random.uniform(1, WAITED_STEPS_MAX));
      const scale = 4 * Math.max(SHORT_MICROS, ...this.#recovery.delays.values());
      this.#late.add({ to, steps, end: this.#repairLater(random, deliver, scale) });
    }
  }

  #stall(link: string, to: Address, random: Prng): void {
    const waiting: (() => void)[] = [];
    this.#stalled.set(link, waiting);
    this.#deliverLate(to, random, () => {
      this.#stalled.delete(link);
      for (const deliver of waiting) deliver();
    });
  }

  /** Crashes the actor before the step's write, between two of its messages, or just after it. */
  #crash(name: Address, step: Observation, random: Prng, fault: 'crash' | 'permanent'): void {
    if (this.#crashing.has(name)) return;
    this.#crashing.add(name);
    const actor = this.#sim.actor(name);
    const sends = step.effects.filter(({ type }) => type === 'send').length;
    const isFirstSync = this.#sim.now < STEP_MICROS && step.before !== undefined;
    if (random.bernoulli(1, 2) && !isFirstSync) actor.killAfterEffects(random.uniform(0, sends));
    this.#report(name, fault === 'permanent' ? 'is about to crash permanently' : '');
    if (fault === 'permanent') this.#percents.set(fault, 0);
    this.#sim.after(STEP_MICROS, () => {
      actor.kill();
      if (fault === 'permanent') return;
      this.#repairLater(random, () => {
        this.#crashing.delete(name);
        // A deploy may have restarted or removed the actor meanwhile.
        if (!actor.isAlive && this.#actors.includes(name)) actor.start();
      });
    });
  }

  #pause(name: Address, random: Prng): void {
    const actor = this.#sim.actor(name);
    this.#sim.after(0, () => {
      if (!actor.isAlive || actor.isPaused) return;
      this.#report(name, 'pauses');
      actor.pause();
      this.#repairLater(random, () => actor.resume());
    });
  }

  /** Separates the actor, alone or with others, from the rest. */
  #partition(name: Address, random: Prng): void {
    const all = this.#actors;
    const share = random.pick([0, 50]);
    const isInside = (it: Address) =>
      this.#allows('partition', [it]) && random.bernoulli(share, 100);
    const inside = all.filter((it) => it === name || isInside(it));
    if (this.#isPartitioned || inside.length === all.length) return;
    this.#isPartitioned = true;
    this.#report('', '');
    this.#sim.network.partition([inside, all.filter((it) => !inside.includes(it))]);
    // A cut delays the messages of a reliable link, which `faults` may forbid.
    for (const from of this.#reliable) {
      for (const to of this.#reliable) {
        if (!this.#allows('stall', [from, to])) this.#sim.network.mend(from, to);
      }
    }
    this.#repairLater(random, () => {
      this.#isPartitioned = false;
      this.#sim.network.heal();
    });
  }
}
