/**
 * A production clerk, and the checks that apply to all of its calls. A call ends as soon as its
 * timeout, its signal or `close` requires (S126), and fails only for a true reason (S51).
 */
import { hasCode, messageOf } from '../../../runtime/support/errors.js';
import type { Clerk } from '../../../services/kv/clerk.js';
import { RELEASE_MS_MAX } from '../../../services/kv/lock-session.js';
import type { RequestOptions } from '../../../store/clients/base-client.js';
import { millis } from '../../sim/choices.js';
import type { Coroutine } from '../coroutine.js';
import { fulfilled, type Settled, settled } from '../sim-promise.js';
import { MILLI } from './plan.js';
import type { ProcessContext } from './world.js';

/** The shortest is about one round trip, so that calls also time out without faults. */
const TIMEOUTS_MS = [4, 100, 3000];
/** Timers have a resolution of 1 ms, and a call may set several in a row. */
export const TIMER_SLACK_MS = 10;

/** How a method differs from the others. */
export interface CallRules {
  /** The timeout without the option `timeoutMs`; default: the clerk's. */
  readonly defaultTimeoutMs?: number;
  /** Whether the method lacks the option `timeoutMs`. */
  readonly lacksTimeout?: boolean;
  /** The call may end this much later than its timeout. */
  readonly graceMs?: number;
  /** The mean time until the call's signal is aborted; default: a few round trips. */
  readonly abortMicros?: number;
  /** Returns true for a result that the caller checks itself. */
  readonly isSpecial?: (result: Settled<unknown>) => boolean;
}

/** One call of a method, or all calls of `next` on one iterator. */
export class CheckedCall {
  /** A random timeout and signal, for the caller to pass on. */
  readonly options: { timeoutMs?: number; signal?: AbortSignal } = {};
  readonly #clerk: CheckedClerk;
  readonly #method: string;
  readonly #rules: CallRules;
  readonly #startedAt: number;
  readonly #shortageCount: number;
  #abortedAt = Infinity;

  constructor(clerk: CheckedClerk, method: string, rules: CallRules = {}) {
    const { world, random, loop } = clerk.process;
    this.#clerk = clerk;
    this.#method = method;
    this.#rules = rules;
    this.#startedAt = world.sim.now;
    this.#shortageCount = world.shortageCount;
    if (world.isHealed) return;
    if (!rules.lacksTimeout && random.bernoulli(1, 5)) {
      this.options.timeoutMs = random.pick(TIMEOUTS_MS);
    }
    if (!random.bernoulli(1, 4)) return;
    const controller = new AbortController();
    this.options.signal = controller.signal;
    const abort = (): void => {
      this.#abortedAt = world.sim.now;
      controller.abort('the caller has aborted');
    };
    if (random.bernoulli(1, 6)) abort();
    else loop.after(random.exponential(rules.abortMicros ?? 10 * MILLI) / MILLI, abort);
  }

  /** Waits for a promise that the call has just returned, and checks how and when it settles. */
  *wait<T>(promise: Promise<T>): Coroutine<Settled<T>> {
    const { name, world } = this.#clerk.process;
    const calledAt = world.sim.now;
    const result = yield* settled(promise);
    const outcome = result.ok ? 'resolved' : `failed with '${messageOf(result.error)}'`;
    const text = `${this.#method} ${outcome}`;
    world.sim.narrate(name, `sees that ${text}`);
    if (this.#rules.isSpecial?.(result)) return result;
    const problem = this.#missedEnd(result, calledAt);
    if (problem !== undefined) world.timeline.fail('S126', `in ${name}, ${text}, ${problem}`);
    if (!result.ok && !this.#isTrue(result.error)) {
      world.timeline.fail('S51', `in ${name}, ${text} without a cause`);
    }
    return result;
  }

  get #timeoutMs(): number {
    return this.options.timeoutMs ?? this.#rules.defaultTimeoutMs ?? this.#clerk.timeoutMs;
  }

