/** Builds a scenario's list of injected bugs, with the invariants expected to catch each. */
import type { Scenario } from '../sim/scenario.js';

interface Bug {
  readonly what: string;
  readonly caughtBy: readonly string[];
}

export function injectedBugs(
  bugs: Readonly<Record<string, Bug>>,
): Required<Pick<Scenario, 'bugs' | 'caughtBy'>> {
  const all = Object.entries(bugs);
  return {
    bugs: Object.fromEntries(all.map(([name, { what }]) => [name, what])),
    caughtBy: Object.fromEntries(all.map(([name, { caughtBy }]) => [name, caughtBy])),
  };
}
