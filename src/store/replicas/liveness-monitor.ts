/**
 * Detects failures of this server's replicas on behalf of the groups that sleep
 * (`machines/raft/sleep.ts`). One timer serves all groups, and a check sends no message unless it
 * finds a failure. The gateway does the same for other servers.
 *
 * Every check reports every failure that it finds. A notice that is lost, or that arrives just
 * before a group falls asleep, therefore delays a failover by only one check.
 */
import type { Address } from '../../../actors/ports.js';
import { isServerAddress } from '../../runtime/router/server-address.js';
import { clearInterval, setInterval } from '../../runtime/support/timers.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import { THREAD_TICK_MS } from './thread/wake-ups.js';

/**
 * A thread counts as stalled after this many checks without a tick. The two timers have the same
 * period, so one check can miss a tick of a healthy thread.
 */
const STALLED_CHECKS = 2;
/** A stopped replica is reported for this many checks, because its last `sleep` may arrive late. */
const STOPPED_CHECKS = 20;

interface Watched {
  readonly ticks: Int32Array;
  /** The counter at the last check. */
  seen: number;
  /** The number of consecutive checks at which the counter had not advanced. */
  missed: number;
  /** The number of checks since the replica was stopped. */
  stopped: number;
}

export class LivenessMonitor {
  readonly #system: ActorSystem;
  readonly #isDead: (node: Address) => boolean;
  readonly #replicas = new Map<Address, Watched>();
  readonly #timer = setInterval(() => this.#check(), THREAD_TICK_MS).unref();

  constructor(system: ActorSystem, isDead: (node: Address) => boolean) {
    this.#system = system;
    this.#isDead = isDead;
  }

  /** Watches a replica until it is stopped. Returns the counter for its thread to advance. */
  add(node: Address): Int32Array {
    const ticks = this.#replicas.get(node)?.ticks ?? new Int32Array(new SharedArrayBuffer(4));
    this.#replicas.set(node, { ticks, seen: 0, missed: 0, stopped: 0 });
    return ticks;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const system = this.#system;
    const actors = new Set(system.actors);
    const servers = system.network.names.filter(isServerAddress);
    const nodes = [...this.#replicas.keys()].filter((it) => actors.has(it));
    const faulty = system.network.faultyAmong([...nodes, ...servers]);
    const isDown = (name: Address) => this.#isDead(name) || system.isPaused(name);
    // The gateway is the actor that has this server's name.
    const isCutOff = servers.some((it) => actors.has(it) && isDown(it));
    for (const [node, it] of this.#replicas) {
      if (!actors.has(node)) {
        if (++it.stopped > STOPPED_CHECKS) this.#replicas.delete(node);
        else system.suspect(node, 0);
        continue;
      }
      const count = Atomics.load(it.ticks, 0);
      it.missed = count === it.seen ? it.missed + 1 : 0;
      it.seen = count;
      if (it.missed >= STALLED_CHECKS) system.suspect(node, 1000 * THREAD_TICK_MS * it.missed);
      else if (isCutOff || isDown(node) || faulty.has(node)) system.suspect(node, 0);
    }
  }
}
