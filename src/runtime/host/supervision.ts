/**
 * Decides whether to restart an actor after a crash: an exception, running out of memory, a disk
 * failure, or its code ending the thread. A killed actor is not restarted automatically.
 *
 * Three kinds of crash are special. If disk space, descriptors, memory or threads have run out, the
 * actor is restarted indefinitely, so that it recovers once the resource is available. If its data
 * is corrupt or missing it is never restarted, because it would have forgotten earlier writes.
 * A replica that has saved its state in new files restarts at once, within the `RepairLimit`.
 */
import { isDataLost, isRepaired } from '../storage/corruption.js';
import { environmentCodeOf, hasCode, isDiskFull } from '../support/errors.js';

/** When and how quickly a crashed actor is restarted. */
export interface SupervisionPolicy {
  /** `onFailure` restarts the actor from its storage. `never` leaves it dead. */
  readonly restart: 'onFailure' | 'never';
  /** After more crashes than this within `windowMs`, the actor stays dead. */
  readonly restartsMax: number;
  /** The sliding window in which crashes are counted. */
  readonly windowMs: number;
  /** The delay before the first restart. It doubles with each crash, up to `windowMs`. */
  readonly backoffMs: number;
}

/** The backoff limit while a resource is exhausted. It is short, so that recovery is quick. */
const EXHAUSTED_BACKOFF_MS_MAX = 5_000;

/** Whether the error is the lack of a resource, which can be temporary. */
function isResourceExhausted(error: unknown): boolean {
  if (['EMFILE', 'ENFILE', 'ENOMEM'].includes(environmentCodeOf(error) ?? '')) return true;
  return isDiskFull(error) || hasCode(error, 'ERR_WORKER_INIT_FAILED');
}

/** Ends the repairs or rebuilds on a disk that keeps corrupting files. */
export class RepairLimit {
  static readonly PER_HOUR = 5;
  #recentMs: readonly number[] = [];

  /** Counts one more repair. Returns false if it exceeds the limit. */
  allows(nowMs: number): boolean {
    this.#recentMs = [...this.#recentMs.filter((at) => at > nowMs - 3_600_000), nowMs];
    return this.#recentMs.length <= RepairLimit.PER_HOUR;
  }
}

export const DEFAULT_SUPERVISION: SupervisionPolicy = {
  restart: 'onFailure',
  restartsMax: 5,
  windowMs: 60_000,
  backoffMs: 50,
};

/** Counts the crashes of one thread and applies the policy. */
export class Supervisor {
  readonly #policy: SupervisionPolicy;
  readonly #repairs = new RepairLimit();
  #deathsMs: readonly number[] = [];
  #exhaustedDeathsMs: readonly number[] = [];

  constructor(policy: Partial<SupervisionPolicy> = {}) {
    this.#policy = { ...DEFAULT_SUPERVISION, ...policy };
  }

  /**
   * Records a crash. Returns the delay before the restart in milliseconds, or undefined to give up.
   */
  onDeath(nowMs: number, error?: unknown): number | undefined {
    const { restart, restartsMax, windowMs, backoffMs } = this.#policy;
    if (restart === 'never' || isDataLost(error)) return undefined;
    if (isRepaired(error)) return this.#repairs.allows(nowMs) ? 0 : undefined;
    const withThis = (deathsMs: readonly number[]): readonly number[] => {
      return [...deathsMs.filter((at) => at > nowMs - windowMs), nowMs];
    };
    if (isResourceExhausted(error)) {
      this.#exhaustedDeathsMs = withThis(this.#exhaustedDeathsMs);
      const pauseMs = backoffMs * 2 ** (this.#exhaustedDeathsMs.length - 1);
      return Math.min(pauseMs, EXHAUSTED_BACKOFF_MS_MAX);
    }
    this.#deathsMs = withThis(this.#deathsMs);
    const deaths = this.#deathsMs.length;
    if (deaths > restartsMax) return undefined;
    return Math.min(backoffMs * 2 ** (deaths - 1), windowMs);
  }
}
