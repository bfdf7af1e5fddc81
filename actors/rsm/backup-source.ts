/**
 * The leader's side of a backup. A capture is a copy-on-write snapshot of all the group's shards at
 * one log index, which the reader then fetches in chunks while the group keeps serving. Captures
 * exist only in the leader's memory. docs/inside/storage.md describes the protocol.
 */

import { limit } from '../../machines/limits.js';
import type { ByteWriter } from '../codec/bytes.js';
import type { Micros } from '../ports.js';
import {
  type BackupQuery,
  backupReply,
  type Capture,
  decodeBackupQuery,
  type Watermarks,
  writeCapture,
} from './backup-protocol.js';
import type { Replicated } from './replicated.js';
import type { HeldShard, ReadContext } from './state-machine.js';

/** Writes resume after this long, even if the server that paused them has crashed. */
export const PAUSE_MICROS_MAX = 1_000_000;
/** A capture is dropped when its reader has sent no query for this long. */
export const IDLE_MICROS_MAX = 60_000_000;
/** Further captures are refused with `busy`, because each one retains overwritten values. */
export const CAPTURES_MAX = limit('backup.captures', 8, [1, 2]);
/** The size of a chunk. Producing one delays the leader's clients by less than a millisecond. */
const CHUNK_BYTES = limit('backup.chunkBytes', 128 * 1024, [64, 512]);

interface Pause {
  /** Differs between two pauses, so that a capture detects writes between them. */
  readonly token: number;
  readonly untilMicros: Micros;
}

interface OpenCapture {
  readonly description: Capture;
  readonly shards: Map<number, ChunkedSnapshot>;
  /** The last chunk that was sent, in case the reader repeats its query. */
  last?: { readonly shard: number; readonly number: number; readonly reply: ByteWriter };
  usedMicros: Micros;
}

/** The shards of a replica. An unsharded replica counts as one shard. */
export function heldShards(replicated: Replicated): readonly HeldShard[] {
  const whole = { shard: 0, configuration: 0, stage: 'owned', content: replicated } as const;
  return replicated.machine.heldShards?.() ?? [whole];
}

export function watermarksOf(replicated: Replicated): Watermarks {
  const { timeMicros, offsetMicros, lagMicros = 0, lastApplied } = replicated;
  const versionFloor = heldShards(replicated).reduce(
    (highest, { content }) => Math.max(highest, content.machine.versionFloor ?? 0),
    lastApplied,
  );
  return { unixMicros: timeMicros + offsetMicros, lagMicros, versionFloor };
}

export class BackupSource {
  readonly #replicated: Replicated;
  readonly #pauses = new Map<string, Pause>();
  readonly #captures = new Map<string, OpenCapture>();
  #now: Micros = 0;

  constructor(replicated: Replicated) {
    this.#replicated = replicated;
  }

  /** While this is true, the leader must not append to its log. */
  get isPaused(): boolean {
    return this.#pauses.size > 0;
  }

  /** While this is true, the leader must call `expire` regularly. */
  get isActive(): boolean {
    return this.#pauses.size + this.#captures.size > 0;
  }

  /** Sets the time, and ends the pauses and captures whose readers have disappeared. */
  expire(now: Micros): void {
    this.#now = now;
    if (!this.isActive) return;
    for (const [id, { untilMicros }] of this.#pauses) {
      if (untilMicros <= now) this.#pauses.delete(id);
    }
    for (const [id, { usedMicros }] of this.#captures) {
      if (usedMicros + IDLE_MICROS_MAX <= now) this.#release(id);
    }
  }

