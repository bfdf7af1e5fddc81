import { test } from 'tap';
import { TokenSequences } from '../../../src/runtime/storage/log/token-sequences.js';

test('token sequences: a skipped token maps to the next record, and never beyond it', async (t) => {
  const written = [3, 4, 10, 11, 20];
  for (let token = 1; token <= 20; token++) {
    const tokens = new TokenSequences();
    for (const [sequence, it] of written.entries()) tokens.note(it, sequence);
    const expected = written.findIndex((it) => it >= token);
    t.equal(tokens.takeFrom(token), expected, `token ${token}`);
  }
});
