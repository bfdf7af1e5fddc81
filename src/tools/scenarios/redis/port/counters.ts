/**
 * Counters that reveal which commands incremented them. Each command adds a different power of
 * four, so any value that is read shows whether each command took effect, and whether it did so
 * twice.
 */
import type { PlainReply } from '../encoding.js';

/** The number of commands per counter. 4^24 is a safe integer. */
const PLACES = 24;

/** Whether a command took effect, according to its reply. */
export type Verdict = 'done' | 'never' | 'unknown';

const UNKNOWN = /may have taken effect|has taken effect on some/;

/** `reply` is undefined if the connection ended first. */
export function verdictOf(reply: PlainReply | undefined): Verdict {
  if (reply === undefined) return 'unknown';
  if (typeof reply !== 'string' || !reply.startsWith('-')) return 'done';
  return UNKNOWN.test(reply) ? 'unknown' : 'never';
}

/** A violated invariant and its message. */
export type Problem = readonly [invariant: string, detail: string];

export class Counter {
  readonly key: string;
  #count = 0;
  /** Bit masks of the commands that were acknowledged, refused, and seen by a read. */
  #done = 0;
  #never = 0;
  #seen = 0;

  constructor(key: string) {
    this.key = key;
  }

  get isFull(): boolean {
    return this.#count === PLACES;
  }

  /** The acknowledged commands, which every later read must see. */
  get done(): number {
    return this.#done;
  }

  /** Returns the number of a new command. */
  issue(): number {
    return this.#count++;
  }

  settle(place: number, verdict: Verdict): Problem | undefined {
    if (verdict === 'done') this.#done |= 1 << place;
    if (verdict !== 'never') return undefined;
    this.#never |= 1 << place;
    return this.#denied();
  }

  /** Checks a value that was read. `known` is the value of `done` when the read began. */
  check(reply: PlainReply, known: number): Problem | undefined {
    const value = Number(reply ?? 0);
    if (!Number.isSafeInteger(value) || value < 0 || Array.isArray(reply)) {
      return ['S14', `'${this.key}' holds ${JSON.stringify(reply)} instead of a count`];
    }
    let mask = 0;
    let rest = value;
    for (let place = 0; rest > 0; place++) {
      const count = rest % 4;
      rest = Math.floor(rest / 4);
      if (place >= this.#count)
        return ['S14', `'${this.key}' holds ${value}, more than the clients added`];
      if (count > 1)
        return ['S15', `command ${place} on '${this.key}' took effect ${count} times, not once`];
      if (count === 1) mask |= 1 << place;
    }
    this.#seen |= mask;
    const lost = known & ~mask;
    if (lost !== 0)
      return ['S13', `'${this.key}' lacks the acknowledged increments [${placesIn(lost)}]`];
    return this.#denied();
  }

  #denied(): Problem | undefined {
    const denied = this.#never & this.#seen;
    if (denied === 0) return undefined;
    const which = `commands [${placesIn(denied)}] on '${this.key}'`;
    return ['S14', `${which} took effect, but were reported as failed`];
  }
}

export function amountOf(place: number): number {
  return 4 ** place;
}

function placesIn(mask: number): readonly number[] {
  return Array.from({ length: PLACES }, (_, place) => place).filter((it) => (mask >> it) & 1);
}

/** A series of counters. A new one starts when the last one is full. */
export class Counters {
  readonly all: Counter[] = [];
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** A counter that is not full. */
  get open(): Counter {
    let last = this.all.at(-1);
    if (last === undefined || last.isFull) {
      last = new Counter(`${this.#prefix}${this.all.length}`);
      this.all.push(last);
    }
    return last;
  }
}
