/**
 * One attempt to explore a system, with its model, and the calls of the user's code. The first
 * attempt has the smallest model. If the code turns out to need more, the next attempt adds it.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { ActionInterceptor } from '../../../runtime/xstate/plain-action.js';
import type { SystemDefinition, SystemFamily } from '../../../services/system/define.js';
import { simulatedGlobals, type WithGlobals } from '../clock.js';
import { Coverage } from '../coverage.js';
import { ID_OWNERS, idStream } from '../random-ids.js';
import { actionsOfSystem, type RunTools, runStep } from '../system-run.js';
import { type Budget, MEMBER_COLUMNS_MAX } from './budget.js';
import { Constants } from './constants.js';
import { FaultRules } from './fault-rules.js';
import { fingerprint, type Order, UnsupportedModule } from './fingerprint.js';
import { REPLAY_SEED } from './path.js';
import { Roster } from './roster.js';
import { type Sample, Sampler } from './samples.js';

/** The first calls run twice, to find code that is not deterministic. After that, a share does. */
const REPEATED_CALLS = { first: 500, every: 16 };
/** The limits of `choose` in one call of a stub: its calls, and their combinations of options. */
const CHOICES_MAX = 100;
const COMBINATIONS_MAX = 10_000;
/** The estimated size of an object of the search, without its text. */
const OBJECT_BYTES = 400;

export interface Model {
  /**
   * Timers have deadlines. Otherwise a timer may fire at any moment, which includes every real
   * run, and some that `faults` forbid.
   */
  readonly isTimed?: boolean;
  /** The code reads the clock, so the time is a part of each state. */
  readonly readsClock?: boolean;
  /** A check calls `isDown`, so a crash and its restart are always two moves. */
  readonly readsDown?: boolean;
  /** A stub reads its idempotency key, so each invoke has one, and the state includes it. */
  readonly readsKeys?: boolean;
  /** The code iterates over a map or a set of the memory, so the order of the entries counts. */
  readonly readsOrder?: boolean;
  /** An action changes its data in place, so each step gets a copy. */
  readonly changesInPlace?: boolean;
  /** A duplicate counts against the bound, because unlimited duplicates did not finish. */
  readonly countsDuplicates?: boolean;
  /** Replies without a change of state never end, so the search takes them one at a time. */
  readonly hasEndlessEchoes?: boolean;
  /** The random numbers differ in each step of an actor, because the code uses them as ids. */
  readonly saltsRandom?: boolean;
}

/** The result of the user's code for one sample. Without a decision, it has no sample. */
export interface Sampled<T> {
  readonly result: T;
  readonly sample: Sample | undefined;
}

/**
 * The code that has used a random number, `id` for any call of `crypto`, or `order` for a check
 * that has not run in each order of a family's members.
 */
export type SampledKind = 'machine' | 'stub' | 'check' | 'id' | 'order';

/** Selects the next ids, as in `SystemRun`: their owner, and the number of its earlier calls. */
interface NextIds {
  readonly owner: string;
  readonly count: number;
}

/** `transitions` is the result of `transitionsOf` for a step. */
interface CallResult {
  readonly key: string;
  readonly transitions?: string;
}

/** A step depends on state that the search cannot see. That is a fault of the user's module. */
export class HiddenState extends Error {}

/** One call of the user's code. `subject` names the code if that code is not deterministic. */
interface Call {
  readonly kind: 'machine' | 'stub';
  readonly subject: string;
  readonly salt: number;
  readonly ids: NextIds;
}

export class Attempt {
  readonly system: SystemDefinition;
  readonly roster: Roster;
  /** The lists of the roster, which grow with each new member. */
  readonly names: readonly string[];
  readonly specs: readonly SystemFamily[];
  /** More than the number of any actor that takes a step. */
  readonly actorsMax: number;
  readonly rules: FaultRules;
  readonly model: Model;
  readonly budget: Budget;
  readonly tools: RunTools;
  readonly coverage: Coverage;
  readonly constants = new Constants();
  readonly sampled = new Set<SampledKind>();
  /** Whether a state has lost an abandoned invoke to `EQUAL_ORPHANS_MAX`. */
  hasLimitedOrphans = false;
  /** Whether two equal messages in a reliable queue have kept the search from a move. */
  hasLimitedQueues = false;
  /** Whether a state holds the sender of an `ask` that can be repeated. */
  hasStoredAsker = false;
  /** Whether any state has passed `within`. */
  hasPassedWithin = false;
  /** The model of the next attempt. Once it is set, the results of this attempt are void. */
  nextModel: Model | undefined;
  /** The time that the user's code sees. */
  now: Micros = 0;
  /** Grows with each reading of the clock. */
  clockReads = 0;
  /** The number of ids that the owner of the current call has used in the run. */
  idCount = 0;
  readonly #watched: NonNullable<RunTools['watched']>;
  readonly #withGlobals: WithGlobals;
  readonly #actions: ActionInterceptor;
  #sampler = new Sampler({ salt: 0, choices: [] });
  #idOwner = '';
  #calls = 0;

