/** Generates corrupted messages, as a hostile or broken peer might send, to test decoders. */
import { decode, type Encodable, encode } from '../../actors/codec/positional.js';

/** Every beginning of a message, and every byte of it changed in three ways. */
export function* damaged(bytes: Uint8Array): Generator<Uint8Array> {
  for (let length = 0; length < bytes.length; length++) yield bytes.slice(0, length);
  for (let at = 0; at < bytes.length; at++) {
    for (const change of [0x01, 0x80, 0xff]) {
      const copy = bytes.slice();
      copy[at] = (copy[at] as number) ^ change;
      yield copy;
    }
  }
}

const WRONG: readonly Encodable[] = [
  ...[-1, 0.5, Number.NaN, 2 ** 53, 2 ** 64, 'x', '', null, true, []],
  // It has no text.
  { toString: 1 },
  [[[]]],
];

/** Well-formed messages in which one field, or one nested field, has a wrong value. */
export function* mistyped(bytes: Uint8Array): Generator<Uint8Array> {
  for (const value of replaced(decode(bytes) as Encodable)) yield encode(value);
}

export function* replaced(value: Encodable): Generator<Encodable> {
  yield* WRONG;
  if (!Array.isArray(value)) return;
  for (const [at, field] of value.entries()) {
    for (const wrong of replaced(field)) yield value.with(at, wrong);
  }
  for (let length = 0; length < value.length; length++) yield value.slice(0, length);
}
