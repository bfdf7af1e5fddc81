import { join } from 'node:path';
import { test } from 'tap';
import { previewOf } from '../../../src/tools/cli/mapreduce-preview.js';
import { runHere } from './in-process.js';
import { projectWith } from './user-project.js';

test('mapreduce shows its first results only on a terminal, and not with --json', async (t) => {
  const folder = projectWith(t, { 'in.txt': 'a b c d e f g a\n' });
  const printed = async (stream: { isTTY?: true }, ...flags: string[]): Promise<string> => {
    let text = '';
    const write = (more: string): void => {
      text += more;
    };
    const job = ['mapreduce', 'wc', join(folder, 'in.txt'), '--out', join(folder, 'out')];
    await runHere([...job, '--reduces', '1', '--force', ...flags], { ...stream, write } as never);
    return text;
  };
  t.match(
    await printed({ isTTY: true }, '--no-color'),
    /\n {2}a 2\n( {2}\w 1\n){4} {2}… 2 more\n$/,
  );
  t.match(await printed({}), /mr-out-\*\n$/);
  t.match(JSON.parse(await printed({ isTTY: true }, '--json')), { app: 'wc' });
});

test('the preview of results is escaped, and cut to the width of the terminal', async (t) => {
  const files = { a: '', b: '\u001b[2J\r1\n', c: `${'語'.repeat(20)}\n`, d: 'x'.repeat(100_000) };
  const folder = projectWith(t, files);
  const paths = ['missing', ...Object.keys(files)].map((name) => join(folder, name));
  t.same(previewOf(paths, 20), [
    '  \\u001b[2J\\u000d1',
    `  ${'語'.repeat(8)}…`,
    `  ${'x'.repeat(17)}…`,
  ]);
});
