/** Windows-specific tests under Wine. Files named `x.windows.test.ts` run only there. */
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { ROOT } from '../docs/documents.js';
import { examplesOf } from '../docs/examples.js';
import { conclave, MAIN } from '../tools/cli/child.js';
import { BOOKS, outputOf, workshop } from '../tools/cli/workshop.js';
import { NPM, noWine, Wine, type WineRun, windowsPath } from './wine.js';

file.setTimeout(0);

const FILES = [
  'windows/files.windows',
  'windows/kills.windows',
  'windows/serve.windows',
  'windows/jobs.windows',
  'runtime/storage/data-directory',
  'runtime/storage/released.system',
  'services/mapreduce/planned-job',
];

const CLI = windowsPath(MAIN);
const options = { skip: noWine };
let wine: Wine;

function succeeds(t: Test, { code, output }: WineRun, expected = /^/): void {
  t.ok(code === 0 && expected.test(output), `it ends with 0 and ${expected}`, { code, output });
}

test('windows: Node.js reports Windows as its platform', options, async (t) => {
  wine = new Wine();
  file.teardown(() => wine.close());
  succeeds(t, await wine.boot());
  succeeds(t, await wine.node(['--print', 'process.platform']), /^win32$/m);
});

for (const name of FILES) {
  test(`windows: the tests of ${name} pass`, options, async (t) => {
    const ended = await wine.node(['dist/test/run.js', `dist/test/${name}.test.js`]);
    succeeds(t, ended, /: 0 not ok, 0 skipped$/m);
  });
}

test(
  'windows: npm start runs the demo through cmd.exe, and its checks hold',
  options,
  async (t) => {
    // A test that says nothing for long counts as hung.
    t.teardown(wine.listen(() => t.comment('the demo goes on')));
    succeeds(t, await wine.node([NPM, 'start']), /^\d+ checks passed in /m);
  },
);

test("windows: a guide's programs print the documented output", options, async (t) => {
  const { files, outputs } = examplesOf(readFileSync(join(ROOT, 'docs/guides/durable.md'), 'utf8'));
  // It is inside the package, so that `import 'conclave'` finds it.
  const cwd = t.testdir(Object.fromEntries(files));
  t.ok(outputs.size > 0);
  for (const [name, output] of outputs) t.same(await wine.node([name], cwd), { code: 0, output });
  const exported = await wine.node([CLI, 'viz', '--export', 'index.html'], cwd);
  succeeds(t, exported, /^file:\/\/\/Z:\/.*index\.html$/m);
});

test('windows: a seed gives the same run as on the host OS', options, async (t) => {
  const cwd = t.testdir();
  const words = ['sim', '--scenario', 'exactly-once', '--seed', '17', '--trace'];
  await conclave([...words, 'here'], { cwd });
  succeeds(t, await wine.node([CLI, ...words, 'there'], cwd));
  t.ok(readFileSync(join(cwd, 'there')).equals(readFileSync(join(cwd, 'here'))));
});

// Wine makes no links, and shows those of Linux.
test(
  'windows: a job follows links, including cycles, and names files with /',
  options,
  async (t) => {
    const cwd = workshop(t, BOOKS);
    mkdirSync(join(cwd, 'shelf'));
    symlinkSync('../in', join(cwd, 'shelf/books'));
    symlinkSync('../in/b.txt', join(cwd, 'shelf/a.txt'));
    symlinkSync('../shelf', join(cwd, 'in/back'));
    await conclave(['mapreduce', 'indexer', 'shelf', '--out', 'here'], { cwd });
    const expected = outputOf(join(cwd, 'here'));
    t.ok(expected.includes('cat 1 shelf/books/a.txt'));
    for (const input of ['shelf\\', 'shelf\\**\\*.txt']) {
      succeeds(t, await wine.node([CLI, 'mapreduce', 'indexer', input, '--force'], cwd));
      t.same(outputOf(join(cwd, 'mr-out')), expected, input);
    }
  },
);
