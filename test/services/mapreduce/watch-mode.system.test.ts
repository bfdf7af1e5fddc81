import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { mapReduce } from '../../../src/entry/lazy.js';
import { scratchDirectory } from './engine.js';

const APP = `
  export const map = (file, contents, emit) => emit(contents, 1);
  export const reduce = (word, counts) => String(counts.length);`;

test('a job with a module runs under node --watch', async (t) => {
  // Watch mode sets this variable. Child processes then report each module to their parent.
  process.env['WATCH_REPORT_DEPENDENCIES'] = '1';
  t.teardown(() => delete process.env['WATCH_REPORT_DEPENDENCIES']);
  const folder = scratchDirectory(t);
  const [app, input, out] = [join(folder, 'app.mjs'), join(folder, 'in'), join(folder, 'out')];
  writeFileSync(app, APP);
  writeFileSync(input, 'fish');
  await mapReduce({ app, inputs: [input], out, reduces: 1, workers: 1 });
  t.equal(readFileSync(join(out, 'mr-out-0'), 'utf8'), 'fish 1\n');
});
