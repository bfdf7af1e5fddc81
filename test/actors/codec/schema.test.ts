import fc from 'fast-check';
import { test } from 'tap';
import { ByteReader, ByteWriter } from '../../../actors/codec/bytes.js';
import { blob, list, repeatedText, struct } from '../../../actors/codec/schema.js';

test('repeated and changing text, and byte strings, survive a round trip', (t) => {
  const schema = list(struct({ name: repeatedText(), body: blob }));
  // The UTF-8 bytes of 'é' are the character codes of 'Ã©'.
  const name = fc.constantFrom('', 'a', 'ab', 'ba', 'é', 'Ã©');
  const body = fc.uint8Array({ maxLength: 300 }).map((bytes) => String.fromCharCode(...bytes));
  const property = fc.property(fc.array(fc.record({ name, body })), (values) => {
    const writer = new ByteWriter(1);
    schema.write(writer, values);
    return JSON.stringify(schema.read(new ByteReader(writer.finish()))) === JSON.stringify(values);
  });
  t.doesNotThrow(() => fc.assert(property, { seed: 1 }));
  t.end();
});
