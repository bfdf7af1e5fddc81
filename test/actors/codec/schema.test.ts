import * as fc from 'fast-check';
import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import {
  appended,
  blob,
  decode,
  encode,
  flag,
  list,
  repeatedText,
  struct,
  u32,
  union,
} from '../../../actors/codec/schema.js';

test('repeated and changing text, and byte strings, survive a round trip', async (t) => {
  const schema = list(struct({ name: repeatedText(), body: blob }));
  // The UTF-8 bytes of 'é' are the character codes of 'Ã©'.
  const name = fc.constantFrom('', 'a', 'ab', 'ba', 'é', 'Ã©');
  const body = fc.uint8Array({ maxLength: 300 }).map((bytes) => String.fromCharCode(...bytes));
  const property = fc.property(fc.array(fc.record({ name, body })), (values) => {
    const writer = new ByteWriter(1);
    schema.write(writer, values);
    return JSON.stringify(schema.read(new ByteReader(writer.finish()))) === JSON.stringify(values);
  });
  await t.resolves(fc.assert(property, { seed: 1 }));
});

test('a union writes its code first, and rejects unknown codes and lists that are too long', (t) => {
  const schema = union('a command', {
    stop: [3, struct({})],
    move: [7, struct({ shards: list(u32, 1), isForced: appended(flag, true) })],
  });
  const move = { type: 'move', shards: [9], isForced: false } as const;
  const bytes = encode(schema, move);
  t.same([...bytes], [7, 1, 0, 0, 0, 9, 0, 0, 0, 0]);
  t.same(decode(schema, bytes), move);
  t.same(decode(schema, bytes.subarray(0, -1)), { ...move, isForced: true }, 'an older release');
  t.throws(() => decode(schema, Uint8Array.of(4)), /a command of kind 4/);
  t.throws(() => decode(schema, Uint8Array.of(7, 2, 0, 0, 0)), /a list of 2/);
  t.end();
});
