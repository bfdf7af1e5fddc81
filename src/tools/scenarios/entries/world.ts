/** The state that all clients of one run of the `entries` scenario share. */
import type { Prng } from '../../../runtime/random/prng.js';
import type { Operation } from '../../checker/index.js';
import type { SimThread } from '../sim-thread.js';
import type { ExpiryChecker } from './expiry-checker.js';
import type { StoreWorld } from './replicas.js';
import type { WriteChecker } from './write-checker.js';

export interface EntriesWorld extends StoreWorld {
  /** The replicas of the only group, or of the controller. */
  readonly nodes: readonly string[];
  readonly expiries: ExpiryChecker;
  readonly writes: WriteChecker;
  /** See `transaction-model.ts`. */
  readonly history: Operation[];
  /** The number of endpoints that clients have opened. */
  endpointCount: number;
  /** The number of writes that were refused because a server was full. */
  shortageCount: number;
  isHealed: boolean;
}

/** The process in which a clerk or a connection runs. */
export interface ProcessContext {
  readonly name: string;
  readonly world: EntriesWorld;
  readonly random: Prng;
  readonly loop: SimThread;
}
