/** `simulate()` and its relatives, which accept the name of a built-in scenario. */
import type { Seed } from '../../runtime/random/prng.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { withScenario } from '../scenarios/index.js';
import { RUN_OPTIONS } from '../sim/prepared-run.js';
import { runScenario, type SimulateOptions, type SimulationResult } from '../sim/simulate.js';
import { runVerified } from '../sim/verified.js';

/** The CLI's default number of nodes, for scenarios that do not pick it at random. */
const DEFAULT_NODES = 5;
const SIMULATE_OPTIONS = { ...RUN_OPTIONS, isTraced: 0, watch: 0 } as const;

/**
 * Runs one seed of a scenario and returns the result. An invariant failure is reported in
 * `violations`, not thrown. Throws a RangeError on invalid options, and a `ConclaveError` with code
 * `USAGE` on an unknown scenario.
 *
 * @example
 * const { violations, traceHash } = simulate({ scenario: 'raft', seed: 7 });
 * console.log(violations.length, traceHash);
 */
export function simulate(options: SimulateOptions): SimulationResult {
  checkOptions('simulate', options, SIMULATE_OPTIONS);
  return runScenario(withScenario(options));
}

/**
 * Like `simulate()`, but repeats every failing run and one in 64 of the others. If the second run
 * has a different trace hash, the result has a single `determinism` violation instead of its own.
 *
 * @example
 * const { violations } = simulateVerified({ scenario: 'exactly-once', seed: 64 });
 */
export function simulateVerified(options: SimulateOptions): SimulationResult {
  checkOptions('simulate', options, SIMULATE_OPTIONS);
  return runVerified(withScenario(options));
}

/**
 * Returns the number of nodes that `conclave sim` uses without `--nodes`, or undefined if the
 * scenario picks it at random. Use it to reproduce a CLI run with `simulate()`.
 *
 * @example
 * simulate({ scenario: 'kv', seed: 7, nodes: usualNodes('kv', 7) });
 */
export function usualNodes(choice: string, seed: Seed): number | undefined {
  const { drawNodes } = withScenario({ scenario: choice, seed }).scenario;
  return drawNodes === undefined ? DEFAULT_NODES : undefined;
}
