/**
 * Lets idle groups sleep, and stands in for the liveness checks of the hosts and the gateways.
 *
 * L15: no node stays asleep while a member that it watches is dead, paused or cut off.
 */
import type { Wake } from '../../../../../actors/raft/inbox.js';
import { membersOf } from '../../../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../../../machines/raft/invariants.js';
import { configurationOf, type RaftOptions } from '../../../../../machines/raft/state.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { World } from '../../scenario.js';
import type { SimPortContext, SimPorts } from '../../sim-ports.js';
import type { Simulation } from '../../simulation.js';

export const SLEEP_STATES = [
  'asleep',
  'leader failed during sleep',
  'follower failed during sleep',
];

const CHECK_MICROS = 250_000;
/** A node must be awake after this many reports of a failure. */
const REPORTS_MAX = 2;

/**
 * Returns options with which groups sleep in a third of the seeds, or in all if `isNeeded`. They
 * sleep after very little idle time, so that the pauses between the clients' requests are enough.
 */
export function withSleep(options: RaftOptions, { sim }: World, isNeeded = false): RaftOptions {
  const random = sim.stream('plan.sleep');
  if (!random.bernoulli(1, 3) && !isNeeded) return options;
  return { ...options, sleepMicros: random.pick([1, 1, 3] as const) * options.heartbeatMicros };
}

/** `withSleep` for a store. Its clients then pause for longer, so that groups are often idle. */
export function withSleepingStore<
  P extends { readonly options: RaftOptions; readonly load: { readonly thinkMicros: number } },
>(plan: P, world: World): P {
  const options = withSleep(plan.options, world);
  if (options.sleepMicros === 0) return plan;
  const thinkMicros = Math.max(plan.load.thinkMicros, options.electionMinMicros);
  return { ...plan, options, load: { ...plan.load, thinkMicros } };
}

interface WakeFaults {
  /** The two ends of a link that is cut permanently. */
  readonly severed?: readonly string[] | undefined;
  /** The injected bug `sleeps-through-failure`. */
  readonly skipsFollowers?: boolean;
}

export class WakeSource {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #severed: readonly string[];
  readonly #skipsFollowers: boolean;
  readonly #ports = new Map<string, SimPortContext>();
  /** For each sleeping node, the failure reports of its current sleep. Waking changes `mark`. */
  readonly #reports = new Map<string, { readonly mark: number | null; readonly count: number }>();

  constructor(sim: Simulation, options: RaftOptions, faults: WakeFaults = {}) {
    this.#sim = sim;
    this.#skipsFollowers = faults.skipsFollowers === true;
    this.#random = sim.stream('wakes');
    this.#severed = faults.severed ?? [];
    if (options.sleepMicros > 0) this.#check();
  }

  /** Wraps a node's ports, so that its incarnations can be woken. */
  connect(ports: SimPorts): SimPorts {
    return (context) => {
      this.#ports.set(context.name, context);
      return ports(context);
    };
  }

  #check(): void {
    this.#sim.after(CHECK_MICROS, () => {
      for (const name of this.#ports.keys()) this.#checkNode(name);
      this.#check();
    });
  }

  /** Reports a failure to the node. Some reports are lost, and some are wrong. */
  #checkNode(name: string): void {
    const [sim, random] = [this.#sim, this.#random];
    const context = sim.state<RaftSnapshot>(name)?.context;
    const before = this.#reports.get(name);
    this.#reports.delete(name);
    if (context === undefined || context.leaderId === null || sim.actor(name).isPaused) return;
    const { leader, leaderId, isAsleep } = context;
    if (isAsleep) sim.sometimes('raft: asleep');
    const watched = leader === null ? [leaderId] : membersOf(configurationOf(context));
    const failed = watched.find((it) => it !== name && !this.#reaches(name, it));
    const isSent = failed === undefined ? random.bernoulli(1, 20) : random.bernoulli(3, 4);
    if (isAsleep && failed !== undefined) {
      sim.sometimes(`raft: ${leader === null ? 'leader' : 'follower'} failed during sleep`);
      const mark = leader?.round ?? context.contactAt;
      const count = before?.mark === mark ? before.count : 0;
      this.#reports.set(name, { mark, count: count + (isSent ? 1 : 0) });
      if (count >= REPORTS_MAX) {
        sim.violate(
          'raft.L15',
          `${name} stayed asleep after ${count} reports that ${failed} failed`,
        );
      }
    }
    if (!isSent || (this.#skipsFollowers && leader === null)) return;
    const silentMicros = random.pick([0, 2 * CHECK_MICROS] as const);
    const wake: Wake = { type: 'wake', node: failed ?? leaderId, silentMicros };
    this.#ports.get(name)?.complete('hints', wake);
  }

  #reaches(from: string, to: string): boolean {
    const { network } = this.#sim;
    if (!this.#ports.has(to)) return false;
    const { isAlive, isPaused } = this.#sim.actor(to);
    const isSevered = this.#severed.includes(from) && this.#severed.includes(to);
    return isAlive && !isPaused && !isSevered && network.isUp(from, to) && network.isUp(to, from);
  }
}
