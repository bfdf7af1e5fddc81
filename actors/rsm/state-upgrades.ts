/**
 * Converts a state to a newer format once the cluster version allows that. Replicas learn of a new
 * version at different log positions, so the leader proposes the conversion as a command.
 */
import { CLUSTER_VERSION } from '../cluster-version.js';
import type { Micros } from '../ports.js';
import type { StateMachine } from './state-machine.js';
import { encodeCommand } from './wire.js';

/** While nothing has changed, the leader asks its state machine at most this often. */
const CHECK_MICROS = 1_000_000;
const NO_ENTRIES: readonly Uint8Array[] = [];

export class StateUpgrades {
  readonly #machine: StateMachine;
  readonly #clusterVersion: () => number;
  #nextCheck: Micros = 0;
  /** The cluster version and the machine's `arrivalCount` at the last check. */
  #checkedVersion = 0;
  #checkedArrivals: number | undefined;

  constructor(machine: StateMachine, clusterVersion: () => number = () => CLUSTER_VERSION) {
    this.#machine = machine;
    this.#clusterVersion = clusterVersion;
  }

  /** Call this when a replica starts to lead, or if its proposals were refused. */
  checkAgain(): void {
    this.#nextCheck = 0;
  }

  /**
   * Called in each turn in which a leader can propose. The returned entries must precede the other
   * proposals of the turn. A new store or shard is then converted before it executes a client's
   * write, because the client first needs the reply that opens its session.
   */
  entriesAt(now: Micros): readonly Uint8Array[] {
    const version = this.#clusterVersion();
    const { arrivalCount } = this.#machine;
    const isUnchanged = version === this.#checkedVersion && arrivalCount === this.#checkedArrivals;
    if (isUnchanged && now < this.#nextCheck) return NO_ENTRIES;
    this.#nextCheck = now + CHECK_MICROS;
    this.#checkedVersion = version;
    this.#checkedArrivals = arrivalCount;
    const commands = this.#machine.upgradeCommands?.(version) ?? [];
    return commands.map((command) => encodeCommand([command]));
  }
}
