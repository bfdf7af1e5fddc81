/**
 * Reduces a failing run to few faults, operations and nodes that cause the same failure.
 *
 * Delta debugging alone gets stuck, because removing an early fault changes the timing of all later
 * events. The shrinker therefore also searches other schedules of the same seed, with the kinds of
 * faults that have proved necessary, and reduces each failure that it finds there.
 */

import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Micros } from '../../../actors/ports.js';
import { type Prng, stream } from '../../runtime/random/prng.js';
import { type Choice, type ChoiceFilter, formatKeep, parseKeep } from './choices.js';
import { EXCEPTION_INVARIANTS } from './invariants.js';
import type { Violation } from './kernel.js';
import { PreparedRun, type ResolvedOptions } from './prepared-run.js';

const SECOND = 1_000_000;
/** The search is limited by events instead of time, so that every machine gets the same result. */
const EVENTS_MAX = 2_000_000;
/** The cost of setting up a run, in events. */
const SETUP_EVENTS = 600;
/** The search ends after this many schedules without a gain, for each choice that is left. */
const SCHEDULES = 60;

/** A script is cheap to set up. Removing a fault may lengthen its run by a factor and margin. */
const SCRIPT = { setupEvents: 100, factor: 2, marginEvents: 500 };
/** The search among a script's variants goes on for longer while more faults than this are left. */
const FEW_FAULTS = 4;
const VARIANTS = 200;

/** A run ends at the first of these limits. */
interface Until {
  readonly micros?: Micros;
  readonly events?: number;
}

export interface RunSize {
  readonly faults: number;
  readonly operations: number;
  readonly nodes: number;
}

/** The options in which a shrunk run can differ from the original, apart from `keep`. */
interface Shape {
  readonly nodes: number;
  readonly durationMicros: Micros;
  readonly variant: number;
}

export interface Shrunk {
  /** Add these to the original options to replay the shrunk run. */
  readonly options: Shape & { readonly keep: string };
  readonly from: RunSize;
  readonly to: RunSize;
  /** The number of runs that the search tried. */
  readonly runs: number;
}

interface FailedRun {
  readonly shape: Shape;
  /** The faults and operations that happened before the violation, in order. */
  readonly choices: readonly Choice[];
  readonly violation: Violation;
  /** Equal for two runs that fail in the same way. */
  readonly signature: string;
}

/** Returns undefined if the run does not fail. */
export function shrink(options: ResolvedOptions, eventsMax = EVENTS_MAX): Shrunk | undefined {
  const { failed } = attempt(options, undefined);
  return failed && new Shrinker(options, failed, eventsMax).search();
}

function sizeOf(choices: readonly Choice[], nodes: number): RunSize {
  const count = (kind: Choice['kind']): number => choices.filter((it) => it.kind === kind).length;
  return { faults: count('fault'), operations: count('operation'), nodes };
}

function attempt(options: ResolvedOptions, filter: ChoiceFilter | undefined, until: Until = {}) {
  const choices: Choice[] = [];
  const prepared = new PreparedRun({
    ...options,
    recorder: undefined,
    isOpen: false,
    watch: ({ kernel }) => {
      if (filter !== undefined) kernel.choices.filter = filter;
      kernel.choices.watcher = (choice) => choices.push(choice);
    },
  });
  const violation = prepared.runToViolation(until.micros, until.events);
  const { nodes, durationMicros, sim } = prepared;
  const shape = { nodes, durationMicros, variant: options.variant ?? 0 };
  const { steps: events, fingerprint } = sim.kernel;
  if (violation === undefined) return { events, failed: undefined };
  const signature = signatureOf(violation) + (fingerprint?.() ?? '');
  return { events, failed: { shape, choices, violation, signature } };
}

/** A fault or a node makes a story harder to follow than an operation does, and a wait less so. */
function costOf({ choices, shape }: FailedRun): number {
  const { faults, operations, nodes } = sizeOf(choices, shape.nodes);
  const waits = choices.filter(({ kind }) => kind === 'wait').length;
  return 2 * (faults + nodes) + operations + waits / 8;
}

