/**
 * Runs the jobs of one instance in one host. Jobs that the host takes over may have crashed their
 * last process, so they start on probation: the store counts the restart first, and forgets it if
 * the process survives. Each further restart shares the process with fewer instances on probation,
 * and the last one with none. Only the instance that causes the crashes thus reaches the limit.
 */
import { CLUSTER_VERSION_2 } from '../../../actors/cluster-version.js';
import type { Timer } from '../../runtime/support/event-loop.js';
import { type Job, type LocalEvent, SHUTDOWN } from './definition.js';
import type { JobPool, PooledJob } from './job-pool.js';
import { backoffFactor, type Progress, type Recovery, restartsMax, runnable } from './progress.js';
import type { Semaphore } from './semaphore.js';
import { HEARTBEATS_PER_LEASE, type LinkOwner } from './shard-link.js';

/** The capacity of `JobHost.probations`. It exceeds the highest `maxInstances`. */
export const PROBATION_CAPACITY = 2 ** 24;
/** Each restart divides the number of instances that are on probation together by this factor. */
const ISOLATION_FACTOR = 16;
/** A probation lasts at most this many leases. */
const PROBATION_LEASES_MAX = 256;
/** Jobs that wait for their probation lose the events beyond this number. */
const WAITING_EVENTS_MAX = 1_000;

export interface JobHost extends LinkOwner {
  readonly maxAttempts: number;
  readonly probations: Semaphore;
  readonly pool: JobPool;
}

/** The parts of an instance that its jobs use. */
export interface JobInstance {
  checkLease(): void;
  /** Commits a change of the instance's `Recovery`. */
  record(type: 'restarting' | 'survived', done: (isStored: boolean) => void): void;
  /** Calls `reconcile` with the committed state. */
  refresh(): void;
}

interface Probation {
  phase: 'waiting' | 'counting' | 'running';
  timer?: Timer;
  release?: () => void;
}

export class JobRunner {
  /** A `successor` owns jobs that ran before, and may start them only on probation. */
  #role: 'none' | 'successor' | 'owner' = 'none';
  #probation: Probation | undefined;
  readonly #host: JobHost;
  readonly #instance: JobInstance;
  /** By idempotency key. A finished job stays here until its result is committed. */
  readonly #jobs = new Map<string, PooledJob>();
  #waitingEvents: readonly LocalEvent[] = [];

  constructor(host: JobHost, instance: JobInstance) {
    this.#host = host;
    this.#instance = instance;
  }

  get isOwner(): boolean {
    return this.#role !== 'none';
  }

  /** Whether this host runs jobs of the instance, or must do so. */
  get isActive(): boolean {
    return this.isOwner || this.#jobs.size > 0 || this.#probation !== undefined;
  }

