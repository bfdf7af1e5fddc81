/** The interface between the fault scheduler and the classes of faults. */
import type { Address, Micros } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { FaultTargets } from './scenario.js';
import type { Simulation } from './simulation.js';

/** The helpers available to a fault class. */
export interface FaultTools {
  readonly sim: Simulation;
  readonly targets: FaultTargets;
  /** Groups of actors that share a process. They pause together and crash together. */
  readonly processes: readonly (readonly Address[])[];
  /** Calls `inject` repeatedly, at random intervals with the given mean. */
  repeat(random: Prng, meanMicros: Micros, inject: () => void): void;
  /** Calls `run` once after the delay, unless fault injection has stopped by then. */
  later(delayMicros: Micros, run: () => void): void;
  /** Records a fault in the trace and counts it. */
  fault(fault: string, actor?: Address): void;
  /** Restarts a dead actor, or disarms the failpoint of one that is still alive. */
  revive(name: Address): void;
}
