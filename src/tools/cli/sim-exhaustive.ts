/** The second phase of `conclave sim FILE`: the exhaustive search, and the replay of its paths. */
import { plural } from '../../runtime/support/counts.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { ACTIVE_RUNS, type Counters, FACTS } from '../system-sim/coverage.js';
import { type Exploration, NOTHING_EXPLORED } from '../system-sim/exhaustive/exploration.js';
import { isRefusal, REPLAY_SEED } from '../system-sim/exhaustive/path.js';
import type { SimInvocation, SimValues } from './commands/sim.js';
import type { Explanation, ExploreTask, SeedTask } from './run-seed.js';
import type { SeedPool } from './seed-pool.js';
import { printStory, quoted, type Spelling, storyWidth } from './sim-story.js';
import type { SystemSearch } from './sim-system.js';
import { DEEPER_FACTOR, printVerdict, type Verdict, verdictOf } from './sim-verdict.js';

/** The search for a shorter story gets this share of the budget. */
const SHORTER_SHARE = 0.2;
/** A long search reports a newly finished bound at most this often, also without a terminal. */
const BOUND_NOTE_MS = 15_000;

const PASSED_PATH =
  'Every move of the path was replayed, and no check failed. To search again, omit --path.';

/** Throws `USAGE` if the options of the exhaustive search do not fit the others. */
export function checkExhaustiveOptions(values: SimValues, isSystem: boolean): void {
  const { exhaustive, budget, path, seed, seeds, keep, variant, trace } = values;
  const flags = { '--exhaustive': exhaustive || undefined, '--budget': budget, '--path': path };
  const [flag, ...others] = Object.entries(flags).flatMap(([it, value]) =>
    value === undefined ? [] : it,
  );
  if (flag === undefined) return;
  if (!isSystem) throw usage(`${flag} needs a module with defineSystem, as in 'conclave sim FILE'`);
  if ((seed ?? seeds ?? keep ?? variant) !== undefined) {
    throw usage(`${flag} cannot be combined with --seed, --seeds, --keep or --variant`);
  }
  if (path !== undefined && others.length > 0) {
    throw usage(`--path replays one run, so it cannot be combined with ${flag}`);
  }
  if (budget !== undefined && exhaustive === false) {
    throw usage('--budget and --no-exhaustive contradict each other; pass only one of them');
  }
  if (trace !== undefined && path === undefined) {
    throw usage('--trace needs one run; add it to the replay command of a failure');
  }
}

export class ExhaustivePhase {
  /** Undefined until the search has started. */
  verdict: Verdict | undefined;
  /** The violation that the search has found, or that `--path` has replayed. */
  finding: Explanation | undefined;
  /** Undefined until the search has ended. */
  #result: Exploration | undefined;
  /** The result so far, also after an interruption. */
  #latest: Exploration | undefined;
  readonly #pool: SeedPool;
  readonly #task: SeedTask;
  readonly #search: SystemSearch;
  readonly #invocation: SimInvocation;
  readonly #budget: number;

  constructor(
    pool: SeedPool,
    { task, search }: { task: Omit<SeedTask, 'seed'>; search: SystemSearch },
    invocation: SimInvocation,
  ) {
    this.#pool = pool;
    this.#task = { ...task, seed: REPLAY_SEED };
    this.#search = search;
    this.#invocation = invocation;
    this.#budget = invocation.values.budget ?? 1;
  }

