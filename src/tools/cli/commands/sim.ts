/** `conclave sim`: the deterministic simulator. */
import { parseKeep } from '../../sim/choices.js';
import { parsePath } from '../../system-sim/exhaustive/path.js';
import type { CommandHelp, Invocation } from '../command.js';
import {
  choiceOfTwo,
  decimal,
  integer,
  type OptionSpec,
  parsed,
  seconds,
  text,
  toggle,
  type ValueOptions,
  type ValuesOf,
} from '../options.js';

/**
 * The library accepts 64-bit seeds. The CLI has a lower limit, so that a JSON number can represent
 * every seed exactly.
 */
const SEED_MAX = Number.MAX_SAFE_INTEGER;

/** An inclusive range of seeds. */
export interface SeedRange {
  readonly first: number;
  readonly last: number;
}

export function seedRange<T extends SeedRange | undefined = undefined>(
  flags: string,
  options: ValueOptions<T>,
): OptionSpec<SeedRange | T> {
  const wanted = `A..B with whole numbers from 0 to ${SEED_MAX} and A <= B, such as 1..1000`;
  return parsed(flags, options, wanted, (value) => {
    const [, first, last] = /^(\d{1,16})\.\.(\d{1,16})$/.exec(value) ?? [];
    const range = { first: Number(first), last: Number(last) };
    return range.first <= range.last && range.last <= SEED_MAX ? range : undefined;
  });
}

export const seedJobs = integer('--jobs <n>', {
  text: 'number of threads that run seeds in parallel',
  min: 1,
  max: 256,
  initial: 1,
});

const options = {
  list: toggle('--list', 'list the scenarios and their injected bugs'),
  explain: text('--explain <id>', {
    text: "describe an invariant (S6) or a known fault (J6); 'invariants' or 'faults' lists all",
  }),
  scenario: text('--scenario <name>', {
    text: "the scenario to run; 'swarm' picks one at random for each seed",
    initial: 'swarm',
  }),
  seed: integer('--seed <n>', {
    text: 'run this one seed',
    min: 0,
    max: SEED_MAX,
    shown: 'random, printed first',
  }),
  seeds: seedRange('--seeds <a..b>', {
    text: 'run the seeds from a to b, inclusive',
    shown: 'one seed; for a system of actors, 1..1000',
  }),
  nodes: integer('--nodes <n>', {
    text: 'number of simulated nodes',
    min: 1,
    max: 64,
    shown: '5; for raft, 1 to 7 depending on the seed',
  }),
  durationSeconds: seconds('--duration <seconds>', {
    text: 'simulated seconds of faults before the recovery phase',
    min: 0,
    max: 86_400,
    initial: 30,
  }),
  shrink: toggle(
    '--shrink',
    'stop at the first failing seed, reduce its faults, operations and nodes, and explain it',
  ),
  keep: parsed<string, undefined>(
    '--keep <list>',
    { text: 'replay and explain a shrunk run: the faults and operations to keep', shown: 'all' },
    "'none' or a list that --shrink printed, such as crash:2,call:1-3+7",
    (value) => (parseKeep(value) === undefined ? undefined : value),
  ),
  variant: integer('--variant <n>', {
    text: "another schedule with the seed's configuration, as printed by --shrink",
    min: 0,
    max: SEED_MAX,
    shown: '0',
  }),
  exhaustive: choiceOfTwo('exhaustive', {
    text: "run only a system's exhaustive search; the opposite runs only its seeds",
    shown: 'the seeds, and then the exhaustive search',
  }),
  budget: decimal('--budget <factor>', {
    text: "multiply the exhaustive search's budget of states and calls",
    min: 0.001,
    max: 100_000,
    shown: '1, which takes up to about 10 seconds',
  }),
  path: parsed<string, undefined>(
    '--path <moves>',
    { text: 'replay and explain a failure of the exhaustive search' },
    'the moves that the exhaustive search has printed, such as i0,m1.0.0+1',
    (value) => (parsePath(value) === undefined ? undefined : value),
  ),
  from: text('--from <module>', {
    text: "search a system's deploy: run this older module first, and switch at a random step",
  }),
  trace: text('--trace <file>', {
    text: 'write every event of the run as JSON lines; needs a single seed',
  }),
  history: text('--history <file>', {
    text: "write the client history for 'conclave check'; needs a single seed of a store scenario",
  }),
  bug: text('--bug <bug>', {
    text: "inject a bug to see it caught; 'all' tries each bug and prints a table",
  }),
  coverage: toggle(
    '--coverage',
    'report the statechart transitions and the code that the seeds reached',
  ),
  jobs: seedJobs,
};

export type SimValues = ValuesOf<typeof options>;
export type SimInvocation = Invocation<SimValues>;

export const sim = {
  name: 'sim',
  summary: 'search your own actors, or Conclave, for bugs under simulated faults',
  usage: '[module] [options]',
  operands: {
    '[module]':
      'your own actors, state machine, durable workflow or Scenario (default: a built-in scenario)',
  },
  options,
  notes: [
    'The same seed and options reproduce the same run, with the same trace hash, on any ' +
      'machine. The exit code is 1 if an invariant fails. Each failing seed is printed with ' +
      'the command that reproduces it.',
    'For a module with defineSystem, the defaults are --seeds 1..1000 and --shrink. Without ' +
      '--seed and --seeds, an exhaustive search follows, which tries every order of events.',
    'Some scenarios record a history for each of two models. In that case --history ' +
      'run.jsonl also writes run.versioned-kv.jsonl.',
    '--coverage counts, for each transition, the seeds that took it and the seeds in which ' +
      'its guard was false. The report ends with the code and the transitions that no seed ' +
      'reached.',
    '--bug all runs up to 200 seeds (or --seeds) per bug, and exits with 1 if a bug is not ' +
      'caught. With --shrink, it also shrinks each failure and prints the median size.',
  ],
  examples: [
    { line: 'sim --seeds 1..1000 --jobs 2', does: 'search for an invariant violation' },
    { line: 'sim --seed 17 --trace run.jsonl', does: 'rerun one seed and save its trace' },
    { line: 'sim ./commit.ts', does: 'search your own actors for bugs' },
    { line: 'sim ./shop.ts --from ./old-shop.ts', does: 'search a deploy for bugs' },
    { line: 'sim ./bank.js --shrink', does: 'test your state machine, and explain a failure' },
    { line: 'sim --coverage --seeds 1..200', does: 'find code that no scenario reaches' },
    { line: 'sim ./order.js --seeds 1..100', does: 'test your own durable statechart' },
    { line: 'sim --list', does: 'list the scenarios' },
  ],
} satisfies CommandHelp;