  constructor(system: SystemDefinition, model: Model, budget: Budget, tools: RunTools) {
    this.system = system;
    this.roster = new Roster(system);
    const { names, specs, firstFamily, firstMember } = this.roster;
    this.names = names;
    this.specs = specs;
    this.actorsMax = firstMember + (firstMember > firstFamily ? MEMBER_COLUMNS_MAX : 0);
    this.rules = new FaultRules(system, this.roster);
    this.model = model;
    this.budget = budget;
    this.coverage = new Coverage(system);
    this.tools = tools;
    this.#actions = actionsOfSystem(system, this.coverage);
    this.#watched = tools.watched ?? ((_, work) => work());
    const elapsedMicros = (): number => {
      this.clockReads++;
      this.need({ readsClock: true, isTimed: true });
      return this.now;
    };
    const nextId = (): Prng => {
      this.sampled.add('id');
      return idStream(REPLAY_SEED, this.#idOwner, this.idCount++);
    };
    this.#withGlobals = simulatedGlobals({ elapsedMicros, numbers: () => this, bytes: nextId });
    budget.heldBytes = 0;
  }

  /** Returns the next random number of the current sample. */
  uint32(): number {
    return this.#sampler.uint32();
  }

  /** Returns the position that `choose` takes in the current sample. */
  pick(count: number): number {
    const position = this.#sampler.pick(count);
    if (this.#sampler.widths.length <= CHOICES_MAX) return position;
    // The exception ends the stub's loop. `fork` then refuses the module.
    throw new RangeError('too many choices');
  }

  /** Whether the current call has used a random number. */
  get hasSampled(): boolean {
    return this.#sampler.numbers > 0;
  }

  /** Asks for another attempt, unless the model already has these features. */
  need(features: Model): void {
    const isMissing = Object.keys(features).some((it) => !this.model[it as keyof Model]);
    if (isMissing) this.nextModel = { ...this.model, ...this.nextModel, ...features };
  }

  /** Calls the user's code, with the simulated clock and the current sample. */
  call<T>(activity: string, work: () => T): T {
    this.budget.spend('call');
    return this.#watched(activity, () => this.#withGlobals(work));
  }

  /** Like `call`, for a step of a machine. */
  step<T>(activity: string, work: () => T): T {
    return this.call(activity, () => runStep(activity, this.#actions, work));
  }

  /** Calls a check. Its random numbers and ids are always the same. */
  check<T>(activity: string, work: () => T): T {
    this.#use({ salt: 0, choices: [] }, { owner: ID_OWNERS.checks, count: 0 });
    try {
      return this.call(activity, work);
    } finally {
      if (this.hasSampled) this.sampled.add('check');
    }
  }

  /** Calls `run` for each sample of its decisions, and returns one result for each key. */
  fork<T extends CallResult>({ kind, subject, salt, ids }: Call, run: () => T): Sampled<T>[] {
    const results = new Map<string, Sampled<T>>();
    const untried: number[][] = [[]];
    for (const choices of untried) {
      const sample = { salt, choices };
      const result = this.constants.discover(() => {
        this.#use(sample, ids);
        return run();
      });
      if (this.hasSampled) this.sampled.add(kind);
      for (const other of this.#sampler.untried()) {
        if (untried.push(other) > COMBINATIONS_MAX) break;
      }
      if (untried.length > COMBINATIONS_MAX || this.#sampler.widths.length > CHOICES_MAX) {
        throw new UnsupportedModule(`${subject} has too many choices; call choose() less often`);
      }
      if (!results.has(result.key)) {
        results.set(result.key, {
          result,
          sample: this.#sampler.widths.length > 0 ? sample : undefined,
        });
      }
      const isRepeated =
        ++this.#calls <= REPEATED_CALLS.first || this.#calls % REPEATED_CALLS.every === 0;
      // A change in place has altered the call's input. The next attempt would be too late for any
      // other call, because this one may have filled a variable of the module.
      if (!isRepeated || (this.nextModel?.changesInPlace && !this.model.changesInPlace)) continue;
      this.#use(sample, ids);
      const again = run();
      const isSame = again.key === result.key || this.nextModel !== undefined;
      if (isSame && again.transitions === result.transitions) continue;
      const advice = 'look for I/O, or for a variable of a module or of a closure';
      if (again.transitions !== result.transitions) {
        const problem = `${subject} took other transitions when it was repeated`;
        const cause = 'so it depends on data outside its context, which a restart loses';
        throw new HiddenState(`${problem}, ${cause}; ${advice}, and keep that data in the context`);
      }
      throw new UnsupportedModule(`${subject} gave two results for one input; ${advice}`);
    }
    return [...results.values()];
  }

  keyOf(data: unknown, owner: string, order?: Order): string {
    const key = fingerprint(data, owner, order, this.constants);
    this.budget.spend('character', key.length);
    return key;
  }

  /** Counts the memory of an object that the attempt keeps, and of the data behind its key. */
  hold(key = ''): void {
    this.budget.heldBytes += OBJECT_BYTES + 4 * key.length;
  }

  #use(sample: Sample, { owner, count }: NextIds): void {
    this.#idOwner = owner;
    this.idCount = count;
    this.#sampler = new Sampler(sample);
  }
}
