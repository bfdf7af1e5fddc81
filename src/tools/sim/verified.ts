/** Checks that simulator runs are deterministic by repeating them. */
import type { ResolvedOptions } from './prepared-run.js';
import { runScenario, type SimulateOptions, type SimulationResult } from './simulate.js';

/** One in this many seeds runs twice even if it passes. */
const VERIFIED_SHARE = 64;
/** So do the first seeds of a user's system, while the variables of its module are still empty. */
const VERIFIED_FIRST_SEEDS = 8;

/** Implements `simulateVerified()`, once the scenario has been looked up. */
export function runVerified(options: SimulateOptions & ResolvedOptions): SimulationResult {
  const result = runScenario(options);
  const seed = BigInt(result.seed);
  const isFirst = result.stepHash !== undefined && seed <= VERIFIED_FIRST_SEEDS;
  const isSampled = isFirst || seed % BigInt(VERIFIED_SHARE) === 0n;
  if (result.violations.length === 0 && !isSampled) return result;
  const detail = differenceOf(result, runScenario(options));
  if (detail === undefined) return result;
  const { steps, simMicros } = result;
  const violation = { invariant: 'determinism', detail, step: steps, atMicros: simMicros };
  return { ...result, violations: [violation] };
}

function differenceOf(first: SimulationResult, second: SimulationResult): string | undefined {
  if (first.traceHash === second.traceHash) return undefined;
  if (first.stepHash === undefined) {
    return `one seed gave the trace hashes ${first.traceHash} and ${second.traceHash}`;
  }
  const [before, after] = [first, second].map(({ violations }) => violations[0]?.invariant);
  if (first.stepHash !== second.stepHash) {
    const cause =
      'look for a variable of the module, which a restart loses, and move it into a context';
    return `one seed took other transitions in a second run; ${cause}`;
  }
  return before === after ? undefined : 'one seed had another result in a second run';
}
