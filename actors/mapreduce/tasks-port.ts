/**
 * The port through which a MapReduce worker starts and aborts attempts. In production an attempt is
 * a Piscina task with its own limits, so a crash, an exit or an endless loop in user code cannot
 * harm the actor. In the simulator an attempt runs immediately, and its outcome arrives later in
 * virtual time.
 *
 * The port reports back with `{ type: 'completed', port: TASKS_PORT, event: AttemptEvent }`.
 */
import type { Assignment, AttemptId, JobSpec } from '../../machines/mapreduce/job-spec.js';
import type { ActorPorts } from '../ports.js';

/** The value of `port` in the `completed` inputs that this port produces. */
export const TASKS_PORT = 'tasks';

/** An assignment together with its job's specification. */
export type TaskAttempt = Assignment & { readonly job: JobSpec };

export interface TasksPort {
  /**
   * Starts an attempt. Any number of `attemptProgress` events follow, and then exactly one
   * `attemptFinished` or `attemptFailed`, unless the attempt is aborted first. A failure of the
   * attempt never makes this method throw.
   */
  start(attempt: TaskAttempt): void;
  /**
   * Stops an attempt if it is still running, and removes its files, even if it has finished. Only
   * events that were already in flight can still arrive. An unknown or already aborted id is
   * ignored.
   */
  abort(attempt: AttemptId): void;
}

/** The ports of a worker actor. */
export interface MrWorkerPorts extends ActorPorts {
  readonly tasks: TasksPort;
}
