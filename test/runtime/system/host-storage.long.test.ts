import { t as file, test } from 'tap';
import { killWriter } from './writer-kills.js';

file.setTimeout(0);

test('host: 100 kills in the middle of large writes: one writer, nothing acknowledged is lost', async (t) => {
  await killWriter(t, { parts: 20, killsOfPart: 5 });
});
