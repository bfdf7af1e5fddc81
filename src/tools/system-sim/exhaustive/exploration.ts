/** The result of an exhaustive search, as plain data that can pass between threads. */
import type { LoadInput } from '../clock.js';
import type { Model, SampledKind } from './attempt.js';

/** For each input that a module has read while it loaded, the first file and line that did. */
export type LoadReads = Readonly<Partial<Record<LoadInput, string>>>;

export interface Exploration {
  /**
   * `stopped` is the end of the budget, or the result of a search that is still running. For
   * `hidden`, see `HiddenState`.
   */
  end: 'finished' | 'violation' | 'stopped' | 'memory' | 'unconfirmed' | 'unsupported' | 'hidden';
  /** All runs with up to this many counted moves were explored. Undefined if not even 0. */
  bound: number | undefined;
  /** The states up to `bound`, or all of them if the search has finished. */
  states: number;
  /** The states of the last attempt, including those of an unfinished bound. */
  visited: number;
  /** The used share of the budget. */
  spent: number;
  model: Model;
  sampled: readonly SampledKind[];
  reads: LoadReads;
  /** Whether the search has dropped an abandoned invoke because of `EQUAL_ORPHANS_MAX`. */
  hasLimitedOrphans: boolean;
  /** Whether it has left out a move because a reliable queue held two equal messages. */
  hasLimitedQueues: boolean;
  /** See `Attempt.hasStoredAsker`. */
  hasStoredAsker: boolean;
  /** Whether the module has `within`, and whether it lists any request. */
  hasWithin: boolean;
  hasRequests: boolean;
  /** Whether the search has visited states after a long jump, from which it tries no recovery. */
  hasLongJump: boolean;
  /** Whether no actor has got a message or changed its state. */
  isIdle: boolean;
  /** The types of the events that were sent or raised. */
  sent: readonly string[];
  /** The messages that have reached a finished actor or member; see `FACTS.ignored`. */
  ignored: readonly string[];
  /** The number of candidates that have not failed in the simulator. */
  unconfirmed: number;
  /** Whether `eventually` was tried from each visited state. Undefined if it was not tried. */
  triedRecovery: 'all' | 'some' | undefined;
  /** The conditions of `sometimes` that a replay has reached. */
  reached: readonly string[];
  /** Whether `linearizable` has checked a call with a known result. */
  hasCheckedCall: boolean;
  growing: readonly string[];
  /** The path of a violation. */
  path?: string;
  /** Why the search has ended, if `end` does not say enough. */
  reason?: string;
}

export const NOTHING_EXPLORED: Readonly<Exploration> = {
  end: 'stopped',
  bound: undefined,
  states: 0,
  visited: 0,
  spent: 0,
  model: {},
  sampled: [],
  reads: {},
  hasLimitedOrphans: false,
  hasLimitedQueues: false,
  hasStoredAsker: false,
  hasWithin: false,
  hasRequests: false,
  hasLongJump: false,
  isIdle: false,
  sent: [],
  ignored: [],
  unconfirmed: 0,
  triedRecovery: undefined,
  reached: [],
  hasCheckedCall: false,
  growing: [],
};
