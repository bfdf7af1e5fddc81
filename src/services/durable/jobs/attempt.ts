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

import { inspect } from 'node:util';
import type { AnyEventObject } from 'xstate';
import { messageOf } from '../../../runtime/support/errors.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import { instanceKeyOf, type Job, type JobSupervisor, type RunningJob } from '../definition.js';
import { instanceError } from '../instance-errors.js';
import { DELAY_MS_MAX } from '../options.js';
import type { HostPorts, RetryPolicy } from '../ports.js';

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
    const { name, timeoutMs } = this.#policy ?? {};
    if (timeoutMs !== undefined) {
      this.#timeout = this.#ports.loop.after(timeoutMs, () => {
        const error = new DOMException(`'${name}' timed out after ${timeoutMs} ms`, 'TimeoutError');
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
    if (this.#policy === undefined) return undefined;
    const { name, maxAttempts, initialMs, factor, maxMs, isRetryable, backoff } = this.#policy;
    const { attempt } = this.#job;
    try {
      if (attempt >= maxAttempts || !isRetryable(error)) return undefined;
    } catch (cause) {
      this.#report(`retries.${name}.isRetryable threw`, cause);
      return undefined;
    }
    const defaultMs = Math.min(maxMs, initialMs * factor ** (attempt - 1));
    try {
      const delayMs = backoff?.(attempt, error);
      return delayMs === undefined ? defaultMs : checkedDelay(delayMs);
    } catch (cause) {
      this.#report(`retries.${name}.backoff failed, so the default delay applies`, cause);
      return defaultMs;
    }
  }

  #report(problem: string, cause: unknown): void {
    const key = instanceKeyOf(this.#job);
    const message = `${problem} for ${key}: ${messageOf(cause)}`;
    this.#ports.onError(instanceError(key, 'APP', message, { cause }));
  }
}

function checkedDelay(delayMs: unknown): number {
  if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= DELAY_MS_MAX) return delayMs;
  const given = inspect(delayMs, { depth: 0, maxStringLength: 40 });
  throw new RangeError(`it must return milliseconds from 0 to ${DELAY_MS_MAX}, not ${given}`);
}
