/**
 * Counters that reveal which commands incremented them. Each command adds a different power of
 * four, so any value that is read shows whether each command took effect, and whether it did so
 * twice.
 */
import type { PlainReply } from '../encoding.js';

/** Four to the power of that is far below 2^53. */
const PLACES = 24;

/** What a client may conclude from a reply. */
export type Verdict = 'done' | 'never' | 'unknown';

const UNKNOWN = /may have taken effect|has taken effect on some/;

/** Undefined: the connection has ended without one. */
export function verdictOf(reply: PlainReply | undefined): Verdict {
  if (reply === undefined) return 'unknown';
  if (typeof reply !== 'string' || !reply.startsWith('-')) return 'done';
  return UNKNOWN.test(reply) ? 'unknown' : 'never';
}

/** An invariant, and what is wrong. */
export type Problem = readonly [invariant: string, detail: string];

export class Counter {
  readonly key: string;
  #count = 0;
  /** A bit for each command: told that it was done, told that it never will be, seen by anybody. */
  #done = 0;
  #never = 0;
  #seen = 0;

  constructor(key: string) {
    this.key = key;
  }

  get isFull(): boolean {
    return this.#count === PLACES;
  }

  /** What was done by now: whoever asks from now on must see it. */
  get done(): number {
    return this.#done;
  }

  /** The number of another command. */
  issue(): number {
    return this.#count++;
  }

  settle(place: number, verdict: Verdict): Problem | undefined {
    if (verdict === 'done') this.#done |= 1 << place;
    if (verdict !== 'never') return undefined;
    this.#never |= 1 << place;
    return this.#denied();
  }

  /** Somebody was told this value, who asked when the commands in `known` had been done. */
  check(reply: PlainReply, known: number): Problem | undefined {
    const value = Number(reply ?? 0);
    if (!Number.isSafeInteger(value) || value < 0 || Array.isArray(reply)) {
      return ['S14', `'${this.key}' was read as ${JSON.stringify(reply)}`];
    }
    let mask = 0;
    let rest = value;
    for (let place = 0; rest > 0; place++) {
      const count = rest % 4;
      rest = Math.floor(rest / 4);
      if (place >= this.#count) return ['S14', `'${this.key}' has what nobody sent: ${value}`];
      if (count > 1) return ['S15', `command ${place} on '${this.key}' took effect ${count} times`];
      if (count === 1) mask |= 1 << place;
    }
    this.#seen |= mask;
    const lost = known & ~mask;
    if (lost !== 0) return ['S13', `commands [${placesIn(lost)}] on '${this.key}' are lost`];
    return this.#denied();
  }

  #denied(): Problem | undefined {
    const denied = this.#never & this.#seen;
    if (denied === 0) return undefined;
    const which = `commands [${placesIn(denied)}] on '${this.key}'`;
    return ['S14', `${which} took effect, and their clients were told that they never would`];
  }
}

export function amountOf(place: number): number {
  return 4 ** place;
}

function placesIn(mask: number): readonly number[] {
  return Array.from({ length: PLACES }, (_, place) => place).filter((it) => (mask >> it) & 1);
}

/** The counters of a run, one after the other as they are filled. */
export class Counters {
  readonly all: Counter[] = [];
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** One with room for another command. */
  get open(): Counter {
    let last = this.all.at(-1);
    if (last === undefined || last.isFull) {
      last = new Counter(`${this.#prefix}${this.all.length}`);
      this.all.push(last);
    }
    return last;
  }
}
