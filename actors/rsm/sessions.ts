/**
 * Sessions: how a command takes effect once however often it is sent (thesis §6.3). A session is a
 * client's; its commands are numbered, and the replies to those that the client may ask for again
 * are kept. The table is part of the replicated state and of its snapshots: which commands were
 * executed must be known wherever their effects are (F7). It changes by the log alone, and forgets
 * by the log's time (I7).
 *
 * A client opens a session by a command, so that one that has been forgotten is never taken for a
 * new one, whose commands would be executed again.
 */
import { bytesOf, stringOf } from '../codec/byte-strings.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';

export interface Session {
  usedMicros: number;
  /** Replies below this number were received: they are gone. */
  first: number;
  /** One reply: all that a client needs which sends one command at a time. */
  sequence: number;
  reply: Reply | undefined;
  /** Further replies, by number; undefined while one is enough. */
  more: Map<number, Reply> | undefined;
}

/**
 * A small one is a string with a character for each byte: an array of bytes takes 200 bytes more,
 * and there is a reply for every client.
 */
type Reply = Uint8Array | string;

const STRING_BYTES_MAX = 64;

/** Most replies are like the one before, which is quicker compared than made. */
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

/** How often the table is looked through, as a share of how long an idle session is kept. */
const SWEEPS_PER_TTL = 16;

export class Sessions {
  /** Sessions in the order of their last use, oldest first. */
  readonly #byId = new Map<number, Session>();
  readonly #ttlMicros: number;
  #next = 1;
  /** The session that stands last already, and so need not be moved there. */
  #latest = 0;
  /** Nothing expires before that. */
  #sweepMicros = 0;

  constructor(ttlMicros: number) {
    this.#ttlMicros = ttlMicros;
  }

  get size(): number {
    return this.#byId.size;
  }

  open(timeMicros: number): number {
    const id = this.#next++;
    const empty = { sequence: 0, reply: undefined, more: undefined };
    this.#byId.set(id, { usedMicros: timeMicros, first: 1, ...empty });
    this.#latest = id;
    return id;
  }

  /** The session, which has been used now; undefined when there is none any more. */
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

  /** The reply that the command was given when it was executed; undefined when it was not. */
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

  /** Drops sessions that were idle for the whole time; called for every entry of the log. */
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

/** In the order of their numbers, so that equal tables are equal bytes. */
function repliesOf(session: Session): (readonly [number, Reply])[] {
  const replies: (readonly [number, Reply])[] = [...(session.more ?? [])];
  if (session.reply !== undefined) replies.push([session.sequence, session.reply]);
  return replies.sort(([a], [b]) => a - b);
}
