/**
 * The exhaustive search of a system. It makes attempts until one has the right model, lets the
 * simulator confirm each candidate, and keeps the result that is true so far.
 */
import type { AnyActorLogic } from 'xstate';
import { catalogOf } from '../../../runtime/xstate/internals.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import { invokesOf, isPromise } from '../../../services/system/supported.js';
import { PreparedRun } from '../../sim/prepared-run.js';
import { FACTS } from '../coverage.js';
import { allowsFault } from '../faults.js';
import type { RunTools } from '../system-run.js';
import { Attempt, type Model } from './attempt.js';
import { Budget } from './budget.js';
import { CheckResults } from './check-results.js';
import { DeadMessages } from './dead-messages.js';
import { type Exploration, NOTHING_EXPLORED } from './exploration.js';
import { UnsupportedModule } from './fingerprint.js';
import { growingFields } from './growth.js';
import { Histories } from './histories.js';
import { LocalSteps } from './local-steps.js';
import { Nodes } from './nodes.js';
import { formatPath, isRefusal, REFUSALS, REPLAY_SEED } from './path.js';
import { pathScenario } from './replay.js';
import { Schedule } from './schedule.js';
import { type Candidate, Search, type SearchEnd, type SearchListener } from './search.js';

const REPLAY_OPTIONS = { seed: REPLAY_SEED, recorder: undefined, isOpen: false };
/** The search gives up on a check after this many candidates that did not replay. */
const UNCONFIRMED_MAX = 20;
/** If unlimited duplicates have not finished bound 0 within this share, they count instead. */
const FREE_DUPLICATES_SHARE = 0.6;

export interface ExploreOptions extends RunTools {
  /** A multiple of the default budget. Default 1. */
  readonly budget?: number;
  /** Looks only for a violation with this name. */
  readonly only?: string | undefined;
  /** The conditions of `sometimes` to look for. */
  readonly conditions?: readonly string[];
  /** The search ends after this bound. */
  readonly boundMax?: number;
  /** Tests turn the reductions off. */
  readonly reductions?: { readonly echoes: boolean; readonly deadMessages: boolean };
  onProgress?(result: Exploration): void;
}

export function explore(system: SystemDefinition, options: ExploreOptions = {}): Exploration {
  const explorer = new Explorer(system, options);
  try {
    assertSupported(system);
    let model: Model | undefined = {};
    while (model !== undefined) model = explorer.attempt(model);
    return explorer.result;
  } catch (error) {
    if (!(error instanceof UnsupportedModule)) throw error;
    return { ...NOTHING_EXPLORED, end: 'unsupported', reason: error.message };
  }
}

function assertSupported({ actors, families = {} }: SystemDefinition): void {
  const [family] = Object.keys(families);
  if (family !== undefined) throw new UnsupportedModule(`the system has a family ('${family}')`);
  for (const [name, { machine }] of Object.entries(actors)) {
    for (const { src, onSnapshot } of invokesOf(machine)) {
      const logic = catalogOf(machine).get(String(src)) as AnyActorLogic;
      if (isPromise(logic) && !onSnapshot) continue;
      const what = onSnapshot ? 'uses onSnapshot' : 'invokes a callback or an observable';
      throw new UnsupportedModule(`'${name}' ${what}`);
    }
  }
}

class Explorer implements SearchListener {
  readonly result: Exploration = { ...NOTHING_EXPLORED };
  readonly #system: SystemDefinition;
  readonly #options: ExploreOptions;
  readonly #budget: Budget;
  #attempt!: Attempt;
  #checks!: CheckResults;
  #nodes!: Nodes;
  /** The number of nodes at the end of each bound. */
  #nodeCounts: number[] = [];
  /** The candidates that were not reproduced, for `eventually` and for each condition. */
  readonly #unreproduced = new Map<string | undefined, number>();

  constructor(system: SystemDefinition, options: ExploreOptions) {
    this.#system = system;
    this.#options = options;
    this.#budget = new Budget(options.budget ?? 1);
  }

  get triesRecovery(): boolean {
    return this.result.triedRecovery === 'all';
  }

