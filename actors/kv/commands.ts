/**
 * The binary encoding of the key/value store's commands, queries and results. Keys and values are
 * arbitrary bytes. A string key is encoded as UTF-8.
 */

import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { SCARCE_RESOURCES, type ScarceResource } from '../rsm/shortage.js';

export const PUT = 1;
export const APPEND = 2;
/** Like APPEND, but the result contains the previous value. */
export const FETCH_APPEND = 3;
export const PUT_IF = 4;
export const DELETE = 5;
export const ACQUIRE = 6;
export const RELEASE = 7;
export const RENEW = 8;
/** Like ACQUIRE, but the caller takes a place in the lock's queue, or renews its place. */
export const WAIT = 9;
/** Gives up a place in a lock's queue. */
export const LEAVE = 10;
/** Like APPEND and FETCH_APPEND, with a limit on the value's size. They need cluster version 4. */
export const LIMITED_APPEND = 11;
export const LIMITED_FETCH_APPEND = 12;
/**
 * From this command on, the shard never repeats the version of a deleted key. Only a leader
 * proposes it, with an empty key. It needs cluster version 7.
 */
export const UNIQUE_VERSIONS = 13;
export const GET = 16;
export const HOLDER = 17;

/** The operations that store a value. */
export const ADDS_DATA: readonly number[] = [
  PUT,
  PUT_IF,
  APPEND,
  FETCH_APPEND,
  LIMITED_APPEND,
  LIMITED_FETCH_APPEND,
];

export const OK = 0;
/** The key's version differs from the expected version. */
export const WRONG_VERSION = 1;
export const NO_KEY = 2;
/** Another client holds the lock. */
export const HELD = 3;
/** The token no longer holds the lock. */
export const NOT_HELD = 4;
/** The command is unknown or malformed. */
export const NOT_A_COMMAND = 5;
/** It is not the waiter's turn yet. */
export const QUEUED = 6;
/** The value would exceed the command's limit, and is unchanged. */
export const VALUE_TOO_LARGE = 7;
/** The query needs the command `start` first; see `entry-commands.ts`. */
export const NOT_STARTED = 8;
/** The change log no longer has all the changes that the watcher needs. */
export const CHANGES_DROPPED = 9;
/** The watcher's position is from another store, or from before a restore. */
export const OTHER_HISTORY = 10;

/** The largest value in a cluster. With its headers, it fits in a reply of `REPLY_BYTES_MAX`. */
export const VALUE_BYTES_MAX = 64 * 1024 * 1024 - 1024;

const TEXT_ENCODER = new TextEncoder();

export type Bytes = Uint8Array;

export function encodePut(key: string, value: Bytes): Bytes {
  return keyed(PUT, key, value.byteLength).raw(value).finish();
}

export function encodeAppend(key: string, value: Bytes, isFetching: boolean): Bytes {
  return keyed(isFetching ? FETCH_APPEND : APPEND, key, value.byteLength)
    .raw(value)
    .finish();
}

/** An append that has no effect if the value would then have more than `bytesMax` bytes. */
export function encodeLimitedAppend(
  key: string,
  value: Bytes,
  { isFetching, bytesMax }: { readonly isFetching: boolean; readonly bytesMax: number },
): Bytes {
  return keyed(isFetching ? LIMITED_FETCH_APPEND : LIMITED_APPEND, key, 4 + value.byteLength)
    .u32(bytesMax)
    .raw(value)
    .finish();
}

/** A conditional put: it succeeds if the key has `version`. Version 0 requires a missing key. */
export function encodePutIf(key: string, value: Bytes, version: number): Bytes {
  return keyed(PUT_IF, key, 8 + value.byteLength)
    .number(version)
    .raw(value)
    .finish();
}

export function encodeDelete(key: string): Bytes {
  return keyed(DELETE, key, 0).finish();
}

export function encodeUniqueVersions(): Bytes {
  return keyed(UNIQUE_VERSIONS, '', 0).finish();
}

export function encodeGet(key: string): Bytes {
  return keyed(GET, key, 0).finish();
}

/** `owner` is a label that other clients see as the lock's holder. */
export function encodeAcquire(name: string, owner: string, ttlMicros: number): Bytes {
  return keyed(ACQUIRE, name, 8 + 3 * owner.length)
    .number(ttlMicros)
    .raw(TEXT_ENCODER.encode(owner))
    .finish();
}

export interface WaitRequest {
  /** Identifies the waiter in all its commands. */
  readonly ticket: string;
  /** The endpoint that receives the waiter's notifications. */
  readonly address: string;
  /** The time to live of the waiter's place in the queue. */
  readonly placeMicros: number;
  readonly owner: string;
  /** The time to live of the lock, if this command is granted. */
  readonly ttlMicros: number;
}

