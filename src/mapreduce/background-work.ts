/**
 * What user code leaves behind when its map or reduce has returned: work that nobody awaited. Its
 * pairs would be missing from a job that looks well. So an attempt is not over before that work is:
 * then what it throws, or emits too late, costs the attempt.
 */
import { nextTurn, performance, sleep } from '../timers.js';

/** What never ends, such as a connection of the app's own, holds up one attempt for so long. */
const WAIT_MS_MAX = 5_000;
const POLL_MS = 2;
const STABLE_SAMPLES = 3;

export interface BackgroundWorkOptions {
  /** What keeps this thread alive, by kind. */
  readonly active?: () => readonly string[];
  /** Hears, once, of work that did not end in time. */
  readonly warn: (message: string) => void;
}

export class BackgroundWork {
  readonly #active: () => readonly string[];
  readonly #warn: (message: string) => void;
  #shouldWait = true;
  /** When the attempt began. */
  #before: readonly string[] = [];
  #lateEmit: Error | undefined;

  constructor({ active, warn }: BackgroundWorkOptions) {
    // Bun has no such function.
    this.#active = active ?? (() => process.getActiveResourcesInfo?.() ?? []);
    this.#warn = warn;
  }

  /**
   * The app is loaded, and an attempt begins. What still ends of the loading would hide as much of
   * the attempt's own: what lasts has been there at each of some looks.
   */
  async begin(): Promise<void> {
    this.#lateEmit = undefined;
    this.#before = this.#active();
    for (let same = 0; same < STABLE_SAMPLES; ) {
      await sleep(1);
      const lasting = without(this.#before, without(this.#before, this.#active()));
      same = lasting.length === this.#before.length ? same + 1 : 0;
      this.#before = lasting;
    }
  }

  /** A pair has come too late: whoever emitted it may catch this, and the attempt fails anyway. */
  emittedLate(): never {
    this.#lateEmit ??= new Error('emit was called after map had ended; await what calls it');
    throw this.#lateEmit;
  }

  /**
   * Resolves when nothing is left; rejects when something came too late. It waits for less than the
   * time after which the attempt would count as stalled.
   */
  async ended(stalledMs: number): Promise<void> {
    const endMs = performance.now() + Math.min(WAIT_MS_MAX, stalledMs / 2);
    // Promises that wait for nothing but each other are settled by then.
    await nextTurn();
    while (this.#shouldWait && this.#lateEmit === undefined && this.#pending().length > 0) {
      if (performance.now() > endMs) {
        this.#shouldWait = false;
        const kinds = [...new Set(this.#pending())].join(', ');
        this.#warn(`the app goes on after its end (${kinds}): what it emits then is lost`);
      } else await sleep(POLL_MS);
    }
    if (this.#lateEmit !== undefined) throw this.#lateEmit;
  }

  /** What has begun since the attempt did, and still goes on. */
  #pending(): readonly string[] {
    return without(this.#active(), this.#before);
  }
}

/** Each of the others takes one of its kind away. */
function without(kinds: readonly string[], others: readonly string[]): readonly string[] {
  const rest = [...others];
  return kinds.filter((kind) => {
    const at = rest.indexOf(kind);
    if (at >= 0) rest.splice(at, 1);
    return at < 0;
  });
}
