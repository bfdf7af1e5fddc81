/**
 * Generates histories that are linearizable by construction, for the checker's benchmark and tests.
 * Each client runs one operation at a time. An operation takes effect at a random instant between
 * its call and return, and gets the result that a correct store would give.
 */

import { type Prng, type Seed, stream } from '../src/runtime/random/prng.js';
import type { Operation, OperationResult } from '../src/tools/checker/operation.js';

export interface HistoryShape {
  readonly seed: Seed;
  readonly model: 'kv' | 'register' | 'versioned-kv' | 'lock';
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  /** The average number of operations in flight, at most `clients`. */
  readonly inFlight: number;
  /** The number of distinct values written. 0 makes every value unique. */
  readonly values?: number;
  /** Operations per thousand whose reply is lost. Half of them take effect, possibly late. */
  readonly lostPerMille?: number;
}

const DURATION_NANOS = 1_000_000;

/** The timing of an operation whose type and result are not chosen yet. */
interface Planned {
  readonly client: number;
  readonly key: string;
  readonly call: number;
  /** When the operation takes effect, or `Infinity` if it never does. */
  readonly effect: number;
  readonly return: number | null;
}

/** Returns the operations in the order of their effects. Those that never take effect come last. */
export function linearizableHistory(shape: HistoryShape): Operation[] {
  const random = stream(shape.seed, 'histories');
  const planned = plan(shape, random).sort((a, b) => (a.effect < b.effect ? -1 : 1));
  const store = shape.model === 'lock' ? new LockStore() : new Store(shape, random);
  return planned.map((operation) => store.perform(operation));
}

function plan(shape: HistoryShape, random: Prng): Planned[] {
  const { clients, inFlight, keys, lostPerMille = 0 } = shape;
  const pause = Math.round((DURATION_NANOS * (clients - inFlight)) / inFlight);
  const planned: Planned[] = [];
  const clock = Array.from({ length: clients }, () => random.below(DURATION_NANOS));
  for (let n = 0; n < shape.operations; n++) {
    const client = n % clients;
    const between = pause === 0 ? 0 : random.uniform(pause >> 1, pause + (pause >> 1));
    const call = (clock[client] as number) + 1 + between;
    const duration = random.uniform(DURATION_NANOS >> 1, DURATION_NANOS + (DURATION_NANOS >> 1));
    clock[client] = call + duration;
    const key = `key-${random.below(keys)}`;
    if (!random.bernoulli(lostPerMille, 1000)) {
      const effect = call + random.below(duration + 1);
      planned.push({ client, key, call, effect, return: call + duration });
    } else {
      const effect = random.bernoulli(1, 2) ? call + random.below(4 * duration) : Infinity;
      planned.push({ client, key, call, effect, return: null });
    }
  }
  return planned;
}

interface Entry {
  readonly value: string | null;
  readonly version: number;
}

const MISSING: Entry = { value: null, version: 0 };

class Store {
  readonly #shape: HistoryShape;
  readonly #random: Prng;
  readonly #entries = new Map<string, Entry>();
  /** The last version of each key that each client saw. */
  readonly #seen = new Map<string, number>();
  #written = 0;

  constructor(shape: HistoryShape, random: Prng) {
    this.#shape = shape;
    this.#random = random;
  }

  perform({ client, key, call, effect, return: end }: Planned): Operation {
    const entry = this.#entries.get(key) ?? MISSING;
    const base = { client: `c${client}`, key, call, return: end };
    const asked = this.#ask(client, key);
    const [next, result] = answer(entry, asked);
    if (effect !== Infinity) {
      this.#entries.set(key, next);
      this.#seen.set(`${client} ${key}`, next.version);
    }
    return { ...base, ...asked, result: end === null ? null : result };
  }

  #ask(client: number, key: string): Pick<Operation, 'op' | 'value' | 'version'> {
    const random = this.#random;
    const { model } = this.#shape;
    if (random.bernoulli(1, 2)) return { op: 'get', value: null, version: null };
    if (model === 'versioned-kv') {
      const seen = this.#seen.get(`${client} ${key}`) ?? 0;
      const version = random.bernoulli(1, 10) ? random.below(seen + 3) : seen;
      return { op: 'put-if', value: this.#value(client), version };
    }
    const draw = model === 'register' ? 0 : random.below(20);
    if (draw === 19) return { op: 'delete', value: null, version: null };
    return { op: draw < 10 ? 'put' : 'append', value: this.#value(client), version: null };
  }

  #value(client: number): string {
    const { values = 0 } = this.#shape;
    this.#written++;
    return values === 0 ? `c${client}-${this.#written};` : `v${this.#random.below(values)};`;
  }
}

function answer(
  entry: Entry,
  { op, value, version }: Pick<Operation, 'op' | 'value' | 'version'>,
): readonly [Entry, OperationResult] {
  if (op === 'get') return [entry, { ok: true, value: entry.value, version: entry.version }];
  if (op === 'delete') return [MISSING, { ok: true }];
  if (op === 'put-if' && version !== entry.version) {
    if (entry.version === 0) return [entry, { ok: false, error: 'nokey' }];
    return [entry, { ok: false, error: 'version', version: entry.version }];
  }
  const before = op === 'append' ? (entry.value ?? '') : '';
  const next = { value: before + (value as string), version: entry.version + 1 };
  return [next, op === 'put-if' ? { ok: true, version: next.version } : { ok: true }];
}

/** A client that holds the lock releases it. Any other client tries to acquire it. */
class LockStore {
  readonly #holders = new Map<string, string>();
  readonly #tokens = new Map<string, number>();

  perform({ client: number, key, call, effect, return: end }: Planned): Operation {
    const client = `c${number}`;
    const holder = this.#holders.get(key);
    const base = { client, key, call, return: end };
    if (holder === client) {
      if (effect !== Infinity) this.#holders.delete(key);
      const version = this.#tokens.get(key) ?? null;
      return { ...base, op: 'release', version, result: end === null ? null : { ok: true } };
    }
    const ok = holder === undefined;
    const version = (this.#tokens.get(key) ?? 0) + 1;
    if (ok && effect !== Infinity) {
      this.#holders.set(key, client);
      this.#tokens.set(key, version);
    }
    const result = ok ? { ok, version } : { ok };
    return { ...base, op: 'acquire', version: null, result: end === null ? null : result };
  }
}