/** Unrelated errors share an invariant, so their messages must match too, apart from numbers. */
function signatureOf({ invariant, detail }: Violation): string {
  if (!EXCEPTION_INVARIANTS.includes(invariant)) return invariant;
  return `${invariant} ${detail.replace(/\d+|; last commits: .*/gs, '')}`;
}

function isWorkload({ kind }: Choice): boolean {
  return kind === 'operation' || kind === 'wait';
}

function only(choices: readonly Choice[]): ChoiceFilter {
  return parseKeep(formatKeep(choices)) as ChoiceFilter;
}

class Shrinker {
  readonly #options: ResolvedOptions;
  readonly #original: FailedRun;
  readonly #random: Prng;
  readonly #eventsMax: number;
  /** The units in which operations may be removed without causing a false failure. */
  readonly #unit: 'operation' | 'source' | 'none' = 'operation';
  #best: FailedRun;
  #events = 0;
  /** The value of `#events` at which the current phase of the search ends. */
  #eventsLimit: number;
  #runs = 0;

  constructor(options: ResolvedOptions, original: FailedRun, eventsMax: number) {
    this.#options = options;
    this.#original = original;
    this.#best = original;
    this.#eventsMax = eventsMax;
    this.#eventsLimit = eventsMax;
    this.#random = stream(options.seed, 'shrink');
    const { scenario } = options;
    if (
      typeof scenario === 'object' &&
      scenario.needsWholeSources &&
      original.violation.invariant === 'final'
    ) {
      // A check that fails without any operation expects the whole workload.
      this.#unit = attempt(options, only([])).failed ? 'none' : 'source';
    }
  }

