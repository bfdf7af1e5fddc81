/** The simulator services available to an actor's custom ports. */
import type { Micros, RecordArchive } from '../../../actors/ports.js';
import type { PortContext } from '../../runtime/host/binding.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { StoredSnapshots } from '../../runtime/storage/log/snapshot-files.js';
import type { Kernel } from './kernel.js';

/**
 * The context passed to `SimPorts`. It adds virtual time, randomness and disk access to the
 * `PortContext` that every host provides.
 *
 * @example
 * function slowPort(context: SimPortContext) {
 *   return { start: () => context.after(1000, () => context.complete('slow', { type: 'done' })) };
 * }
 */
export interface SimPortContext extends PortContext {
  readonly kernel: Kernel;
  /** Creates a random stream for this port. Each name can be used only once per incarnation. */
  stream(name: string): Prng;
  /** The log records that the actor has written. */
  readonly archive: RecordArchive;
  /** Opens the snapshot files on the actor's disk. */
  openSnapshots(blockBytes: number): StoredSnapshots;
  /**
   * Schedules `run`, unless the incarnation ends first. If `run` throws, the actor fails. Returns a
   * function that cancels the call.
   */
  after(delayMicros: Micros, run: () => void): () => void;
}

/**
 * Creates an actor's custom ports in the simulator. Pass it as `SpawnOptions.ports`.
 *
 * @example
 * const ports: SimPorts = (context) => ({ dice: context.stream('dice') });
 * new Simulation({ seed: 1 }).spawn('a', binding, { ports });
 */
export type SimPorts = (context: SimPortContext) => Readonly<Record<string, unknown>>;
