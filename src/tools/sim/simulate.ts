/** Runs one seed of one scenario synchronously, or replays an interactive session. */
import type { Micros } from '../../../actors/ports.js';
import { MemoryRecorder } from '../../runtime/trace/record.js';
import type { Trace } from '../../runtime/trace/trace-file.js';
import { readDriven } from './actions.js';
import { sourcesOfKeep, UnknownSourceError } from './choices.js';
import type { Histories } from './history.js';
import type { Violation } from './kernel.js';
import { PreparedRun, type ResolvedOptions, type RunOptions } from './prepared-run.js';
import type { FaultClass, ScenarioRun } from './scenario.js';
import type { Simulation } from './simulation.js';

/**
 * The options of `simulate()`.
 *
 * @example
 * const options: SimulateOptions = { scenario: 'raft', seed: 7, durationMicros: 5_000_000 };
 * simulate(options);
 */
export interface SimulateOptions extends RunOptions {
  /** Adds a `trace` of all events to the result, which costs time and memory; default false. */
  readonly isTraced?: boolean;
  /** Called before the scenario starts, so that it can register observers. */
  readonly watch?: ((sim: Simulation) => void) | undefined;
}

/**
 * The result of `simulate()`. The run passed if `violations` is empty.
 *
 * @example
 * const result: SimulationResult = simulate({ scenario: 'exactly-once', seed: 7 });
 * console.log(result.violations, result.counters['messages.sent']);
 */
export interface SimulationResult {
  readonly scenario: string;
  /** The seed as a decimal string. */
  readonly seed: string;
  readonly nodes: number;
  readonly durationMicros: Micros;
  /** Empty if the run passed. A run stops after the event that caused the first violation. */
  readonly violations: readonly Violation[];
  /** 16 hexadecimal digits. The same seed and options give the same hash on any machine. */
  readonly traceHash: string;
  /** @internal See `ScenarioRun.stepHash`. */
  readonly stepHash?: string;
  /** The virtual time that elapsed. */
  readonly simMicros: Micros;
  /** The number of events handled. */
  readonly steps: number;
  readonly faults: readonly FaultClass[];
  /** Message counts, the scenario's statistics and rare-state counts, sorted by name. */
  readonly counters: Readonly<Record<string, number>>;
  readonly trace?: Trace;
  /** The client histories by model name, if the scenario records them. */
  readonly histories?: Histories;
}

/** Implements `simulate()`, once the scenario has been looked up. */
export function runScenario(options: SimulateOptions & ResolvedOptions): SimulationResult {
  const { driven } = options;
  const recorder = options.isTraced === true ? new MemoryRecorder() : undefined;
  const isOpen = driven !== undefined && options.isCalm === true;
  const prepared = new PreparedRun({ ...options, recorder, isOpen });
  const { sim, run, phases } = prepared;
  if (driven === undefined) while (phases.advance());
  else {
    const { actions, end } = readDriven(driven);
    for (const action of actions) prepared.place(action);
    prepared.goTo(end.step, end.at);
  }
  if (driven === undefined && sim.violations.length === 0) checkKeep(options, prepared);
  const result: SimulationResult = {
    scenario: prepared.scenario.name,
    seed: prepared.seed.toString(),
    nodes: prepared.nodes,
    durationMicros: prepared.durationMicros,
    violations: sim.violations,
    traceHash: sim.traceHash(),
    ...(run.stepHash && { stepHash: run.stepHash() }),
    simMicros: sim.now,
    steps: sim.kernel.steps,
    faults: phases.faults,
    counters: countersOf(sim, run),
    ...(run.histories && { histories: run.histories() }),
  };
  if (recorder === undefined) return result;
  return { ...result, trace: { header: prepared.header(driven), events: recorder.events() } };
}

/** A misspelt source removes the faults that it should keep, so the run would pass by mistake. */
function checkKeep(
  { keep = 'none', ...options }: ResolvedOptions,
  { sim, scenario }: PreparedRun,
): void {
  const { sources } = sim.kernel.choices;
  const missing = sourcesOfKeep(keep).filter(
    (it) => !sources.includes(it) && !scenario.isSource?.(it),
  );
  if (missing.length === 0) return;
  // After a bug is fixed, a valid source may occur only in the run with all faults.
  const watch = ({ kernel }: Simulation): void => {
    kernel.choices.filter = () => true;
  };
  const whole = new PreparedRun({ ...options, recorder: undefined, isOpen: false, watch });
  whole.runToViolation();
  const known = new Set([...sources, ...whole.sim.kernel.choices.sources]);
  const unknown = missing.find((it) => !known.has(it));
  if (unknown !== undefined) throw new UnknownSourceError(unknown, [...known]);
}

function countersOf(sim: Simulation, run: ScenarioRun): Readonly<Record<string, number>> {
  const { sent, sentBytes, sentRequests, delivered, dropped, duplicated, refused } =
    sim.network.totals();
  const all: [string, number][] = [
    ['messages.sent', sent],
    ['messages.sentBytes', sentBytes],
    ['messages.requests', sentRequests],
    ['messages.delivered', delivered],
    ['messages.dropped', dropped],
    ['messages.duplicated', duplicated],
    ['messages.refused', refused],
    ...Object.entries(run.counters?.() ?? {}),
    ...sim.kernel.sometimesCounts(),
  ];
  all.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
  return Object.fromEntries(all);
}