  get isStopped(): boolean {
    const { end, bound = -1 } = this.result;
    if (end !== 'stopped' || this.#attempt.nextModel !== undefined) return true;
    return this.#budget.share >= 1 || bound >= (this.#options.boundMax ?? Infinity);
  }

  /** Searches with one model. Returns the next model if this one does not fit the system. */
  attempt(model: Model): Model | undefined {
    const { result } = this;
    const { only = 'eventually', conditions = [] } = this.#options;
    const { echoes = true, deadMessages = true } = this.#options.reductions ?? {};
    const attempt = new Attempt(this.#system, model, this.#budget, this.#options);
    const triedRecovery = this.#system.eventually && only === 'eventually' ? 'all' : undefined;
    Object.assign(result, NOTHING_EXPLORED, { model, triedRecovery, reached: result.reached });
    this.#attempt = attempt;
    this.#unreproduced.clear();
    const checks = new CheckResults(
      attempt,
      conditions.filter((it) => !result.reached.includes(it)),
    );
    this.#checks = checks;
    const steps = new LocalSteps(attempt);
    // A message that does nothing now may do something at a later time.
    const dead = deadMessages && !model.readsClock ? new DeadMessages(attempt, steps) : undefined;
    const shared = { attempt, checks, steps, dead, histories: new Histories(attempt) };
    let end: SearchEnd;
    let nodes: Nodes;
    do {
      nodes = new Nodes(attempt, checks, dead);
      this.#nodes = nodes;
      this.#nodeCounts = [];
      const takesEchoes = echoes && !model.hasEndlessEchoes;
      const search = new Search({ ...shared, nodes, takesEchoes }, this);
      end = search.run();
      this.#update(search.states);
    } while (end === 'guess');
    result.hasCheckedCall = shared.histories.hasResult;
    if (result.end !== 'stopped') return undefined;
    if (attempt.nextModel !== undefined) return attempt.nextModel;
    if (end !== 'stopped') result.end = end as 'finished' | 'memory';
    if (end === 'finished') result.states = result.visited;
    else {
      const share = (this.#nodeCounts.at(-2) ?? nodes.all.length / 4) / nodes.all.length;
      const memories = checks.memories.all.map(({ data }) => data);
      result.growing = growingFields(attempt.names, { nodes: nodes.all, memories }, share);
    }
    return undefined;
  }

  onLevel(bound: number, states: number): void {
    this.#nodeCounts.push(this.#nodes.all.length);
    if (bound >= (this.result.bound ?? 0)) Object.assign(this.result, { bound, states });
    this.onProgress(states);
  }

  onProgress(states: number): void {
    const attempt = this.#attempt;
    const isStuck = this.result.bound === undefined && this.#budget.share > FREE_DUPLICATES_SHARE;
    if (isStuck && allowsFault(this.#system, 'duplicate', attempt.names)) {
      attempt.need({ countsDuplicates: true });
    }
    this.#update(states);
    if (attempt.nextModel === undefined) this.#options.onProgress?.(this.result);
  }

  onCandidate(candidate: Candidate): void {
    const { result } = this;
    const attempt = this.#attempt;
    const { only } = this.#options;
    const check = 'check' in candidate ? candidate.check : undefined;
    const condition = 'condition' in candidate ? candidate.condition : undefined;
    if (attempt.nextModel !== undefined || result.end !== 'stopped') return;
    if (only !== undefined && only !== check) return;
    const schedule = new Schedule(attempt, this.#checks, candidate.trace());
    const path = schedule.path({ recovers: check === 'eventually' });
    const scenario = path && pathScenario(this.#system, path, this.#options);
    const run = scenario && new PreparedRun({ scenario, ...REPLAY_OPTIONS });
    const name = run === undefined ? REFUSALS.timing : run.runToViolation()?.invariant;
    this.#budget.spend('event', run?.sim.kernel.steps ?? 0);
    const isReal = name !== undefined && !isRefusal(name);
    if (path && isReal && name === (only ?? name)) {
      Object.assign(result, { end: 'violation', path: formatPath(path) });
    } else if (name === REFUSALS.timing && !attempt.model.isTimed) attempt.need({ isTimed: true });
    else if (condition !== undefined && run?.run.counters?.()[FACTS.sometimes + condition] === 1) {
      result.reached = [...result.reached, condition];
      this.#checks.wanted.delete(condition);
    } else if (condition !== undefined || (check === 'eventually' && name === undefined)) {
      this.#noteUnreproduced(condition);
    } else if (path?.some(({ sample }) => sample) && !attempt.model.saltsRandom) {
      attempt.need({ saltsRandom: true });
    } else if (++result.unconfirmed >= UNCONFIRMED_MAX) result.end = 'unconfirmed';
  }

  /** A condition was not true in the simulator, or a calm run has recovered there after all. */
  #noteUnreproduced(condition: string | undefined): void {
    const count = (this.#unreproduced.get(condition) ?? 0) + 1;
    this.#unreproduced.set(condition, count);
    if (count < UNCONFIRMED_MAX) return;
    if (condition === undefined) this.result.triedRecovery = 'some';
    else this.#checks.wanted.delete(condition);
  }

  #update(visited: number): void {
    const sampled = [...this.#attempt.sampled];
    Object.assign(this.result, { visited, spent: Math.min(1, this.#budget.share), sampled });
  }
}
