/**
 * Client sessions, which deduplicate retried commands (Raft thesis §6.3). A client numbers its
 * commands, and the session caches each reply until the client acknowledges it.
 *
 * The table is part of the replicated state and its snapshots, so every replica that has a
 * command's effect also knows that it was executed (F7). It changes only through the log, and
 * sessions expire by log time (I7). A client opens a session with an explicit command. An expired
 * session is therefore never mistaken for a new one, which would execute its commands again.
 */
import { bytesOf, stringOf } from '../codec/byte-strings.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';

export interface Session {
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

const STRING_BYTES_MAX = 64;

/** Reuses the previous reply if it is equal, which is common and avoids an allocation. */
function replyOf(bytes: Uint8Array, before: Reply | undefined): Reply {
  if (bytes.length > STRING_BYTES_MAX) return bytes;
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

export class Sessions {
  /** Sessions in the order of their last use, oldest first. */
  readonly #byId = new Map<number, Session>();
  readonly #ttlMicros: number;
  #next = 1;
  /** The most recently used session, which is already last in `#byId`. */
  #latest = 0;
  /** The log time of the next scan for expired sessions. */
  #sweepMicros = 0;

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
    const empty = { sequence: 0, reply: undefined, more: undefined };
    this.#byId.set(id, { usedMicros: timeMicros, first: 1, ...empty });
    this.#latest = id;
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
  }

  /** Drops sessions that have been idle for their TTL. Called for every log entry. */
  expire(timeMicros: number): void {
    if (timeMicros < this.#sweepMicros) return;
    this.#sweepMicros = timeMicros + Math.ceil(this.#ttlMicros / SWEEPS_PER_TTL);
    for (const [id, { usedMicros }] of this.#byId) {
      if (usedMicros + this.#ttlMicros > timeMicros) break;
      this.#byId.delete(id);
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

  read(reader: ByteReader): void {
    this.#byId.clear();
    this.#latest = 0;
    this.#next = reader.count();
    this.#sweepMicros = reader.count();
    for (let left = reader.u32(); left > 0; left--) {
      const id = reader.count();
      const head = { usedMicros: reader.count(), first: reader.count() };
      const session: Session = { ...head, sequence: 0, reply: undefined, more: undefined };
      for (let replies = reader.u32(); replies > 0; replies--) {
        this.keep(session, reader.count(), reader.bytes().slice());
      }
      this.#byId.set(id, session);
      this.#latest = id;
    }
  }

  #forget(session: Session, first: number): void {
    const from = session.first;
    session.first = first;
    if (session.sequence < first) {
      session.sequence = 0;
      session.reply = undefined;
    }
    const { more } = session;
    if (more === undefined) return;
    if (first - from <= more.size) {
      for (let sequence = from; sequence < first; sequence++) more.delete(sequence);
    } else {
      for (const sequence of more.keys()) if (sequence < first) more.delete(sequence);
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
