/**
 * The exhaustive search of a system; `state.ts` describes its model. It makes attempts until one
 * has the features that the code needs (`attempt.ts`). The simulator replays each candidate for a
 * violation, so a wrong model cannot cause a false alarm.
 */
import type { AnyActorLogic } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { catalogOf, kindOf } from '../../../runtime/xstate/internals.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import { invokesOf } from '../../../services/system/supported.js';
import { PreparedRun } from '../../sim/prepared-run.js';
import { placedMachines } from '../child-machines.js';
import { type Counters, FACTS } from '../coverage.js';
import { actorOf } from '../families.js';
import { allowsFault, hasLossyLinks } from '../faults.js';
import type { RunTools } from '../system-run.js';
import { Attempt, HiddenState, type Model } from './attempt.js';
import { Budget, MEMBER_COLUMNS_MAX } from './budget.js';
import { assertPromise, CheckResults } from './check-results.js';
import { DeadMessages } from './dead-messages.js';
import { type Exploration, type LoadReads, NOTHING_EXPLORED } from './exploration.js';
import { UnsupportedModule } from './fingerprint.js';
import { type Found, growingFields } from './growth.js';
import { Histories } from './histories.js';
import { LocalSteps } from './local-steps.js';
import { Nodes } from './nodes.js';
import { formatPath, isRefusal, type PathMove, REFUSALS, REPLAY_SEED } from './path.js';
import { pathScenario } from './replay.js';
import { Schedule } from './schedule.js';
import { type Candidate, Search, type SearchEnd, type SearchListener } from './search.js';

const REPLAY_OPTIONS = { seed: REPLAY_SEED, recorder: undefined, isOpen: false };
/** The search gives up on a check after this many candidates that did not replay. */
const UNCONFIRMED_MAX = 20;
/** If unlimited duplicates have not finished bound 0 within this share, they count instead. */
const FREE_DUPLICATES_SHARE = 0.6;
/**
 * With requests, any bound can be the first with a message whose duplicates never stop changing the
 * state. After each such share of the budget within one bound, the search looks at its newest
 * states. If one of them needs this many duplicates of one message, duplicates count from then on.
 */
const ENDLESS_DUPLICATES = { share: 0.05, count: 4 };
/** A family's keys are still growing if the last new one came after this part of the search. */
const LATE_KEY_SHARE = 0.05;

export interface ExploreOptions extends RunTools {
  /** A multiple of the default budget. Default 1. */
  readonly budget?: number;
  /** Looks only for a violation with this name. */
  readonly only?: string | undefined;
  /** The conditions of `sometimes` to look for. */
  readonly conditions?: readonly string[];
  /** The inputs that the module has read while it loaded. The result repeats them. */
  readonly reads?: LoadReads;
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
    if (error instanceof HiddenState)
      return { ...NOTHING_EXPLORED, end: 'hidden', reason: error.message };
    if (!(error instanceof UnsupportedModule)) throw error;
    return { ...NOTHING_EXPLORED, end: 'unsupported', reason: error.message };
  }
}

/** A spawned callback or observable is refused when it starts. */
function assertSupported(system: SystemDefinition): void {
  for (const { machine, place } of placedMachines(system).filter((it) => it.isInvoked)) {
    for (const { src, onSnapshot } of invokesOf(machine)) {
      const logic = catalogOf(machine).get(String(src)) as AnyActorLogic;
      if (kindOf(logic) === 'job') assertPromise(place, logic, Boolean(onSnapshot));
    }
  }
}

function isSameModel(a: Model, b: Model): boolean {
  return Object.keys({ ...a, ...b }).every((it) => a[it as keyof Model] === b[it as keyof Model]);
}

class Explorer implements SearchListener {
  readonly result: Exploration = { ...NOTHING_EXPLORED };
  readonly #system: SystemDefinition;
  readonly #options: ExploreOptions;
  readonly #budget: Budget;
  #attempt!: Attempt;
  #checks!: CheckResults;
  #nodes!: Nodes;
  #search!: Search;
  /** The number of nodes at the end of each bound. */
  #nodeCounts: number[] = [];
  /** The number of memories at each report of progress, by the number of nodes. */
  readonly #memoryCounts = new Map<number, number>();
  /** The used share of the budget at the last new key of each family. */
  readonly #lastKeys = new Map<string, number>();
  /** The used share of the budget at the last finished bound, or at the last look at duplicates. */
  #lookedAt = 0;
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
    const { only = 'eventually', conditions = [], reads = {} } = this.#options;
    const triedRecovery = this.#system.eventually && only === 'eventually' ? 'all' : undefined;
    // Code may keep a random number from an earlier attempt, so those samples still count.
    const { reached, sampled } = result;
    // A bound that has finished with unlimited duplicates also holds with counted ones.
    const keepsBound =
      result.bound !== undefined && isSameModel(model, { ...result.model, countsDuplicates: true });
    if (keepsBound) result.model = model;
    else Object.assign(result, NOTHING_EXPLORED, { model, triedRecovery, reached, sampled, reads });
    const attempt = new Attempt(this.#system, model, this.#budget, this.#options);
    const wanted = conditions.filter((it) => !reached.includes(it));
    this.#attempt = attempt;
    this.#checks = new CheckResults(attempt, wanted);
    this.#unreproduced.clear();
    const end = this.#visitStates();
    if (result.end !== 'stopped') return undefined;
    if (attempt.nextModel !== undefined) return attempt.nextModel;
    if (end === 'finished') this.#assertPassedWithin();
    result.end = end;
    if (end === 'finished') result.states = result.visited;
    else result.growing = this.#growingFields();
    return undefined;
  }

