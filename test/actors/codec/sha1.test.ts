import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { test } from 'tap';
import { sha1 } from '../../../actors/codec/sha1.js';

test('sha1: matches Node.js for every input length', async (t) => {
  const isSame = (bytes: Uint8Array): boolean => {
    return sha1(bytes) === createHash('sha1').update(bytes).digest('hex');
  };
  for (let length = 0; length < 200; length++) t.ok(isSame(new Uint8Array(length).fill(length)));
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 2000 }), isSame));
});
