/**
 * The context of one executing command: its arguments, the keyspace and the time. Only a call that
 * comes from the log may change the keyspace.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Databases, Space } from './databases.js';
import {
  INT32_OUT_OF_RANGE,
  LIMITS,
  NO_SUCH_DATABASE,
  NOT_AN_INTEGER,
  type SizeLimits,
} from './errors.js';
import { type Integer, parseInteger } from './integers.js';
import { type KeyEvents, NO_LISTENERS } from './key-events.js';
import type { Item } from './keyspace/item.js';
import type { ErrorReply, Reply } from './reply.js';
import { type Argv, DATABASES } from './request.js';
import { type Charge, STEPS_OF_KEY } from './work.js';

export interface CallTimes {
  /** The log's time. Keys that have expired by this time are treated as absent. */
  readonly logMs: number;
  /** The replica's current time, never before `logMs`. Equal to `logMs` for a logged command. */
  readonly nowMs: number;
  /** Unix time minus log time. */
  readonly offsetMs: number;
  /** Unix time, in microseconds. */
  readonly unixMicros: number;
  /** True if the command comes from the log and may therefore change the keyspace. */
  readonly isLogged: boolean;
  /** Default: `LIMITS`. */
  readonly limits?: SizeLimits | undefined;
  /** Receives the key events that the command causes. */
  readonly events?: KeyEvents | undefined;
  /** See `RedisMachineOptions.progress`. */
  readonly progress?: Charge | undefined;
}

/** The databases that a command can access. */
export interface Place {
  readonly databases: Databases;
  /** The index of the selected database. */
  readonly index: number;
  /** See `Call.charge`. */
  readonly charge?: Charge | undefined;
}

export class Call {
  readonly argv: Argv;
  readonly databases: Databases;
  /** The index of the selected database. */
  readonly index: number;
  readonly space: Space;
  readonly nowMs: number;
  /** Add this to `nowMs` or to a stored expiry time to get Unix time. */
  readonly offsetMs: number;
  /**
   * An unsigned 32-bit random number. It is part of the request, so all replicas use the same
   * value.
   */
  readonly random: number;
  readonly limits: SizeLimits;
  /**
   * Set if a script has called this command. A command calls it before any work that can be much
   * larger than its arguments and its reply, and before it changes anything.
   */
  readonly charge: Charge | undefined;
  readonly progress: Charge | undefined;
  readonly #logMs: number;
  readonly #isLogged: boolean;
  readonly #events: KeyEvents;
  #isOverdue = false;

  constructor(argv: Argv, { databases, index, charge }: Place, times: CallTimes, random: number) {
    this.argv = argv;
    this.databases = databases;
    this.index = index;
    this.space = databases.at(index);
    this.nowMs = times.nowMs;
    this.offsetMs = times.offsetMs;
    this.#logMs = times.logMs;
    this.#isLogged = times.isLogged;
    this.#events = times.events ?? NO_LISTENERS;
    this.random = random;
    this.charge = charge;
    this.progress = times.progress;
    this.limits = times.limits ?? LIMITS;
  }

  /**
   * True if the command saw a key that has expired by this replica's clock but not yet by the
   * log's. The reply must then wait until the log's time has caught up.
   */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  word(at: number): Uint8Array {
    // A command can have a million keys. They are at every position, or at every odd one.
    if (at % 1024 === 1023) this.progress?.(Number.POSITIVE_INFINITY);
    return this.argv[at] as Uint8Array;
  }

  /** Returns an argument in lower case, or '' if it is too long to be an option name. */
  option(at: number): string {
    const word = this.word(at);
    return word.length > 16 ? '' : stringOf(word).toLowerCase();
  }

  /** Parses an argument as an integer, or returns the error reply. */
  integer(at: number): Integer | ErrorReply {
    return parseInteger(this.word(at)) ?? NOT_AN_INTEGER;
  }

  /** Parses an argument as a database index, or returns the error reply. */
  database(at: number): number | ErrorReply {
    return databaseIn(this.word(at));
  }

  /** Looks up the key in argument `at`. Returns undefined if it is missing or has expired. */
  find(at: number, space = this.space): Item | undefined {
    const item = space.get(this.word(at));
    if (item === undefined || this.isLive(item)) return item;
    // Delete the expired item now, so that a following write does not inherit from it.
    if (this.#isLogged) space.removeExpired(item);
    return undefined;
  }

  /** Emits a key event of class `type` (see `EVENT`) for the key in argument `at`. */
  emit(type: number, name: string, at = 1, database = this.index): void {
    if ((this.#events.wanted & type) === 0) return;
    this.#events.emit({ type, name, key: this.word(at), database });
  }

  /** True if the first two arguments are the same key. */
  get hasOneKey(): boolean {
    const [a, b] = [this.word(1), this.word(2)];
    return a.length === b.length && a.every((byte, at) => byte === b[at]);
  }

  get unixMs(): number {
    return this.nowMs + this.offsetMs;
  }

  /** Returns true if the item has not expired. May set `isOverdue`. */
  isLive(item: Item): boolean {
    const expiresMs = this.space.expiryOf(item);
    if (expiresMs >= this.nowMs) return true;
    if (expiresMs >= this.#logMs) this.#isOverdue = true;
    return false;
  }

  /** Returns the number of keys that have not expired. */
  count(): number {
    const overdue = this.space.overdueCount(this.nowMs);
    if (overdue > 0) this.charge?.(STEPS_OF_KEY * (this.space.expiringCount + 4 * overdue));
    if (overdue > this.space.overdueCount(this.#logMs)) this.#isOverdue = true;
    return this.space.size - overdue;
  }
}

const INT32_MIN = -(2 ** 31);
const INT32_MAX = 2 ** 31 - 1;

/** Parses a database index, or returns Redis's error for an invalid one. */
export function databaseIn(word: Uint8Array): number | ErrorReply {
  const index = parseInteger(word);
  if (index === undefined) return NOT_AN_INTEGER;
  if (index < INT32_MIN || index > INT32_MAX) return INT32_OUT_OF_RANGE;
  return index >= 0 && index < DATABASES ? Number(index) : NO_SUCH_DATABASE;
}

export type Executor = (call: Call) => Reply;

/** Executors by command name. */
export type Executors = Readonly<Record<string, Executor>>;

export function isRefusal(value: Integer | ErrorReply): value is ErrorReply {
  return typeof value === 'object';
}

/** Returns an item's value as a view, which is valid until the keyspace changes. */
export function bulk(item: Item | undefined): Uint8Array | null {
  return item === undefined ? null : item.value;
}

/** Returns a copy of an item's value, for a command that then changes the item. */
export function bulkBefore(item: Item | undefined): Uint8Array | null {
  return item === undefined ? null : item.value.slice();
}
