/**
 * Compares four views of one blueprint: the exhaustive search with and without its reductions, the
 * naive search, and the seeds of the simulator. The seeds ignore `concurrency`, so a separate
 * comparison runs the host of a worker thread.
 */
import { stream } from '../../../../src/runtime/random/prng.js';
import type { SystemCheck } from '../../../../src/services/system/define.js';
import { models } from '../../../../src/tools/checker/index.js';
import { PreparedRun } from '../../../../src/tools/sim/prepared-run.js';
import type { Exploration } from '../../../../src/tools/system-sim/exhaustive/exploration.js';
import { explore } from '../../../../src/tools/system-sim/exhaustive/explore.js';
import { searchScenario } from '../../../../src/tools/system-sim/scenario.js';
import { testSystem } from '../../../../src/tools/system-test/index.js';
import { type Blueprint, firstMemory, hasFacts, TICK_MS } from './blueprint.js';
import { blueprintSystem, checkOf } from './blueprint-system.js';
import { type NaiveResult, naiveSearch } from './naive-search.js';

/** Some generated systems are infinite, so each search gets only this share of the budget. */
const BUDGET = 0.008;
const SEEDS_PER_SYSTEM = 12;
const ENGINE_ROUNDS = 20;
const REDUCED = { echoes: true, deadMessages: true };
const UNREDUCED = { echoes: false, deadMessages: false };

/** `sampled` means that the search has finished, but only with some times or within a limit. */
export type Verdict = 'complete' | 'sampled' | 'fails' | 'failsByFaults' | 'undecided';

export interface Comparison {
  /** The verdict of each invariant that was tried. */
  readonly verdicts: readonly Verdict[];
  readonly disagreements: readonly string[];
}

/** The result of a search, with the situations that its invariant has seen. */
interface Survey extends Exploration {
  readonly situations: ReadonlySet<string>;
}

export function compareSearches(blueprint: Blueprint, seed: number): Comparison {
  const naive = naiveSearch(blueprint);
  const faultless = naiveSearch({ ...blueprint, faults: {} });
  const reduced = survey(blueprint, undefined, REDUCED);
  const unreduced = survey(blueprint, undefined, UNREDUCED);
  const disagreements: string[] = [];
  const requireSubset = (name: string, some: Iterable<string>, all: Survey): void => {
    const missed = [...some].find((it) => !all.situations.has(it));
    if (missed !== undefined) disagreements.push(`only ${name} found: ${missed}`);
  };
  if (isComplete(reduced)) {
    requireSubset('the naive search', naive.situations, reduced);
    requireSubset('the unreduced search', unreduced.situations, reduced);
    requireSubset('a seed', situationsOfSeeds(blueprint, seed), reduced);
  }
  if (reduced.end === 'finished' && !reduced.model.isTimed && reduced.hasLimitedQueues) {
    requireSubset('the naive search', withinLimitOf(reduced, blueprint, naive).situations, reduced);
  }
  if (isComplete(unreduced)) requireSubset('the reduced search', reduced.situations, unreduced);
  if (hasUnconfirmedRecovery(blueprint)) disagreements.push('a replay of `eventually` was refused');
  // A system that reads the clock never finishes, but its finished bounds must have all runs.
  if (
    blueprint.feature === 'clock' &&
    reduced.bound !== undefined &&
    !reduced.model.countsDuplicates
  ) {
    requireSubset('the naive search', upToBoundOf(reduced, blueprint).situations, reduced);
  }
  // Requests count against the bound, so the first bounds must have all runs with that many.
  for (const boundMax of blueprint.requests ? [1, 2] : []) {
    const bounded = survey(blueprint, undefined, REDUCED, boundMax);
    if (bounded.bound !== boundMax || bounded.model.countsDuplicates) continue;
    requireSubset('the naive search', upToBoundOf(bounded, blueprint).situations, bounded);
  }
  if (blueprint.feature === 'choose' && reduced.sampled.length > 0) {
    disagreements.push('the search calls its choices samples');
  }
  const forbidden = forbiddenFacts(naive, reduced, seed);
  disagreements.push(...conditionProblems(blueprint, naive, forbidden));
  if (blueprint.feature === 'calls') disagreements.push(...historyProblems(blueprint, naive));
  if (blueprint.retries) disagreements.push(...throwingOptionProblems(blueprint, naive, seed));
  const verdicts = forbidden.map((facts) => {
    const results = [REDUCED, UNREDUCED].map((it) => survey(blueprint, facts, it));
    for (const result of results) {
      const problem = problemOf(result, { blueprint, naive }, (it) => hasSeen(it, facts));
      if (problem !== undefined) disagreements.push(`${problem}: ${facts}`);
    }
    return verdictOf(results[0] as Survey, faultless, facts);
  });
  return { verdicts, disagreements };
}

