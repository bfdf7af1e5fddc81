/**
 * The time and the random values that a user's `apply` sees. They derive from the operation's log
 * entry, so every replica and every replay gets the same ones. Stored entries depend on these
 * formulas, so they must not change.
 */
import { createHash } from 'node:crypto';
import type { ApplyContext } from '../../../actors/rsm/state-machine.js';
import type { FillBytes, GlobalSource } from '../../runtime/globals/wrappers.js';
import { Prng } from '../../runtime/random/prng.js';

export const SEED_BYTES = 16;

/**
 * The clocks stand at the entry's time for this many readings, and then advance by 1 µs with each
 * reading. A loop that waits for a later time would otherwise block every replica forever.
 */
const STEADY_READINGS = 1_000_000;
const BLOCK_BYTES = 64;
/** The number of the block that seeds `Math.random`. The blocks of `crypto` count from 0. */
const MATH_BLOCK = -1;

export class EntryValues implements GlobalSource {
  /** The secret that makes the random values unpredictable. Absent before cluster version 7. */
  readonly seed: Uint8Array | undefined;
  readonly #offsetMicros: number;
  readonly #timeMicros: number;
  readonly #index: number;
  readonly #position: number;
  #readings = 0;
  #blocks = 0;
  #prng: Prng | undefined;

  /** `position` counts the earlier operations of the same entry. */
  constructor(seed: Uint8Array | undefined, context: ApplyContext, position: number) {
    this.seed = seed;
    this.#offsetMicros = context.offsetMicros ?? 0;
    this.#timeMicros = context.timeMicros;
    this.#index = context.index;
    this.#position = position;
  }

  /** Reads log time, which serves as the monotonic clock. */
  elapsedMicros(): number {
    return this.#timeMicros + Math.max(0, ++this.#readings - STEADY_READINGS);
  }

  unixMs(): number {
    return Math.floor((this.elapsedMicros() + this.#offsetMicros) / 1000);
  }

  timeOriginMs(): number {
    return this.#offsetMicros / 1000;
  }

  /** Like `Math.random`. Its results reveal nothing about the bytes of `crypto`. */
  random(): number {
    if (this.#prng === undefined) {
      const block = this.#block(MATH_BLOCK);
      const word = (at: number): number => block.readUInt32LE(4 * at);
      this.#prng = new Prng([word(0), word(1), word(2), word(3) | 1]);
    }
    return ((this.#prng.uint32() >>> 11) * 2 ** 32 + this.#prng.uint32()) / 2 ** 53;
  }

  /** Without a seed, a client could compute the values, so `crypto` stays real. */
  randomBytes(): FillBytes | undefined {
    return this.seed && ((bytes) => this.#fill(bytes));
  }

  /** An entry without a seed may be an acknowledged one of an earlier release. */
  keyRefusal(): string | undefined {
    const remedy = 'generate the key before submit(), and pass it in the operation';
    return this.seed && `would give each replica another key; ${remedy}`;
  }

  /** Overwrites `bytes` with cryptographically strong values. */
  #fill(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
      bytes.set(this.#block(this.#blocks++).subarray(0, bytes.length - at), at);
    }
  }

  #block(number: number): Buffer {
    const place = [this.#timeMicros, this.#index, this.#position, number].join();
    const hash = createHash('sha512').update(this.seed ?? '');
    return hash.update(place).digest();
  }
}
