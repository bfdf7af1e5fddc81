/** The defaults and the summary of `conclave sim` for a module with `defineSystem`. */
import { usage } from '../../runtime/support/errors.js';
import { DEFAULT_FAULTS, type SystemDefinition } from '../../services/system/define.js';
import { SEARCH_SEEDS } from '../system-sim/scenario.js';
import { FALSY_PASS, REACHED } from '../system-sim/simulated-system.js';
import type { SimInvocation, SimValues } from './commands/sim.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';

export const NOT_DETERMINISTIC =
  'The code is not deterministic: look for module variables, I/O, crypto or performance.now(). ' +
  'Use Math.random() and Date.now() inside the machines, and memory in the checks.';

/** What a search tests, as plain data. */
export interface SystemSearch {
  readonly faults: readonly string[];
  readonly checks: readonly string[];
}

export function searchOf(system: SystemDefinition): SystemSearch {
  const faults = Object.entries(DEFAULT_FAULTS).flatMap(([kind, usual]) => {
    const allowed = system.faults?.[kind as keyof typeof DEFAULT_FAULTS] ?? usual;
    if (typeof allowed === 'boolean') return allowed ? [kind] : [];
    return allowed.length > 0 ? [`${kind} (${allowed.join(', ')})`] : [];
  });
  return { faults, checks: (['invariant', 'eventually'] as const).filter((it) => system[it]) };
}

export function searchDefaults({ values, given }: SimInvocation): Partial<SimValues> {
  if (given.has('nodes') || given.has('durationSeconds')) {
    throw usage(
      '--nodes and --duration do not apply to a system: the module lists its actors, ' +
        'and a run is measured in steps. To search longer, use --seeds',
    );
  }
  const { seed, seeds, keep, trace } = values;
  return {
    ...((seed ?? seeds) === undefined && { seeds: { first: 1, last: SEARCH_SEEDS } }),
    ...((keep ?? trace) === undefined && { shrink: true }),
  };
}

export function unreachedStates(counters: Readonly<Record<string, number>>): string[] {
  return Object.keys(counters)
    .filter((name) => name.startsWith(REACHED) && counters[name] === 0)
    .map((name) => name.slice(REACHED.length));
}

/** A pass means little if nothing was checked, or if the runs never got to the hard part. */
export function printPassedSearch(
  { faults, checks }: SystemSearch,
  counters: Readonly<Record<string, number>>,
  output: Output,
): void {
  const print = (heading: string, items: readonly string[], none: string): void => {
    output.print(hanging(`${heading}: `, items.join(', ') || none, output.columns));
  };
  print('Checks', checks, 'only that no actor throws');
  print('Faults', faults, 'none');
  print('States never reached', unreachedStates(counters), 'none');
  const caveat = caveatOf({ faults, checks }, counters);
  if (caveat !== undefined) output.note(caveat);
}

/** Says why the checks may have passed without testing anything. */
export function caveatOf(
  { checks }: SystemSearch,
  counters: Readonly<Record<string, number>>,
): string | undefined {
  if (checks.length === 0) return "The module has no checks; add 'invariant' or 'eventually'.";
  if (counters[FALSY_PASS] === undefined) return undefined;
  return "'eventually' returned undefined, null or 0, which passes; return false to fail.";
}
