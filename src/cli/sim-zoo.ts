/**
 * `conclave sim --zoo all`: switches on every known bug, one after the other, and counts the seeds
 * until an invariant that must see it does. A bug that survives shows that the checks are blind.
 */
import { SCENARIOS, type Scenario } from '../sim/index.js';
import type { ExitCode } from './command.js';
import type { SeedRange, SimInvocation } from './commands/sim.js';
import { plural } from './quantities.js';
import type { SeedResult } from './seed-runs.js';
import { renderTable } from './table.js';

/** A bug must be seen within so many seeds. */
export const ZOO_SEEDS: SeedRange = { first: 1, last: 200 };

export interface Kill {
  readonly scenario: string;
  readonly bug: string;
  /** The invariants of which one must see it; empty: any. */
  readonly expected: readonly string[];
  /** The first that did, in the first seed of the range that showed it; null: it survives. */
  readonly invariant: string | null;
  readonly seed: number | null;
  /** Seeds that were run. */
  readonly seeds: number;
}

export type RunSeed = (scenario: string, bug: string, seed: number) => Promise<SeedResult>;

export interface ZooPlan {
  /** Whose bugs are tried; with `swarm`, those of all scenarios. */
  readonly scenario: string;
  readonly range: SeedRange;
  /** Only each n-th bug. */
  readonly step?: number;
  /** How many bugs are hunted at the same time. */
  readonly jobs: number;
  readonly signal: AbortSignal;
  readonly onProgress: (done: number, total: number) => void;
}

/** In the order of the scenarios and their bugs. */
export async function huntAll(plan: ZooPlan, run: RunSeed): Promise<readonly Kill[]> {
  const { scenario, range, step = 1, jobs, signal, onProgress } = plan;
  const chosen = SCENARIOS.filter(({ name }) => scenario === 'swarm' || scenario === name);
  const all = chosen.flatMap((it) => Object.keys(it.bugs).map((bug) => [it, bug] as const));
  const bugs = all.filter((_, at) => at % step === 0);
  const kills: Kill[] = [];
  let next = 0;
  let done = 0;
  const hunter = async (): Promise<void> => {
    for (let at = next++; at < bugs.length; at = next++) {
      const [owner, bug] = bugs[at] as readonly [Scenario, string];
      signal.throwIfAborted();
      kills[at] = await hunt(owner, bug, range, run);
      onProgress(++done, bugs.length);
    }
  };
  await Promise.all(Array.from({ length: jobs }, hunter));
  return kills;
}

export async function runZoo(
  scenario: string,
  range: SeedRange,
  run: RunSeed,
  { values, output, signal }: SimInvocation,
): Promise<ExitCode> {
  const onProgress = (done: number, total: number): void => {
    output.progress().update({ phase: 'zoo', done, total, unit: 'bugs' });
  };
  const plan = { scenario, range, jobs: values.jobs, signal, onProgress };
  const kills = await huntAll(plan, run);
  output.close();
  const survivors = kills.filter(({ seed }) => seed === null).map(({ bug }) => bug);
  output.report({ kills, survivors });
  const rows = kills.map(({ bug, scenario: name, expected, invariant, seeds }) => {
    const seen = invariant ?? `survives ${plural(seeds, 'seed')}`;
    return [bug, name, expected.join(' ') || 'any', seen, invariant === null ? '' : String(seeds)];
  });
  const titles = ['bug', 'scenario', 'must be seen by', 'seen by'];
  const columns = titles.map((title) => ({ title, align: 'left' }) as const);
  const counted = [...columns, { title: 'seeds', align: 'right' } as const];
  output.print(renderTable(counted, rows, output.colours));
  output.print(`${kills.length - survivors.length} of ${plural(kills.length, 'bug')} caught`);
  return survivors.length === 0 ? 0 : 1;
}

async function hunt(
  { name: scenario, caughtBy }: Scenario,
  bug: string,
  { first, last }: SeedRange,
  run: RunSeed,
): Promise<Kill> {
  const expected = caughtBy?.[bug] ?? [];
  const head = { scenario, bug, expected };
  for (let seed = first; seed <= last; seed++) {
    const { failure } = await run(scenario, bug, seed);
    const seeds = seed - first + 1;
    if (failure !== undefined && isExpected(failure.invariant, expected)) {
      return { ...head, invariant: failure.invariant, seed, seeds };
    }
  }
  return { ...head, invariant: null, seed: null, seeds: last - first + 1 };
}

/** Invariants may be named with their system, as in `raft.S6`. */
function isExpected(invariant: string, expected: readonly string[]): boolean {
  if (expected.length === 0) return true;
  return expected.some((id) => invariant === id || invariant.endsWith(`.${id}`));
}
