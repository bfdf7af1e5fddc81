/**
 * Sessions of Redis clients: for each the number of its last command and the reply to it, so that a
 * command that is sent again is answered and not executed again, over which connection it may come
 * (`CONCLAVE.SESSION`). Part of the replicated state: what was executed is known wherever its
 * effects are, and moves with them.
 *
 * A client names its session itself. One that was not used for a long time by the log is forgotten,
 * and so is then what was executed in it.
 */
import { bytesOf, stringOf } from '../../codec/byte-strings.js';
import type { ByteReader, ByteWriter } from '../../codec/bytes.js';
import type { ClosingIterator } from '../../rsm/closing.js';
import { FrozenTable } from '../../rsm/frozen-table.js';

export interface SessionTableOptions {
  /** A session that is not used for so long is forgotten; default an hour. */
  readonly sessionTtlMs?: number;
  /** Another one is refused when there are so many; default 65 536. */
  readonly sessionsMax?: number;
}

/** Never changed where it stands: snapshots hold it. */
export interface KeptReply {
  readonly sequence: number;
  /** As `encodeReply` writes it. */
  readonly reply: Uint8Array;
  readonly usedMs: number;
}

const SESSION_TTL_MS = 3_600_000;
const SESSIONS_MAX = 65_536;
/** What all replies may take together, but for the last. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;
/** How often the table is looked through, as a share of how long an idle session is kept. */
const SWEEPS_PER_TTL = 16;

export class SessionTable {
  #table = new FrozenTable<KeptReply>();
  readonly #ttlMs: number;
  readonly #sessionsMax: number;
  #replyBytes = 0;
  /** When it was looked through last. Part of the state: all replicas forget the same. */
  sweptMs = 0;

  constructor({
    sessionTtlMs = SESSION_TTL_MS,
    sessionsMax = SESSIONS_MAX,
  }: SessionTableOptions = {}) {
    this.#ttlMs = sessionTtlMs;
    this.#sessionsMax = sessionsMax;
  }

  get size(): number {
    return this.#table.size;
  }

  /** What all replies take that are kept. */
  get replyBytes(): number {
    return this.#replyBytes;
  }

  /** What is known of the session at that time. */
  find(id: string, nowMs: number): KeptReply | undefined {
    const kept = this.#table.get(id);
    return kept === undefined || kept.usedMs + this.#ttlMs <= nowMs ? undefined : kept;
  }

  /** Whether there is room for another reply in this session. */
  hasRoom(id: string): boolean {
    const kept = this.#table.get(id);
    if (kept === undefined && this.#table.size >= this.#sessionsMax) return false;
    return this.#replyBytes - (kept?.reply.length ?? 0) < REPLY_BYTES_MAX;
  }

  keep(id: string, kept: KeptReply): void {
    this.#replyBytes += kept.reply.length - (this.#table.get(id)?.reply.length ?? 0);
    this.#table.set(id, kept);
  }

  /** Drops what is forgotten; called for every entry of the log. */
  sweep(nowMs: number): void {
    if (nowMs < this.sweptMs + this.#ttlMs / SWEEPS_PER_TTL || this.#table.size === 0) return;
    this.sweptMs = nowMs;
    for (const [id, { usedMs, reply }] of this.#table.freeze()) {
      if (usedMs + this.#ttlMs > nowMs) continue;
      this.#table.delete(id);
      this.#replyBytes -= reply.length;
    }
  }

  clear(): void {
    this.#table = new FrozenTable();
    this.#replyBytes = 0;
    this.sweptMs = 0;
  }

  /** See `FrozenTable.freeze`. */
  freeze(): ClosingIterator<readonly [id: string, kept: KeptReply]> {
    return this.#table.freeze();
  }

  load(reader: ByteReader): void {
    const id = stringOf(reader.bytes());
    const [sequence, usedMs] = [reader.count(), reader.count()];
    this.keep(id, { sequence, usedMs, reply: reader.bytes().slice() });
  }
}

export function writeSession(writer: ByteWriter, id: string, kept: KeptReply): void {
  writer.bytes(bytesOf(id)).number(kept.sequence).number(kept.usedMs).bytes(kept.reply);
}