/** Returns the runs that a search must have, if it has finished within the limit that it names. */
function withinLimitOf(result: Exploration, blueprint: Blueprint, all: NaiveResult): NaiveResult {
  return result.hasLimitedQueues ? naiveSearch(blueprint, { limitsQueues: true }) : all;
}

function upToBoundOf({ bound, hasLimitedQueues }: Exploration, blueprint: Blueprint): NaiveResult {
  return naiveSearch(blueprint, { bound, limitsQueues: hasLimitedQueues });
}

/** Searches with an invariant that forbids these facts. Without facts, it always holds. */
function survey(
  blueprint: Blueprint,
  facts?: string,
  reductions = REDUCED,
  boundMax = Infinity,
): Survey {
  const situations = new Set<string>();
  const system = blueprintSystem(blueprint, (situation) => {
    situations.add(situation);
    return facts === undefined || !hasFacts(situation, facts);
  });
  // Each attempt creates a memory. An earlier one may have seen data that changed in place.
  const memory = (): unknown => {
    situations.clear();
    return firstMemory();
  };
  return {
    ...explore({ ...system, memory }, { budget: BUDGET, reductions, boundMax }),
    situations,
  };
}

/** A failure of `eventually` has its own kind of path, which the simulator must also accept. */
function hasUnconfirmedRecovery(blueprint: Blueprint): boolean {
  const system = blueprintSystem(blueprint, () => true);
  const eventually: SystemCheck = (actors) => Object.values(actors).some((it) => it.value !== 's0');
  return explore({ ...system, eventually }, { budget: BUDGET / 2 }).unconfirmed > 0;
}

function isComplete({ end, model, unconfirmed, hasLimitedQueues }: Exploration): boolean {
  return end === 'finished' && !model.isTimed && unconfirmed === 0 && !hasLimitedQueues;
}

function situationsOfSeeds(blueprint: Blueprint, first: number): Set<string> {
  const situations = new Set<string>();
  const { outside } = blueprint;
  // The seeds ignore `within`, so only their situations up to the first one outside count.
  let hasLeft = false;
  const system = blueprintSystem(blueprint, (situation) => {
    if (!hasLeft) situations.add(situation);
    hasLeft ||= outside !== undefined && hasFacts(situation, outside);
    return true;
  });
  const scenario = searchScenario(system);
  // The simulator's long runs have other seeds than these.
  const seeds = Array.from({ length: SEEDS_PER_SYSTEM }, (_, at) => 1000 * first + at + 1);
  for (const seed of seeds) {
    hasLeft = false;
    const run = new PreparedRun({ scenario, seed, recorder: undefined, isOpen: false });
    const violation = run.runToViolation();
    if (violation !== undefined) situations.add(`the violation '${violation.invariant}'`);
  }
  return situations;
}

/**
 * Chooses the invariants. The first forbids the situation that needs the most moves. The second
 * forbids a mix of two situations, which preferably cannot occur. The third forbids a situation
 * that only a search without time has seen. A system that is too large gets only the first.
 */
function forbiddenFacts(naive: NaiveResult, reduced: Survey, seed: number): string[] {
  const random = stream(seed, 'facts');
  const all = [...naive.situations];
  if (reduced.end !== 'finished') return all.slice(-1);
  const factsOf = (isOfA: boolean): string[] => {
    const facts = random.pick(all).split(' ');
    return facts.filter((it) => it.startsWith('a') === isOfA);
  };
  const mixes = Array.from({ length: 10 }, () => [...factsOf(true), ...factsOf(false)].join(' '));
  const mix = mixes.find((it) => !naive.situations.has(it)) ?? `a=${random.uniform(1, 2)} b=2`;
  const untimely = [...reduced.situations].filter((it) => !naive.situations.has(it));
  return [...all.slice(-1), mix, ...untimely.slice(-1)];
}

/** Looks for the facts as conditions of `sometimes`. */
function conditionProblems(
  blueprint: Blueprint,
  naive: NaiveResult,
  conditions: string[],
): string[] {
  const checks = conditions.map((facts) => [
    facts,
    checkOf(blueprint, (it) => hasFacts(it, facts)),
  ]);
  const system = {
    ...blueprintSystem(blueprint, () => true),
    sometimes: Object.fromEntries(checks),
  };
  const result = explore(system, { budget: BUDGET, conditions });
  return conditions.flatMap((facts) => {
    const isReached = result.reached.includes(facts);
    if (isReached === hasSeen(naive, facts)) return [];
    if (isReached) return naive.isExact ? `only the exhaustive search reaches: ${facts}` : [];
    if (result.end !== 'finished') return [];
    const isMissed = hasSeen(withinLimitOf(result, blueprint, naive), facts);
    return isMissed ? `only the naive search reaches: ${facts}` : [];
  });
}

