/**
 * Promises whose callbacks run in a simulated thread. The callbacks of a native promise could run
 * only after `simulate()` has returned. Production code that takes its promise class as a port gets
 * this one; see `runtime/support/promises.ts`.
 */
import type { EventLoop } from '../../runtime/support/event-loop.js';
import type { Coroutine } from './coroutine.js';

const NATIVE_PROMISE =
  'the simulator cannot wait for a native promise: instead of an async function, use ' +
  'runtime/support/promises.ts';

type PromiseLoop = Pick<EventLoop, 'gather' | 'soon'>;
type Executor<T> = (
  resolve: (value: T | PromiseLike<T>) => void,
  reject: (reason?: unknown) => void,
) => void;
type Handler<T, R> = ((value: T) => R | PromiseLike<R>) | null;

export type Settled<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: unknown };

/**
 * The state of the native promise is unused. The inherited methods, such as `catch`, `finally` and
 * `all`, work because the language defines them in terms of the constructor and `then`.
 */
class SimPromise<T> extends Promise<T> {
  /** Each subclass has the loop of one thread. */
  declare static readonly loop: PromiseLoop;
  readonly #class: typeof SimPromise;
  readonly #reactions: ((result: Settled<T>) => void)[] = [];
  #result: Settled<T> | undefined;
  /** Whether the executor has called `resolve` or `reject`. Only its first call counts. */
  #isResolved = false;
  #isHandled = false;

  constructor(executor: Executor<T>) {
    super(() => {});
    this.#class = new.target;
    const reject = (error: unknown): void => this.#resolve({ ok: false, error });
    try {
      executor((value) => this.#resolve({ ok: true, value }), reject);
    } catch (error) {
      reject(error);
    }
  }

  // biome-ignore lint/suspicious/noThenProperty: this class is a promise.
  override then<A = T, B = never>(
    onValue?: Handler<T, A>,
    onError?: Handler<unknown, B>,
  ): Promise<A | B> {
    return new this.#class<A | B>((resolve, reject) => {
      this.subscribe((result) => {
        try {
          if (result.ok) resolve(onValue ? onValue(result.value) : (result.value as unknown as A));
          else if (onError) resolve(onError(result.error));
          else reject(result.error);
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** Calls `reaction` in a microtask of the thread. Unlike `then`, it does not catch exceptions. */
  subscribe(reaction: (result: Settled<T>) => void): void {
    const result = this.#result;
    this.#isHandled = true;
    if (result === undefined) this.#reactions.push(reaction);
    else this.#class.loop.gather(() => reaction(result));
  }

  #resolve(result: Settled<T | PromiseLike<T>>): void {
    if (this.#isResolved) return;
    this.#isResolved = true;
    if (!result.ok || !(result.value instanceof Promise)) this.#settle(result as Settled<T>);
    else if (result.value instanceof SimPromise) result.value.subscribe((it) => this.#settle(it));
    else this.#settle({ ok: false, error: new Error(NATIVE_PROMISE) });
  }

  #settle(result: Settled<T>): void {
    this.#result = result;
    for (const reaction of this.#reactions.splice(0)) this.subscribe(reaction);
    if (result.ok || this.#isHandled) return;
    // An unhandled rejection would end a real process.
    this.#class.loop.soon(() => {
      if (!this.#isHandled) throw result.error;
    });
  }
}

export function promiseClassOf(loop: PromiseLoop): PromiseConstructor {
  return class<T> extends SimPromise<T> {
    static override readonly loop = loop;
  };
}

/** Lets a coroutine wait for a promise of a simulated thread. */
export function* settled<T>(promise: Promise<T>): Coroutine<Settled<T>> {
  if (!(promise instanceof SimPromise)) throw new Error(NATIVE_PROMISE);
  return yield (resume) => promise.subscribe(resume);
}

/** Like `settled`, for a promise that must not reject. */
export function* fulfilled<T>(promise: Promise<T>): Coroutine<T> {
  const result = yield* settled(promise);
  if (result.ok) return result.value;
  throw result.error;
}
