/** Computes the trace hash of one run of each scenario. */
import { SCENARIOS, simulate } from '../../../src/tools/sim-api/index.js';

export const SEEDS = [1];
/** Short, for the slow interpreter without its compiler. */
export const OPTIONS = { nodes: 4, durationMicros: 3_000_000 };

export function hashes(): string[] {
  return SCENARIOS.flatMap((scenario) =>
    SEEDS.map((seed) => simulate({ scenario: scenario.name, ...OPTIONS, seed }).traceHash),
  );
}
