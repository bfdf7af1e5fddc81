/**
 * Random fault injection. The seed decides which fault classes are enabled (half of them on
 * average) and how severe they are. Each class has its own random stream. The classes are
 * implemented in `network-faults.ts` and `actor-faults.ts`.
 */
import type { Address, Micros } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import {
  crashActors,
  degradeDisks,
  delayTimers,
  driftClocks,
  pauseActors,
  rotDisks,
  shrinkMailboxes,
} from './actor-faults.js';
import { GOOD_DISK } from './disk.js';
import type { FaultTools } from './fault-tools.js';
import { clogLinks, cutLinks, degradeLinks } from './network-faults.js';
import { FAULT_CLASSES, type FaultClass, type FaultTargets } from './scenario.js';
import type { Simulation } from './simulation.js';

const SECOND = 1_000_000;
/**
 * For one second out of every seven, no recurring fault starts. Some bugs appear only after a quiet
 * period.
 */
const QUIET_PERIOD = 7;

const PERMANENT_FAULTS = {
  dead: 'goes down permanently',
  frozen: 'is paused permanently',
  deaf: 'permanently stops receiving messages',
  mute: 'permanently loses all messages that it sends',
} as const;

const BEGIN: Readonly<Record<FaultClass, (tools: FaultTools, random: Prng) => void>> = {
  network: degradeLinks,
  partition: cutLinks,
  crash: crashActors,
  pause: pauseActors,
  clock: driftClocks,
  disk: degradeDisks,
  clog: clogLinks,
  timers: delayTimers,
  mailbox: shrinkMailboxes,
  rot: rotDisks,
};

/**
 * Injects random faults into a simulation. `simulate()` uses it automatically; create one yourself
 * only for a `Simulation` that you build by hand.
 *
 * @example
 * const sim = new Simulation({ seed: 7 });
 * sim.spawn('a', binding);
 * sim.spawn('b', binding);
 * const chaos = new Chaos(sim, { actors: ['a', 'b'], network: ['a', 'b'] });
 * chaos.start();
 * sim.runFor(10_000_000);
 * chaos.stop();
 */
export class Chaos {
  readonly #sim: Simulation;
  readonly #targets: FaultTargets;
  readonly #plan: Prng;
  readonly #quietPhase: number;
  #isOver = false;

  constructor(sim: Simulation, targets: FaultTargets) {
    this.#sim = sim;
    this.#targets = targets;
    this.#plan = sim.stream('chaos');
    this.#quietPhase = this.#plan.below(QUIET_PERIOD);
  }