function historyProblems(blueprint: Blueprint, naive: NaiveResult): string[] {
  const system = { ...blueprintSystem(blueprint, () => true), linearizable: models.kv };
  return [REDUCED, UNREDUCED].flatMap((reductions) => {
    const result = explore(system, { budget: BUDGET, reductions });
    const problem = problemOf(result, { blueprint, naive }, (it) => !it.isLinearizable);
    return problem === undefined ? [] : `${problem}: linearizable`;
  });
}

function withThrowingOption(blueprint: Blueprint, seed: number): Blueprint {
  const throwing = stream(seed, 'throwing').pick(['isRetryable', 'backoff'] as const);
  return {
    ...blueprint,
    ...(blueprint.retries && { retries: { ...blueprint.retries, throwing } }),
  };
}

/** The search must fail exactly if a run calls the option. */
function throwingOptionProblems(blueprint: Blueprint, naive: NaiveResult, seed: number): string[] {
  const system = blueprintSystem(withThrowingOption(blueprint, seed), () => true);
  const result = explore(system, { budget: BUDGET });
  const problem = problemOf(result, { blueprint, naive }, (it) => it.hasRetry);
  return problem === undefined ? [] : [`${problem}: an option that throws`];
}

/**
 * Compares the search with the host of a worker thread, which applies `concurrency` and reports the
 * exceptions of options. Its promises are slow, so the search gets the fault `delay`, and no other.
 */
export async function compareWithEngine(given: Blueprint, seed: number): Promise<string[]> {
  const blueprint = { ...given, faults: { delay: true } };
  const throwing = withThrowingOption(blueprint, seed);
  const [result, throwingResult] = [survey(blueprint), survey(throwing)];
  const disagreements = new Set<string>();
  for (let run = 0; run < SEEDS_PER_SYSTEM; run++) {
    const { situations } = await runEngine(blueprint, 1000 * seed + run);
    const missed = [...situations].find((it) => !result.situations.has(it));
    if (missed && isComplete(result)) disagreements.add(`only the engine found: ${missed}`);
    const { exceptions, hasFailed } = await runEngine(throwing, 1000 * seed + run);
    if (hasFailed !== exceptions > 0) disagreements.add('testSystem misjudges an exception');
    if (exceptions > 0 && throwingResult.end === 'finished') {
      disagreements.add('only the engine reports an exception');
    }
  }
  return [...disagreements];
}

/** Runs `testSystem`, in which each promise takes a random time. */
async function runEngine(blueprint: Blueprint, seed: number) {
  const random = stream(seed, 'engine');
  const situations = new Set<string>();
  const definition = blueprintSystem(blueprint, (situation) => situations.add(situation).size > 0);
  const pending: (() => void)[] = [];
  const work = async (tools: never): Promise<unknown> => {
    await new Promise<void>((resolve) => pending.push(resolve));
    return definition.stubs?.['work']?.(tools);
  };
  const system = testSystem(definition, { stubs: { work } } as never);
  let hasFailed = false;
  const noteFailure = (): void => {
    hasFailed = true;
  };
  for (let round = 0; round < ENGINE_ROUNDS; round++) {
    await system.advance(random.uniform(1, TICK_MS)).catch(noteFailure);
    if (random.bernoulli(1, 4)) pending.splice(random.below(pending.length || 1), 1)[0]?.();
  }
  await system.close({ finishPromises: false }).catch(noteFailure);
  const actors = Object.values(system.health().actors);
  return { situations, hasFailed, exceptions: actors.reduce((sum, it) => sum + it.exceptions, 0) };
}

/** `isBroken` says whether a naive search has found a violation of the same check. */
function problemOf(
  result: Exploration,
  { blueprint, naive }: { blueprint: Blueprint; naive: NaiveResult },
  isBroken: (naive: NaiveResult) => boolean,
): string | undefined {
  if (result.end === 'unsupported') return `the search skips the system (${result.reason})`;
  if (result.unconfirmed > 0) return 'the simulator has not confirmed a finding';
  if (result.end === 'finished' && isBroken(withinLimitOf(result, blueprint, naive))) {
    return 'only the naive search fails';
  }
  if (result.end === 'violation' && naive.isExact && !isBroken(naive)) {
    return `only the naive search passes (path ${result.path})`;
  }
  return undefined;
}

function verdictOf(result: Survey, faultless: NaiveResult, facts: string): Verdict {
  if (result.end === 'finished') return isComplete(result) ? 'complete' : 'sampled';
  if (result.end !== 'violation') return 'undecided';
  return faultless.isExact && !hasSeen(faultless, facts) ? 'failsByFaults' : 'fails';
}

function hasSeen({ situations }: NaiveResult, facts: string): boolean {
  return [...situations].some((it) => hasFacts(it, facts));
}
