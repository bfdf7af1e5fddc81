/**
 * Finds every transition within one step of a simulated actor. The step's trace event has only the
 * first and the last state of the actor, and nothing about the tasks of a coordinator.
 */

import type { AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import type { Observation } from '../../../../actors/actor.js';
import type { JobContext, JobEvent } from '../../../../machines/mapreduce/job-state.js';
import type { TaskState } from '../../../../machines/mapreduce/task.js';
import type { StateValue, TakenTransitions } from '../../../runtime/trace/record.js';
import { takenOf } from '../../../runtime/trace/taken.js';
import { isOwnSnapshot } from '../../labs/own/own-state.js';
import { raftNodeOf } from './raft-node.js';

/** A transition of a statechart. */
export interface Move {
  /** Null if the instance has just started. */
  readonly from: StateValue | null;
  /** Null if the instance has ended. */
  readonly to: StateValue | null;
  /** The event that caused the transition, if it is known. */
  readonly event: string | undefined;
  /** True if a state was left and entered again, which `from` and `to` do not show. */
  readonly isReentered?: boolean;
  /** A more exact cause than the label of the arrow. */
  readonly reason?: string;
  /** The exact transitions. Without them, the chart infers the arrows from the states. */
  readonly taken?: readonly TakenTransitions[];
  /** True if the event of a user's actor took no transition. */
  readonly isIgnored?: boolean;
  /** In the history of a family, the address of the member that has moved. */
  readonly member?: string;
}

/** `whole` is the step as the trace has it. Only a user's actors report their transitions. */
export function actorMove(whole: Move, step: Observation): Move {
  const taken = takenOf(step.effects);
  if (taken !== undefined) return { ...whole, taken };
  return whole.from === null ? whole : { ...whole, isReentered: repeatsElection(step) };
}

function hasTarget({ target }: AnyTransitionDefinition): boolean {
  return target !== undefined;
}

/** True if a Raft node starts an election, in which case a candidate re-enters its state. */
function repeatsElection({ before, event, after }: Observation): boolean {
  if (isOwnSnapshot(before) && isOwnSnapshot(after)) {
    return after.ownRaft.role === 'candidate' && after.ownRaft.term > before.ownRaft.term;
  }
  const snapshot = before as AnyMachineSnapshot;
  if (event.type !== 'electionTimer' || raftNodeOf(snapshot) === undefined) return false;
  return snapshot.machine.getTransitionData(snapshot, event).some(hasTarget);
}

/** Yields the transitions of a coordinator's tasks, with the name of each task. */
export function* taskMoves({ before, event, after }: Observation): Generator<[string, Move]> {
  const [was, job] = [before, after].map((it) => (it as { context?: JobContext })?.context);
  if (was?.maps === undefined || job === undefined) return;
  for (const task of [...job.maps, ...job.reduces]) {
    const { kind, index, live } = task.context;
    const old = was[`${kind}s`][index] as TaskState;
    const name = `${kind} ${index}`;
    const keepsAttempt = live.some(({ id }) => old.context.live.some((it) => it.id === id));
    if (keepsAttempt || (task.value === old.value && task.value !== 'running')) continue;
    // The coordinator first ends attempts, and then assigns the idle tasks.
    const to = task.value === 'running' ? 'idle' : task.value;
    if (old.value !== 'idle') {
      const isReset = kind === 'reduce' && job.epoch !== was.epoch;
      const cause = isReset ? { event: 'inputChanged' } : causeOf(old, task, event as JobEvent);
      yield [name, { from: old.value, to, ...cause }];
    }
    if (task.value === 'running')
      yield [name, { from: to, to: 'running', event: 'attemptAssigned' }];
  }
}

/** Returns the event with which a task has left `running` or `done`. */
function causeOf(old: TaskState, task: TaskState, event: JobEvent): Pick<Move, 'event' | 'reason'> {
  if (old.value === 'done') return { event: 'outputLost' };
  if (task.value === 'done') return { event: 'attemptFinished' };
  if (event.type === 'sweepDue') return { event: 'deadlinePassed' };
  const call = event.type === 'taskAsked' ? event.call : undefined;
  const attempt = old.context.live.find(({ incarnation }) => incarnation === call?.incarnation);
  const revoked = (reason: string) => ({ event: 'attemptRevoked', reason });
  if (attempt === undefined) return revoked('worker dies');
  const report = call?.previous;
  if (report?.type !== 'failed' || report.attempt !== attempt.id) return revoked('worker gives up');
  const isInputLost = report.failure.kind === 'inputLost';
  return isInputLost ? revoked('input is missing') : { event: 'attemptFailed' };
}
