/**
 * The framework for component fuzzers. A fuzzer plays the environment of one component, makes
 * random moves, and checks the component after each move. It has its own clock, so it can skip an
 * hour for free and hit a time limit to the microsecond.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../simulation.js';

export const MILLI = 1000;
export const SECOND = 1_000_000;

export type Move = readonly [weight: number, play: () => void];

export interface Fuzzer {
  readonly moves: readonly Move[];
  /** After each move. */
  check?(): void;
  /** After the last: the world behaves, and the part must come to its end. */
  finish?(): void;
}

/** The part has done what it must not, or has not done what it must. */
export class Broken extends Error {}

export type Class = new (...args: never[]) => unknown;

/** Each round has its own habits: some moves are rare in it, and others frequent. */
const HABITS = [1, 8, 8, 8, 32];

export class Ground {
  readonly random: Prng;
  readonly #wrong: Class | undefined;
  readonly #done: string[] = [];
  readonly #owed: string[] = [];

  /** `wrong` is an injected bug: a subclass of the correct component. */
  constructor(random: Prng, wrong: Class | undefined) {
    this.random = random;
    this.#wrong = wrong;
  }

  /** One round. Throws `Broken`, or what the part throws. */
  play(fuzzer: Fuzzer, count: number): void {
    let sum = 0;
    const ends = fuzzer.moves.map(([weight]) => {
      sum += weight * this.random.pick(HABITS);
      return sum;
    });
    for (let left = count; left > 0; left--) {
      const drawn = this.random.below(sum);
      fuzzer.moves[ends.findIndex((end) => drawn < end)]?.[1]();
      this.settle();
      fuzzer.check?.();
    }
    fuzzer.finish?.();
    this.settle();
  }

  part<T extends Class>(right: T): T {
    return this.#wrong && Object.getPrototypeOf(this.#wrong) === right ? (this.#wrong as T) : right;
  }

  // ---- chance

  oneIn(count: number): boolean {
    return this.random.chance(1, count);
  }

  oneOf<const T>(...items: readonly T[]): T {
    return this.random.pick(items);
  }

  /** One of the limits, or now and then its neighbour. */
  near(...limits: readonly number[]): number {
    return this.random.pick(limits) + this.oneOf(0, 0, 0, 0, -1, 1);
  }

  /** Up to so many. */
  some<T>(countMax: number, make: (at: number) => T): T[] {
    return Array.from({ length: this.random.uniform(0, countMax) }, (_, at) => make(at));
  }

  /** Removes one, mostly the first. */
  takeOne<T>(items: T[]): T | undefined {
    const at = items.length > 1 && this.oneIn(2) ? this.random.below(items.length) : 0;
    return items.splice(at, 1)[0];
  }

  /** The bytes, cut anywhere. */
  cut(bytes: Uint8Array): readonly Uint8Array[] {
    const cuts = this.some(4, () => this.random.uniform(0, bytes.length)).sort((a, b) => a - b);
    return [0, ...cuts].map((from, at) => bytes.slice(from, cuts[at]));
  }

  // ---- verdicts

  /** The part has done that. */
  did(...words: readonly unknown[]): void {
    this.#done.push(words.join(' '));
  }

  /** The part must do that in this move. */
  owes(...words: readonly unknown[]): void {
    this.#owed.push(words.join(' '));
  }

  /** It has done what it owes, in any order, and nothing else. */
  settle(): void {
    if (this.#done.length + this.#owed.length === 0) return;
    this.same(this.#done.splice(0).sort(), this.#owed.splice(0).sort(), 'what it does');
  }

  expect(holds: boolean, claim: string): void {
    if (!holds) throw new Broken(`it is not so that ${claim}`);
  }

  same(found: unknown, wanted: unknown, what: string): void {
    if (isEqual(found, wanted)) return;
    throw new Broken(`${what} is ${textOf(found)}, not ${textOf(wanted)}`);
  }

  /** `attempt` throws an error of that class. */
  refuses(kind: Class, attempt: () => unknown, what: string): void {
    try {
      attempt();
    } catch (error) {
      if (error instanceof kind) return;
      throw error;
    }
    throw new Broken(`it takes ${what}`);
  }
}

/** `moves`: in one round. */
export type Row = readonly [
  name: string,
  invariant: string,
  moves: number,
  new (ground: Ground) => Fuzzer,
];

/** One round, with a new part. What is wrong becomes a violation. */
export function playRound(sim: Simulation, ground: Ground, row: Row): void {
  const [name, invariant, moves, Kind] = row;
  try {
    ground.play(new Kind(ground), moves);
  } catch (error) {
    const text = error instanceof Broken ? error.message : `S28: ${error}`;
    // The judges of a cluster name their invariants.
    const [, id = invariant, detail = text] = /^([SL]\d+b?): (.*)$/s.exec(text) ?? [];
    sim.violate(`drills.${id}`, `${name}: ${detail}`);
  }
}

/** Compares plain data. A field that is undefined is as good as none. */
function isEqual(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (typeof one !== 'object' || typeof other !== 'object' || !one || !other) return false;
  if (Array.isArray(one) || one instanceof Uint8Array) {
    const list = other as ArrayLike<unknown>;
    for (let at = 0; at < one.length; at++) if (!isEqual(one[at], list[at])) return false;
    return one.length === list.length;
  }
  const [a, b] = [one as Record<string, unknown>, other as Record<string, unknown>];
  for (const key in a) if (!isEqual(a[key], b[key])) return false;
  for (const key in b) if (a[key] === undefined && b[key] !== undefined) return false;
  return true;
}

function textOf(value: unknown): string {
  const brief = (_: string, it: unknown) => (it instanceof Uint8Array ? `${it.slice(0, 80)}` : it);
  return `${JSON.stringify(value, brief)}`.slice(0, 400);
}

/** Whoever reads these meets a fault of the program, and must not take it for malformed input. */
export function failingBytes(): Uint8Array {
  const get = (): never => {
    throw new Broken('a fault');
  };
  return new Proxy(new Uint8Array(0), { get });
}

export function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, it) => sum + it, 0);
}
