/**
 * Runs `conclave sim --bug all`. It injects each bug in turn and counts the seeds until an expected
 * invariant fails. A bug that is never caught shows a gap in the checkers.
 */

import { plural } from '../../runtime/support/counts.js';
import { SCENARIOS } from '../scenarios/index.js';
import type { Scenario } from '../sim/index.js';
import type { RunSize } from '../sim/shrink.js';
import type { ExitCode, Invocation } from './command.js';
import type { SeedRange } from './commands/sim.js';
import type { Output } from './output.js';
import type { SeedTask } from './run-seed.js';
import type { SeedPool } from './seed-pool.js';
import { runSeeds } from './seed-runs.js';
import { sizeText } from './sim-story.js';
import { renderTable } from './table.js';

export interface BugResult {
  readonly scenario: string;
  readonly bug: string;
  /** The invariants that may catch the bug. Empty means any invariant. */
  readonly expected: readonly string[];
  /** The invariant that caught the bug, or null if none did. */
  readonly invariant: string | null;
  readonly seed: number | null;
  /** The number of seeds that were run. */
  readonly seeds: number;
  /** With `--shrink`: the size of the shrunk run, and the time that it took to find. */
  readonly shrunk?: RunSize & { readonly seconds: number };
}

export interface BugPlan extends Pick<SeedTask, 'nodes' | 'durationMicros'> {
  /** The scenario whose bugs are tried. `swarm` means all scenarios. */
  readonly scenario: string;
  readonly range: SeedRange;
  /** Try only every n-th bug. */
  readonly step?: number;
  readonly shrink?: boolean;
}

/** Tries `--jobs` bugs in parallel. The results are ordered by scenario, then by bug. */
export async function tryAllBugs(
  plan: BugPlan,
  pool: SeedPool,
  { values: { jobs }, output, signal }: Invocation<{ readonly jobs: number }>,
): Promise<readonly BugResult[]> {
  const { scenario, step = 1 } = plan;
  const chosen = SCENARIOS.filter(({ name }) => scenario === 'swarm' || scenario === name);
  const all = chosen.flatMap((it) => Object.keys(it.bugs).map((bug) => [it, bug] as const));
  const bugs = all.filter((_, at) => at % step === 0);
  const kills: BugResult[] = [];
  let done = 0;
  const run = async (at: number): Promise<BugResult> => {
    const [owner, bug] = bugs[at] as readonly [Scenario, string];
    const result = await tryBug(owner, bug, plan, pool);
    output.progress().update({ phase: 'bugs', done: ++done, total: bugs.length, unit: 'bugs' });
    return result;
  };
  await runSeeds({ first: 0, last: bugs.length - 1, jobs, signal }, run, (it) => kills.push(it));
  return kills;
}

export function printBugs(kills: readonly BugResult[], output: Output): ExitCode {
  output.close();
  const survivors = kills.filter(({ seed }) => seed === null).map(({ bug }) => bug);
  const medians = mediansOf(kills);
  output.report({ kills, survivors, ...(medians && { medians }) });
  const rows = kills.map(({ bug, scenario: name, expected, invariant, seeds }) => {
    const seen = invariant ?? `not caught in ${plural(seeds, 'seed')}`;
    return [bug, name, expected.join(' ') || 'any', seen, invariant === null ? '' : String(seeds)];
  });
  const columns = {
    bug: 'left',
    scenario: 'left',
    'expected invariants': 'left',
    'caught by': 'left',
    seeds: 'right',
  } as const;
  output.print(renderTable(columns, rows, output.colours));
  output.print(`${kills.length - survivors.length} of ${plural(kills.length, 'bug')} caught`);
  if (medians !== undefined) {
    output.print(
      `median after shrinking: ${sizeText(medians)}, in ${medians.seconds.toFixed(1)} s`,
    );
  }
  return survivors.length === 0 ? 0 : 1;
}

function mediansOf(kills: readonly BugResult[]): BugResult['shrunk'] {
  const all = kills.flatMap(({ shrunk }) => shrunk ?? []);
  if (all.length === 0) return undefined;
  const median = (field: keyof RunSize | 'seconds'): number => {
    return all.map((it) => it[field]).sort((a, b) => a - b)[all.length >> 1] as number;
  };
  return {
    faults: median('faults'),
    operations: median('operations'),
    nodes: median('nodes'),
    seconds: median('seconds'),
  };
}

async function tryBug(
  { name: scenario, caughtBy }: Scenario,
  bug: string,
  { range: { first, last }, nodes, durationMicros, shrink }: BugPlan,
  pool: SeedPool,
): Promise<BugResult> {
  const expected = caughtBy?.[bug] ?? [];
  const head = { scenario, bug, expected };
  for (let seed = first; seed <= last; seed++) {
    const task = { scenario, bug, seed, nodes, durationMicros };
    const { failure } = (await pool.run(task)).result;
    const seeds = seed - first + 1;
    if (failure !== undefined && isExpected(failure.invariant, expected)) {
      const found = shrink
        ? (await pool.run({ ...task, explain: 'shrunk' })).explanation
        : undefined;
      const shrunk = found?.shrunk && { ...found.shrunk.to, seconds: found.threadMs / 1000 };
      return { ...head, invariant: failure.invariant, seed, seeds, ...(shrunk && { shrunk }) };
    }
  }
  return { ...head, invariant: null, seed: null, seeds: last - first + 1 };
}

/** An invariant id may have its scenario as a prefix, as in `raft.S6`. */
export function isExpected(invariant: string, expected: readonly string[]): boolean {
  if (expected.length === 0) return true;
  return expected.some((id) => invariant === id || invariant.endsWith(`.${id}`));
}
