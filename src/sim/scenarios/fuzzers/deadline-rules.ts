/** Checks when a sharded client's requests must time out, and how often it may set its timer. */
import type { TimeLimit } from '../../../../actors/shards/shard-queue.js';
import { type Ground, MILLI } from './fuzzer.js';
import type { ShardRequests } from './shard-requests.js';

/** No timer is longer; one that is later than that has found a thread that stood still. */
const LOOK_MICROS = 100 * MILLI;

export class DeadlineRules {
  readonly #ground: Ground;
  readonly #requests: ShardRequests;
  readonly #byId = new Map<number, { askedAt: number; readonly limit: TimeLimit }>();
  /** When the timer fires; undefined: none runs. */
  lookAt: number | undefined;
  /** The last look left somebody whose time was over. */
  #hasSpared = false;
  /** Who was spared then is due from then on. */
  #lookedAt = 0;

  constructor(ground: Ground, requests: ShardRequests) {
    this.#ground = ground;
    this.#requests = requests;
  }

  asked(id: number, askedAt: number, limit: TimeLimit | undefined): void {
    if (limit !== undefined) this.#byId.set(id, { askedAt, limit });
  }

  /** A timer runs to the first deadline, but for a microsecond for each of so many requests. */
  check(now: number, count: number): void {
    const { lookAt = Number.POSITIVE_INFINITY } = this;
    for (const [id, { askedAt, limit }] of this.#byId) {
      const dueAt = Math.max(askedAt + limit.micros, this.#lookedAt);
      if (!this.#requests.open.has(id)) this.#byId.delete(id);
      else this.#ground.expect(lookAt <= dueAt + count, 'a timer runs');
    }
    this.#ground.expect((this.lookAt ?? now) <= now + LOOK_MICROS, 'no timer is long');
  }

  /** The timer fires, perhaps early; if very late, nobody's time ran, and the mail comes first. */
  look(now: number, over: () => void): void {
    const { open } = this.#requests;
    const { size } = open;
    const late = now - (this.lookAt ?? now);
    this.lookAt = undefined;
    this.#lookedAt = now;
    const maySpare = late > LOOK_MICROS && !this.#hasSpared;
    this.#hasSpared = false;
    for (const [id, it] of this.#byId) {
      if (late > LOOK_MICROS) it.askedAt = Math.min(now, it.askedAt + late);
      if (it.askedAt + it.limit.micros > now) continue;
      if (maySpare) this.#hasSpared ||= open.has(id);
      else this.#requests.end(id, 'timeout', open.get(id)?.wasSent === true);
    }
    over();
    const isNeeded = [...this.#byId.keys()].some((id) => open.has(id));
    this.#ground.same(this.lookAt !== undefined, isNeeded, 'that a timer runs');
    this.#ground.expect((this.lookAt ?? now + size) >= now + size, 'it looks seldom');
  }
}
