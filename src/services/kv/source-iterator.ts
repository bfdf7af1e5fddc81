/**
 * Presents a `Source` as an async iterator. Unlike a generator, it can end while a call of `next`
 * is waiting, and it frees the source at once when its signal is aborted or its clerk closes.
 */
import { interrupted, onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { resolved } from '../../runtime/support/promises.js';
import { type BaseClient, withCloseReason } from '../../store/clients/base-client.js';
import type { Source } from './entries/query.js';

const DONE = { done: true, value: undefined } as const;

type OpenSource<T> = (onReady: () => void) => Source<T>;

export class SourceIterator<T> implements AsyncIterableIterator<T> {
  readonly #client: BaseClient;
  readonly #signal: AbortSignal | undefined;
  readonly #open: OpenSource<T>;
  /** The pending calls of `next`, in order. */
  readonly #calls: { resolve(result: IteratorResult<T>): void; reject(error: unknown): void }[] =
    [];
  #source: Source<T> | undefined;
  #unsubscribes: (() => void)[] = [];
  #hasEnded = false;
  /** A source may report that it is ready during `take`, which must not reorder the items. */
  #isServing = false;
  /** The failure that has ended the iteration, until a call of `next` has reported it. */
  #error: unknown;

  /** The first call of `next` opens the source, and rejects if `open` throws. */
  constructor(client: BaseClient, signal: AbortSignal | undefined, open: OpenSource<T>) {
    this.#client = client;
    this.#signal = signal;
    this.#open = open;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<T>> {
    // Most items are ready, and then the call need not be queued.
    try {
      const value = this.#calls.length === 0 ? this.#source?.take() : undefined;
      if (value !== undefined) return resolved(this.#client.Promise, { done: false, value });
    } catch (error) {
      this.#end(error);
    }
    return new this.#client.Promise((resolve, reject) => {
      this.#calls.push({ resolve, reject });
      this.#serve();
    });
  }

  return(): Promise<IteratorResult<T>> {
    this.#end(undefined);
    return this.#client.Promise.resolve(DONE);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#end(undefined);
    return this.#client.Promise.resolve();
  }

  readonly #serve = (): void => {
    if (this.#isServing) return;
    this.#isServing = true;
    try {
      while (this.#calls.length > 0 && !this.#hasEnded) {
        this.#source ??= this.#start();
        const value = this.#source.take();
        if (value !== undefined) this.#calls.shift()?.resolve({ done: false, value });
        else if (this.#source.isDone) this.#end(undefined);
        else break;
      }
    } catch (error) {
      this.#end(error);
    }
    this.#isServing = false;
    if (!this.#hasEnded) return;
    for (const call of this.#calls.splice(0)) {
      if (this.#error === undefined) call.resolve(DONE);
      else call.reject(this.#error);
      this.#error = undefined;
    }
  };

  #start(): Source<T> {
    const aborted = () => interrupted('the iteration was aborted', this.#signal);
    if (this.#signal?.aborted) throw aborted();
    this.#unsubscribes = [
      onAbort(this.#signal, () => this.#end(aborted())),
      this.#client.onClose(() => {
        const error = new ConclaveError('CLOSED', 'the clerk was closed');
        this.#end(withCloseReason(error, this.#client.closeReason));
      }),
    ];
    return this.#open(this.#serve);
  }

  #end(error: unknown): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#error = error;
    this.#source?.close();
    this.#source = undefined;
    for (const unsubscribe of this.#unsubscribes) unsubscribe();
    this.#serve();
  }
}
