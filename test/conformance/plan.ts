/** Reads the command line of `npm run lab` and `npm run conformance`. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { usage } from '../../src/runtime/support/errors.js';
import { COURSE, type CourseLab, labOf } from '../../src/tools/labs/course.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import { LAB_TESTS } from './labs.js';
import type { RunnableTest } from './suite.js';

export type NpmScript = 'lab' | 'conformance';

const SEEDS: Readonly<Record<NpmScript, string>> = { lab: '1', conformance: '1..20' };

const helpOf = (script: NpmScript): string => `npm run ${script} -- [options] [tests]

Runs the tests of the MIT labs (6.824, 6.5840) in virtual time. Select tests
by lab (3 or 3B), by name (Backup or 3B/Backup) or by package (raft or raft/B).
Without a selection, 'npm run conformance' runs all tests.

${COURSE.map(({ id, title }) => `  ${id.padEnd(15)}${title}`).join('\n')}

The numbers are those of 2025. In 2020, Raft was lab 2: 2A to 2D also work.

  --seeds A..B   the seeds of each test (${SEEDS[script]})
  --seed N       one seed
  --jobs N       threads (${availableParallelism()})
  --threads      run one seed in real time on worker threads, where supported
  --bug BUG      inject a bug from 'conclave sim --list' or from
                 src/tools/labs/raft/lab-bugs.ts (alias: --zoo)
  --no-oracle    disable the Raft invariants, leaving only the labs' own checks
  --trace FILE   write a trace for 'conclave replay'; needs one test and seed
  --list         list the tests`;

export interface Plan {
  readonly script: NpmScript;
  readonly tests: readonly RunnableTest[];
  readonly seeds: readonly number[];
  /** Remarks on the selection, to print before the results. */
  readonly notes: readonly string[];
  readonly jobs: number;
  readonly onThreads: boolean;
  readonly bug: string | undefined;
  readonly checksInvariants: boolean;
  readonly trace: string | undefined;
}

/** Returns the plan, or the text of `--help` or `--list`. Throws on a usage error. */
export function readPlan(script: NpmScript, args: readonly string[]): Plan | string {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      seeds: { type: 'string' },
      seed: { type: 'string' },
      jobs: { type: 'string' },
      threads: { type: 'boolean' },
      bug: { type: 'string' },
      zoo: { type: 'string' },
      'no-oracle': { type: 'boolean' },
      trace: { type: 'string' },
      list: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const onThreads = values.threads === true;
  const named = positionals.length === 0 ? LAB_TESTS : positionals.flatMap(testsNamed);
  const tests = [...new Set(named)].filter((test) => !onThreads || test.runOnThreads !== undefined);
  if (values.list) return tests.map(pathOf).join('\n');
  if (values.help || (script === 'lab' && positionals.length === 0)) return helpOf(script);
  if (tests.length === 0) throw usage('none of these tests supports --threads');
  const seeds = seedsOf(values.seeds ?? values.seed ?? (onThreads ? '1' : SEEDS[script]));
  const { trace, zoo, bug = zoo } = values;
  const checksInvariants = !values['no-oracle'];
  if (trace !== undefined && (tests.length * seeds.length > 1 || !tests[0]?.scenario)) {
    throw usage('--trace takes one simulated test and one seed');
  }
  if (onThreads && (bug !== undefined || trace !== undefined || !checksInvariants)) {
    throw usage('--threads cannot be combined with --bug, --trace or --no-oracle');
  }
  const jobs = Math.max(1, wholeNumber(values.jobs ?? String(availableParallelism())));
  const notes = [...positionals.flatMap(numberingNotes), ...bugNotes(tests, bug)];
  return { script, tests, seeds, notes, jobs, onThreads, bug, checksInvariants, trace };
}

/**
 * Throws if npm has consumed an option because no `--` came before it. The tests would otherwise
 * pass without the requested seeds or bug. npm passes such options on as environment variables.
 */
export function refuseNpmOptions(env: NodeJS.ProcessEnv): void {
  for (const name of ['seeds', 'seed', 'threads', 'bug', 'zoo', 'no-oracle', 'trace', 'list']) {
    if (env[`npm_config_${name.replace('no-', '')}`] === undefined) continue;
    throw usage(`npm has taken --${name} as one of its own options`);
  }
}

/** Translates the names of 2020 whose labs have another name here. */
function currentName(name: string): string {
  return name
    .toLowerCase()
    .replace(/^2020-1|^mapreduce/, '1')
    .replace(/^2020-2|^2(?=[a-d])/, '3')
    .replace(/^shardmaster/, 'shardctrler');
}

/** A part such as 3B is also selected by its lab's number. */
function namesOf({ id }: CourseLab): readonly string[] {
  return [id, id.replace(/[A-D]$/, '')];
}

function testsNamed(name: string): readonly RunnableTest[] {
  const wanted = currentName(name);
  const found = LAB_TESTS.filter((test) => {
    const groups = [test.lab, `${test.lab}/${test.part}`, ...namesOf(labOf(test))];
    const names = [test.name, ...groups, ...groups.map((group) => `${group}/${test.name}`)];
    return names.some((it) => it.toLowerCase() === wanted);
  });
  if (found.length > 0) return found;
  const labs = COURSE.map(({ id }) => id).join(', ');
  throw usage(`there is no lab or test '${name}'; the labs are ${labs}`);
}

/** Explains a number that had another meaning in 2020. */
function numberingNotes(name: string): readonly string[] {
  const id = name.toUpperCase();
  if (/^2[A-D]$/.test(id)) return [`Lab ${id} of 6.824 is lab 3${id[1]} of 6.5840.`];
  const hasChanged = id === '2' || COURSE.some((lab) => namesOf(lab).includes(`2020-${id}`));
  return hasChanged
    ? [`The numbering is that of 2025. For lab ${id} of 2020: npm run lab 2020-${id}`]
    : [];
}

function bugNotes(tests: readonly RunnableTest[], bug: string | undefined): readonly string[] {
  if (bug === undefined) return [];
  const { length } = tests.filter(({ scenario }) => !Object.hasOwn(scenario?.bugs ?? {}, bug));
  if (length === tests.length) throw usage(`none of these tests has the bug '${bug}'`);
  return length === 0 ? [] : [`The bug '${bug}' does not apply to ${length} of these tests.`];
}

function seedsOf(text: string): readonly number[] {
  const [first = 0, last = first, ...more] = text.split('..').map(wholeNumber);
  if (more.length > 0 || last < first)
    throw usage(`'${text}' is not a range of seeds such as 1..100`);
  return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
}

function wholeNumber(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw usage(`'${text}' is not a whole number`);
  return Number(text);
}
