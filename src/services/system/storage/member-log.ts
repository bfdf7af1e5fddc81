/**
 * The log of a persistent partition. Each record is the whole state of one member, or its removal:
 *
 *     MEMBER_RECORD | length of the key (two bytes) | escaped key | record of `records.ts`, or none
 *
 * The last record of a key counts. Compaction appends the records of all live members again, a few
 * in each turn, and then lets the log delete everything before them.
 */
import type { Address, StoragePort } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';

/** The first byte of a record. Another version needs another one. A named actor's is 1. */
export const MEMBER_RECORD = 2;
const KEY_AT = 3;
/** Compaction starts when the log has twice the live data, plus this much. */
const SLACK_BYTES = 1024 * 1024;
/** Each step of a compaction copies this much, plus twice what has changed since the last step. */
const COPIED_BYTES_MIN = 256 * 1024;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const header = new Uint8Array(0xffff);

/** The last record of a member. It changes in place, so a step leaves less long-lived garbage. */
interface Entry {
  record: Uint8Array;
  /** Its size in the log. */
  bytes: number;
  /** The token of its write, or 0 if an earlier incarnation wrote it. */
  token: number;
}

interface Compaction {
  /** The token of its first write. */
  readonly from: number;
  readonly members: Iterator<[Address, Entry]>;
  /** The size of the log after its last step. */
  logBytes: number;
  /** The token of its last write, once it has copied all members. */
  end?: number;
}

/** Returns the member and its record, which is empty for a removal. Throws `DATA_VERSION`. */
export function decodeMemberRecord(family: string, bytes: Uint8Array): [Address, Uint8Array] {
  if (bytes[0] !== MEMBER_RECORD) {
    const reason = 'a later release or another kind of actor has written it';
    const message = `cannot load the stored state of '${family}': ${reason}. It is kept`;
    throw new ConclaveError('DATA_VERSION', message);
  }
  const end = KEY_AT + (((bytes[1] as number) << 8) | (bytes[2] as number));
  return [`${family}#${decoder.decode(bytes.subarray(KEY_AT, end))}`, bytes.subarray(end)];
}

export class MemberLog {
  readonly #family: string;
  readonly #live = new Map<Address, Entry>();
  /** The records of this turn. Undefined stands for a removal. */
  readonly #changes = new Map<Address, Uint8Array | undefined>();
  #liveBytes = 0;
  /** The bytes that were written since the last compaction began. */
  #logBytes = 0;
  #token = 0;
  #compaction: Compaction | undefined;

  /** Reads the records of earlier incarnations. */
  constructor(family: string, records: Iterable<Uint8Array>) {
    this.#family = family;
    for (const bytes of records) {
      const [member, record] = decodeMemberRecord(family, bytes);
      // A view would keep the whole batch in memory.
      this.#note(member, record.length > 0 ? new Uint8Array(record) : undefined, bytes.length);
    }
  }

  *records(): Generator<[Address, Uint8Array]> {
    for (const [member, { record }] of this.#live) yield [member, record];
  }

  /** Yields the log record of each member. The caller must copy one before it takes the next. */
  *withHeaders(
    members: readonly { readonly name: Address }[],
    records: readonly Uint8Array[],
  ): Generator<readonly Uint8Array[]> {
    for (const [at, { name }] of members.entries()) {
      yield [this.#headerOf(name), records[at] as Uint8Array];
    }
  }

  /** Whether `compact` has work. */
  get needsCompaction(): boolean {
    if (this.#compaction !== undefined) return this.#compaction.end === undefined;
    return this.#logBytes > 2 * this.#liveBytes + SLACK_BYTES;
  }

  /** An upper bound, because UTF-8 has at most three bytes for each code unit. */
  headerBytes(member: Address): number {
    return KEY_AT + 3 * member.length;
  }

  set(member: Address, record: Uint8Array | undefined): void {
    this.#changes.set(member, record);
  }

  /** Appends the changes of this turn, and returns the token of the last write. */
  write(storage: StoragePort): number {
    for (const [member, record] of this.#changes) this.#append(storage, member, record);
    this.#changes.clear();
    return this.#token;
  }

  /** Takes one step of a compaction, if one is due. No change may be waiting for `write`. */
  compact(storage: StoragePort): void {
    if (!this.needsCompaction) return;
    if (this.#compaction === undefined) {
      this.#compaction = { from: this.#token + 1, members: this.#live.entries(), logBytes: 0 };
      this.#logBytes = 0;
      // The log can only forget what precedes a record.
      if (this.#live.size === 0) this.#append(storage, `${this.#family}#`, undefined);
    }
    const compaction = this.#compaction;
    const limit = this.#logBytes + COPIED_BYTES_MIN + 2 * (this.#logBytes - compaction.logBytes);
    while (compaction.end === undefined && this.#logBytes < limit) {
      const { done, value } = compaction.members.next();
      if (done) compaction.end = this.#token;
      else if (value[1].token < compaction.from) this.#append(storage, value[0], value[1].record);
    }
    compaction.logBytes = this.#logBytes;
  }

  synced(storage: StoragePort, upTo: number): void {
    const { from = 0, end = Infinity } = this.#compaction ?? {};
    if (upTo < end) return;
    this.#compaction = undefined;
    storage.forget(from);
  }

  /** The result is valid until the next call. */
  #headerOf(member: Address): Uint8Array {
    const key = member.slice(this.#family.length + 1);
    const { written } = encoder.encodeInto(key, header.subarray(KEY_AT));
    header[0] = MEMBER_RECORD;
    header[1] = written >>> 8;
    header[2] = written;
    return header.subarray(0, KEY_AT + written);
  }

  #append(storage: StoragePort, member: Address, record: Uint8Array | undefined): void {
    const head = this.#headerOf(member);
    storage.write(record === undefined ? head : [head, record], ++this.#token);
    this.#note(member, record, head.length + (record?.length ?? 0));
  }

  #note(member: Address, record: Uint8Array | undefined, bytes: number): void {
    this.#logBytes += bytes;
    const entry = this.#live.get(member);
    this.#liveBytes += (record ? bytes : 0) - (entry?.bytes ?? 0);
    if (record === undefined) this.#live.delete(member);
    else if (entry === undefined) this.#live.set(member, { record, bytes, token: this.#token });
    else {
      entry.record = record;
      entry.bytes = bytes;
      entry.token = this.#token;
    }
  }
}
