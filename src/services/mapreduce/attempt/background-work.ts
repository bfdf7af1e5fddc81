/**
 * Tracks asynchronous work that user code starts but does not await. Pairs that such work emits
 * would be missing from a job that appears to succeed. An attempt therefore waits for the work to
 * end, and fails if the work throws or emits late. `late-calls.ts` handles the calls that come
 * after this wait.
 */
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { nextTurn, performance, sleep } from '../../../runtime/support/timers.js';
import { lateCallError } from './late-calls.js';
import { UnlistedRequests } from './unlisted-requests.js';

/** Work that never ends, such as an open connection, delays an attempt by at most this long. */
const WAIT_MS_MAX = 5_000;
/**
 * Attempts ignore a kind of resource after this many timeouts. An app that opens a connection in
 * each attempt would otherwise delay all of them.
 */
const TIMEOUTS_MAX = 2;
const POLL_MS = 2;
const STABLE_SAMPLES = 3;

export interface BackgroundWorkOptions {
  /** Lists the types of the resources that keep this thread alive. */
  readonly active?: () => readonly string[];
  /** Called at most twice for each kind of background work that does not end in time. */
  readonly warn: (message: string) => void;
}

/** The part of `BackgroundWork` that the callbacks of an app use. */
export type LateCallHandler = Pick<BackgroundWork, 'calledLate'>;

export class BackgroundWork {
  readonly #active: () => readonly string[];
  readonly #warn: (message: string) => void;
  /** How many waits have timed out for each kind of resource. */
  readonly #timeouts = new Map<string, number>();
  /** The resources that were active when the attempt began. */
  #before: readonly string[] = [];
  #lateCall: Error | undefined;
  readonly #requests = new UnlistedRequests();

  constructor({ active, warn }: BackgroundWorkOptions) {
    // Bun does not have this function.
    this.#active = active ?? (() => process.getActiveResourcesInfo?.() ?? []);
    this.#warn = warn;
  }

  /** Call this before the app loads, because attempts may use the work that it starts then. */
  beforeLoad(): void {
    this.#requests.start();
  }

  /**
   * Records the active resources after the app has loaded and before an attempt starts. A resource
   * left over from loading could end and mask one that the attempt creates, so only resources that
   * are present in several consecutive samples count.
   */
  async begin(): Promise<void> {
    this.#lateCall = undefined;
    this.#before = this.#active();
    for (let same = 0; same < STABLE_SAMPLES;) {
      await sleep(1);
      const lasting = without(this.#before, without(this.#before, this.#active()));
      same = lasting.length === this.#before.length ? same + 1 : 0;
      this.#before = lasting;
    }
    this.#requests.start();
  }

  /**
   * Throws for a pair or a count that arrives after its function has returned. The attempt fails
   * even if the app catches the error.
   */
  calledLate(callee: 'emit' | 'count', caller: TaskKind): never {
    this.#lateCall ??= lateCallError(callee, caller);
    throw this.#lateCall;
  }

  /**
   * Resolves when the background work has ended, and rejects if it emitted a pair. The wait is
   * shorter than `stalledMs`, after which the attempt would count as stalled.
   */
  async ended(stalledMs: number): Promise<void> {
    const endMs = performance.now() + Math.min(WAIT_MS_MAX, stalledMs / 2);
    // One turn of the event loop settles all promises that wait only for other promises.
    await nextTurn();
    while (this.#lateCall === undefined && this.#pending().length > 0) {
      if (performance.now() > endMs) {
        const kinds = [...new Set(this.#pending())];
        for (const kind of kinds) this.#timeouts.set(kind, (this.#timeouts.get(kind) ?? 0) + 1);
        this.#warn(
          `the app is still running background work (${kinds.join(', ')}); if that work calls ` +
            'emit, await the work, because a late pair fails the job or is lost',
        );
        break;
      }
      await sleep(POLL_MS);
    }
    this.#requests.stop();
    if (this.#lateCall !== undefined) throw this.#lateCall;
  }

  /** Lists the resources that were created during the attempt and are still active. */
  #pending(): readonly string[] {
    const kinds = [...without(this.#active(), this.#before), ...this.#requests.pending()];
    return kinds.filter((kind) => (this.#timeouts.get(kind) ?? 0) < TIMEOUTS_MAX);
  }
}

/** Multiset difference: each element of `others` removes one equal element of `kinds`. */
function without(kinds: readonly string[], others: readonly string[]): readonly string[] {
  const rest = [...others];
  return kinds.filter((kind) => {
    const at = rest.indexOf(kind);
    if (at >= 0) rest.splice(at, 1);
    return at < 0;
  });
}