  /** A script chooses its own nodes, duration and schedule, so only its choices can be removed. */
  get #isScripted(): boolean {
    const { scenario } = this.#options;
    return typeof scenario === 'object' && scenario.isScripted === true;
  }

  get #hasVariants(): boolean {
    const { scenario } = this.#options;
    return typeof scenario === 'object' && scenario.hasVariants === true;
  }

  search(): Shrunk {
    if (!this.#isScripted) this.#searchSchedules();
    this.#reduce(this.#best);
    if (this.#hasVariants) {
      this.#searchFewerOperations();
      this.#searchVariants();
      this.#searchFewerOperations();
    }
    const { shape, choices } = this.#best;
    return {
      options: { ...shape, keep: formatKeep(choices) },
      from: sizeOf(this.#original.choices, this.#original.shape.nodes),
      to: sizeOf(choices, shape.nodes),
      runs: this.#runs,
    };
  }

  #searchSchedules(): void {
    this.#spend(0.2, () => this.#removeSources(this.#reduceShape(this.#best)));
    // An earlier failure makes every later attempt cheaper.
    this.#spend(0.2, () => {
      for (let left = SCHEDULES; left > 0; left--) this.#tryOtherSchedule();
    });
    this.#spend(0.15, () => this.#reduce(this.#best));
    for (let misses = 0; misses < SCHEDULES * (1 + this.#best.choices.length); misses++) {
      if (this.#events > 0.8 * this.#eventsMax) break;
      const cost = costOf(this.#best);
      const found = this.#tryOtherSchedule();
      if (found === undefined) continue;
      this.#spend(0.1, () => this.#reduce(found));
      // A reduction costs as much as many schedules.
      misses = costOf(this.#best) < cost ? 0 : misses + SCHEDULES / 4;
    }
  }

  /**
   * Runs other variants of a script. While the best run has many faults, a variant mostly has
   * the same kinds of faults, and ends no later, because a short run needs few faults.
   */
  #searchVariants(): void {
    const random = this.#random;
    const start = this.#events;
    const kindOf = ({ source }: Choice): string => source.split('.')[0] as string;
    for (let variant = 1; ; variant++) {
      const { choices, violation } = this.#best;
      const { faults } = sizeOf(choices, 0);
      const isFew = faults <= FEW_FAULTS;
      this.#eventsLimit = start + (isFew ? 0.3 : 2) * this.#eventsMax;
      if (faults <= 1 || this.#events >= this.#eventsLimit || (isFew && variant > VARIANTS)) return;
      const kinds = new Set(!isFew && random.bernoulli(2, 3) ? choices.map(kindOf) : []);
      const percent = random.pick(isFew ? [20, 50, 100] : [20, 50, 100, 100]);
      let left = isFew ? faults - 1 : faults;
      const isKept = only(choices);
      const filter: ChoiceFilter = (choice) => {
        if (isWorkload(choice)) return isKept(choice);
        const hasKind = kinds.size === 0 || kinds.has(kindOf(choice));
        return hasKind && random.bernoulli(percent, 100) && left-- > 0;
      };
      const events = isFew ? undefined : violation.step / random.pick([1, 1, 2]);
      const found = this.#try(this.#best, filter, { variant }, events);
      if (found !== undefined) this.#reduce(found);
    }
  }

  /**
   * Removing an operation moves the later faults and random results, so the failure can vanish even
   * if it does not need that operation. A script's variants have the same operations but other
   * randomness, so this runs many variants with fewer operations and the same sources of faults.
   */
  #searchFewerOperations(): void {
    const random = this.#random;
    this.#eventsLimit = this.#events + 0.5 * this.#eventsMax;
    for (let misses = 0; misses < 2 * VARIANTS && this.#events < this.#eventsLimit; misses++) {
      const best = this.#best;
      const operations = best.choices.filter(isWorkload);
      if (operations.length <= 1) return;
      // Adjacent operations often cancel each other, and can only be removed together.
      const isKept = only(
        operations.toSpliced(random.below(operations.length), random.pick([1, 1, 2, 2, 4])),
      );
      const sources = new Set(best.choices.map(({ source }) => source));
      const filter: ChoiceFilter = (choice) =>
        isWorkload(choice) ? isKept(choice) : sources.has(choice.source);
      const found = this.#try(best, filter, { variant: this.#runs + 1 });
      if (found !== undefined) this.#reduce(found);
      if (costOf(this.#best) < costOf(best)) misses = 0;
    }
  }

  /** Limits one phase to a share of the whole budget. */
  #spend(share: number, phase: () => void): void {
    this.#eventsLimit = this.#events + share * this.#eventsMax;
    phase();
    this.#eventsLimit = this.#eventsMax;
  }

  #reduce(start: FailedRun): void {
    let run = start;
    for (let cost = Infinity; costOf(run) < cost;) {
      cost = costOf(run);
      run = this.#reduceShape(this.#removeChunks(this.#removeSources(run)));
    }
  }

  /** Tries a shorter fault phase if the failure comes after it, and then fewer nodes. */
  #reduceShape(start: FailedRun): FailedRun {
    if (this.#isScripted) return start;
    let run = start;
    for (let micros = SECOND / 2; micros < run.shape.durationMicros; micros *= 2) {
      if (run.violation.atMicros < run.shape.durationMicros) break;
      run = this.#try(run, only(run.choices), { durationMicros: micros }) ?? run;
    }
    for (let nodes = 1; nodes < run.shape.nodes; nodes++) {
      run = this.#try(run, only(run.choices), { nodes }) ?? run;
    }
    return run;
  }

  /** Tries to remove all operations, all faults, and then each source as a whole. */
  #removeSources(start: FailedRun): FailedRun {
    let run = this.#without(start, ({ kind }) => kind !== 'fault');
    run = this.#without(run, ({ kind }) => kind === 'fault');
    for (const name of new Set(run.choices.map(({ source }) => source))) {
      run = this.#without(run, ({ source }) => source === name);
    }
    return run;
  }

  /** Delta debugging: removes halves, then quarters, and so on down to single choices. */
  #removeChunks(start: FailedRun): FailedRun {
    let run = start;
    for (let size = run.choices.length; size > 1;) {
      size = Math.ceil(Math.min(size, run.choices.length) / 2);
      // Late choices go first, because their removal leaves most of the run unchanged.
      for (let end = run.choices.length; end > 0 && this.#events < this.#eventsLimit; end -= size) {
        run = this.#without(run, (_, index) => index >= end - size && index < end);
      }
    }
    return run;
  }

  /** Returns `run` itself if the failure needs any of the choices. */
  #without(run: FailedRun, isRemoved: (choice: Choice, index: number) => boolean): FailedRun {
    const kept = run.choices.filter((it, index) => it.number === 0 || !isRemoved(it, index));
    const next = kept.length < run.choices.length ? this.#try(run, only(kept)) : undefined;
    return next !== undefined && next.choices.length < run.choices.length ? next : run;
  }

  /** Runs a new variant with a random share of each source that the best run uses. */
  #tryOtherSchedule(): FailedRun | undefined {
    const random = this.#random;
    const { shape, choices, violation } = this.#best;
    const used = new Set(choices.map(({ source }) => source));
    const otherShares = random.pick([[0], [100, 0, 0]]);
    const percents = new Map<string, number>();
    const filter: ChoiceFilter = ({ source }) => {
      const shares = used.has(source) ? [100, 100, 100, 100, 30, 10, 3, 0] : otherShares;
      return random.bernoulli(
        getOrAdd(percents, source, () => random.pick(shares)),
        100,
      );
    };
    const isAfterFaults = violation.atMicros >= shape.durationMicros;
    // Many short schedules find an early failure sooner than a few long ones do.
    const divisor = random.pick([1, 2, 4, 8]);
    const shorter = (micros: Micros): Micros =>
      Math.min(micros, 1000 * Math.ceil(Math.max(SECOND, micros / divisor) / 1000));
    const atMicros = isAfterFaults ? violation.atMicros : shorter(violation.atMicros);
    return this.#try({ ...this.#best, violation: { ...violation, atMicros } }, filter, {
      variant: this.#runs + 1,
      nodes: Math.min(shape.nodes, random.pick([1, 2, 3, 3, shape.nodes, shape.nodes])),
      durationMicros: isAfterFaults ? shorter(shape.durationMicros) : shape.durationMicros,
    });
  }

  #inUnits(filter: ChoiceFilter): ChoiceFilter {
    const sources = new Map<string, boolean>();
    return (choice) => {
      if (choice.kind !== 'operation' || this.#unit === 'operation') return filter(choice);
      return this.#unit === 'none' || getOrAdd(sources, choice.source, () => filter(choice));
    };
  }

  /** Returns the changed run if it fails in the same way, and not much later than `base`. */
  #try(
    base: FailedRun,
    filter: ChoiceFilter,
    change: Partial<Shape> = {},
    eventsMax = SCRIPT.factor * base.violation.step + SCRIPT.marginEvents,
  ): FailedRun | undefined {
    if (this.#events >= this.#eventsLimit) return undefined;
    const options = { ...this.#options, ...base.shape, ...change };
    this.#runs++;
    this.#events += this.#hasVariants ? SCRIPT.setupEvents : SETUP_EVENTS;
    let outcome: ReturnType<typeof attempt>;
    try {
      outcome = attempt(
        options,
        this.#inUnits(filter),
        // The virtual time of such a script varies widely.
        this.#hasVariants
          ? { events: eventsMax }
          : { micros: 1.25 * base.violation.atMicros + SECOND / 2 },
      );
    } catch (error) {
      // A scenario may refuse to start with so few nodes.
      if (options.nodes < base.shape.nodes) return undefined;
      throw error;
    }
    const { events, failed } = outcome;
    this.#events += events;
    if (failed === undefined) return undefined;
    if (failed.signature !== this.#original.signature) return undefined;
    const gain = costOf(this.#best) - costOf(failed);
    if ((gain || this.#best.violation.step - failed.violation.step) > 0) this.#best = failed;
    return failed;
  }
}
