/**
 * The operations of simulated clients and the check of each reply: put, append, get, versioned put,
 * delete and locks.
 */

import {
  decodeAcquired,
  decodeFetched,
  decodeGot,
  decodeHolder,
  decodeWaited,
  decodeWrite,
  encodeAcquire,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodeHolder,
  encodeLeave,
  encodePut,
  encodePutIf,
  encodeRelease,
  encodeRenew,
  encodeWait,
} from '../../../../actors/kv/commands.js';
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { Simulation } from '../../sim/simulation.js';
import type { StoreChecker } from './store-checker.js';

export type Result = HistoryOperation['result'];

/** The reply to an executed operation. */
interface Reply {
  readonly result: Uint8Array;
  /** An earlier copy of it may have been executed before. */
  readonly isRepeated: boolean;
  /** The checker's log length when the operation was called. */
  readonly calledAt: number;
}

/** An operation, and the check of its reply. */
export interface Call {
  readonly kind: RequestKind;
  readonly bytes: Uint8Array;
  readonly history?: Pick<HistoryOperation, 'op' | 'key' | 'value' | 'version'>;
  /** Describes a call that has no `history`. */
  readonly text?: string;
  readonly model?: 'kv' | 'versioned-kv';
  /** The value that it writes, if it does. */
  readonly value?: string;
  /** Checks the reply, and returns the result for the history. */
  readonly check: (reply: Reply) => Result;
  /** A follow-up call, sent this long after the reply. */
  readonly next?: { readonly afterMicros: number; readonly call: Call };
}

export interface OperationsPlan {
  readonly keys: number;
  readonly readsPercent: number;
  readonly lockTtlMicros: number;
}

export interface OperationsWorld {
  readonly sim: Simulation;
  readonly checker: StoreChecker;
}

/** About twice the time needed for a reply, or to commit a lock's expiry. */
const END_MICROS = 8000;

const text = (value: string): Uint8Array => new TextEncoder().encode(value);
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Matches the keys of versioned puts, whose history is checked with a separate model. */
export const VERSIONED_KEY = /^v\d+$/;
/** Matches the unique values that the simulated clients write. */
export const GENERATED_VALUE = /^\w+\.\d+;$/;

export class Operations {
  readonly #name: string;
  readonly #world: OperationsWorld;
  readonly #plan: OperationsPlan;
  readonly #random: Prng;
  #values = 0;
  /** The last version that this client saw of each key. */
  readonly #versions = new Map<string, number>();
  readonly #tokens = new Map<string, number>();

  constructor(name: string, world: OperationsWorld, plan: OperationsPlan, random: Prng) {
    this.#name = name;
    this.#world = world;
    this.#plan = plan;
    this.#random = random;
  }

  randomOperation(): Call {
    return this.#random.below(100) < this.#plan.readsPercent ? this.get() : this.randomWrite();
  }

  /** Anything but a plain read. */
  randomWrite(): Call {
    const random = this.#random;
    const roll = random.below(100);
    if (roll < 25) return this.put();
    if (roll < 55) return this.append();
    if (roll < 61) return this.#fetchAppend();
    if (roll < 70) return this.#delete();
    if (roll < 88) return random.bernoulli(1, 3) ? this.#getVersion() : this.#putIf();
    return this.#lock();
  }

