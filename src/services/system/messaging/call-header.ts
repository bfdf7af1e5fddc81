/**
 * The header of a call to an actor that may be persistent. It has the call's number, and may have
 * an idempotency key:
 *
 *     caller | number | floor | digest of the event | token of the key
 *
 * The first four are little-endian doubles, and the token is ASCII.
 */
import type { Address } from '../../../../actors/ports.js';
import { type ConclaveError, usage } from '../../../runtime/support/errors.js';
import { CORRELATIONS_PER_CALLER } from './caller-table.js';
import { headerAt } from './messages.js';

const KEY_AT = 24;
const TOKEN_AT = 32;
/** A token has 132 bits of a hash. */
export const TOKEN_LENGTH = 22;

/** A view of each small message would cost more than copying its numbers through this one. */
const scratch = new Uint8Array(TOKEN_AT);
const doubles = new DataView(scratch.buffer);

export interface CallNumbers {
  /** Random, and new for each start of the caller's system. A remote caller's is negative. */
  readonly caller: number;
  /** Counts the caller's calls to one driver, from 1. */
  readonly number: number;
  /** The number of the oldest call that has not ended. */
  readonly floor: number;
}

/** In a cluster, the numbers of a server's callers are in a range of this size, by its slot. */
export const CALLERS_PER_SLOT = 2 ** 44;
/** Their correlation numbers are in a range of this size. A cluster has 256 slots. */
export const CORRELATIONS_PER_SLOT = 2 ** 45;

export function slotOfCorrelation(correlation: number): number {
  const range = correlation < 0 ? CORRELATIONS_PER_CALLER : CORRELATIONS_PER_SLOT;
  return Math.floor(correlation / range);
}

export type CallerKey = Address | number;

/** All servers of a cluster and all remote callers have one address, so they need other keys. */
export function callerKeyOf(from: Address, { caller }: CallNumbers): CallerKey {
  return caller < 0 ? caller : Math.floor(caller / CALLERS_PER_SLOT) || from;
}

export interface CallKey {
  /** Stands for the key together with its actor or member. */
  readonly token: string;
  /** Stands for the event, and for whether the call is a `send` or an `ask`. */
  readonly digest: number;
}

export interface CallHeader extends CallNumbers {
  readonly key: CallKey | undefined;
}

export function keyWithoutPersist(name: Address): ConclaveError {
  return usage(`'${name}' cannot remember an idempotencyKey; give it 'persist: true'`);
}

export function headerBytesOf(idempotencyKey: string | undefined): number {
  return idempotencyKey === undefined ? KEY_AT : TOKEN_AT + TOKEN_LENGTH;
}

/** The message must have a header of the size that `headerBytesOf` gives. */
export function writeCallHeader(payload: Uint8Array, numbers: CallNumbers, key?: CallKey): void {
  const start = headerAt(payload) as number;
  doubles.setFloat64(0, numbers.caller, true);
  doubles.setFloat64(8, numbers.number, true);
  doubles.setFloat64(16, numbers.floor, true);
  doubles.setFloat64(KEY_AT, key?.digest ?? 0, true);
  const length = key === undefined ? KEY_AT : TOKEN_AT;
  for (let at = 0; at < length; at++) payload[start + at] = scratch[at] as number;
  if (key === undefined) return;
  for (let at = 0; at < TOKEN_LENGTH; at++) payload[start + length + at] = key.token.charCodeAt(at);
}

export function readCallHeader(payload: Uint8Array): CallHeader | undefined {
  const start = headerAt(payload);
  if (start === undefined) return undefined;
  const length = payload[start - 1] as number;
  for (let at = 0; at < TOKEN_AT; at++) scratch[at] = payload[start + at] as number;
  let key: CallKey | undefined;
  if (length > KEY_AT) {
    const token = String.fromCharCode(...payload.subarray(start + TOKEN_AT, start + length));
    key = { token, digest: doubles.getFloat64(KEY_AT, true) };
  }
  const caller = doubles.getFloat64(0, true);
  return { caller, number: doubles.getFloat64(8, true), floor: doubles.getFloat64(16, true), key };
}
