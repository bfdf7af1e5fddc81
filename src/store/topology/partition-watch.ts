/**
 * Detects that this server is partitioned: another server is unreachable, and some group has had no
 * reachable leader for longer than an election takes. Clients should then use another server.
 */

export interface PartitionWatchOptions {
  /** Some other server cannot be reached. */
  readonly isAnyAway: () => boolean;
  /** See `whyUnserved`. */
  readonly whyUnserved: () => Promise<string | undefined>;
  /** The maximum election timeout. */
  readonly electionMs: number;
  /** Called repeatedly with the reason while the server is cut off, then once with undefined. */
  readonly report: (why: string | undefined) => void;
}

export const CHECK_MS = 500;
/** The grace period in election timeouts: two rounds for a split vote, plus time for the result. */
const ELECTIONS = 2.5;
/** The report is repeated, because a load balancer may have sent clients back in the meantime. */
const AGAIN_MS = 10_000;

export class PartitionWatch {
  readonly #options: PartitionWatchOptions;
  /** The time of the next report. Undefined while the server is not cut off. */
  #dueMs: number | undefined;
  #isReported = false;

  constructor(options: PartitionWatchOptions) {
    this.#options = options;
  }

  /** Call this every `CHECK_MS` while a server is away, and once more. Calls must not overlap. */
  async check(nowMs: number): Promise<void> {
    const { isAnyAway, whyUnserved, electionMs, report } = this.#options;
    // If all servers are reachable, slow replies mean overload. Sending clients to another server
    // would not help.
    const why = isAnyAway() ? await whyUnserved() : undefined;
    if (why === undefined) {
      if (this.#isReported) report(undefined);
      this.#isReported = false;
      this.#dueMs = undefined;
      return;
    }
    this.#dueMs ??= nowMs + ELECTIONS * electionMs;
    if (nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + AGAIN_MS;
    this.#isReported = true;
    report(why);
  }
}
