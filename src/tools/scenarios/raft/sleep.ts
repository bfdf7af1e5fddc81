/**
 * Lets idle groups sleep, and stands in for the liveness checks of the hosts and the gateways. The
 * production code of a replica's thread turns their notices into wake-ups, and sends keepalives.
 *
 * L15: no node stays asleep while a member that it watches is dead, paused or cut off.
 */

import type { Outgoing } from '../../../../actors/ports.js';
import { membersOf } from '../../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { configurationOf, type RaftOptions } from '../../../../machines/raft/state.js';
import { NoticeBoard } from '../../../runtime/host/notices.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { connectKeepalives } from '../../../store/replicas/thread/keepalives.js';
import { connectWakeUps } from '../../../store/replicas/thread/wake-ups.js';
import type { World } from '../../sim/scenario.js';
import type { SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import type { Flight } from '../../sim/wire.js';

export const SLEEP_STATES = [
  'asleep',
  'leader failed during sleep',
  'follower failed during sleep',
  'keepalive during sleep',
  ...['propose', 'readsRequested', 'changeRequested', 'transferRequested', 'wake'].map(
    (event) => `woken by ${event} without faults`,
  ),
];

const CHECK_MICROS = 250_000;
/** A node must be awake after this many reports of a failure. */
const REPORTS_MAX = 2;

interface SleepPlan {
  readonly options: RaftOptions;
  readonly isFaultFree?: boolean;
}

/**
 * Returns options with which groups sleep: in a third of the seeds, in most seeds without faults,
 * or in all if `isNeeded`. They sleep after very little idle time, so that the pauses between the
 * clients' requests are enough. Most have lease reads too, as a store in one process does.
 */
export function withSleep(
  { options, isFaultFree }: SleepPlan,
  { sim }: World,
  isNeeded = false,
): RaftOptions {
  const random = sim.stream('plan.sleep');
  const sleeps = isFaultFree ? random.bernoulli(5, 6) : random.bernoulli(1, 3);
  if (!sleeps && !isNeeded) return options;
  const sleepMicros = random.pick([1, 1, 3] as const) * options.heartbeatMicros;
  const leaseReads = options.leaseReads || (options.checkQuorum && random.bernoulli(1, 2));
  return { ...options, sleepMicros, leaseReads };
}

/** `withSleep` for a store. Its clients then pause for longer, so that groups are often idle. */
export function withSleepingStore<
  P extends SleepPlan & { readonly load: { readonly thinkMicros: number } },
>(plan: P, world: World): P {
  const options = withSleep(plan, world);
  if (options.sleepMicros === 0) return plan;
  // A needless election starts only if no client makes a request for a whole election timeout.
  const timeouts = plan.isFaultFree ? 6 : 1;
  const thinkMicros = Math.max(plan.load.thinkMicros, timeouts * options.electionMinMicros);
  return { ...plan, options, load: { ...plan.load, thinkMicros } };
}

interface WakeFaults {
  /** The two ends of a link that is cut permanently. */
  readonly severed?: readonly string[] | undefined;
  /** The injected bug `sleeps-through-failure`. */
  readonly skipsFollowers?: boolean;
}

/** The listeners that an incarnation has registered with its thread. */
interface ThreadListeners {
  readonly notices: NoticeBoard;
  turn?: (state: unknown) => void;
  blocked?: (state: unknown) => readonly Outgoing[];
}

export class WakeSource {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #severed: readonly string[];
  readonly #skipsFollowers: boolean;
  readonly #threads = new Map<string, ThreadListeners>();
  /** The last append on each link. A keepalive is sent as a copy of it with another payload. */
  readonly #appends = new Map<string, Flight>();
  /** The times until which hosts detect no failures. */
  readonly #delays = new Map<string, number>();
  /** For each sleeping node, the failure reports of its current sleep. Waking changes `mark`. */
  readonly #reports = new Map<string, { readonly mark: number | null; readonly count: number }>();

  constructor(sim: Simulation, options: RaftOptions, faults: WakeFaults = {}) {
    this.#sim = sim;
    this.#skipsFollowers = faults.skipsFollowers === true;
    this.#random = sim.stream('wakes');
    this.#severed = faults.severed ?? [];
    if (options.sleepMicros === 0) return;
    sim.watchFlights((flight) => {
      const { kind, from, to } = flight.envelope;
      if (kind === 'raftAppend') this.#appends.set(`${from} ${to}`, flight);
    });
    this.#check();
  }

  /** Wraps a node's ports, so that its incarnations can be woken. */
  connect(ports: SimPorts): SimPorts {
    return (context) => {
      const listeners: ThreadListeners = { notices: new NoticeBoard(() => {}) };
      const thread = {
        notices: listeners.notices,
        onTurn: (turn: unknown) => Object.assign(listeners, { turn }),
        onBlocked: (blocked: unknown) => Object.assign(listeners, { blocked }),
      };
      connectWakeUps({ ...context, thread });
      connectKeepalives({ ...context, thread });
      this.#threads.set(context.name, listeners);
      return ports(context);
    };
  }

  /** Notifies the thread of `name` that `node` may have failed. */
  suspect(name: string, node: string, silentMicros: number): void {
    const state = this.#sim.state(name);
    const thread = this.#threads.get(name);
    if (state === undefined || thread === undefined) return;
    thread.turn?.(state);
    thread.notices.deliver({ type: 'suspect', node, silentMicros }, true);
  }

  /** Delays the failure detection of a node's host. Only liveness may depend on that. */
  delayDetection(name: string, micros: number): void {
    this.#delays.set(name, this.#sim.now + micros);
  }

  /** Acts as if a long task were blocking the thread of a sleeping leader. */
  #sendKeepalives(name: string): void {
    const sim = this.#sim;
    sim.sometimes('raft: keepalive during sleep');
    for (const { to, payload } of this.#threads.get(name)?.blocked?.(sim.state(name)) ?? []) {
      const last = this.#appends.get(`${name} ${to}`);
      if (last === undefined || !this.#reaches(name, to)) continue;
      sim.repeat({ ...last, envelope: { ...last.envelope, payload: payload as Uint8Array } }, 0);
    }
  }

  #check(): void {
    this.#sim.after(CHECK_MICROS, () => {
      for (const name of this.#threads.keys()) this.#checkNode(name);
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
    if (sim.now < (this.#delays.get(name) ?? 0)) return;
    const { leader, leaderId, isAsleep } = context;
    if (isAsleep && leader !== null && random.bernoulli(1, 20)) this.#sendKeepalives(name);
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
    this.suspect(name, failed ?? leaderId, silentMicros);
  }

  #reaches(from: string, to: string): boolean {
    const { network } = this.#sim;
    if (!this.#threads.has(to)) return false;
    const { isAlive, isPaused } = this.#sim.actor(to);
    const isSevered = this.#severed.includes(from) && this.#severed.includes(to);
    return isAlive && !isPaused && !isSevered && network.isUp(from, to) && network.isUp(to, from);
  }
}
