/**
 * Short command sequences on a key that no other client uses, so every reply is known in advance:
 * large values, and transactions that watch a deleted key. A sequence ends early when the outcome
 * of one of its commands is unknown.
 */
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { ByteWriter } from '../../../../actors/codec/bytes.js';
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { PARTS_GONE } from '../../../services/redis/store/errors.js';
import { commandBytes, encodePart, writeCommand } from '../../../services/redis/store/request.js';
import { command, type PlainReply, transaction, versionsOf, watched } from './encoding.js';

/** Above 16 KiB a value gets a slab of its own. */
const LARGE_BYTES = [16_000, 20_000] as const;
const PART_BYTES = 7000;

/** Yields requests and receives their replies. Returns a description of a wrong reply, if any. */
export type Sequence = Generator<
  readonly [RequestKind, Uint8Array],
  string | undefined,
  PlainReply
>;

/** Writes a large value, whole or in parts, changes it, and reads it back. */
export function* largeValue(key: string, random: Prng, reached: (what: string) => void): Sequence {
  let value = '';
  for (const length = random.uniform(...LARGE_BYTES); value.length < length;) {
    value += `${key}@${value.length};`;
  }
  const isInParts = random.bernoulli(1, 2);
  const stored = isInParts
    ? yield* setInParts(key, value)
    : yield ['once', command(`SET ${key} ${value}`)];
  // Parts expire when the clock is set forward.
  if (isInParts && stored === `-${PARTS_GONE.error}`) return undefined;
  if (stored !== 'OK') return `SET ${key} returned ${stored}`;
  const suffix = value.slice(0, random.uniform(1, 2000));
  const at = random.below(value.length);
  yield ['once', command(`APPEND ${key} ${suffix}`)];
  yield ['once', command(`SETRANGE ${key} ${at} !`)];
  const expected = `${value.slice(0, at)}!${value.slice(at + 1)}${suffix}`;
  if ((yield ['read', command(`GET ${key}`)]) !== expected)
    return `${key} is not as it was written`;
  reached(isInParts ? 'large value written in parts' : 'large value written');
  return undefined;
}

/** Uploads a value as the Redis server does with long arguments. Returns the reply to the `SET`. */
function* setInParts(
  key: string,
  value: string,
): Generator<readonly [RequestKind, Uint8Array], PlainReply, PlainReply> {
  const [id, bytes] = [bytesOf(key), bytesOf(value)];
  for (let offset = 0; offset < bytes.length; offset += PART_BYTES) {
    const part = bytes.subarray(offset, offset + PART_BYTES);
    const reply = yield ['once', encodePart({ id, length: bytes.length, offset, bytes: part })];
    if (reply !== 'OK') return reply;
  }
  const argv = ['SET', key, ''].map(bytesOf);
  const set = { argv, random: 0, isWide: true, parted: [[2, id] as const] };
  const writer = new ByteWriter(commandBytes(set));
  writeCommand(writer, set);
  return yield ['once', writer.finish()];
}

/** The commands before and after the `WATCH`. In most cases the key ends up as it was. */
const WATCH_CASES: readonly (readonly [before: readonly string[], after: readonly string[]])[] = [
  [[], ['SET', 'DEL']],
  [
    ['SET', 'DEL'],
    ['SET', 'DEL'],
  ],
  [['SET'], ['DEL']],
  [['SET'], ['DEL', 'SET']],
  [['SET', 'DEL'], []],
];

/** A transaction must be refused if its watched key was deleted or created in the meantime. */
export function* watchDeleted(
  key: string,
  random: Prng,
  reached: (what: string) => void,
): Sequence {
  const [before, after] = random.pick(WATCH_CASES);
  const bytesFor = (name: string) => command(name === 'SET' ? `SET ${key} v` : `DEL ${key}`);
  for (const name of before) yield ['once', bytesFor(name)];
  const watch = watched([key], yield ['read', versionsOf([key])]);
  for (const name of after) yield ['once', bytesFor(name)];
  const reply = yield ['once', transaction([`SET ${key} executed`], watch)];
  const isExecuted = reply !== null;
  if (isExecuted && after.length > 0) return `EXEC ran although ${key} saw ${after.join(', ')}`;
  // Without a change it may still be refused: deleted keys share their versions by hash.
  if (((yield ['read', command(`GET ${key}`)]) === 'executed') !== isExecuted) {
    return `EXEC on ${key} returned ${reply}, and did the opposite`;
  }
  reached(`transaction that watches a deleted key ${isExecuted ? 'executed' : 'refused'}`);
  return undefined;
}
