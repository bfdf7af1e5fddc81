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

/** A supervisor remembers this many crashes. A higher `restartsMax` is never exceeded. */
const REMEMBERED_CRASHES_MAX = 4096;

/**
 * `refused` is the answer to the last crash. `final` also applies to all later ones. `reset` means
 * that no crash has followed an explicit restart.
 */
const VERDICT = { restart: 0, refused: 1, final: 2, reset: 3 } as const;

/** The size of the memory in which a `Supervisor` with this policy counts crashes. */
export function crashLogBytes(policy: Partial<SupervisionPolicy> = {}): number {
  const { restartsMax } = { ...DEFAULT_SUPERVISION, ...policy };
  const crashes = restartsMax < REMEMBERED_CRASHES_MAX ? restartsMax + 1 : REMEMBERED_CRASHES_MAX;
  return Float64Array.BYTES_PER_ELEMENT * (1 + Math.max(1, Math.floor(crashes)));
}

/** Counts the crashes of one actor or thread, and applies the policy. */
export class Supervisor {
  readonly #policy: SupervisionPolicy;
  /** One element: a value of `VERDICT`. */
  readonly #verdict: Float64Array;
  /** The time at which each of the latest crashes leaves the window, or 0. */
  readonly #expiriesMs: Float64Array;
  #repairs = new RepairLimit();
  #exhaustedDeathsMs: readonly number[] = [];

  /**
   * Supervisors with the same `crashLog` share one count. An actor's thread uses that to count the
   * exceptions that it survives. It never runs while the main thread counts one of its crashes.
   */
  constructor(
    policy: Partial<SupervisionPolicy> = {},
    crashLog: ArrayBufferLike = new ArrayBuffer(crashLogBytes(policy)),
  ) {
    this.#policy = { ...DEFAULT_SUPERVISION, ...policy };
    this.#verdict = new Float64Array(crashLog, 0, 1);
    this.#expiriesMs = new Float64Array(crashLog).subarray(1);
  }

  get windowMs(): number {
    return this.#policy.windowMs;
  }

  get hasGivenUp(): boolean {
    return this.#verdict[0] === VERDICT.refused || this.#verdict[0] === VERDICT.final;
  }

  /** At the start of an incarnation, whether an explicit restart has caused that start. */
  get wasReset(): boolean {
    return this.#verdict[0] === VERDICT.reset;
  }

  /** Refuses all restarts until `reset`. */
  giveUp(): void {
    this.#verdict[0] = VERDICT.final;
  }

  /** Does not count the latest crash, because its cause is dealt with in another way. */
  forgetLastCrash(): void {
    this.#expiriesMs[this.#expiriesMs.indexOf(Math.max(...this.#expiriesMs))] = 0;
  }

  /** Forgets all crashes, for an explicit restart. */
  reset(): void {
    this.#verdict[0] = VERDICT.reset;
    this.#expiriesMs.fill(0);
    this.#repairs = new RepairLimit();
    this.#exhaustedDeathsMs = [];
  }

  /**
   * Records a crash. Returns the delay before the restart in milliseconds, or undefined to give up.
   */
  onDeath(nowMs: number, error?: unknown): number | undefined {
    if (this.#verdict[0] === VERDICT.final) return undefined;
    const delayMs = this.#backoffMs(nowMs, error);
    this.#verdict[0] = delayMs === undefined ? VERDICT.refused : VERDICT.restart;
    return delayMs;
  }

  #backoffMs(nowMs: number, error: unknown): number | undefined {
    const { restart, restartsMax, windowMs, backoffMs } = this.#policy;
    if (restart === 'never' || isDataLost(error)) return undefined;
    if (isRepaired(error)) return this.#repairs.allows(nowMs) ? 0 : undefined;
    if (isResourceExhausted(error)) {
      const recent = this.#exhaustedDeathsMs.filter((at) => at > nowMs - windowMs);
      this.#exhaustedDeathsMs = [...recent, nowMs];
      return Math.min(backoffMs * 2 ** recent.length, EXHAUSTED_BACKOFF_MS_MAX);
    }
    const earlier = this.#expiriesMs.filter((at) => at > nowMs).length;
    this.#expiriesMs.sort()[0] = nowMs + windowMs;
    if (earlier + 1 > restartsMax) return undefined;
    return Math.min(backoffMs * 2 ** earlier, windowMs);
  }
}
