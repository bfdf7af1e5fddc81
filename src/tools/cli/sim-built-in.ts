/** The parts of `conclave sim` that need Conclave's own scenarios. A module's run omits them. */
import { usage } from '../../runtime/support/errors.js';
import { findScenario, LABS, SCENARIOS } from '../scenarios/index.js';
import type { Scenario } from '../sim/index.js';
import type { ExitCode } from './command.js';
import type { SimValues } from './commands/sim.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';
import { ALL_BUGS } from './seed-runs.js';

export { printBugs, tryAllBugs } from './sim-bugs.js';
export { SimCoverage } from './sim-coverage.js';

/**
 * Returns the scenario to run. With an injected bug, `swarm` resolves to the scenario that defines
 * the bug. Throws `USAGE` for an unknown scenario or bug.
 */
export function scenarioFor({ scenario, bug }: SimValues): string {
  if (scenario !== 'swarm') findScenario(scenario);
  if (bug === undefined || bug === ALL_BUGS) return scenario;
  const candidates = scenario === 'swarm' ? SCENARIOS : [findScenario(scenario)];
  const owner = candidates.find(({ bugs }) => Object.hasOwn(bugs, bug));
  if (owner !== undefined) return owner.name;
  const known = candidates.flatMap(({ bugs }) => Object.keys(bugs)).join(', ') || 'none';
  throw usage(`unknown bug '${bug}'; the available bugs are: ${known}`);
}

/** Returns the rare states that these scenarios declare. */
export function rareStatesOf(names: readonly string[]): string[] {
  return SCENARIOS.filter(({ name }) => names.includes(name)).flatMap((it) => it.rareStates ?? []);
}

export function listScenarios(output: Output): ExitCode {
  const describe = ({ name, description, bugs }: Scenario) => ({ name, description, bugs });
  const all = [...SCENARIOS, ...LABS];
  output.report({ scenarios: all.map(describe) });
  const names = [...all.map(({ name }) => name), 'swarm'];
  const indent = Math.max(...names.map((name) => name.length)) + 2;
  const row = (head: string, text: string): void => {
    output.print(hanging(head.padEnd(indent), text, output.columns));
  };
  row('swarm', 'Picks a scenario at random for each seed.');
  for (const { name, description, bugs } of all) {
    row(name, description);
    if (LABS.some((lab) => lab.name === name)) continue;
    for (const [bug, text] of Object.entries(bugs)) row('', `--bug ${bug}: ${text}`);
  }
  return 0;
}
