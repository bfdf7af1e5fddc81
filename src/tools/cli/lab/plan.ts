/** Turns the arguments of `conclave lab` into the tests and the searches to run. */
import { availableParallelism } from 'node:os';
import { usage } from '../../../runtime/support/errors.js';
import { MODULE_FILE } from '../../../runtime/support/user-module.js';
import { SEARCHES } from '../../labs/catalog.js';
import { COURSE, type CourseLab, labOf } from '../../labs/course.js';
import { GO_SEARCH_SHARE } from '../../labs/go-raft/go-code.js';
import { pathOf, type TestName } from '../../labs/lab-test.js';
import { isSearch, searchSeeds } from '../../labs/search/search-test.js';
import type { LabInvocation } from '../commands/lab.js';
import { ALL_TESTS } from './all-tests.js';
import { isGoPath, readCourseFolder } from './go/course-folder.js';
import type { RunnableTest } from './suite.js';

/** The npm scripts of a clone differ from `conclave lab` in these settings. */
export interface Caller {
  /** The start of a command line that repeats a run. */
  readonly command: string;
  /** Prints the mean time and traffic of each test instead of stories. */
  readonly showsStatistics?: boolean;
  /** Runs the selected ones of these tests in real time, on worker threads. */
  readonly threadTests?: readonly RunnableTest[] | undefined;
}

export interface Search {
  readonly test: TestName;
  readonly seeds: readonly number[];
}

export interface Plan
  extends Caller,
    Pick<LabInvocation['values'], 'bug' | 'checksInvariants' | 'trace' | 'steps'> {
  /** The user's Raft. */
  readonly file: string | undefined;
  /** In the order of the course. */
  readonly tests: readonly RunnableTest[];
  readonly seeds: readonly number[];
  readonly searches: readonly Search[];
  /** Remarks on the selection, to print before the results. */
  readonly notes: readonly string[];
  readonly jobs: number;
}

/** More threads would spend most of a short run on starting. */
const JOBS_MAX = 8;
const SEEDS_MAX = 1_000_000;

/** Without a selection, plans all tests. Throws `USAGE`. */
export function readPlan(
  { operands, values }: Pick<LabInvocation, 'operands' | 'values'>,
  caller: Caller,
): Plan {
  const { bug, checksInvariants, trace, steps } = values;
  // In the course's `src/`, the word `raft` is the student's folder and not the lab.
  const folder = operands.find((it) => it === 'raft' && isGoPath(it));
  const [file = folder, other] = operands.filter(isFile);
  if (other !== undefined) throw usage(`give one Raft, not both ${file} and ${other}`);
  const names = operands.filter((it) => it !== file);
  if (file !== undefined && names.length === 0) names.push('3');
  const named = new Set((names.length === 0 ? ALL_TESTS : names.flatMap(testsNamed)).map(pathOf));
  const tester = file !== undefined && isGoPath(file) ? readCourseFolder(file).tester : undefined;
  const isLacking = ({ lab, name }: TestName) =>
    lab === 'raft' && tester?.tests.includes(name) === false;
  for (const test of ALL_TESTS)
    if (named.has(pathOf(test)) && isLacking(test)) named.add(twinOf(test));
  const selected = (caller.threadTests ?? ALL_TESTS).filter((it) => named.has(pathOf(it)));
  const wanted = COURSE.flatMap((lab) => selected.filter((test) => labOf(test) === lab));
  const tests = wanted.filter((it) => !isLacking(it));
  const range = values.seeds ?? values.seed?.toString();
  const seeds = seedsOf(range ?? '1');
  const searches = SEARCHES.flatMap((test) => {
    const part = ALL_TESTS.filter((it) => labOf(it) === labOf(test));
    if (tester && !part.some(({ name }) => tester.tests.includes(name))) return [];
    const usual = searchSeeds(test, tester && GO_SEARCH_SHARE);
    if (named.has(pathOf(test))) return { test, seeds: range === undefined ? usual : seeds };
    const isWhole = part.every((it) => wanted.includes(it));
    return isWhole && values.searches && checksInvariants ? { test, seeds: usual } : [];
  });
  if (tester && tests.length + searches.length === 0)
    throw usage(
      `the tester in ${file} has no test of ${names.join(', ')}; use --list to see its tests`,
    );
  const jobs = Math.max(1, values.jobs ?? Math.min(JOBS_MAX, availableParallelism()));
  const plan = {
    ...caller,
    file,
    tests,
    seeds,
    searches,
    jobs,
    bug,
    checksInvariants,
    trace,
    steps,
  };
  checkPlan(plan);
  const numbering = file === undefined ? names.flatMap((it) => numberingNotes(it, caller)) : [];
  return {
    ...plan,
    notes: [
      ...numbering,
      ...skipNotes(wanted, tests),
      ...bugNotes([...tests, ...searches.map((it) => it.test)], bug),
    ],
  };
}

/** The name of a lab or a test is no path, even if a folder has that name. */
function isFile(operand: string): boolean {
  if (findTests(operand).length > 0) return false;
  return MODULE_FILE.test(operand) || /^[./]/.test(operand) || isGoPath(operand);
}

