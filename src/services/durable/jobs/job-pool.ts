/** Starts the jobs of all instances in a host, with the options `concurrency` and `retries`. */
import { machineOf } from '../../../../actors/durable/protocol.js';
import type { RetryPolicy } from '../../../runtime/support/retry-policy.js';
import { instanceKeyOf, type Job, type RunningJob } from '../definition.js';
import type { HostPorts, HostSettings } from '../ports.js';
import { Attempt } from './attempt.js';
import { JobQueue, type Waiter } from './job-queue.js';

export interface PooledJob extends RunningJob {
  readonly attempt: number;
  /** Undefined unless the job is a promise with a limit. */
  readonly limitName: string | undefined;
  /** False for a callback, and for a promise that waits for its turn. */
  isRunningPromise(): boolean;
}

/** The instances whose promises wait for `concurrency`, and the longest of their waits. */
export interface QueueLength {
  readonly instances: number;
  readonly seconds: number;
}

/** @internal */
export class JobPool {
  readonly queues: JobQueue[] = [];
  readonly #ports: HostPorts;
  /** By name and by logic. */
  readonly #limits = new Map<unknown, JobQueue>();
  readonly #policies = new Map<unknown, RetryPolicy>();
  /** By idempotency key, the functions that release the promises' slots. */
  readonly #releases = new Map<string, () => void>();
  /** A promise stays here until its result is committed, or it is aborted. */
  readonly #promises = new Set<Job>();
  /** The promises that wait for a slot in this process, and the times at which they began to. */
  readonly #waitingSinceMs = new Map<Job, number>();
  /** Undefined until the host starts to drain. */
  #onDrained: (() => void)[] | undefined;

  constructor(ports: HostPorts, { concurrency, retries }: HostSettings) {
    this.#ports = ports;
    for (const limit of concurrency) {
      const queue = new JobQueue(ports.loop, limit);
      this.queues.push(queue);
      for (const it of [limit.name, ...limit.logics]) this.#limits.set(it, queue);
    }
    for (const policy of retries) {
      for (const it of [policy.name, ...policy.logics]) this.#policies.set(it, policy);
    }
  }

  get isDraining(): boolean {
    return this.#onDrained !== undefined;
  }

  /** Undefined unless the job is a promise with a limit. */
  queueOf(job: Job): JobQueue | undefined {
    return optionOf(this.#limits, job);
  }

  /** The part of a machine's queue that is in this process, and not in the store. */
  lengthOf(machine: string): QueueLength {
    const own = [...this.#waitingSinceMs].filter(
      ([it]) => machineOf(it.idempotencyKey) === machine,
    );
    const nowMs = this.#ports.loop.elapsedMs();
    const instances = new Set(own.map(([job]) => instanceKeyOf(job))).size;
    return { instances, seconds: (nowMs - (own[0]?.[1] ?? nowMs)) / 1000 };
  }

  start(job: Job, checkLease: () => void, waiter: Waiter): PooledJob {
    const { isPromise, idempotencyKey } = job;
    const attempt = new Attempt(this.#ports, job, optionOf(this.#policies, job));
    const start = (): void => {
      this.#waitingSinceMs.delete(job);
      if (isPromise && this.isDraining) return;
      if (isPromise) this.#promises.add(job);
      attempt.start(checkLease);
    };
    const limit = this.queueOf(job);
    if (limit) this.#waitingSinceMs.set(job, this.#ports.loop.elapsedMs());
    const release = limit?.acquire(waiter, start);
    if (release === undefined) start();
    else this.#releases.set(idempotencyKey, () => attempt.isSettled && release());
    return {
      attempt: job.attempt,
      limitName: limit?.name,
      isRunningPromise: () => this.#promises.has(job),
      send: (event) => attempt.send(event),
      stop: (reason) => {
        attempt.stop(reason);
        release?.();
        this.#releases.delete(idempotencyKey);
        this.#waitingSinceMs.delete(job);
        this.#promises.delete(job);
        this.#reportDrained();
      },
    };
  }

  /** Stops counting a settled promise against its limit. A later attempt still counts. */
  release(idempotencyKey: string): void {
    this.#releases.get(idempotencyKey)?.();
  }

  /** Starts no further promise, and calls `done` when none is running. */
  drain(done: () => void): void {
    this.#onDrained = [...(this.#onDrained ?? []), done];
    this.#reportDrained();
  }

  #reportDrained(): void {
    if (this.#promises.size === 0) for (const done of this.#onDrained?.splice(0) ?? []) done();
  }
}

/** An inline promise is found by its logic, and any other by its name. */
function optionOf<T>(
  options: ReadonlyMap<unknown, T>,
  { isPromise, src, logic }: Job,
): T | undefined {
  return isPromise ? options.get(src.startsWith('xstate.') ? logic : src) : undefined;
}
