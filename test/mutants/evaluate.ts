/**
 * Runs one seed against many mutants. The seed first runs unmodified and records which mutants
 * would have changed a value. Only those rerun it. Long-lived survivors share a run to save time. A
 * failing shared run is bisected, and a mutant counts as caught only when it fails alone.
 */
import { crc32 } from 'node:zlib';
import type { SimulateOptions, SimulationResult } from '../../src/tools/sim/simulate.js';

/** What `bundleMutants` exports. */
export interface Bundle {
  simulate(options: SimulateOptions): SimulationResult;
  /** From now on these mutants run. */
  choose(mutants: readonly number[]): void;
  /** Resets the loop counter. */
  eventEnded(): undefined;
  /** In a bundle that watches: which were reached, and which would have come to something else. */
  watched(): Watched;
}

export interface Watched {
  readonly reached: readonly number[];
  readonly differed: readonly number[];
}

export interface Bundles {
  readonly chooser: Bundle;
  readonly watcher: Bundle;
}

/** One seed of one scenario. */
export interface Run {
  readonly scenario: string;
  readonly seed: number;
  /** How long the faults last. */
  readonly durationMicros: number;
}

export interface Task {
  readonly run: Run;
  /** Mutants by number; those of one list share a run. */
  readonly parties: readonly (readonly number[])[];
}

/** The result of a run with these mutants. */
export interface Verdict {
  readonly party: readonly number[];
  /** With several: neither half of them fails without the other. */
  readonly failure?: Failure | undefined;
  /** The run was the same as without them, to its last message. */
  readonly isSame: boolean;
}

export interface Failure {
  readonly invariant: string;
  readonly detail: string;
}

export interface Outcome extends Watched {
  readonly verdicts: readonly Verdict[];
  /** The seed fails without any change: it says nothing of a mutant. */
  readonly spoilt?: Failure;
  /** A mutant has left something behind: nothing of this can be trusted. */
  readonly isUnclean: boolean;
}

/** A run that needs so many times the events of the right one will never end. */
const TIMES_MAX = 10;
const EVENTS_MIN = 40_000;

/** `onParty` is called before those mutants run. */
export function evaluate(
  { chooser, watcher }: Bundles,
  { run, parties }: Task,
  onParty?: (party: readonly number[]) => void,
): Outcome {
  let usual = runWith(watcher, [], run);
  let watched = watcher.watched();
  if (usual.failure !== undefined) {
    // An expression that was taken for pure may have changed something: then all of them run.
    usual = runWith(chooser, [], run);
    watched = { reached: parties.flat(), differed: parties.flat() };
  }
  if (usual.failure !== undefined) {
    return { ...watched, verdicts: [], spoilt: usual.failure, isUnclean: false };
  }
  const differed = new Set(watched.differed);
  const eventsMax = Math.max(EVENTS_MIN, TIMES_MAX * usual.steps);
  const verdictsOn = (party: readonly number[]): readonly Verdict[] => {
    if (party.length === 0) return [];
    onParty?.(party);
    const { failure, traceHash } = runWith(chooser, party, run, eventsMax);
    const own = { party, failure, isSame: traceHash === usual.traceHash };
    if (failure === undefined || party.length === 1) return [own];
    const half = party.length >> 1;
    const parts = [party.slice(0, half), party.slice(half)].flatMap(verdictsOn);
    return parts.some(hasFailed) ? parts : [own];
  };
  const verdicts = parties.flatMap((party) => verdictsOn(party.filter((it) => differed.has(it))));
  const isUnclean =
    verdicts.some(hasFailed) && runWith(chooser, [], run).traceHash !== usual.traceHash;
  return { ...watched, verdicts, isUnclean };
}

function hasFailed({ failure }: Verdict): boolean {
  return failure !== undefined;
}

export interface RunResult {
  readonly failure?: Failure;
  readonly traceHash: string;
  readonly steps: number;
}

export function runWith(
  bundle: Bundle,
  party: readonly number[],
  run: Run,
  eventsMax?: number,
): RunResult {
  bundle.choose(party);
  try {
    const watchdogs = eventsMax === undefined ? {} : { events: eventsMax };
    const result = bundle.simulate({
      ...run,
      crc: crc32,
      watchdogs,
      watch: (sim) => sim.invariant('loops', bundle.eventEnded),
    });
    const { violations, traceHash, steps } = result;
    const [first] = violations;
    if (first === undefined) return { traceHash, steps };
    const { invariant, detail } = first;
    return { failure: { invariant, detail }, traceHash, steps };
  } catch (error) {
    const detail = error instanceof Error ? error.message : `${error}`;
    return { failure: { invariant: 'exception', detail }, traceHash: '', steps: 0 };
  }
}