  #value(): string {
    return `${this.#name}.${++this.#values};`;
  }

  #key(prefix: string): string {
    return `${prefix}${this.#random.below(this.#plan.keys)}`;
  }

  get(key = this.#key('k')): Call {
    return {
      kind: 'read',
      bytes: encodeGet(key),
      history: { op: 'get', key },
      check: ({ result, calledAt }) => {
        const got = decodeGot(result);
        const value = got === null ? null : textOf(got.value);
        const version = got?.version ?? 0;
        this.#world.checker.read(this.#name, key, { value, version }, calledAt);
        return { ok: true, value };
      },
    };
  }

  #write(op: string, key: string, value: string, bytes: Uint8Array): Call {
    return {
      kind: 'once',
      bytes,
      value,
      history: { op, key, value },
      check: ({ result }) => {
        if (op !== 'append' || result.byteLength === 9) decodeWrite(result);
        this.#world.checker.acknowledged(this.#name, value);
        return { ok: true };
      },
    };
  }

  put(key = this.#key('k'), value = this.#value()): Call {
    return this.#write('put', key, value, encodePut(key, text(value)));
  }

  append(key = this.#key('k'), value = this.#value()): Call {
    return this.#write('append', key, value, encodeAppend(key, text(value), false));
  }

  #fetchAppend(): Call {
    const [key, value] = [this.#key('k'), this.#value()];
    const call = this.#write('append', key, value, encodeAppend(key, text(value), true));
    return {
      ...call,
      check: (reply) => {
        const { result, calledAt } = reply;
        const before = textOf(decodeFetched(result));
        this.#world.checker.fetched(this.#name, key, before, calledAt);
        return call.check(reply);
      },
    };
  }

  #delete(): Call {
    const key = this.#key('k');
    const history = { op: 'delete', key };
    return { kind: 'once', bytes: encodeDelete(key), history, check: () => ({ ok: true }) };
  }

  #getVersion(): Call {
    const key = this.#key('v');
    return {
      kind: 'read',
      bytes: encodeGet(key),
      model: 'versioned-kv',
      history: { op: 'get', key },
      check: ({ result, calledAt }) => {
        const got = decodeGot(result);
        const value = got === null ? null : textOf(got.value);
        const version = got?.version ?? 0;
        this.#world.checker.read(this.#name, key, { value, version }, calledAt);
        this.#versions.set(key, version);
        return got === null ? { ok: true, value } : { ok: true, value, version };
      },
    };
  }

  /** Half of these use no session, because the version check makes a duplicate harmless. */
  #putIf(): Call {
    const [key, value] = [this.#key('v'), this.#value()];
    const isPlain = this.#random.bernoulli(1, 2);
    const known = this.#versions.get(key) ?? 0;
    const version = this.#random.bernoulli(1, 10) ? this.#random.below(known + 2) : known;
    return {
      kind: isPlain ? 'plain' : 'once',
      bytes: encodePutIf(key, text(value), version),
      value,
      model: 'versioned-kv',
      history: { op: 'put-if', key, value, version },
      check: ({ result, isRepeated }) => {
        const written = decodeWrite(result);
        if (written.ok) {
          this.#versions.set(key, written.version);
          this.#world.checker.acknowledged(this.#name, value);
          return { ok: true, version: written.version };
        }
        this.#versions.delete(key);
        if (isPlain) {
          // The network may duplicate even a message that was sent only once.
          this.#world.sim.sometimes(isRepeated ? 'kv: maybe' : 'kv: maybe, though sent once');
          return null;
        }
        this.#world.checker.refused(this.#name, value);
        return { ok: false, error: written.error };
      },
    };
  }

  /** The reference model checks mutual exclusion. */
  #lock(): Call {
    const name = this.#key('l');
    const held = this.#tokens.get(name);
    const roll = this.#random.below(4);
    if (roll === 0) return this.#holder(name);
    if (held !== undefined && roll < 3) {
      const isRelease = this.#random.bernoulli(1, 2);
      if (isRelease) this.#tokens.delete(name);
      const bytes = isRelease
        ? encodeRelease(name, held)
        : encodeRenew(name, held, this.#plan.lockTtlMicros);
      const text = `${isRelease ? 'release' : 'renew'} ${name}`;
      return { kind: 'once', bytes, text, check: () => ({ ok: true }) };
    }
    return roll === 3 ? this.#wait(name) : this.acquire(this.#plan.lockTtlMicros, name);
  }

  /**
   * Joins the lock's queue or renews the place, and later asks once more or leaves. A client that
   * does not come back stands for a waiter that died. The reference model checks the order.
   */
  #wait(name: string): Call {
    const { lockTtlMicros: ttlMicros } = this.#plan;
    const [ticket, address, owner] = [this.#name, this.#name, this.#name];
    const wait: Call = {
      kind: 'once',
      text: `wait ${name}`,
      bytes: encodeWait(name, { ticket, address, placeMicros: ttlMicros, owner, ttlMicros }),
      check: ({ result }) => {
        const outcome = decodeWaited(result);
        if (outcome.isHeld) this.#tokens.set(name, outcome.holder.token);
        return { ok: outcome.isHeld };
      },
    };
    const leave: Call = {
      ...wait,
      text: `leave ${name}`,
      bytes: encodeLeave(name, ticket),
      check: () => ({ ok: true }),
    };
    const call = this.#random.bernoulli(1, 4) ? leave : wait;
    return { ...wait, next: { afterMicros: 1 + this.#random.below(ttlMicros), call } };
  }

  /** Takes a lock and lets it expire. */
  acquire(ttl = this.#plan.lockTtlMicros, name = this.#key('l')): Call {
    return {
      kind: 'once',
      text: `acquire ${name} for ${ttl} µs`,
      bytes: encodeAcquire(name, this.#name, ttl),
      // Read the holder when the TTL has passed but the expiry may not be committed yet.
      next: {
        afterMicros: ttl - END_MICROS / 2 + this.#random.below(END_MICROS),
        call: this.#holder(name),
      },
      check: ({ result }) => {
        const { isHeld, holder } = decodeAcquired(result);
        this.#world.sim.sometimes(`kv: lock ${isHeld ? 'acquired' : 'held by another'}`);
        if (isHeld) this.#tokens.set(name, holder.token);
        return { ok: isHeld };
      },
    };
  }

  #holder(name: string): Call {
    return {
      kind: 'read',
      text: `holder ${name}`,
      bytes: encodeHolder(name),
      check: ({ result, calledAt }) => {
        const token = decodeHolder(result)?.token ?? 0;
        this.#world.checker.holds(this.#name, name, token, calledAt);
        return { ok: true };
      },
    };
  }
}
