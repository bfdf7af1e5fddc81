/**
 * Client sessions, which deduplicate retried commands (Raft thesis §6.3). A client numbers its
 * commands, and the session caches each reply until the client acknowledges it.
 *
 * The table is part of the replicated state and its snapshots, so every replica that has a
 * command's effect also knows that it was executed (F7). It changes only through the log, and
 * sessions expire by log time (I7). A client opens a session with an explicit command. An expired
 * session is therefore never mistaken for a new one, which would execute its commands again.
 */

import { limit } from '../../machines/limits.js';
import { bytesOf, stringOf } from '../codec/byte-strings.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';

export interface Session {
  /** Whether the session belongs to a remote client. */
  readonly isSecret: boolean;
  /** The log time of the session's last use. */
  usedMicros: number;
  /** The client has acknowledged all replies below this sequence number, and they were dropped. */
  first: number;
  /** One reply and its sequence number. This suffices for a client with one command in flight. */
  sequence: number;
  reply: Reply | undefined;
  /** Further replies by sequence number, or undefined if there are none. */
  more: Map<number, Reply> | undefined;
}

/**
 * A cached reply. A small one is stored as a string with one character per byte, because a
 * `Uint8Array` has about 200 bytes of overhead and every client has a cached reply.
 */
type Reply = Uint8Array | string;

const STRING_BYTES_MAX = limit('sessions.stringBytes', 64, [0, 16]);

/** Reuses the previous reply if it is equal, which is common and avoids an allocation. */
function replyOf(bytes: Uint8Array, before: Reply | undefined): Reply {
  if (bytes.length > STRING_BYTES_MAX()) return bytes;
  if (typeof before !== 'string' || before.length !== bytes.length) return stringOf(bytes);
  for (let at = 0; at < bytes.length; at++) {
    if (before.charCodeAt(at) !== bytes[at]) return stringOf(bytes);
  }
  return before;
}

function bytesIn(reply: Reply): Uint8Array {
  return typeof reply === 'string' ? bytesOf(reply) : reply;
}

/** How many times per TTL the table is scanned for expired sessions. */
const SWEEPS_PER_TTL = 16;

/** The sessions of remote clients have ids from this number up. Other clients cannot guess them. */
export const SECRET_SESSIONS = 2 ** 52;

/**
 * Limits on the sessions of all remote clients in one table. Beyond them, the least recently used
 * sessions end or lose their replies. A retry then fails, and never executes twice. The limits
 * decide which commands of a log execute, so changing them needs a new cluster version.
 */
const SECRET_SESSIONS_MAX = limit('sessions.remoteSessions', 65_536, [2, 4]);
const SECRET_REPLY_BYTES_MAX = limit('sessions.remoteReplyBytes', 64 * 1024 * 1024, [128, 1024]);
const REPLY_OVERHEAD_BYTES = 64;

export class Sessions {
  /** Sessions in the order of their last use, oldest first. */
  readonly #byId = new Map<number, Session>();
  readonly #ttlMicros: number;
  #next = 1;
  /** The most recently used session, which is already last in `#byId`. */
  #latest = 0;
  /** The log time of the next scan for expired sessions. */
  #sweepMicros = 0;
  #secretCount = 0;
  #secretReplyBytes = 0;

