/**
 * The deduplication table for `CONCLAVE.SESSION`. For each session it stores the latest sequence
 * number and its reply, so that a retry on any connection is answered without executing again. The
 * table is replicated state and moves with its shard.
 *
 * Clients choose their own session IDs. A session expires after it has been idle for too long in
 * log time, and a later retry is then executed again.
 */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { ByteReader, ByteWriter } from '../../../../../actors/codec/bytes.js';
import type { ClosingIterator } from '../../../../../actors/rsm/closing.js';
import { FrozenTable } from '../../../../../actors/rsm/frozen-table.js';

export interface SessionTableOptions {
  /** How long an idle session is kept. Default: one hour. */
  readonly sessionTtlMs?: number;
  /** The maximum number of sessions. Further ones are rejected. Default: 65,536. */
  readonly sessionsMax?: number;
}

/** The latest command of a session. Immutable, because snapshots hold references to it. */
export interface KeptReply {
  readonly sequence: number;
  /** The reply, encoded by `encodeReply`. */
  readonly reply: Uint8Array;
  readonly usedMs: number;
  /** The command's digest. It is absent if the command ran before the table stored digests. */
  readonly digest?: number;
}

const SESSION_TTL_MS = 3_600_000;
const SESSIONS_MAX = 65_536;
/** The limit on the total size of stored replies. The last one added may exceed it. */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;
/** The number of scans for expired sessions per TTL period. */
const SWEEPS_PER_TTL = 16;

export class SessionTable {
  readonly #table = new FrozenTable<KeptReply>();
  readonly #ttlMs: number;
  readonly #sessionsMax: number;
  #replyBytes = 0;
  /** The time of the last scan. It is replicated, so all replicas expire the same sessions. */
  sweptMs = 0;
  /** Set by a log entry from cluster version 8 on, so that all replicas switch together. */
  storesDigests = false;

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

  /** The total size of the stored replies. */
  get replyBytes(): number {
    return this.#replyBytes;
  }

  /** Returns the latest command of a session, or undefined if the session is unknown or expired. */
  find(id: string, nowMs: number): KeptReply | undefined {
    const kept = this.#table.get(id);
    return kept === undefined || kept.usedMs + this.#ttlMs <= nowMs ? undefined : kept;
  }

  /** Returns true if the table has capacity for another reply of this session. */
  hasRoom(id: string): boolean {
    const kept = this.#table.get(id);
    if (kept === undefined && this.#table.size >= this.#sessionsMax) return false;
    return this.#replyBytes - (kept?.reply.length ?? 0) < REPLY_BYTES_MAX;
  }

  keep(id: string, kept: KeptReply): void {
    this.#replyBytes += kept.reply.length - (this.#table.get(id)?.reply.length ?? 0);
    this.#table.set(id, kept);
  }

  /** Deletes expired sessions if a scan is due. Called for every log entry. */
  sweep(nowMs: number): void {
    if (nowMs < this.sweptMs + this.#ttlMs / SWEEPS_PER_TTL || this.#table.size === 0) return;
    this.sweptMs = nowMs;
    for (const [id, { usedMs, reply }] of this.#table.freeze()) {
      if (usedMs + this.#ttlMs > nowMs) continue;
      this.#table.delete(id);
      this.#replyBytes -= reply.length;
    }
  }

  /** See `FrozenTable.freeze`. */
  freeze(): ClosingIterator<readonly [id: string, kept: KeptReply]> {
    return this.#table.freeze();
  }

  load(reader: ByteReader, command: Pick<KeptReply, 'digest'> = {}): void {
    const id = stringOf(reader.bytes());
    const [sequence, usedMs] = [reader.count(), reader.count()];
    this.keep(id, { sequence, usedMs, reply: reader.bytes().slice(), ...command });
  }
}

export function writeSession(writer: ByteWriter, id: string, kept: KeptReply): void {
  writer.byteString(id).number(kept.sequence).number(kept.usedMs).bytes(kept.reply);
}
