/**
 * The processes that are known to be gone. Their expired locks are undone at once. Any other holder
 * may only be slow, so its lock is undone when other work needs the instance.
 */
import { limit } from '../../../../machines/limits.js';
import type { HostPorts } from '../ports.js';

/** A client may reconnect under its address, so a departure counts only for this many leases. */
const DEPARTURE_LEASES = 3;
/** The oldest departure beyond this number is forgotten, which only delays an undo. */
const DEPARTURES_MAX = limit('durable.departures', 1_000, [1, 2]);

/** @internal */
export class Departures {
  readonly #ports: HostPorts;
  readonly #leaseMs: number;
  /** By address: when the process closed a connection. Oldest first. */
  readonly #closedMs = new Map<string, number>();

  constructor(ports: HostPorts, leaseMs: number) {
    this.#ports = ports;
    this.#leaseMs = leaseMs;
  }

  add(address: string): void {
    this.#closedMs.delete(address);
    this.#closedMs.set(address, this.#ports.loop.elapsedMs());
    if (this.#closedMs.size <= DEPARTURES_MAX()) return;
    this.#closedMs.delete(this.#closedMs.keys().next().value as string);
  }

  /** A lock that names this host's own address is from an earlier incarnation of the process. */
  readonly has = (address: string | undefined): boolean => {
    const { loop, address: own, isOnlyProcess } = this.#ports;
    if (address === own || isOnlyProcess?.()) return true;
    const closedMs = this.#closedMs.get(address ?? '') ?? -Infinity;
    return loop.elapsedMs() < closedMs + DEPARTURE_LEASES * this.#leaseMs;
  };
}
