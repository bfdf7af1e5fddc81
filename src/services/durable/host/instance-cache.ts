/**
 * The idle instances that a host keeps in memory. It evicts the least recently used ones.
 *
 * The listeners and unfinished actions of an evicted instance see no further steps. An instance
 * that has ended in another process counts toward the cache until this process reads it.
 */

import { limit } from '../../../../machines/limits.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { Observers } from '../xstate/observers.js';

/** The capacity for observed instances, unless `cacheSize` is larger. */
const OBSERVED_MIN = limit('durable.observedInstances', 10_000, [1, 4]);

interface Cacheable {
  readonly key: string;
  readonly observers: Observers;
}

export class InstanceCache<Instance extends Cacheable> {
  readonly #recent = new Map<string, Instance>();
  /** Older instances that plain actions still observe. Evicting one of these is an error. */
  readonly #observed = new Map<string, Instance>();
  readonly #size: number;
  readonly #onError: (error: ConclaveError) => void;

  constructor(size: number, onError: (error: ConclaveError) => void) {
    this.#size = size;
    this.#onError = onError;
  }

  /** Removes an instance from the cache, and returns it. */
  take(key: string): Instance | undefined {
    const instance = this.#recent.get(key) ?? this.#observed.get(key);
    if (!this.#recent.delete(key)) this.#observed.delete(key);
    return instance;
  }

  add(instance: Instance): void {
    this.#recent.set(instance.key, instance);
    if (this.#recent.size <= this.#size) return;
    for (const it of evict(this.#recent, this.#size)) {
      if (!it.observers.isInUse) continue;
      this.#observed.set(it.key, it);
      it.observers.onUnused = () => {
        if (this.#observed.get(it.key) === it) this.#observed.delete(it.key);
      };
    }
    const limit = Math.max(OBSERVED_MIN(), this.#size);
    if (this.#observed.size > limit) this.#onError(evictionError(evict(this.#observed, limit)));
  }

  clear(): void {
    this.#recent.clear();
    this.#observed.clear();
  }
}

/** Evicts a tenth at a time: finding the oldest key is slow in a Map with many deleted keys. */
function evict<Instance>(instances: Map<string, Instance>, limit: number): readonly Instance[] {
  const evicted: Instance[] = [];
  for (const [key, instance] of instances) {
    if (instances.size <= 0.9 * limit) break;
    instances.delete(key);
    evicted.push(instance);
  }
  return evicted;
}

function evictionError(evicted: readonly Cacheable[]): ConclaveError {
  return new ConclaveError(
    'LIMIT',
    `${evicted.length} instances, such as ${evicted[0]?.key}, were evicted from the cache, so ` +
      'their async actions and the listeners of their actions see no further steps; ' +
      "raise cacheSize, or use 'onSnapshot' instead of a listener",
  );
}