export function encodeWait(name: string, request: WaitRequest): Bytes {
  const { ticket, address, placeMicros, owner, ttlMicros } = request;
  return keyed(WAIT, name, 24 + ticket.length + address.length + 3 * owner.length)
    .text(ticket)
    .text(address)
    .number(placeMicros)
    .number(ttlMicros)
    .raw(TEXT_ENCODER.encode(owner))
    .finish();
}

export function encodeLeave(name: string, ticket: string): Bytes {
  return keyed(LEAVE, name, 4 + ticket.length)
    .text(ticket)
    .finish();
}

export function encodeRelease(name: string, token: number): Bytes {
  return keyed(RELEASE, name, 8).number(token).finish();
}

export function encodeRenew(name: string, token: number, ttlMicros: number): Bytes {
  return keyed(RENEW, name, 16).number(token).number(ttlMicros).finish();
}

export function encodeHolder(name: string): Bytes {
  return keyed(HOLDER, name, 0).finish();
}

function keyed(operation: number, key: string, restBytes: number): ByteWriter {
  return new ByteWriter(briefBytes(5 + key.length + restBytes)).u8(operation).text(key);
}

/** The result of a command that was refused because a voter lacks a resource. */
export function encodeShortageResult(resource: ScarceResource): Bytes {
  return Uint8Array.of(NOT_A_COMMAND, SCARCE_RESOURCES.indexOf(resource));
}

/** Returns undefined for any other result. */
export function decodeShortageResult(result: Bytes): ScarceResource | undefined {
  return result[0] === NOT_A_COMMAND ? SCARCE_RESOURCES[result[1] ?? -1] : undefined;
}

/** The result of a write. On success it contains the key's new version. */
export type WriteResult =
  | { readonly ok: true; readonly version: number }
  | { readonly ok: false; readonly error: 'version' | 'nokey' };

export function decodeWrite(result: Bytes): WriteResult {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === OK) return { ok: true, version: reader.count() };
  if (status === WRONG_VERSION) return { ok: false, error: 'version' };
  if (status === NO_KEY) return { ok: false, error: 'nokey' };
  throw new MalformedMessage(`unexpected result status ${status}`);
}

/** Decodes the result of FETCH_APPEND: a view of the previous value, empty for a new key. */
export function decodeFetched(result: Bytes): Bytes {
  const reader = new ByteReader(result);
  readStatus(reader);
  reader.number();
  return reader.rest();
}

/** Decodes the result of DELETE: whether the key existed. */
export function decodeDeleted(result: Bytes): boolean {
  const reader = new ByteReader(result);
  readStatus(reader);
  return reader.u8() === 1;
}

/** Decodes the result of GET. The value is a view of `result`. Returns null for a missing key. */
export function decodeGot(result: Bytes): { value: Bytes; version: number } | null {
  const reader = new ByteReader(result);
  if (!readStatus(reader, NO_KEY)) return null;
  const version = reader.count();
  return { value: reader.rest(), version };
}

/** The current holder of a lock. */
export interface Holder {
  /** The fencing token. It increases with each grant, so a later holder has a larger token. */
  readonly token: number;
  /** When the lock expires, in microseconds of log time. */
  readonly untilMicros: number;
  /** The `owner` option that the holder passed to `acquire`. */
  readonly owner: string;
}

/**
 * Decodes the result of ACQUIRE. If `isHeld` is true, the caller got the lock and `holder`
 * describes the caller. Otherwise `holder` describes the client that holds the lock.
 */
export function decodeAcquired(result: Bytes): { isHeld: boolean; holder: Holder } {
  const reader = new ByteReader(result);
  return { isHeld: readStatus(reader, HELD), holder: readHolder(reader) };
}

/** The result of WAIT. */
export type WaitOutcome =
  | { readonly isHeld: true; readonly holder: Holder }
  /** For the first waiter, `expiresInMicros` is the holder's remaining time. It is 0 otherwise. */
  | { readonly isHeld: false; readonly expiresInMicros: number };

export function decodeWaited(result: Bytes): WaitOutcome {
  const reader = new ByteReader(result);
  if (readStatus(reader, QUEUED)) return { isHeld: true, holder: readHolder(reader) };
  return { isHeld: false, expiresInMicros: reader.count() };
}

/** Decodes the result of RELEASE or RENEW: whether the token held the lock. */
export function decodeWasHeld(result: Bytes): boolean {
  return readStatus(new ByteReader(result), NOT_HELD);
}

/** The result of HOLDER. */
export function decodeHolder(result: Bytes): Holder | null {
  const reader = new ByteReader(result);
  return reader.u8() === OK ? readHolder(reader) : null;
}

function readHolder(reader: ByteReader): Holder {
  return { token: reader.count(), untilMicros: reader.count(), owner: reader.text() };
}

/** Returns true for `OK` and false for the `expected` failure. Throws for any other status. */
function readStatus(reader: ByteReader, expected?: number): boolean {
  const status = reader.u8();
  if (status === OK || status === expected) return status === OK;
  throw new MalformedMessage(`unexpected result status ${status}`);
}
