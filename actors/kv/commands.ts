/**
 * The commands and queries of the key/value store as bytes, and their results. Keys and values are
 * any bytes; a key that is a text is its UTF-8.
 */
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';

export const PUT = 1;
export const APPEND = 2;
/** As APPEND; the result holds the value before. */
export const FETCH_APPEND = 3;
export const PUT_IF = 4;
export const DELETE = 5;
export const ACQUIRE = 6;
export const RELEASE = 7;
export const RENEW = 8;
/** As ACQUIRE, but the caller takes a place in the lock's queue, or renews the place it has. */
export const WAIT = 9;
/** Gives up a place in a lock's queue. */
export const LEAVE = 10;
export const GET = 16;
export const HOLDER = 17;

export const OK = 0;
/** The version is not the one that was expected. */
export const WRONG_VERSION = 1;
export const NO_KEY = 2;
/** Somebody else has the lock. */
export const HELD = 3;
/** The token's holder has the lock no more. */
export const NOT_HELD = 4;
/** No version of this program knows such a command. */
export const NOT_A_COMMAND = 5;
/** It is not the waiter's turn yet. */
export const QUEUED = 6;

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

/** Puts if the key's version is that one; 0: if there is no such key. */
export function encodePutIf(key: string, value: Bytes, version: number): Bytes {
  return keyed(PUT_IF, key, 8 + value.byteLength)
    .number(version)
    .raw(value)
    .finish();
}

export function encodeDelete(key: string): Bytes {
  return keyed(DELETE, key, 0).finish();
}

export function encodeGet(key: string): Bytes {
  return keyed(GET, key, 0).finish();
}

/** `owner` is whatever tells one who would have the lock from another. */
export function encodeAcquire(name: string, owner: string, ttlMicros: number): Bytes {
  return keyed(ACQUIRE, name, 8 + 3 * owner.length)
    .number(ttlMicros)
    .raw(TEXT_ENCODER.encode(owner))
    .finish();
}

export interface WaitRequest {
  /** Identifies the waiter in all its commands. */
  readonly ticket: string;
  /** The endpoint that receives its notifications. */
  readonly address: string;
  /** The time to live of its place in the queue. */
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

/** The result of a command that writes: the key's version after it. */
export type WriteResult =
  | { readonly ok: true; readonly version: number }
  | { readonly ok: false; readonly error: 'version' | 'nokey' };

export function decodeWrite(result: Bytes): WriteResult {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === OK) return { ok: true, version: reader.count() };
  if (status === WRONG_VERSION) return { ok: false, error: 'version' };
  if (status === NO_KEY) return { ok: false, error: 'nokey' };
  throw new MalformedMessage(`a result of status ${status}`);
}

/** The result of FETCH_APPEND: the value before, a view; empty when there was none. */
export function decodeFetched(result: Bytes): Bytes {
  const reader = new ByteReader(result);
  expectOk(reader);
  reader.number();
  return reader.rest();
}

/** The result of DELETE: whether there was such a key. */
export function decodeDeleted(result: Bytes): boolean {
  const reader = new ByteReader(result);
  expectOk(reader);
  return reader.u8() === 1;
}

/** The result of GET; the value is a view. Null: there is no such key. */
export function decodeGot(result: Bytes): { value: Bytes; version: number } | null {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === NO_KEY) return null;
  if (status !== OK) throw new MalformedMessage(`a result of status ${status}`);
  const version = reader.count();
  return { value: reader.rest(), version };
}

export interface Holder {
  /** Grows with every acquisition in this store: whoever has the larger one came later. */
  readonly token: number;
  /** Unix time by the log. */
  readonly untilMicros: number;
  readonly owner: string;
}

/** The result of ACQUIRE: what the caller holds now, or who holds it instead. */
export function decodeAcquired(result: Bytes): { isHeld: boolean; holder: Holder } {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status !== OK && status !== HELD) throw new MalformedMessage(`a result of status ${status}`);
  return { isHeld: status === OK, holder: readHolder(reader) };
}

/** The result of WAIT. */
export type WaitOutcome =
  | { readonly isHeld: true; readonly holder: Holder }
  /** For the first waiter, `expiresInMicros` is the holder's remaining time. It is 0 otherwise. */
  | { readonly isHeld: false; readonly expiresInMicros: number };

export function decodeWaited(result: Bytes): WaitOutcome {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === OK) return { isHeld: true, holder: readHolder(reader) };
  if (status === QUEUED) return { isHeld: false, expiresInMicros: reader.count() };
  throw new MalformedMessage(`a result of status ${status}`);
}

/** The result of RELEASE and RENEW: whether the token's holder had the lock. */
export function decodeWasHeld(result: Bytes): boolean {
  const status = new ByteReader(result).u8();
  if (status !== OK && status !== NOT_HELD) {
    throw new MalformedMessage(`a result of status ${status}`);
  }
  return status === OK;
}

/** The result of HOLDER. */
export function decodeHolder(result: Bytes): Holder | null {
  const reader = new ByteReader(result);
  return reader.u8() === OK ? readHolder(reader) : null;
}

function readHolder(reader: ByteReader): Holder {
  return { token: reader.count(), untilMicros: reader.count(), owner: reader.text() };
}

function expectOk(reader: ByteReader): void {
  const status = reader.u8();
  if (status !== OK) throw new MalformedMessage(`a result of status ${status}`);
}
