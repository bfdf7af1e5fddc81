/**
 * The queries with which a server reads a backup from the leader of a group. They are ordinary
 * linearizable reads, so a backup adds nothing to any log. Every query is idempotent.
 */

import { ByteWriter } from '../codec/bytes.js';
import {
  count,
  decode,
  float,
  oneOf,
  remaining,
  type Schema,
  struct,
  text,
  u32,
} from '../codec/schema.js';
import type { CopyStage } from './state-machine.js';

/** No state machine's own query starts with these bytes. */
const PREFIX = Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0x62, 0x61, 0x63, 0x6b);

const OPERATIONS = ['keepAlive', 'pause', 'capture', 'chunk', 'release'] as const;
const STAGES: readonly CopyStage[] = ['arriving', 'leaving', 'owned'];
const STATUSES = ['ok', 'gone', 'busy', 'failed'] as const;
/** Status bytes start here, so that they differ from a state machine's reply to the query. */
const FIRST_STATUS = 0x80;

export interface BackupQuery {
  readonly operation: (typeof OPERATIONS)[number];
  /** Identifies one attempt to take a backup. */
  readonly id: string;
  /** For `capture`, the reply to `pause`, or 0 if there was no pause. For `chunk`, its number. */
  readonly number?: number;
  /** For `chunk`. */
  readonly shard?: number;
}

export interface BackupReply {
  /** `gone`: the leader has no such pause or capture. `failed`: the body is an error message. */
  readonly status: (typeof STATUSES)[number];
  readonly body: Uint8Array;
}

export interface CapturedShard {
  readonly shard: number;
  /** See `HeldShard`. */
  readonly configuration: number;
  readonly stage: CopyStage;
}

/** How far the clock and the counters of a group have advanced. */
export interface Watermarks {
  /** The Unix time of the last entry, and the most by which it was behind the wall clock. */
  readonly unixMicros: number;
  readonly lagMicros: number;
  /** The highest of the last restore's version floor, the revisions and the log index. */
  readonly versionFloor: number;
}

export function highestWatermarks(groups: readonly Watermarks[]): Watermarks {
  // JSON cannot represent an infinite lag.
  const highest = (name: keyof Watermarks): number =>
    Math.min(Number.MAX_SAFE_INTEGER, Math.max(0, ...groups.map((it) => it[name])));
  return {
    unixMicros: highest('unixMicros'),
    lagMicros: highest('lagMicros'),
    versionFloor: highest('versionFloor'),
  };
}

/** A group's state at one log index. */
export interface Capture extends Watermarks {
  readonly shards: readonly CapturedShard[];
}

const QUERY = struct({ operation: oneOf(...OPERATIONS), id: text, number: count, shard: u32 });

const CAPTURE: Schema<Capture> = struct({
  unixMicros: float,
  lagMicros: float,
  versionFloor: count,
  shards: remaining(struct({ shard: u32, configuration: count, stage: oneOf(...STAGES) })),
});

export function isBackupQuery(query: Uint8Array): boolean {
  return query[0] === PREFIX[0] && PREFIX.every((byte, at) => query[at] === byte);
}

export function encodeBackupQuery({ operation, id, number, shard }: BackupQuery): Uint8Array {
  const writer = new ByteWriter().raw(PREFIX);
  QUERY.write(writer, { operation, id, number: number ?? 0, shard: shard ?? 0 });
  return writer.finish();
}

/** Throws `MalformedMessage`. */
export function decodeBackupQuery(query: Uint8Array): Required<BackupQuery> {
  return decode(QUERY, query.subarray(PREFIX.length));
}

/** Starts a reply. The caller appends the body. */
export function backupReply(status: BackupReply['status'], bodyBytes = 0): ByteWriter {
  return new ByteWriter(1 + bodyBytes).u8(FIRST_STATUS + STATUSES.indexOf(status));
}

/** Returns undefined for the reply of a release that has no backups. */
export function decodeBackupReply(reply: Uint8Array): BackupReply | undefined {
  const status = STATUSES[(reply[0] ?? 0) - FIRST_STATUS];
  return status && { status, body: reply.subarray(1) };
}

export function writeCapture(writer: ByteWriter, capture: Capture): ByteWriter {
  CAPTURE.write(writer, capture);
  return writer;
}

export function decodeCapture(body: Uint8Array): Capture {
  return decode(CAPTURE, body);
}

/**
 * Selects the most recent copy of each shard. Two groups have a copy while a shard moves. The
 * source's copy is the recent one until the destination has received all of the shard.
 */
export function newestCopies<T extends CapturedShard>(copies: readonly T[]): Map<number, T> {
  const rank = ({ stage }: T): number => STAGES.indexOf(stage);
  const oldestFirst = copies.toSorted(
    (a, b) => a.configuration - b.configuration || rank(a) - rank(b),
  );
  return new Map(oldestFirst.map((copy) => [copy.shard, copy]));
}