  /** Describes why the call should have ended earlier, or should have failed. */
  #missedEnd({ ok }: Settled<unknown>, calledAt: number): string | undefined {
    const { now } = this.#clerk.process.world.sim;
    const endedAt = Math.min(this.#abortedAt, this.#clerk.closedAt);
    // A result and an abort may coincide, but a call that starts after the abort must fail.
    if (now > Math.max(endedAt, calledAt) || (ok && endedAt <= this.#startedAt)) {
      const event = endedAt === this.#abortedAt ? 'its signal was aborted' : 'its clerk was closed';
      return `${millis(now - endedAt)} after ${event}`;
    }
    const limitMs = this.#timeoutMs + (this.#rules.graceMs ?? 0) + TIMER_SLACK_MS;
    if (now - calledAt <= MILLI * limitMs) return undefined;
    return `after ${millis(now - calledAt)} with a timeout of ${this.#timeoutMs} ms`;
  }

  #isTrue(error: unknown): boolean {
    const { sim, shortageCount } = this.#clerk.process.world;
    if (hasCode(error, 'INTERRUPTED')) return this.#abortedAt <= sim.now;
    if (hasCode(error, 'CLOSED')) return this.#clerk.isClosed;
    if (hasCode(error, 'MEMORY_FULL')) return shortageCount > this.#shortageCount;
    if (!hasCode(error, 'TIMEOUT')) return false;
    const isDue = sim.now - this.#startedAt >= MILLI * (this.#timeoutMs - 1);
    return isDue || messageOf(error).includes('the session expired');
  }
}

/** Whether an error promises that its write never takes effect. */
export function hadNoEffect(error: unknown): boolean {
  const isRefused = hasCode(error, 'MEMORY_FULL') || hasCode(error, 'USAGE');
  return isRefused || messageOf(error).includes('it has had no effect');
}

export class CheckedClerk {
  readonly process: ProcessContext;
  readonly clerk: Clerk;
  readonly timeoutMs: number;
  /** The keys that the clerk keeps alive, by their values. */
  readonly keptKeys = new Map<string, string>();
  /** Called just before the clerk closes. */
  readonly closeListeners = new Set<() => void>();
  closedAt = Infinity;

  constructor(process: ProcessContext, clerk: Clerk, timeoutMs: number) {
    this.process = process;
    this.clerk = clerk;
    this.timeoutMs = timeoutMs;
  }

  get isClosed(): boolean {
    return this.closedAt !== Infinity;
  }

  /** `start` calls a method with the options that it is given, which are often none. */
  call<T>(
    method: string,
    start: (clerk: Clerk, options: RequestOptions | undefined) => Promise<T>,
    rules?: CallRules,
  ): Coroutine<Settled<T>> {
    const call = new CheckedCall(this, method, rules);
    const hasOptions = Object.keys(call.options).length > 0;
    return call.wait(start(this.clerk, hasOptions ? call.options : undefined));
  }

  *close(): Coroutine {
    this.closedAt = Math.min(this.closedAt, this.process.world.sim.now);
    for (const listener of this.closeListeners) listener();
    yield* this.release(() => this.clerk.close(), new Map(this.keptKeys));
  }

  /** Waits for a `close` that must delete these kept keys, unless the store does not answer. */
  *release(close: () => Promise<void>, keptKeys: ReadonlyMap<string, string>): Coroutine {
    const { name, world } = this.process;
    const { sim, timeline } = world;
    const calledAt = sim.now;
    yield* fulfilled(close());
    const tookMicros = sim.now - calledAt;
    if (tookMicros > MILLI * (RELEASE_MS_MAX + TIMER_SLACK_MS)) {
      timeline.fail('S126', `in ${name}, close took ${millis(tookMicros)}`);
    }
    for (const [value, key] of tookMicros < MILLI * RELEASE_MS_MAX ? keptKeys : []) {
      if (timeline.of(key).latest.entries.get(key)?.value !== value) continue;
      timeline.fail('S125', `'${key}' still exists, although its owner in ${name} has closed`);
    }
  }
}