  /** A search that has ended in its first state must not say that the checks hold. */
  #assertPassedWithin(): void {
    const { hasWithin, visited } = this.result;
    if (!hasWithin || visited === 0 || this.#attempt.hasPassedWithin) return;
    const remedy = 'make it pass there, also for members that do not exist yet';
    throw new UnsupportedModule(`'within' fails in the first state; ${remedy}`);
  }

  /**
   * Starts again after each wrong guess about a dead message, and for each new member. The known
   * steps and the finished bounds stay valid.
   */
  #visitStates(): Exclude<SearchEnd, 'guess' | 'member'> {
    const attempt = this.#attempt;
    const checks = this.#checks;
    const { model } = attempt;
    const { echoes = true, deadMessages = true } = this.#options.reductions ?? {};
    const steps = new LocalSteps(attempt);
    const histories = new Histories(attempt);
    // A message that does nothing now may do something at a later time.
    const dead = deadMessages && !model.readsClock ? new DeadMessages(attempt, steps) : undefined;
    const takesEchoes = echoes && !model.hasEndlessEchoes;
    this.result.hasRequests = steps.requests.length > 0;
    this.result.hasWithin = this.#system.within !== undefined;
    for (let width = attempt.names.length; ; width = this.#widen(width)) {
      if (width > attempt.actorsMax) {
        const reason = `the families have more than ${MEMBER_COLUMNS_MAX} keys`;
        if (this.result.visited === 0) throw new UnsupportedModule(reason);
        this.result.reason = reason;
        return 'memory';
      }
      const nodes = new Nodes(attempt, checks, dead);
      const parts = { attempt, checks, steps, dead, histories, nodes, takesEchoes, width };
      this.#nodes = nodes;
      this.#nodeCounts = [];
      this.#memoryCounts.clear();
      this.#search = new Search(parts, this);
      const end = this.#search.run();
      this.#update();
      this.result.hasCheckedCall = histories.hasResult;
      if (end !== 'guess' && end !== 'member') return end;
    }
  }

  /** Returns the number of nodes that the states of the next search need. */
  #widen(width: number): number {
    const { names } = this.#attempt;
    const { neededWidth } = this.#search;
    for (const member of names.slice(width, neededWidth)) {
      this.#lastKeys.set(actorOf(member), this.#budget.share);
    }
    return Math.max(width, neededWidth);
  }

  /** Compares all data with the data that the search had found before its last finished bound. */
  #growingFields(): string[] {
    const nodes = this.#nodes.all;
    const memories = this.#checks.memories.all.map(({ data }) => data);
    const nodeCount = this.#nodeCounts.at(-2) ?? Math.ceil(nodes.length / 4);
    const [, memoryCount] = [...this.#memoryCounts].find(([count]) => count >= nodeCount) ?? [];
    const early: Found = {
      nodes: nodes.slice(0, nodeCount),
      memories: memories.slice(0, memoryCount),
    };
    const keys = [...this.#lastKeys].flatMap(([family, share]) => {
      return share > LATE_KEY_SHARE * this.#budget.share ? `the keys of ${family}` : [];
    });
    return [...keys, ...growingFields(this.#attempt.roster, early, { nodes, memories })];
  }

  onLevel(bound: number, states: number): void {
    this.#nodeCounts.push(this.#nodes.all.length);
    this.#lookedAt = this.#budget.share;
    if (bound >= (this.result.bound ?? 0)) Object.assign(this.result, { bound, states });
    this.onProgress();
  }

  onProgress(): void {
    const attempt = this.#attempt;
    if (this.#isStuckOnDuplicates()) attempt.need({ countsDuplicates: true });
    getOrAdd(this.#memoryCounts, this.#nodes.all.length, () => this.#checks.memories.all.length);
    this.#update();
    if (attempt.nextModel === undefined) this.#options.onProgress?.(this.result);
  }

  #isStuckOnDuplicates(): boolean {
    const { names, model } = this.#attempt;
    const { share } = this.#budget;
    if (model.countsDuplicates || !allowsFault(this.#system, 'duplicate', names)) return false;
    if (!hasLossyLinks(this.#system)) return false;
    if (this.result.bound === undefined && share > FREE_DUPLICATES_SHARE) return true;
    if (!this.result.hasRequests || share < this.#lookedAt + ENDLESS_DUPLICATES.share) return false;
    this.#lookedAt = share;
    return this.#search.duplicatesInRecentRuns() >= ENDLESS_DUPLICATES.count;
  }

  /** Replays a candidate. If the simulator disagrees, the model may need another feature. */
  onCandidate(candidate: Candidate): void {
    const { result } = this;
    const attempt = this.#attempt;
    const { only } = this.#options;
    const check = 'check' in candidate ? candidate.check : undefined;
    if (attempt.nextModel !== undefined || result.end !== 'stopped') return;
    if (only !== undefined && only !== check) return;
    const schedule = new Schedule(attempt, this.#checks, candidate.trace());
    const path = schedule.path({ recovers: check === 'eventually' });
    const { violation, counters } = this.#replay(path);
    const isReal = violation !== undefined && !isRefusal(violation);
    if (path && isReal && violation === (only ?? violation)) {
      Object.assign(result, { end: 'violation', path: formatPath(path) });
    } else if (violation === REFUSALS.timing && !attempt.model.isTimed) {
      // Without deadlines, the search has made a run that `faults` forbid.
      attempt.need({ isTimed: true });
    } else if ('condition' in candidate) this.#noteCondition(candidate.condition, counters);
    else if (this.#checks.orderDependent !== undefined) {
      // Another run may reach the same state, with its members in an order that fails the check.
      const problem = `'${this.#checks.orderDependent}' depends on the order of a family's members`;
      throw new UnsupportedModule(`${problem}; sort them in the check, such as by key`);
    } else if (check === 'eventually' && violation === undefined) this.#noteRecovery();
    else if (path?.some(({ sample }) => sample) && !attempt.model.saltsRandom) {
      // The finding may rely on two equal random numbers, which the replay avoids.
      attempt.need({ saltsRandom: true });
    } else if (++result.unconfirmed >= UNCONFIRMED_MAX) result.end = 'unconfirmed';
  }

  /** A trace has no path if no times fit it. */
  #replay(path: PathMove[] | undefined): { violation: string | undefined; counters: Counters } {
    if (path === undefined) return { violation: REFUSALS.timing, counters: {} };
    const scenario = pathScenario(this.#system, path, this.#options);
    const prepared = new PreparedRun({ scenario, ...REPLAY_OPTIONS });
    const violation = prepared.runToViolation()?.invariant;
    this.#budget.spend('event', prepared.sim.kernel.steps);
    return { violation, counters: prepared.run.counters?.() ?? {} };
  }

  #noteCondition(condition: string, counters: Counters): void {
    const isReached = counters[FACTS.sometimes + condition] === 1;
    if (isReached) this.result.reached = [...this.result.reached, condition];
    if (isReached || this.#givesUpOn(condition)) this.#checks.wanted.delete(condition);
  }

  /** The system has recovered in the simulator, although it did not in the calm run. */
  #noteRecovery(): void {
    if (this.#givesUpOn(undefined)) this.result.triedRecovery = 'some';
  }

  /** Counts a candidate that the simulator has not reproduced. Returns true at the limit. */
  #givesUpOn(condition: string | undefined): boolean {
    const count = (this.#unreproduced.get(condition) ?? 0) + 1;
    this.#unreproduced.set(condition, count);
    return count >= UNCONFIRMED_MAX;
  }

  #update(): void {
    const { result } = this;
    const { sampled, coverage, hasLimitedOrphans, hasLimitedQueues, hasStoredAsker } =
      this.#attempt;
    Object.assign(result, {
      visited: this.#search.states,
      spent: Math.min(1, this.#budget.share),
      sampled: [...new Set([...result.sampled, ...sampled])],
      hasLimitedOrphans: result.hasLimitedOrphans || hasLimitedOrphans,
      hasLimitedQueues: result.hasLimitedQueues || hasLimitedQueues,
      hasStoredAsker: result.hasStoredAsker || hasStoredAsker,
      hasLongJump: result.hasLongJump || this.#search.hasLongJump,
      isIdle: coverage.isIdle,
      sent: coverage.sent,
      ignored: [...new Set([...result.ignored, ...coverage.ignored])],
    });
  }
}
