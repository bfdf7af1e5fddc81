/**
 * Replacements for `async` and `await`, for code that returns promises and also runs in the
 * simulator. The callbacks of a native promise wait until the current call stack ends, so they
 * cannot run during the synchronous `simulate()`. An `async` function always returns a native
 * promise. These functions take the promise class as an argument, and the simulator passes its own.
 */

/** The body of an asynchronous function, which uses `yield* awaited(x)` instead of `await x`. */
export type AsyncBody<T> = Generator<unknown, T, unknown>;

export function* awaited<T>(value: T | Promise<T>): AsyncBody<T> {
  return (yield value) as T;
}

/** Runs `body` like an `async` function: at once, until it first waits. */
export function runAsync<T>(promises: PromiseConstructor, body: AsyncBody<T>): Promise<T> {
  return new promises((resolve, reject) => {
    const resume = (method: 'next' | 'throw', argument?: unknown): void => {
      try {
        const step = body[method](argument);
        if (step.done === true) resolve(step.value);
        else promises.resolve(step.value).then(onValue, onError);
      } catch (error) {
        reject(error);
      }
    };
    const onValue = (value: unknown): void => resume('next', value);
    const onError = (error: unknown): void => resume('throw', error);
    resume('next');
  });
}

/** `promises.resolve(value)` for hot paths. V8 inlines the call only on the constant `Promise`. */
export function resolved<T>(promises: PromiseConstructor, value: T): Promise<T> {
  return promises === Promise ? Promise.resolve(value) : promises.resolve(value);
}

/** Returns the promise of `start`. If `start` throws, returns a rejected promise instead. */
export function tryAsync<T>(promises: PromiseConstructor, start: () => Promise<T>): Promise<T> {
  try {
    return start();
  } catch (error) {
    return promises.reject(error);
  }
}