  /** `counters` are those of the seeds. The search looks for the goals that they have missed. */
  async run(counters: Counters): Promise<void> {
    const { values } = this.#invocation;
    if (values.path !== undefined) return this.#replay(values.path);
    const onProgress = (result: Exploration): void => {
      this.#latest = result;
      this.verdict = verdictOf({ ...result, reason: 'the search was interrupted' }, this.#search);
    };
    const conditions = this.#search.conditions.filter((it) => !counters[FACTS.sometimes + it]);
    const result = await this.#explore({ budget: this.#budget, conditions }, onProgress);
    if (result.end === 'hidden') {
      this.verdict = undefined;
      throw new ConclaveError('APP', `the search has failed: ${result.reason}`);
    }
    this.finding = await this.#explain(result);
    // The search's thread has confirmed the path, but its module may have kept state.
    if (result.path !== undefined && this.finding === undefined) {
      Object.assign(result, { end: 'unconfirmed', unconfirmed: result.unconfirmed + 1 });
    }
    if (result.end === 'unsupported' && values.exhaustive) {
      this.verdict = undefined;
      const remedy = 'Run the seeds instead, without --exhaustive';
      throw usage(`the exhaustive search cannot run, because ${result.reason}. ${remedy}`);
    }
    this.#result = result;
    this.#latest = result;
    this.verdict = verdictOf(result, this.#search);
  }

  /** Adds the search's goals, events and activity to the counters of the seeds. */
  withGoals(counters: Counters): Counters {
    if (this.#latest === undefined) return counters;
    const { reached, hasCheckedCall, sent, ignored, isIdle, end } = this.#latest;
    const { conditions, checks } = this.#search;
    const merged = { ...counters };
    for (const name of conditions)
      merged[FACTS.sometimes + name] ||= Number(reached.includes(name));
    if (checks.includes('linearizable')) merged[`${FACTS.call}finished`] ||= Number(hasCheckedCall);
    for (const type of sent) merged[FACTS.event + type] ??= 1;
    for (const message of ignored) merged[FACTS.ignored + message] ??= 1;
    if (!isIdle && end !== 'unsupported') merged[ACTIVE_RUNS] ||= 1;
    return merged;
  }

  /** Looks briefly for a violation of the same check that has a shorter story. */
  async shorterThan({ story }: Explanation): Promise<Explanation | undefined> {
    const only = story.violation.invariant;
    // The search cannot find the simulator's own violations, such as that of `determinism`.
    if (!['exception', ...this.#search.checks].includes(only)) return undefined;
    const result = await this.#explore({ budget: SHORTER_SHARE * this.#budget, only });
    const found = await this.#explain(result);
    const isShorter = found !== undefined && found.story.rows < story.rows;
    return isShorter && found.story.violation.invariant === only ? found : undefined;
  }

  /** Runs `--path`. Throws `USAGE` if the module no longer allows the path. */
  async #replay(path: string): Promise<void> {
    const { output, values } = this.#invocation;
    const isTraced = values.trace !== undefined;
    const { result, explanation, trace } = await this.#runPath({ path, isTraced });
    const { invariant, detail } = result.failure ?? {};
    if (isRefusal(invariant)) {
      const remedy = 'If the code has changed, search again without --path';
      throw usage(`the path does not fit the module: ${detail}. ${remedy}`);
    }
    if (invariant !== undefined && explanation === undefined) {
      throw usage(`the path has no story, because it cannot be repeated exactly: ${detail}`);
    }
    if (values.trace !== undefined && trace !== undefined)
      output.writeFile('trace', values.trace, trace);
    this.finding = explanation;
  }

  /** Prints the story of a finding, and the verdict. Returns the failures for `--json`. */
  print(spelling: Spelling): object[] {
    const { output, values } = this.#invocation;
    const { finding } = this;
    const failure = finding && {
      scenario: finding.task.scenario,
      ...printStory(finding, spelling, output),
    };
    if (values.path !== undefined && finding === undefined) output.print(PASSED_PATH);
    this.printVerdict();
    return failure === undefined ? [] : [failure];
  }

  printVerdict(): void {
    if (this.verdict === undefined) return;
    const budget = Number((DEEPER_FACTOR * this.#budget).toPrecision(6));
    const command = `conclave sim ${quoted(this.#task.scenario)} --exhaustive --budget ${budget}`;
    const { end, unconfirmed } = this.#result ?? {};
    const more = end === 'stopped' && unconfirmed === 0 ? command : undefined;
    printVerdict(this.verdict, { search: this.#search, more }, this.#invocation.output);
  }

  async #explore(
    options: Omit<ExploreTask, 'progress'>,
    onProgress?: (result: Exploration) => void,
  ): Promise<Exploration> {
    const { output } = this.#invocation;
    let noted = { atMs: performance.now(), bound: -1 };
    let last = NOTHING_EXPLORED;
    const show = (result: Exploration): void => {
      const { spent, bound, visited } = result;
      const detail = `${bound === undefined ? '' : `bound ${bound}, `}${plural(visited, 'state')}`;
      const done = Math.floor(100 * spent);
      output
        .progress()
        .update({ phase: 'exhaustive', done, total: 100, unit: '% of the budget', detail });
      const atMs = performance.now();
      if (bound !== undefined && bound !== noted.bound && atMs - noted.atMs > BOUND_NOTE_MS) {
        noted = { atMs, bound };
        output.note(`the exhaustive search has finished ${detail}`);
      }
      last = result;
      onProgress?.(result);
    };
    // The module's variables must not remember the seeds.
    await this.#pool.renew();
    try {
      return await this.#pool.explore(this.#task, options, show);
    } catch (error) {
      if (Object(error).code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
      return { ...last, end: 'memory', reason: 'the thread has reached its heap limit' };
    } finally {
      output.close();
    }
  }

  async #explain({ path }: Exploration): Promise<Explanation | undefined> {
    if (path === undefined) return undefined;
    await this.#pool.renew();
    const { explanation } = await this.#runPath({ path });
    return isRefusal(explanation?.story.violation.invariant) ? undefined : explanation;
  }

  #runPath(more: Pick<SeedTask, 'path' | 'isTraced'>): ReturnType<SeedPool['run']> {
    const lineChars = storyWidth(this.#invocation.output);
    return this.#pool.run({ ...this.#task, ...more, explain: 'unchanged', lineChars });
  }
}
