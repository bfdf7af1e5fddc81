/**
 * A command that is being executed: its words, the keyspace, and the time. Executors change the
 * keyspace only through a call that comes from the log.
 */
import { stringOf } from '../codec/byte-strings.js';
import type { Databases, Space } from './databases.js';
import {
  INT32_OUT_OF_RANGE,
  LIMITS,
  NO_SUCH_DATABASE,
  NOT_AN_INTEGER,
  type SizeLimits,
} from './errors.js';
import { type Integer, parseInteger } from './integers.js';
import { type KeyEvents, UNHEARD } from './key-events.js';
import type { Item } from './keyspace/item.js';
import type { ErrorReply, Reply } from './reply.js';
import { type Argv, DATABASES } from './request.js';

export interface CallTimes {
  /** By the log: what has expired then is not there. */
  readonly logMs: number;
  /** This replica's own clock, not before; of a command from the log, the same. */
  readonly nowMs: number;
  /** Unix time less the log's. */
  readonly offsetMs: number;
  /** Unix time, in microseconds. */
  readonly unixMicros: number;
  /** It comes from the log, and may change the keyspace. */
  readonly isLogged: boolean;
  /** Default: `LIMITS`. */
  readonly limits?: SizeLimits | undefined;
  /** Who is told what the command does to keys. */
  readonly events?: KeyEvents | undefined;
}

/** Where a command is executed. */
export interface Place {
  readonly databases: Databases;
  /** The one that the client has selected. */
  readonly index: number;
}

export class Call {
  readonly argv: Argv;
  readonly databases: Databases;
  /** The number of the database. */
  readonly index: number;
  readonly space: Space;
  readonly nowMs: number;
  /** Unix time less that of `nowMs`, and of all that is stored. */
  readonly offsetMs: number;
  /** Below 2^32; of the one who asked, so that all replicas draw the same. */
  readonly random: number;
  readonly limits: SizeLimits;
  readonly #logMs: number;
  readonly #isLogged: boolean;
  readonly #events: KeyEvents;
  #isOverdue = false;

  constructor(argv: Argv, { databases, index }: Place, times: CallTimes, random: number) {
    this.argv = argv;
    this.databases = databases;
    this.index = index;
    this.space = databases.at(index);
    this.nowMs = times.nowMs;
    this.offsetMs = times.offsetMs;
    this.#logMs = times.logMs;
    this.#isLogged = times.isLogged;
    this.#events = times.events ?? UNHEARD;
    this.random = random;
    this.limits = times.limits ?? LIMITS;
  }

  /**
   * It has met a key that has expired by this replica's clock and not by the log: the log must say
   * so before anybody hears it.
   */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  word(at: number): Uint8Array {
    return this.argv[at] as Uint8Array;
  }

  /** The word as an option's name. */
  option(at: number): string {
    const word = this.word(at);
    return word.length > 16 ? '' : stringOf(word).toLowerCase();
  }

  /** An error that is to be replied, when the word is no integer. */
  integer(at: number): Integer | ErrorReply {
    return parseInteger(this.word(at)) ?? NOT_AN_INTEGER;
  }

  /** The number of a database. */
  database(at: number): number | ErrorReply {
    return databaseIn(this.word(at));
  }

  /** The item of the key that word `at` is, if it is there. */
  find(at: number, space = this.space): Item | undefined {
    const item = space.get(this.word(at));
    if (item === undefined || this.isLive(item)) return item;
    // What writes next finds nothing of it.
    if (this.#isLogged) space.removeExpired(item);
    return undefined;
  }

  /**
   * Something of that class (`EVENT`) has been done to the key that word `at` is, in the database
   * of that number.
   */
  tell(type: number, name: string, at = 1, database = this.index): void {
    if ((this.#events.wanted & type) === 0) return;
    this.#events.tell({ type, name, key: this.word(at), database });
  }

  /** Whether its first two words are the same key. */
  get hasOneKey(): boolean {
    const [a, b] = [this.word(1), this.word(2)];
    return a.length === b.length && a.every((byte, at) => byte === b[at]);
  }

  get unixMs(): number {
    return this.nowMs + this.offsetMs;
  }

  /** Whether the item has not expired. */
  isLive({ expiresMs }: Item): boolean {
    if (expiresMs >= this.nowMs) return true;
    if (expiresMs >= this.#logMs) this.#isOverdue = true;
    return false;
  }

  /** How many keys there are; what has expired is not counted. */
  count(): number {
    const overdue = this.space.overdueCount(this.nowMs);
    if (overdue > this.space.overdueCount(this.#logMs)) this.#isOverdue = true;
    return this.space.size - overdue;
  }
}

const INT32_MIN = -(2 ** 31);
const INT32_MAX = 2 ** 31 - 1;

/** The number of a database, or the words that Redis has for what is none. */
export function databaseIn(word: Uint8Array): number | ErrorReply {
  const index = parseInteger(word);
  if (index === undefined) return NOT_AN_INTEGER;
  if (index < INT32_MIN || index > INT32_MAX) return INT32_OUT_OF_RANGE;
  return index >= 0 && index < DATABASES ? Number(index) : NO_SUCH_DATABASE;
}

export type Executor = (call: Call) => Reply;

/** By the name of the command. */
export type Executors = Readonly<Record<string, Executor>>;

export function isRefusal(value: Integer | ErrorReply): value is ErrorReply {
  return typeof value === 'object';
}

/** What a reply shows of an item: a view, for as long as nothing is changed. */
export function bulk(item: Item | undefined): Uint8Array | null {
  return item === undefined ? null : item.value;
}

/** The same, to be kept while the item is changed. */
export function bulkBefore(item: Item | undefined): Uint8Array | null {
  return item === undefined ? null : item.value.slice();
}