  /**
   * Chooses the fault classes and starts them. Returns the enabled classes. A `variant` above 0
   * keeps the classes, and changes all later random values of the simulation.
   */
  start(variant = 0): readonly FaultClass[] {
    const allowed = this.#targets.classes ?? FAULT_CLASSES;
    // Generate a random value for every class, even one that is not allowed, so that disallowing a
    // class does not change which other classes are enabled.
    const isOn = FAULT_CLASSES.map(() => this.#plan.bernoulli(1, 2));
    const { actors, network, rot } = this.#targets;
    const hasTargets = (name: FaultClass): boolean => {
      if (name === 'rot') return rot !== undefined;
      if (name === 'partition' || name === 'clog') return network.length > 0;
      return name === 'network' || actors.length > 0;
    };
    const classes = FAULT_CLASSES.filter(
      (name, i) => isOn[i] && allowed.includes(name) && hasTargets(name),
    );
    this.#sim.kernel.vary(variant);
    const tools = this.#tools();
    for (const name of classes) {
      this.#sim.sometimes(`chaos: ${name}`);
      BEGIN[name](tools, this.#sim.stream(`chaos.${name}`));
    }
    this.#record('chaos', '', { classes });
    return classes;
  }

  /**
   * Stops the faults and repairs the system, except that some expendable actors stay dead, paused,
   * or unable to send or receive. A full repair would hide bugs in which one bad peer blocks
   * progress. Returns all permanently lost actors, including those with a corrupt disk.
   */
  stop(): readonly Address[] {
    this.#isOver = true;
    this.#sim.network.heal();
    this.#sim.network.setAll(this.#sim.plainLink);
    this.#sim.unclog();
    for (const name of this.#targets.actors) {
      const actor = this.#sim.actor(name);
      actor.setClockRate(0);
      actor.disk.setFaults(GOOD_DISK);
      actor.resetLimits();
      actor.resume();
      this.#revive(name);
    }
    const refused = this.#targets.actors.filter((name) => this.#sim.actor(name).isRefused);
    const { expendable = [], lossMax = expendable.length } = this.#targets;
    const doomed = (this.#targets.doomed?.() ?? []).filter((name) => !refused.includes(name));
    const gone = [...refused, ...doomed];
    const most = Math.max(0, lossMax - gone.length);
    const count = this.#plan.below(most + 1);
    const lost: Address[] = [];
    const candidates = this.#lossOrder(expendable.filter((name) => !gone.includes(name)));
    for (const name of candidates.slice(0, count)) {
      const how = this.#plan.pick(['dead', 'frozen', 'deaf', 'mute'] as const);
      if (!this.#sim.allowsFault('permanent', name, PERMANENT_FAULTS[how])) continue;
      this.#lose(name, how);
      lost.push(name);
    }
    this.#record('healed', '', { lost, refused, doomed });
    return [...lost, ...gone];
  }

  /** Shuffles the actors. In half of the seeds, `favourite` is then moved to the front. */
  #lossOrder(names: readonly Address[]): readonly Address[] {
    const order = this.#plan.shuffle(names);
    const first = this.#targets.favourite?.();
    if (first === undefined || !order.includes(first) || this.#plan.bernoulli(1, 2)) return order;
    return [first, ...order.filter((name) => name !== first)];
  }

  #lose(name: Address, how: keyof typeof PERMANENT_FAULTS): void {
    const { network } = this.#sim;
    if (how === 'dead') this.#sim.kill(name);
    if (how === 'frozen') this.#sim.pause(name);
    for (const other of this.#targets.network) {
      if (how === 'deaf') network.cut(other, name);
      if (how === 'mute') network.cut(name, other);
    }
    this.#record(how, name);
    this.#sim.sometimes(`fault: ${how} for ever`);
  }

  #tools(): FaultTools {
    return {
      sim: this.#sim,
      targets: this.#targets,
      processes: this.#groupProcesses(),
      repeat: (random, meanMicros, inject) => this.#repeat(random, meanMicros, inject),
      later: (delayMicros, run) => {
        this.#sim.after(delayMicros, () => {
          if (!this.#isOver) run();
        });
      },
      fault: (fault, actor = '') => {
        this.#record(fault, actor);
        this.#sim.sometimes(`fault: ${fault}`);
      },
      revive: (name) => this.#revive(name),
    };
  }

  /**
   * Groups the actors into processes. If the scenario defines `servers`, each server is one
   * process. Otherwise half of the seeds give each actor its own process, and the other half group
   * the actors at random.
   */
  #groupProcesses(): readonly (readonly Address[])[] {
    const { actors, servers } = this.#targets;
    if (servers !== undefined) return servers;
    if (this.#plan.bernoulli(1, 2) || actors.length === 0) return actors.map((name) => [name]);
    const processes: Address[][] = actors.map(() => []);
    const count = this.#plan.uniform(1, actors.length);
    for (const name of actors) processes[this.#plan.below(count)]?.push(name);
    return processes.filter(({ length }) => length > 0);
  }

  #repeat(random: Prng, meanMicros: Micros, inject: () => void): void {
    this.#sim.after(1 + random.exponential(meanMicros), () => {
      if (this.#isOver) return;
      const isQuiet = Math.floor(this.#sim.now / SECOND) % QUIET_PERIOD === this.#quietPhase;
      if (!isQuiet) inject();
      this.#repeat(random, meanMicros, inject);
    });
  }

  #revive(name: Address): void {
    const actor = this.#sim.actor(name);
    if (actor.isAlive) actor.killAfterEffects(Number.POSITIVE_INFINITY);
    else if (actor.isRefused) return;
    else if (this.#targets.restart === undefined) actor.start();
    else this.#targets.restart(name);
  }

  #record(fault: string, actor: Address, detail?: unknown): void {
    this.#sim.kernel.record(actor, {
      type: 'fault',
      fault,
      ...(detail !== undefined && { detail }),
    });
  }
}
