/** Connects the step checkers to a job's coordinator and workers. */
import type { Observation } from '../../../../../actors/actor.js';
import type { JobSnapshot } from '../../../../../machines/mapreduce/invariants.js';
import type { Simulation } from '../../simulation.js';
import { checkEvent, checkWorker, type MrWorkerSnapshot } from '../mapreduce-checks.js';
import { checkAttempts } from './attempts.js';
import { checkCalls } from './calls.js';
import { checkChoices } from './choices.js';
import { checkNotes } from './notes.js';
import type { JobStep } from './step.js';
import { WorkerChecker } from './worker.js';

export function checkCoordinatorStep(sim: Simulation, observation: Observation): void {
  const { event, effects } = observation;
  const before = observation.before as JobSnapshot | undefined;
  const after = observation.after as JobSnapshot;
  if (before === undefined || (before === after && event.type === 'statusAsked')) return;
  const wrong = checkEvent(before, event, after);
  if (wrong !== undefined) sim.violate('mapreduce.coordinator', wrong);
  const step = { event, effects, was: before.context, is: after.context } as JobStep;
  report(sim, checkJobStep(step), 'coordinator');
}

export function checkJobStep(step: JobStep): string | undefined {
  return checkCalls(step) ?? checkAttempts(step) ?? checkChoices(step) ?? checkNotes(step);
}

export function workerObserver(sim: Simulation, name: string): (it: Observation) => void {
  let judge: WorkerChecker;
  return (observation) => {
    if (observation.before === undefined) judge = new WorkerChecker();
    const wrong = checkWorker(observation.after as MrWorkerSnapshot);
    if (wrong !== undefined) sim.violate('mapreduce.worker', `${name} ${wrong}`);
    report(sim, judge.judge(observation), name);
  };
}

/** `wrong` begins with the number of its invariant. */
function report(sim: Simulation, wrong: string | undefined, name: string): void {
  if (wrong === undefined) return;
  const end = wrong.indexOf(': ');
  sim.violate(`mapreduce.${wrong.slice(0, end)}`, `${wrong.slice(end + 2)} (${name})`);
}
