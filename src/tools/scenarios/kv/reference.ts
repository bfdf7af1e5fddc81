/**
 * The reference model of sessions and key/value state. It shares only the format of entries and
 * results with the replicas. It executes the committed log once, and every replica's result at an
 * index must match it (S15, S19).
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import {
  ACQUIRE,
  APPEND,
  DELETE,
  FETCH_APPEND,
  HELD,
  LEAVE,
  NO_KEY,
  NOT_HELD,
  OK,
  PUT,
  PUT_IF,
  QUEUED,
  RELEASE,
  RENEW,
  UNIQUE_VERSIONS,
  WAIT,
  WRONG_VERSION,
} from '../../../../actors/kv/commands.js';
import { LOCK_WAITERS_MAX } from '../../../../actors/kv/locks.js';
import {
  type CommandResult,
  encodeRefused,
  encodeResults,
  encodeSession,
  REPLY_BYTES_FULL,
  readEntry,
} from '../../../../actors/rsm/wire.js';
import { foldResult, NO_EFFECTS } from './effects.js';

interface ModelSession {
  usedMicros: number;
  first: number;
  readonly replies: Map<number, Uint8Array>;
  /** The highest sequence number that was executed. */
  latest: number;
}

/** Statistics on the commands of one entry. */
interface Batch {
  commands: number;
  /** Commands executed before. */
  copies: number;
  /** Duplicates whose cached reply was dropped after the client acknowledged it. */
  forgotten: number;
  /** Commands executed after one with a higher number. */
  late: number;
}

/** The value and version of a key after an entry. */
export interface KeyState {
  readonly index: number;
  /** Null: no such key. */
  readonly value: string | null;
  readonly version: number;
}

interface ModelLock {
  token: number;
  until: number;
  readonly owner: string;
}

/** A place in the queue of a lock. */
interface ModelWaiter {
  readonly ticket: string;
  until: number;
}

/** The holder of a lock after an entry. Token 0 means that the lock is free. */
interface HolderState {
  readonly index: number;
  readonly token: number;
}

/** The first byte of an entry that holds only a timestamp (`actors/rsm/wire.ts`). */
const TIME = 2;

const ABSENT: KeyState = { index: 0, value: null, version: 0 };

export class KvReference {
  readonly #ttlMicros: number;
  #time = 0;
  #sessionCount = 0;
  #sweepAt = 0;
  #tokens = 0;
  /** The highest deleted version. Undefined until the command `UNIQUE_VERSIONS`. */
  #deletedVersionMax: number | undefined;
  readonly #sessions = new Map<number, ModelSession>();
  readonly #locks = new Map<string, ModelLock>();
  /** The waiters of each lock, in arrival order. */
  readonly #queues = new Map<string, ModelWaiter[]>();
  readonly #holders = new Map<string, HolderState[]>();
  /** The history of each key, in log order. */
  readonly #keys = new Map<string, KeyState[]>();
  /** How often a written value took effect. */
  readonly #effects = new Map<string, number>();
  expiredCount = 0;
  repeatedCount = 0;
  /** Entries with commands, and those with several. */
  batchCount = 0;
  manyCount = 0;
  /** The numbers of expired locks and waiters, and of timestamp entries that expired none. */
  endedCount = 0;
  idleCount = 0;
  /** A hash of the last entry's results; see `effects.ts`. */
  effects = NO_EFFECTS;
  #batch: Batch = { commands: 0, copies: 0, forgotten: 0, late: 0 };
  readonly #sometimes: (what: string) => void;

  /** `sometimes` counts rare states. */
  constructor(ttlMicros: number, sometimes: (what: string) => void = () => {}) {
    this.#ttlMicros = ttlMicros;
    this.#sometimes = sometimes;
  }

