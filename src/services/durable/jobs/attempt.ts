/**
 * One run of a job. With the option `retries`, it has a timeout, and may ask for another run.
 *
 * Until the timer of the next attempt fires, the job needs no owner and no `concurrency` slot. If
 * two hosts run the same attempt after a takeover, only the first failure counts. A crash counts
 * toward the probation instead.
 *
 * The record keeps the message of the last error. The commit adds an empty line to its indexed
 * state, under which the shard counts the instance. An older record may lack that line and the
 * message. The count then omits the instance until its next commit.
 */

import type { AnyEventObject } from 'xstate';
import { messageOf } from '../../../runtime/support/errors.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import {
  attemptTimeout,
  type RetryPolicy,
  retryDelayMs,
} from '../../../runtime/support/retry-policy.js';
import { instanceKeyOf, type Job, type JobSupervisor, type RunningJob } from '../definition.js';
import { instanceError } from '../instance-errors.js';
import type { HostPorts } from '../ports.js';

export class Attempt implements JobSupervisor, RunningJob {
  /** Whether the job has reported its result. */
  isSettled = false;
  readonly #ports: HostPorts;
  readonly #job: Job;
  readonly #policy: RetryPolicy | undefined;
  #running: RunningJob | undefined;
  #timeout: Timer | undefined;

  constructor(ports: HostPorts, job: Job, policy: RetryPolicy | undefined) {
    this.#ports = ports;
    this.#job = job;
    this.#policy = policy;
    job.supervisor = this;
  }

  start(checkLease: () => void): void {
    const policy = this.#policy;
    if (policy?.timeoutMs !== undefined) {
      this.#timeout = this.#ports.loop.after(policy.timeoutMs, () => {
        const error = attemptTimeout(policy);
        // A stopped job reports nothing, so a late result cannot follow this error.
        this.stop(error);
        this.#job.reject(error);
      });
    }
    this.#running = this.#ports.startJob(this.#job, checkLease);
  }

  send(event: AnyEventObject): void {
    this.#running?.send(event);
  }

  stop(reason?: Error): void {
    this.#ports.loop.cancel(this.#timeout);
    this.#running?.stop(reason);
    this.#running = undefined;
  }

  settled(): void {
    this.isSettled = true;
    this.#ports.loop.cancel(this.#timeout);
  }

  retryDelayMs(error: unknown): number | undefined {
    const failed = { attempt: this.#job.attempt, error };
    return this.#policy && retryDelayMs(this.#policy, failed, (...given) => this.#report(...given));
  }

  #report(problem: string, cause: unknown): void {
    const key = instanceKeyOf(this.#job);
    const message = `${problem} for ${key}: ${messageOf(cause)}`;
    this.#ports.onError(instanceError(key, 'APP', message, { cause }));
  }
}
