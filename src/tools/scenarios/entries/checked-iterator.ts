/** Consumes an iterator of a clerk in all the ways that a caller may. */
import type { Coroutine } from '../coroutine.js';
import { fulfilled, type Settled, settled } from '../sim-promise.js';
import type { CheckedCall } from './checked-clerk.js';
import type { ProcessContext } from './world.js';

type ClerkIterator<T> = AsyncIterableIterator<T> & AsyncDisposable;

export class CheckedIterator<T> {
  readonly #process: ProcessContext;
  readonly #call: CheckedCall;
  readonly #iterator: ClerkIterator<T>;

  constructor(process: ProcessContext, call: CheckedCall, iterable: ClerkIterator<T>) {
    this.#process = process;
    this.#call = call;
    this.#iterator = iterable[Symbol.asyncIterator]() as ClerkIterator<T>;
  }

  /**
   * Passes the next items to `take`. At times it calls `next` again before the first call has
   * resolved. Resolves with whether the iteration has ended.
   */
  *read(take: (item: T) => void): Coroutine<Settled<boolean>> {
    const length = this.#process.random.pick([1, 1, 1, 3]);
    const calls = Array.from({ length }, () => this.#iterator.next());
    // Any of the calls may be the one that rejects, before this method waits for it.
    for (const call of calls) call.catch(() => {});
    for (const call of calls) {
      const result = yield* this.#call.wait(call);
      if (!result.ok) return result;
      if (result.value.done === true) return { ok: true, value: true };
      take(result.value.value);
    }
    return { ok: true, value: false };
  }

  /** Ends the iteration, which must also end a pending call of `next` and all later ones. */
  *end(): Coroutine {
    const { name, random, world } = this.#process;
    const iterator = this.#iterator;
    const pending = iterator.next();
    pending.catch(() => {});
    const ended = random.bernoulli(1, 2) ? iterator.return?.() : iterator[Symbol.asyncDispose]();
    const endedAt = world.sim.now;
    yield* fulfilled(ended as Promise<unknown>);
    yield* settled(pending);
    const { done } = yield* fulfilled(iterator.next());
    if (done === true && world.sim.now === endedAt) return;
    world.timeline.fail('S126', `an iterator of ${name} continued after the caller ended it`);
  }
}
