/**
 * A hint on whether to attempt atomic cross-shard requests, which succeed only if one group owns
 * all shards. Shards may be moving, so only the group can check that, when it executes the request.
 * The hint remembers the group's last answer, so that a store with several groups does not receive
 * a futile attempt for every command.
 */

/** After a refusal, requests that have a per-shard fallback skip the attempt for this long. */
const AGAIN_MS = 1_000;

export class CrossShardHint {
  #isRefused = false;
  #refusedMs = 0;

  /** `isNeeded` means that the request has no fallback, so it is always attempted. */
  mayTry(isNeeded: boolean, nowMs: number): boolean {
    return isNeeded || !this.#isRefused || nowMs >= this.#refusedMs + AGAIN_MS;
  }

  learn(isRefused: boolean, nowMs: number): void {
    this.#isRefused = isRefused;
    this.#refusedMs = nowMs;
  }
}