  constructor(ttlMicros: number) {
    this.#ttlMicros = ttlMicros;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** With `random`, the id is secret. A duplicate of the entry still opens another session. */
  open(timeMicros: number, random?: number): number {
    let id: number;
    do {
      id = this.#next++;
      if (random !== undefined) id = SECRET_SESSIONS + ((random + id) % SECRET_SESSIONS);
    } while (random !== undefined && this.#byId.has(id));
    this.#add(id, timeMicros, 1);
    if (this.#secretCount > SECRET_SESSIONS_MAX()) this.#evict();
    return id;
  }

  /**
   * Marks a session as used and drops its replies below `first`. Returns undefined if the session
   * has expired.
   */
  use(id: number, first: number, timeMicros: number): Session | undefined {
    const session = this.#byId.get(id);
    if (session === undefined) return undefined;
    session.usedMicros = timeMicros;
    if (id !== this.#latest) {
      this.#byId.delete(id);
      this.#byId.set(id, session);
      this.#latest = id;
    }
    if (first > session.first) this.#forget(session, first);
    return session;
  }

  /** The cached reply to a command, or undefined if the command has not been executed. */
  find(session: Session, sequence: number): Uint8Array | undefined {
    const reply = session.sequence === sequence ? session.reply : session.more?.get(sequence);
    return reply === undefined ? undefined : bytesIn(reply);
  }

  keep(session: Session, sequence: number, bytes: Uint8Array): void {
    const reply = replyOf(bytes, session.reply);
    if (session.reply === undefined) {
      session.sequence = sequence;
      session.reply = reply;
    } else {
      session.more ??= new Map();
      session.more.set(sequence, reply);
    }
    this.#account(session, reply, 1);
    if (this.#secretReplyBytes > SECRET_REPLY_BYTES_MAX()) this.#evict();
  }

  /** Drops sessions that have been idle for their TTL. Called for every log entry. */
  expire(timeMicros: number): void {
    if (timeMicros < this.#sweepMicros) return;
    this.#sweepMicros = timeMicros + Math.ceil(this.#ttlMicros / SWEEPS_PER_TTL);
    for (const [id, session] of this.#byId) {
      if (session.usedMicros + this.#ttlMicros > timeMicros) break;
      this.#delete(id, session);
    }
  }

  write(writer: ByteWriter): void {
    writer.number(this.#next).number(this.#sweepMicros).u32(this.#byId.size);
    for (const [id, session] of this.#byId) {
      writer.number(id).number(session.usedMicros).number(session.first);
      const replies = repliesOf(session);
      writer.u32(replies.length);
      for (const [sequence, reply] of replies) writer.number(sequence).bytes(bytesIn(reply));
    }
  }

  /**
   * A copy for a backup, because a cached reply can have a value that was deleted since. As after
   * an eviction, the retry of an executed command fails, and never executes twice.
   */
  withoutReplies(): Sessions {
    const copy = new Sessions(this.#ttlMicros);
    copy.#next = this.#next;
    copy.#sweepMicros = this.#sweepMicros;
    for (const [id, session] of this.#byId) {
      const last = repliesOf(session).at(-1);
      copy.#add(id, session.usedMicros, last === undefined ? session.first : last[0] + 1);
    }
    return copy;
  }

  read(reader: ByteReader): void {
    this.#byId.clear();
    this.#latest = 0;
    this.#secretCount = 0;
    this.#secretReplyBytes = 0;
    this.#next = reader.count();
    this.#sweepMicros = reader.count();
    for (let left = reader.u32(); left > 0; left--) {
      const session = this.#add(reader.count(), reader.count(), reader.count());
      for (let replies = reader.u32(); replies > 0; replies--) {
        this.keep(session, reader.count(), reader.bytes().slice());
      }
    }
  }

  #add(id: number, usedMicros: number, first: number): Session {
    const isSecret = id >= SECRET_SESSIONS;
    const session = { isSecret, usedMicros, first, sequence: 0, reply: undefined, more: undefined };
    this.#byId.set(id, session);
    this.#latest = id;
    if (isSecret) this.#secretCount++;
    return session;
  }

  #delete(id: number, session: Session): void {
    this.#byId.delete(id);
    if (!session.isSecret) return;
    this.#secretCount--;
    this.#forget(session, Infinity);
  }

  #account({ isSecret }: Session, reply: Reply | undefined, sign: 1 | -1): void {
    if (!isSecret || reply === undefined) return;
    this.#secretReplyBytes += sign * (REPLY_OVERHEAD_BYTES + reply.length);
  }

  #evict(): void {
    for (const [id, session] of this.#byId) {
      if (!session.isSecret) continue;
      if (this.#secretCount > SECRET_SESSIONS_MAX()) this.#delete(id, session);
      else if (this.#secretReplyBytes <= SECRET_REPLY_BYTES_MAX()) return;
      else
        for (const [sequence] of repliesOf(session).slice(-1)) this.#forget(session, sequence + 1);
    }
  }

  #forget(session: Session, first: number): void {
    const from = session.first;
    session.first = first;
    if (session.sequence < first) {
      this.#account(session, session.reply, -1);
      session.sequence = 0;
      session.reply = undefined;
    }
    const { more } = session;
    if (more === undefined) return;
    const drop = (sequence: number): void => {
      if (session.isSecret) this.#account(session, more.get(sequence), -1);
      more.delete(sequence);
    };
    if (first - from <= more.size) {
      for (let sequence = from; sequence < first; sequence++) drop(sequence);
    } else {
      for (const sequence of more.keys()) if (sequence < first) drop(sequence);
    }
    if (more.size === 0) session.more = undefined;
  }
}

/** Sorted by sequence number, so that equal tables produce identical snapshots. */
function repliesOf(session: Session): (readonly [number, Reply])[] {
  const replies: (readonly [number, Reply])[] = [...(session.more ?? [])];
  if (session.reply !== undefined) replies.push([session.sequence, session.reply]);
  return replies.sort(([a], [b]) => a - b);
}
