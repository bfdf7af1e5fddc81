/** Clerks that continuously put, append and get, and record their history. */

import type { Clerk, KvStore } from '../../../src/services/kv/index.js';
import type { Operation } from '../../../src/tools/checker/public.js';

export interface LoadOptions {
  readonly clerks: number;
  readonly keys: readonly string[];
}

export class RecordedLoad {
  readonly history: Operation[] = [];
  readonly #startedAt = process.hrtime.bigint();
  readonly #clients: readonly Promise<void>[];
  readonly #waiting: { readonly count: number; readonly resolve: () => void }[] = [];
  #isOver = false;

  constructor(store: KvStore, { clerks, keys }: LoadOptions) {
    this.#clients = Array.from({ length: clerks }, (_, at) => {
      return this.#client(store.clerk(), at + 1, keys);
    });
  }

  /** Resolves when so many operations more have been answered. */
  more(count: number): Promise<void> {
    const goal = this.history.length + count;
    return new Promise((resolve) => this.#waiting.push({ count: goal, resolve }));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }

  async #client(clerk: Clerk, number: number, keys: readonly string[]): Promise<void> {
    for (let at = 1; !this.#isOver; at++) {
      const key = keys[(number * at) % keys.length] as string;
      const value = `${number}.${at};`;
      const op = at % 2 === 0 ? 'get' : at % 20 === 1 ? 'put' : 'append';
      const call = this.#now();
      const read = op === 'get' ? { value: await clerk.get(key) } : {};
      if (op !== 'get') await clerk[op](key, value);
      const [client, result] = [`c${number}`, { ok: true, ...read }];
      const written = op === 'get' ? {} : { value };
      this.history.push({ client, op, key, ...written, result, call, return: this.#now() });
      for (const { count, resolve } of this.#waiting) if (this.history.length >= count) resolve();
    }
  }

  #now(): number {
    return Number(process.hrtime.bigint() - this.#startedAt);
  }
}