  get timeMicros(): number {
    return this.#time;
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  effectsOf(value: string): number {
    return this.#effects.get(value) ?? 0;
  }

  /** The values that took effect more than once. */
  repeatedEffects(): readonly string[] {
    return [...this.#effects].filter(([, count]) => count > 1).map(([value]) => value);
  }

  /** The states of the key between the indexes `from` and `to`. */
  statesOf(key: string, from: number, to: number): readonly KeyState[] {
    const all = this.#keys.get(key) ?? [];
    const before = all.filter(({ index }) => index <= from).at(-1) ?? ABSENT;
    return [before, ...all.filter(({ index }) => index > from && index <= to)];
  }

  /** The holders of the lock between the indexes `from` and `to`. */
  tokensOf(lock: string, from: number, to: number): readonly number[] {
    const all = this.#holders.get(lock) ?? [];
    const before = all.filter(({ index }) => index <= from).at(-1)?.token ?? 0;
    const since = all.filter(({ index }) => index > from && index <= to);
    return [before, ...since.map(({ token }) => token)];
  }

  /** Executes the next committed entry, and returns the expected reply. */
  execute(index: number, entry: Uint8Array | null): Uint8Array | undefined {
    this.effects = NO_EFFECTS;
    if (entry === null) return undefined;
    const results: CommandResult[] = [];
    this.#batch = { commands: 0, copies: 0, forgotten: 0, late: 0 };
    let session: ModelSession | undefined;
    let isExpired = false;
    let replyBytes = 0;
    readEntry(entry, {
      begin: (time) => {
        this.#time = Math.max(this.#time, time);
        this.#expire();
        const before = this.endedCount;
        this.#endLocks(index);
        if (entry[0] === TIME && this.endedCount === before) this.idleCount++;
      },
      wallRelation: () => {},
      open: () => {
        const id = ++this.#sessionCount;
        this.#sessions.set(id, { usedMicros: this.#time, first: 1, replies: new Map(), latest: 0 });
        results.push(encodeSession(id));
      },
      batch: (id, first) => {
        if (id === 0) return true;
        session = this.#sessions.get(id);
        isExpired = session === undefined;
        if (session === undefined) return false;
        session.usedMicros = this.#time;
        session.first = Math.max(session.first, first);
        for (const at of session.replies.keys()) {
          if (at < session.first) session.replies.delete(at);
        }
        return true;
      },
      command: (sequence, command) => {
        const result = this.#once(index, session, sequence, command);
        // A full reply omits the remaining results, although their commands execute.
        if (replyBytes < REPLY_BYTES_FULL()) results.push(result);
        replyBytes += result?.length ?? 0;
      },
    });
    if (isExpired) this.expiredCount++;
    this.#count(this.#batch);
    return isExpired ? encodeRefused('expired', null) : encodeResults(results);
  }

  #count({ commands, copies, forgotten, late }: Batch): void {
    if (commands === 0) return;
    this.batchCount++;
    if (commands > 1) this.manyCount++;
    const isMixed = copies > 0 && copies + forgotten < commands;
    if (isMixed) this.#sometimes('store: a batch executed in part, the rest was known');
    if (forgotten > 0 && forgotten < commands) this.#sometimes('store: a batch answered in part');
    if (late > 0) this.#sometimes('store: numbers of a session out of order');
  }

  #expire(): void {
    if (this.#time < this.#sweepAt) return;
    this.#sweepAt = this.#time + Math.ceil(this.#ttlMicros / 16);
    for (const [id, { usedMicros }] of this.#sessions) {
      if (usedMicros + this.#ttlMicros <= this.#time) this.#sessions.delete(id);
    }
  }

  #endLocks(index: number): void {
    for (const [name, { until }] of this.#locks) {
      if (until > this.#time) continue;
      this.#locks.delete(name);
      this.#hold(name, index, 0);
      this.endedCount++;
    }
    for (const queue of this.#queues.values()) this.#expireWaiters(queue);
  }

  /** A place expires only at the front of the queue. Behind it, a late heartbeat still counts. */
  #expireWaiters(queue: ModelWaiter[]): void {
    while (queue[0] !== undefined && queue[0].until <= this.#time) {
      queue.shift();
      this.endedCount++;
      this.#sometimes('kv: the waiter of a lock expired');
    }
  }

  #hold(lock: string, index: number, token: number): void {
    const states = this.#holders.get(lock);
    if (states === undefined) this.#holders.set(lock, [{ index, token }]);
    else states.push({ index, token });
  }

  #once(
    index: number,
    session: ModelSession | undefined,
    sequence: number,
    command: Uint8Array,
  ): CommandResult {
    this.#batch.commands++;
    if (session === undefined) return this.#apply(index, command);
    if (sequence < session.first) {
      this.#batch.forgotten++;
      return undefined;
    }
    const known = session.replies.get(sequence);
    if (known !== undefined) {
      this.repeatedCount++;
      this.#batch.copies++;
      return known;
    }
    if (sequence < session.latest) this.#batch.late++;
    session.latest = Math.max(session.latest, sequence);
    const result = this.#apply(index, command);
    session.replies.set(sequence, result);
    return result;
  }

