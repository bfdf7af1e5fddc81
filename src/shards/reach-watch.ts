/**
 * Notices that a server is cut off: it misses another server, and has reached no leader of some
 * group for longer than elections take. Its clients had better go elsewhere then.
 */

export interface ReachWatchOptions {
  /** Some other server cannot be reached. */
  readonly isAnyAway: () => boolean;
  /** See `whyUnserved`. */
  readonly whyUnserved: () => Promise<string | undefined>;
  /** The longest election time-out. */
  readonly electionMs: number;
  /** Called with the reason, again and again while it lasts; with undefined when it is over. */
  readonly tell: (why: string | undefined) => void;
}

export const LOOK_MS = 500;
/** Two rounds, after a split vote, and some time to hear of them. */
const ELECTIONS = 2.5;
/** A balancer may have sent clients back before it knew. */
const AGAIN_MS = 10_000;

export class ReachWatch {
  readonly #options: ReachWatchOptions;
  /** Undefined: it is served. */
  #dueMs: number | undefined;
  #isTold = false;

  constructor(options: ReachWatchOptions) {
    this.#options = options;
  }

  /** Called every `LOOK_MS`, one call after the other. */
  async look(nowMs: number): Promise<void> {
    const { isAnyAway, whyUnserved, electionMs, tell } = this.#options;
    // Replicas that answer late while all servers are there are busy, and so are the others'.
    const why = isAnyAway() ? await whyUnserved() : undefined;
    if (why === undefined) {
      if (this.#isTold) tell(undefined);
      this.#isTold = false;
      this.#dueMs = undefined;
      return;
    }
    this.#dueMs ??= nowMs + ELECTIONS * electionMs;
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + AGAIN_MS;
    this.#isTold = true;
    tell(why);
  }
}