function checkPlan(plan: Omit<Plan, 'notes'>): void {
  const { file, tests, seeds, searches, bug, trace, threadTests } = plan;
  const runs = searches.reduce((sum, it) => sum + it.seeds.length, tests.length * seeds.length);
  const isRaft = tests.every(({ lab }) => lab === 'raft');
  // A user who takes --trace for a switch writes `--trace ./raft.ts`.
  if (trace !== undefined && (MODULE_FILE.test(trace) || trace.endsWith('.go'))) {
    throw usage(
      `--trace would overwrite the source file ${trace}; give it a name such as run.jsonl, or ` +
        'use --steps to see a run of your own Raft',
    );
  }
  if (threadTests !== undefined) {
    if (tests.length === 0) throw usage('none of these tests supports --threads');
    if ((bug ?? trace ?? file) !== undefined || !plan.checksInvariants || plan.steps) {
      throw usage(
        '--threads cannot be combined with a file, --bug, --trace, --steps or --no-oracle',
      );
    }
  }
  if (file !== undefined && !isRaft)
    throw usage('only lab 3 runs on your own Raft; choose 3A, 3B, 3C, 3D or 3');
  if (file !== undefined && (bug ?? trace) !== undefined) {
    throw usage(
      "--bug and --trace work only on Conclave's Raft; to see a run of yours, use --steps",
    );
  }
  if (trace !== undefined && (runs > 1 || !tests[0]?.scenario))
    throw usage('--trace takes one simulated test and one seed');
  if (plan.steps && (runs > 1 || !isRaft))
    throw usage('--steps takes one Raft test and one seed, such as 3A/ReElection --seed 1');
}

/** Translates the names that `go test` prints, and those of 2020 whose labs have another name. */
function currentName(name: string): string {
  return name
    .toLowerCase()
    .replace(/^test(\w+)(\d[a-d])$/, '$2/$1')
    .replace(/^test(?=\w+$)/, '')
    .replace(/^2020-1|^mapreduce/, '1')
    .replace(/^2020-2|^2(?=[a-d])/, '3')
    .replace(/^shardmaster/, 'shardctrler');
}

/** A part such as 3B is also selected by its lab's number. */
function namesOf({ id }: CourseLab): readonly string[] {
  return [id, id.replace(/[A-D]$/, '')];
}

function findTests(name: string): readonly TestName[] {
  const wanted = currentName(name);
  return [...ALL_TESTS, ...SEARCHES].filter((test) => {
    const groups = [test.lab, `${test.lab}/${test.part}`, ...namesOf(labOf(test))];
    const names = [test.name, ...groups.map((group) => `${group}/${test.name}`)];
    if (!isSearch(test)) names.push(...groups);
    return names.some((it) => it.toLowerCase() === wanted);
  });
}

function testsNamed(name: string): readonly TestName[] {
  const found = findTests(name);
  if (found.length > 0) return found;
  const labs = COURSE.map(({ id }) => id).join(', ');
  throw usage(`there is no lab or test '${name}'; the labs are ${labs}`);
}

/** Explains a number that had another meaning in 2020. */
function numberingNotes(name: string, { command }: Caller): readonly string[] {
  const id = name.toUpperCase();
  if (/^2[A-D]$/.test(id)) return [`Lab ${id} of 6.824 is lab 3${id[1]} of 6.5840.`];
  const hasChanged = id === '2' || COURSE.some((lab) => namesOf(lab).includes(`2020-${id}`));
  const start = command.replace(/ --$/, '');
  return hasChanged
    ? [`The numbering is that of 2025. For lab ${id} of 2020: ${start} 2020-${id}`]
    : [];
}

/** From 2025, two tests keep their names but run on the unreliable network. */
function twinOf(test: TestName): string {
  const path = pathOf(test);
  if (!/Snapshot(AllCrash|Init)/.test(path)) return path;
  return path.endsWith('Unreliable') ? path.replace('Unreliable', '') : `${path}Unreliable`;
}

function skipNotes(wanted: readonly TestName[], tests: readonly TestName[]): readonly string[] {
  const covered = new Set(tests.flatMap((it) => [pathOf(it), twinOf(it)]));
  const skipped = wanted.filter(
    (it) => !covered.has(pathOf(it)) && !/(AllCrash|Init)Unr/.test(it.name),
  );
  const names = skipped.map(({ name }) => name).join(', ');
  return names === '' ? [] : [`Skipped, because your tester lacks them: ${names}.`];
}

function bugNotes(
  tests: readonly Pick<RunnableTest, 'scenario'>[],
  bug: string | undefined,
): readonly string[] {
  if (bug === undefined) return [];
  const { length } = tests.filter(({ scenario }) => !Object.hasOwn(scenario?.bugs ?? {}, bug));
  if (length === tests.length) throw usage(`none of these tests has the bug '${bug}'`);
  return length === 0 ? [] : [`The bug '${bug}' does not apply to ${length} of these tests.`];
}

function seedsOf(text: string): readonly number[] {
  const [first = 0, last = first, ...more] = text.split('..').map(wholeNumber);
  if (more.length > 0 || last < first)
    throw usage(`'${text}' is not a range of seeds such as 1..100`);
  if (last - first >= SEEDS_MAX) throw usage(`'${text}' has over a million seeds; give fewer`);
  return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
}

function wholeNumber(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw usage(`'${text}' is not a whole number`);
  return Number(text);
}