  #apply(index: number, command: Uint8Array): Uint8Array {
    const result = this.#perform(index, command);
    this.effects = foldResult(this.effects, result);
    return result;
  }

  #perform(index: number, command: Uint8Array): Uint8Array {
    const reader = new ByteReader(command);
    const operation = reader.u8();
    const key = reader.text();
    if (operation === UNIQUE_VERSIONS) {
      this.#deletedVersionMax ??= 0;
      return Uint8Array.of(OK);
    }
    if (operation === WAIT || operation === LEAVE) return this.#wait(index, operation, key, reader);
    if (operation === ACQUIRE || operation === RELEASE || operation === RENEW) {
      return this.#lock(index, operation, key, reader);
    }
    const before = this.#keys.get(key)?.at(-1) ?? ABSENT;
    const set = (value: string | null, version: number): void => {
      const states = this.#keys.get(key);
      if (states === undefined) this.#keys.set(key, [{ index, value, version }]);
      else states.push({ index, value, version });
    };
    if (operation === DELETE) {
      if (before.value !== null) set(null, 0);
      if (this.#deletedVersionMax !== undefined) {
        this.#deletedVersionMax = Math.max(this.#deletedVersionMax, before.version);
      }
      return new ByteWriter()
        .u8(OK)
        .u8(before.value === null ? 0 : 1)
        .finish();
    }
    if (operation === PUT_IF) {
      const expected = reader.count();
      if (before.version === 0 && expected > 0) return new ByteWriter().u8(NO_KEY).finish();
      if (before.version !== expected) {
        return new ByteWriter().u8(WRONG_VERSION).number(before.version).finish();
      }
    }
    const value = textOf(reader.rest());
    this.#effects.set(value, this.effectsOf(value) + 1);
    const isAppend = operation === APPEND || operation === FETCH_APPEND;
    if (!isAppend && operation !== PUT && operation !== PUT_IF) throw new Error('no such command');
    const version = (before.version || (this.#deletedVersionMax ?? 0)) + 1;
    set(isAppend ? (before.value ?? '') + value : value, version);
    const result = new ByteWriter().u8(OK).number(version);
    if (operation === FETCH_APPEND) result.raw(bytesOfText(before.value ?? ''));
    return result.finish();
  }

  #wait(index: number, operation: number, name: string, reader: ByteReader): Uint8Array {
    const queue = this.#queues.get(name) ?? [];
    this.#queues.set(name, queue);
    const ticket = reader.text();
    const known = queue.find((it) => it.ticket === ticket);
    if (operation === LEAVE) {
      if (known !== undefined) queue.splice(queue.indexOf(known), 1);
      this.#expireWaiters(queue);
      return Uint8Array.of(OK);
    }
    reader.text(); // The address for notifications.
    const until = this.#time + reader.count();
    if (known !== undefined) known.until = until;
    else if (queue.length < LOCK_WAITERS_MAX()) queue.push({ ticket, until });
    const holder = this.#locks.get(name);
    const isFirst = queue[0]?.ticket === ticket;
    if (!isFirst || holder !== undefined) {
      const expiresIn = isFirst && holder !== undefined ? holder.until - this.#time : 0;
      return new ByteWriter().u8(QUEUED).number(expiresIn).finish();
    }
    if (known !== undefined) this.#sometimes('kv: a lock was granted from its queue');
    queue.shift();
    this.#expireWaiters(queue);
    return this.#acquire(index, name, reader);
  }

  #acquire(index: number, name: string, reader: ByteReader): Uint8Array {
    const holder = this.#locks.get(name);
    const until = this.#time + reader.count();
    const owner = textOf(reader.rest());
    const mine = holder ?? { token: ++this.#tokens, until, owner };
    if (holder === undefined) {
      this.#locks.set(name, mine);
      this.#hold(name, index, mine.token);
    }
    const result = new ByteWriter().u8(holder === undefined ? OK : HELD);
    return result.number(mine.token).number(mine.until).text(mine.owner).finish();
  }

  #lock(index: number, operation: number, name: string, reader: ByteReader): Uint8Array {
    const holder = this.#locks.get(name);
    if (operation === ACQUIRE) {
      if (holder === undefined && (this.#queues.get(name)?.length ?? 0) > 0) {
        this.#sometimes('kv: a free lock was reserved for a waiter');
        return new ByteWriter().u8(HELD).number(0).number(0).text('').finish();
      }
      return this.#acquire(index, name, reader);
    }
    const token = reader.count();
    if (holder === undefined || holder.token !== token) return Uint8Array.of(NOT_HELD);
    if (operation === RELEASE) {
      this.#locks.delete(name);
      this.#hold(name, index, 0);
    } else holder.until = Math.max(holder.until, this.#time + reader.count());
    return Uint8Array.of(OK);
  }
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

function bytesOfText(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
