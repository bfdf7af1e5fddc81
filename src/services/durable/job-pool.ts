/** Starts the jobs of all instances in a host, within the option `concurrency`. */
import type { Job, RunningJob } from './definition.js';
import type { HostPorts } from './ports.js';
import { Semaphore } from './semaphore.js';

export interface PooledJob extends RunningJob {
  /** False for a callback, and for a promise that waits for its turn. */
  isRunningPromise(): boolean;
}

export class JobPool {
  readonly #ports: HostPorts;
  readonly #limits = new Map<string, Semaphore>();
  /** A promise stays here until its result is committed, or it is aborted. */
  readonly #promises = new Set<Job>();
  /** Undefined until the host starts to drain. */
  #onDrained: (() => void)[] | undefined;

  constructor(ports: HostPorts, concurrency: ReadonlyMap<string, number>) {
    this.#ports = ports;
    for (const [name, limit] of concurrency) {
      this.#limits.set(name, new Semaphore(limit, (run) => ports.loop.gather(run)));
    }
  }

  get isDraining(): boolean {
    return this.#onDrained !== undefined;
  }

  start(job: Job, checkLease: () => void): PooledJob {
    const { isPromise } = job;
    let running: RunningJob | undefined;
    const start = (): void => {
      if (isPromise && this.isDraining) return;
      if (isPromise) this.#promises.add(job);
      running = this.#ports.startJob(job, checkLease);
    };
    const release = isPromise ? this.#limits.get(job.src)?.acquire(start) : undefined;
    if (release === undefined) start();
    return {
      isRunningPromise: () => this.#promises.has(job),
      send: (event) => running?.send(event),
      stop: (reason) => {
        running?.stop(reason);
        release?.();
        this.#promises.delete(job);
        this.#reportDrained();
      },
    };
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
