/**
 * A pipeline of commands on private keys, so the client knows every reply in advance. It detects
 * replies that are lost, duplicated, or delivered to the wrong command.
 */
import type { Prng } from '../../../../runtime/random/prng.js';
import type { PlainReply } from '../encoding.js';

/** An exact reply, the prefix of an error, or a list in any order. */
export type Expected =
  PlainReply | { readonly error: string } | { readonly names: readonly string[] };

export interface Line {
  readonly words: string;
  readonly expected: Expected;
  /** The front end answers this command without the store. */
  readonly isLocal?: boolean;
}

/** The length of the occasional long value. */
const LONG = 150;

const FLOOD = 50;
const FLOOD_BYTES = 2000;

export class Script {
  readonly #prefix: string;
  readonly #random: Prng;
  readonly #values = new Map<string, string>();
  #count = 0;

  constructor(prefix: string, random: Prng) {
    this.#prefix = prefix;
    this.#random = random;
  }

  lines(count: number): readonly Line[] {
    const lines: Line[] = [];
    while (lines.length < count) lines.push(...this.#randomLines());
    const all = [...this.#values.keys()].sort();
    if (all.length === 0) return lines;
    return [...lines, { words: `DEL ${all.join(' ')}`, expected: all.length }];
  }

  /** Queues so many bytes behind a write that the server stops reading. */
  flood(): readonly Line[] {
    const echoes = Array.from({ length: FLOOD }, (): Line => {
      const token = `${++this.#count}`.padEnd(FLOOD_BYTES, this.#prefix);
      return { words: `ECHO ${token}`, expected: token, isLocal: true };
    });
    return [this.#write(), ...echoes, this.#read()];
  }

  #randomLines(): readonly Line[] {
    const roll = this.#random.below(100);
    if (roll < 12) return [this.#local()];
    if (roll < 30) return [this.#write()];
    if (roll < 45) return [this.#changeCounter()];
    if (roll < 65) return [this.#read()];
    if (roll < 91) return [this.#multiKey()];
    if (roll < 93) return [this.#rename()];
    if (roll < 95) return this.#otherDatabase();
    return this.#transaction();
  }

  /** RENAME is atomic, and needs both keys in one group. */
  #rename(): Line {
    const [from, to] = [this.#key(), this.#key()];
    const value = this.#values.get(from);
    const words = `RENAME ${from} ${to}`;
    if (value === undefined) return { words, expected: { error: '-ERR no such key' } };
    this.#values.delete(from);
    this.#values.set(to, value);
    return { words, expected: '+OK' };
  }

  /** Moves a key to another database and back. */
  #otherDatabase(): readonly Line[] {
    const key = this.#key();
    const value = this.#values.get(key);
    const database = 1 + this.#random.below(3);
    const has = value === undefined ? 0 : 1;
    return [
      { words: `MOVE ${key} ${database}`, expected: has },
      { words: `GET ${key}`, expected: null },
      { words: `SELECT ${database}`, expected: '+OK', isLocal: true },
      { words: `GET ${key}`, expected: value ?? null },
      { words: `MOVE ${key} 0`, expected: has },
      { words: 'SELECT 0', expected: '+OK', isLocal: true },
      { words: `GET ${key}`, expected: value ?? null },
    ];
  }

  #key(): string {
    return `${this.#prefix}${this.#random.below(5)}`;
  }

  #value(): string {
    const text = `v${++this.#count}.${this.#prefix}`;
    return this.#random.bernoulli(1, 8) ? text.padEnd(LONG, '.') : text;
  }

  #local(): Line {
    const token = `${this.#prefix}.${++this.#count}`;
    return this.#random.pick([
      { words: `ECHO ${token}`, expected: token, isLocal: true },
      { words: 'PING', expected: '+PONG', isLocal: true },
      { words: `NOSUCH ${token}`, expected: { error: '-ERR unknown command' }, isLocal: true },
      { words: 'GET', expected: { error: '-ERR wrong number' }, isLocal: true },
    ]);
  }

  #write(): Line {
    const [key, value] = [this.#key(), this.#value()];
    const before = this.#values.get(key);
    if (this.#random.bernoulli(1, 2)) {
      this.#values.set(key, value);
      return this.#random.bernoulli(1, 3)
        ? { words: `SET ${key} ${value} GET`, expected: before ?? null }
        : { words: `SET ${key} ${value}`, expected: '+OK' };
    }
    const whole = `${before ?? ''}${value}`;
    this.#values.set(key, whole);
    return { words: `APPEND ${key} ${value}`, expected: whole.length };
  }

  #changeCounter(): Line {
    const key = `${this.#prefix}n`;
    const value = Number(this.#values.get(key) ?? 0);
    const step = this.#random.pick([1, 1, -1, 10]);
    this.#values.set(key, String(value + step));
    const words = { 1: `INCR ${key}`, [-1]: `DECR ${key}` }[step] ?? `INCRBY ${key} ${step}`;
    return { words, expected: value + step };
  }

  #read(): Line {
    const key = this.#key();
    const value = this.#values.get(key);
    return this.#random.pick([
      { words: `GET ${key}`, expected: value ?? null },
      { words: `GET ${key}`, expected: value ?? null },
      { words: `STRLEN ${key}`, expected: value?.length ?? 0 },
      { words: `GETRANGE ${key} 0 4`, expected: value?.slice(0, 5) ?? '' },
    ]);
  }

  /** A command whose keys may be in several shards. */
  #multiKey(): Line {
    if (this.#random.bernoulli(1, 10)) {
      return { words: `KEYS ${this.#prefix}*`, expected: { names: [...this.#values.keys()] } };
    }
    const keys = Array.from({ length: 2 + this.#random.below(3) }, () => this.#key());
    const roll = this.#random.below(5);
    if (roll < 2) {
      const expected = keys.map((key) => this.#values.get(key) ?? null);
      return { words: `MGET ${keys.join(' ')}`, expected };
    }
    if (roll === 2) {
      const expected = keys.filter((key) => this.#values.has(key)).length;
      return { words: `EXISTS ${keys.join(' ')}`, expected };
    }
    if (roll === 3) {
      const expected = [...new Set(keys)].filter((key) => this.#values.delete(key)).length;
      return { words: `DEL ${keys.join(' ')}`, expected };
    }
    const pairs = keys.map((key) => [key, this.#value()] as const);
    for (const [key, value] of pairs) this.#values.set(key, value);
    return { words: `MSET ${pairs.map((pair) => pair.join(' ')).join(' ')}`, expected: '+OK' };
  }

  #transaction(): readonly Line[] {
    const within = Array.from({ length: 1 + this.#random.below(3) }, () => {
      return this.#random.bernoulli(1, 4)
        ? { words: 'PING', expected: '+PONG' }
        : this.#changeCounter();
    });
    const queued = within.map(({ words }) => ({ words, expected: '+QUEUED' }));
    return [
      { words: 'MULTI', expected: '+OK', isLocal: true },
      ...queued,
      { words: 'EXEC', expected: within.map(({ expected }) => expected as PlainReply) },
    ];
  }
}

export function isAsExpected(reply: PlainReply, expected: Expected): boolean {
  if (typeof expected === 'object' && expected !== null) {
    if ('error' in expected) return typeof reply === 'string' && reply.startsWith(expected.error);
    if ('names' in expected) {
      return Array.isArray(reply) && isSame([...reply].sort(), [...expected.names].sort());
    }
  }
  return isSame(reply, expected);
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
