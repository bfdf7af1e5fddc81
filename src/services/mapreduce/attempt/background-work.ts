/**
 * Tracks asynchronous work that user code starts but does not await. Pairs that such work emits
 * would be missing from a job that appears to succeed. An attempt therefore waits for the work to
 * end, and fails if the work throws or emits late.
 *
 * Work that outlasts the wait fails the job if it can still emit. The work cannot emit if the
 * garbage collector has freed the attempt's `emit`, so a timer of a connection pool does no harm.
 * An idle connection is not work at all. `late-calls.ts` handles the calls that come from such a
 * connection, or from a timer that does not keep the thread alive.
 */
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { collectGarbage } from '../../../runtime/platform/collect-garbage.js';
import { nextTurn, performance, sleep } from '../../../runtime/support/timers.js';
import { AppError } from '../attempt-errors.js';
import { AppConnections, CONNECTION_KINDS } from './app-connections.js';
import { lateCallError } from './late-calls.js';
import { UnlistedRequests } from './unlisted-requests.js';

/** Work that never ends, such as an interval, delays an attempt by at most this long. */
const WAIT_MS_MAX = 5_000;
/**
 * After this many timeouts, attempts wait for a kind of resource only while it can emit. An app
 * that starts an interval in each attempt would otherwise delay all of them.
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
export type LateCallHandler = Pick<BackgroundWork, 'calledLate' | 'watchEmitter'>;

export class BackgroundWork {
  readonly #active: () => readonly string[];
  readonly #warn: (message: string) => void;
  /** How many waits have timed out for each kind of resource. */
  readonly #timeouts = new Map<string, number>();
  /** The resources that were active before the app loaded. They are not the app's. */
  #beforeLoad: readonly string[] | undefined;
  /** The resources that were active when the attempt began. */
  #before: readonly string[] = [];
  #lateCall: Error | undefined;
  #emitter: WeakRef<object> | undefined;
  readonly #requests = new UnlistedRequests();
  readonly #connections = new AppConnections();

  constructor({ active, warn }: BackgroundWorkOptions) {
    // Bun does not have this function.
    this.#active = active ?? (() => process.getActiveResourcesInfo?.() ?? []);
    this.#warn = warn;
  }

  /** Call this before the app loads, because attempts may use the work that it starts then. */
  beforeLoad(): void {
    this.#beforeLoad ??= this.#active();
    this.#connections.track();
    this.#requests.start();
  }

  /**
   * Records the active resources after the app has loaded and before an attempt starts. A resource
   * left over from loading could end and mask one that the attempt creates, so only resources that
   * are present in several consecutive samples count.
   */
  async begin(): Promise<void> {
    this.#lateCall = undefined;
    this.#emitter = undefined;
    this.#before = this.#active();
    for (let same = 0; same < STABLE_SAMPLES;) {
      await sleep(1);
      const lasting = without(this.#before, without(this.#before, this.#active()));
      same = lasting.length === this.#before.length ? same + 1 : 0;
      this.#before = lasting;
    }
    this.#requests.start();
  }

  /** Once `map` has ended, only the functions that emit its pairs may refer to `emitter`. */
  watchEmitter(emitter: object): void {
    this.#emitter = new WeakRef(emitter);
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
   * Resolves when the background work has ended. Rejects if it has emitted a pair, or can still
   * emit one after the wait. The wait is shorter than `stalledMs`, after which the attempt would
   * count as stalled.
   */
  async ended(stalledMs: number): Promise<void> {
    const endMs = performance.now() + Math.min(WAIT_MS_MAX, stalledMs / 2);
    const isConnectionInUse = this.#connections.watchUse();
    const isWork = (kind: string) => !CONNECTION_KINDS.has(kind) || isConnectionInUse();
    const activeSince = (before: readonly string[]): string[] => {
      return [...without(this.#active(), before), ...this.#requests.pending()];
    };
    const awaited = (): string[] => {
      return activeSince(this.#before).filter((it) => (this.#timeouts.get(it) ?? 0) < TIMEOUTS_MAX);
    };
    // One turn of the event loop settles all promises that wait only for other promises.
    await nextTurn();
    const unfinished = await this.#waitFor(endMs, 1, () => awaited().filter(isWork));
    // This wait includes new connections that look idle, because one may have received only the
    // first part of a response. Each poll costs a garbage collection, so these polls back off.
    const remaining = await this.#waitFor(endMs, 2, () => {
      const work = [this.#before, this.#beforeLoad ?? this.#before].flatMap(activeSince);
      const kinds = [...awaited(), ...work.filter(isWork)];
      return kinds.length > 0 && this.#canEmit() ? kinds : [];
    });
    const emitting = remaining.filter(isWork);
    this.#requests.stop();
    if (this.#lateCall !== undefined) throw this.#lateCall;
    if (emitting.length > 0) {
      throw new AppError(
        `map has ended, but work that it started (${emitting.join(', ')}) can still call emit; ` +
          'await that work in map, for example with for…of instead of forEach(async …), or stop ' +
          'it, as with clearTimeout. Keep no reference to emit after map returns',
      );
    }
    for (const kind of new Set([...unfinished, ...remaining])) {
      this.#timeouts.set(kind, (this.#timeouts.get(kind) ?? 0) + 1);
    }
    if (unfinished.length === 0) return;
    this.#warn(
      `the app is still running background work (${unfinished.join(', ')}); await or stop that ` +
        'work, because the job does not wait for it any longer',
    );
  }

  /** Polls until `pending` lists nothing. Returns the kinds that are left at `endMs`. */
  async #waitFor(endMs: number, backoff: number, pending: () => string[]): Promise<string[]> {
    for (let pollMs = POLL_MS; this.#lateCall === undefined; pollMs *= backoff) {
      const kinds = pending();
      const leftMs = endMs - performance.now();
      if (kinds.length === 0 || leftMs < 0) return [...new Set(kinds)];
      await sleep(Math.min(pollMs, leftMs + 1));
    }
    return [];
  }

  #canEmit(): boolean {
    if (this.#emitter === undefined) return false;
    collectGarbage();
    return this.#emitter.deref() !== undefined;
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