  /** `areNew` says that none of the jobs has run before. */
  setOwner(isOwner: boolean, areNew: boolean): void {
    if (!isOwner) this.#role = 'none';
    else if (areNew) this.#role = 'owner';
    else if (this.#role === 'none') this.#role = 'successor';
    if (this.#role !== 'successor' && this.#probation?.phase === 'waiting') this.#endProbation();
  }

  /** Callbacks must not run in two hosts. A promise continues, because its result stays valid. */
  disown(): void {
    this.setOwner(false, false);
    this.#stop((job) => !job.isRunningPromise());
  }

  /** A clean shutdown does not count against the jobs. */
  close(): void {
    this.#stop(() => true, new DOMException(SHUTDOWN, 'AbortError'));
    const isCounted = this.#probation !== undefined && this.#probation.phase !== 'waiting';
    this.#endProbation();
    if (isCounted) this.#instance.record('survived', () => {});
  }

  /** Starts and stops jobs to match the committed state, and passes them their events. */
  reconcile(all: readonly Job[], progress: Progress, events: readonly LocalEvent[]): void {
    if (this.#host.isClosed) return;
    // A job receives its last events before it stops, and its first events after it starts.
    const undelivered = [...this.#waitingEvents, ...events].filter((it) => !this.send(it));
    const jobs = runnable(all, progress);
    const wanted = new Set(jobs.map((job) => job.idempotencyKey));
    this.#stop((job, key) => !wanted.has(key) || !(this.isOwner || job.isRunningPromise()));
    const { recovery } = progress;
    const isOver = recovery === undefined || jobs.length === 0;
    if (isOver && this.#probation?.phase === 'running') this.#endProbation();
    const missing = jobs.filter((job) => !this.#jobs.has(job.idempotencyKey));
    if (this.#role === 'successor') this.#takeOver(missing, recovery);
    const isWaiting = this.#role === 'successor';
    this.#waitingEvents = isWaiting ? undelivered.slice(0, WAITING_EVENTS_MAX) : [];
    for (const job of missing) {
      if (this.#role !== 'owner' || this.#host.isClosed) return;
      this.#jobs.set(job.idempotencyKey, this.#host.pool.start(job, this.#instance.checkLease));
    }
    for (const event of undelivered) this.send(event);
  }

  /** Returns false if the event's job is not running here. */
  send({ job, event }: LocalEvent): boolean {
    const running = this.#jobs.get(job);
    running?.send(event);
    return running !== undefined;
  }

  #takeOver(jobs: readonly Job[], recovery: Recovery | undefined): void {
    const { ports, leaseMs, maxAttempts, probations } = this.#host;
    const canCount = ports.clusterVersion() > CLUSTER_VERSION_2;
    if (jobs.length === 0 || !canCount || this.#probation?.phase === 'running') {
      this.#role = 'owner';
      return;
    }
    if (this.#probation !== undefined) return;
    const probation: Probation = { phase: 'waiting' };
    this.#probation = probation;
    const { restarts = 0, survivals = 0 } = recovery ?? {};
    const left = restartsMax(maxAttempts) - restarts - 1;
    const isIsolated = restarts > 0 && left >= 0;
    const weight = Math.ceil(PROBATION_CAPACITY / ISOLATION_FACTOR ** left);
    // A promise that outlived its probation and then lost its process may cause a late crash.
    const growth = jobs.some((job) => job.isPromise) ? 4 ** survivals : 1;
    const lengthMs = leaseMs * Math.min(growth, PROBATION_LEASES_MAX);
    const enqueue = (): void => {
      probation.release = probations.acquire(weight, () => this.#begin(probation, lengthMs));
    };
    const backoffMs = (leaseMs / HEARTBEATS_PER_LEASE) * backoffFactor(restarts);
    if (isIsolated) probation.timer = ports.loop.after(backoffMs, enqueue);
    // A first restart is no reason for suspicion, so it does not wait for the suspects.
    else this.#begin(probation, lengthMs);
  }

  #begin(probation: Probation, lengthMs: number): void {
    const { ports, leaseMs } = this.#host;
    const end = (): void => {
      if (this.#probation !== probation) return;
      this.#endProbation();
      this.#instance.refresh();
    };
    probation.phase = 'counting';
    this.#instance.record('restarting', (isStored) => {
      if (this.#probation !== probation) return;
      if (isStored) {
        probation.phase = 'running';
        probation.timer = ports.loop.after(lengthMs, () => this.#instance.record('survived', end));
        this.#instance.refresh();
      } else probation.timer = ports.loop.after(leaseMs, end);
    });
  }

  #endProbation(): void {
    this.#host.ports.loop.cancel(this.#probation?.timer);
    this.#probation?.release?.();
    this.#probation = undefined;
  }

  #stop(shouldStop: (job: PooledJob, key: string) => boolean, reason?: Error): void {
    for (const [key, job] of this.#jobs) {
      if (!shouldStop(job, key)) continue;
      this.#jobs.delete(key);
      job.stop(reason);
    }
  }
}
