/**
 * A hint on whether to attempt atomic cross-shard requests, which succeed only if one group owns
 * all shards. Shards may be moving, so only the group can check that, when it executes the request.
 * The hint remembers the group's last answer, so that a store with several groups does not receive
 * a futile attempt for every command.
 */
import type { EventLoop } from '../../../runtime/support/event-loop.js';

/** After a refusal, requests that have a per-shard fallback skip the attempt for this long. */
const AGAIN_MS = 1_000;

export class CrossShardHint {
  readonly #isAllowed: boolean;
  readonly #loop: EventLoop;
  #skipUntilMs = Number.NEGATIVE_INFINITY;

  constructor(isAllowed: boolean, loop: EventLoop) {
    this.#isAllowed = isAllowed;
    this.#loop = loop;
  }

  /** `isNeeded` means that the request has no fallback, so it is attempted even after a refusal. */
  mayTry(isNeeded: boolean): boolean {
    return this.#isAllowed && (isNeeded || this.#loop.elapsedMs() >= this.#skipUntilMs);
  }

  record(isRefused: boolean): void {
    this.#skipUntilMs = isRefused ? this.#loop.elapsedMs() + AGAIN_MS : Number.NEGATIVE_INFINITY;
  }
}
