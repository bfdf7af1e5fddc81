/**
 * Clients that compete for locks with `SET NX PX` at every server. A client may rely on its lock
 * from the reply until the TTL has passed since it sent the request, or until it sends the release.
 * These intervals must not overlap. All clients run in this process, so they share one clock.
 */
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { NAMES_WITH_SPARE, type Name } from '../machines.js';
import type { Run } from './run.js';

const KEYS = ['lock:1', 'lock:2', 'lock:3', 'lock:4'];
const PACE_MS = 200;
/** A client allows for this much clock drift. */
const DRIFT = 0.01;
const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";

interface Holder {
  readonly token: string;
  untilMs: number;
}

export class Locks {
  count = 0;
  readonly #run: Run;
  readonly #random: Prng;
  readonly #holders = new Map<string, Holder>();

  constructor(run: Run, random: Prng) {
    this.#run = run;
    this.#random = random;
  }

  start(): void {
    for (const server of NAMES_WITH_SPARE) {
      for (const key of KEYS) this.#run.spawn(() => this.#compete(server, key));
    }
  }

  async #compete(server: Name, key: string): Promise<void> {
    const connection = this.#run.connect(server);
    for (let n = 1; ; n++) {
      await this.#run.sleep(this.#random.below(2 * PACE_MS));
      const token = `${server}.${n}`;
      // Long TTLs span several changes of leader.
      const ttlMs = this.#random.pick([1000, 5000, 20_000]);
      const holder = { token, untilMs: performance.now() + (1 - DRIFT) * ttlMs };
      if ((await connection.ask(['SET', key, token, 'NX', 'PX', `${ttlMs}`])) !== 'OK') continue;
      this.#grant(key, holder);
      if (this.#random.bernoulli(1, 3)) this.#run.spawn(() => this.#release(key, holder, ttlMs));
    }
  }

  #grant(key: string, holder: Holder): void {
    const nowMs = performance.now();
    // The reply came too late to be relied on.
    if (holder.untilMs <= nowMs) return;
    const previous = this.#holders.get(key);
    if (previous !== undefined && previous.untilMs > nowMs) {
      const early = `${Math.round(previous.untilMs - nowMs)} ms before ${previous.token} loses it`;
      throw new Error(`two lock holders: ${holder.token} got ${key} ${early}`);
    }
    this.#holders.set(key, holder);
    this.count++;
  }

  async #release(key: string, holder: Holder, ttlMs: number): Promise<void> {
    await this.#run.sleep(this.#random.below(ttlMs));
    holder.untilMs = 0;
    const server = this.#random.pick(NAMES_WITH_SPARE);
    await this.#run.ask(server, ['EVAL', RELEASE, '1', key, holder.token]);
  }
}
