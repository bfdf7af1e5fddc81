import { test } from 'tap';
import { serveOptions } from '../../../src/tools/cli/serve-options.js';

test('serve: --max-memory accepts Redis size syntax, and explains invalid values', (t) => {
  const parse = (text: string) => serveOptions.maxMemory.parse?.(text, undefined);
  t.equal(parse('512mb'), 512 * 2 ** 20);
  t.equal(parse('2gb'), 2 ** 31);
  t.equal(parse('100000000'), 100_000_000);
  for (const text of ['', 'lots', '0', '-5', '1.5', '12tb', '512mb x']) {
    const message = /^--max-memory must be a size in bytes from 1M to 1024G, such as/;
    t.throws(() => parse(text), { code: 'USAGE', message }, text);
  }
  t.end();
});