  /** Ends all pauses and captures. Called when the leader steps down. */
  clear(): void {
    this.#pauses.clear();
    for (const id of this.#captures.keys()) this.#release(id);
  }

  /** Answers a query for which `isBackupQuery` is true. */
  read(bytes: Uint8Array, { nowMicros }: ReadContext): Uint8Array {
    try {
      return this.#answer(decodeBackupQuery(bytes), nowMicros).finishInPlace();
    } catch (error) {
      // An exception in a user's `snapshot()` must fail the backup, and not the replica.
      const message = error instanceof Error ? error.message : String(error);
      return backupReply('failed').text(message).finish();
    }
  }

  #answer({ operation, id, number, shard }: Required<BackupQuery>, nowMicros: number): ByteWriter {
    const capture = this.#captures.get(id);
    if (capture !== undefined) capture.usedMicros = this.#now;
    switch (operation) {
      case 'keepAlive':
        return backupReply(capture === undefined ? 'gone' : 'ok');
      case 'pause':
        return capture === undefined ? this.#pause(id, nowMicros) : backupReply('gone');
      case 'capture':
        if (capture === undefined) return this.#capture(id, number);
        return writeCapture(backupReply('ok'), capture.description);
      case 'chunk':
        return (capture && chunkOf(capture, shard, number)) ?? backupReply('gone');
      case 'release':
        this.#release(id);
        return backupReply('ok');
    }
  }

  #pause(id: string, nowMicros: number): ByteWriter {
    const untilMicros = this.#now + PAUSE_MICROS_MAX;
    const pause = this.#pauses.get(id) ?? { token: Math.ceil(nowMicros), untilMicros };
    this.#pauses.set(id, pause);
    return backupReply('ok').number(pause.token);
  }

  #capture(id: string, token: number): ByteWriter {
    const pausedToken = this.#pauses.get(id)?.token ?? 0;
    this.#pauses.delete(id);
    if (pausedToken !== token) return backupReply('gone');
    if (this.#captures.size >= CAPTURES_MAX()) return backupReply('busy');
    const held = heldShards(this.#replicated).filter(({ stage }) => stage !== 'arriving');
    const description = {
      ...watermarksOf(this.#replicated),
      shards: held.map(({ shard, configuration, stage }) => ({ shard, configuration, stage })),
    };
    const shards = new Map(
      held.map(({ shard, content }) => [
        shard,
        new ChunkedSnapshot(content.snapshotForBackup?.() ?? content.snapshot()),
      ]),
    );
    this.#captures.set(id, { description, shards, usedMicros: this.#now });
    return writeCapture(backupReply('ok'), description);
  }

  #release(id: string): void {
    for (const snapshot of this.#captures.get(id)?.shards.values() ?? []) snapshot.close();
    this.#captures.delete(id);
    this.#pauses.delete(id);
  }
}

/** Returns a reply with a chunk. A chunk that is not full is the last one of its shard. */
function chunkOf(capture: OpenCapture, shard: number, number: number): ByteWriter | undefined {
  if (capture.last?.shard === shard && capture.last.number === number) return capture.last.reply;
  const snapshot = capture.shards.get(shard);
  if (snapshot?.nextNumber !== number) return undefined;
  const reply = backupReply('ok', CHUNK_BYTES());
  snapshot.writeNext(reply);
  capture.last = { shard, number, reply };
  return reply;
}

export function isLastChunk(chunk: Uint8Array): boolean {
  return chunk.length < CHUNK_BYTES();
}

/** Cuts a snapshot into chunks of `CHUNK_BYTES`. */
class ChunkedSnapshot {
  nextNumber = 0;
  readonly #pieces: Iterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(snapshot: Uint8Array | Iterable<Uint8Array>) {
    this.#pieces = (snapshot instanceof Uint8Array ? [snapshot] : snapshot)[Symbol.iterator]();
  }

  writeNext(writer: ByteWriter): void {
    this.nextNumber++;
    for (let left = CHUNK_BYTES(); left > 0;) {
      if (this.#rest.length === 0) {
        const { done, value } = this.#pieces.next();
        if (done === true) return;
        this.#rest = value;
      }
      const part = this.#rest.subarray(0, left);
      writer.raw(part);
      this.#rest = this.#rest.subarray(part.length);
      left -= part.length;
    }
  }

  close(): void {
    this.#pieces.return?.();
  }
}
