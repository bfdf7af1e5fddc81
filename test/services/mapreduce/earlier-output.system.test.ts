/** A job never drops its own earlier output from the input without saying so. */
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { findInputs } from '../../../src/services/mapreduce/input/inputs.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { outputOf, workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

const REFUSAL = /matches only this job's earlier output.* another --out.* quote it \('\*'\)/;

function withEarlierOutput(t: Test): string {
  const cwd = workshop(t, { 'in/new.txt': 'apples\n' });
  mkdirSync(join(cwd, 'totals'));
  writeFileSync(join(cwd, 'totals/mr-out-0'), 'apples 100\n');
  writeFileSync(join(cwd, 'totals/mr-out-1'), 'pears 7\n');
  return cwd;
}

test('earlier output: an argument with nothing else is refused, however it is spelt', (t) => {
  const cwd = withEarlierOutput(t);
  symlinkSync('totals', join(cwd, 'latest'));
  symlinkSync('totals/mr-out-0', join(cwd, 'first'));
  const paths = [
    'totals/mr-out-0',
    'in/../totals/mr-out-1',
    'totals',
    'totals/',
    'first',
    'latest',
  ];
  const globs = ['totals/*', 'totals/mr-out-{0,1}', 'tot*', 'lat*', '*/mr-out-0', '**/mr-out-?'];
  for (const out of ['totals', 'latest']) {
    for (const arg of [...paths, ...globs, join(cwd, 'latest/mr-out-0')]) {
      for (const args of [[arg], [arg, 'in'], ['.', arg]]) {
        const find = () => findInputs(args, { cwd, out });
        t.throws(find, { code: 'INPUT', message: REFUSAL }, `${args} into ${out}`);
      }
    }
  }
  t.equal(findInputs(['totals', 'in'], { cwd, out: 'other' }).length, 3);
  t.end();
});

test('earlier output: next to other files, it is skipped with one notice', (t) => {
  const cwd = withEarlierOutput(t);
  for (const args of [['.'], ['*'], ['*/*'], ['in', '*/*'], ['.', 'in/new.txt']]) {
    const notices: string[] = [];
    const files = findInputs(args, { cwd, out: 'totals', onNotice: (it) => notices.push(it) });
    t.match(files, [{ path: join(cwd, 'in/new.txt') }], String(args));
    t.match(notices, [/^skipped .*totals\/mr-out-0 and 1 more: this job's earlier output/]);
  }
  t.end();
});

test('earlier output: a refused job changes nothing, wherever it would run', async (t) => {
  const cwd = withEarlierOutput(t);
  const out = join(cwd, 'totals');
  const job = ['mapreduce', 'wc', join(out, 'mr-out-0'), join(cwd, 'in'), '--out', out, '--force'];
  const pods = 'kubernetes --on-option claim=c --on-option mount=/';
  for (const on of ['threads', 'elsewhere', pods]) {
    t.match(await conclaveHere([...job, '--on', ...on.split(' ')]), { stderr: REFUSAL }, on);
    t.same(readdirSync(out).sort(), ['mr-out-0', 'mr-out-1']);
    t.same(outputOf(out), ['apples 100', 'pears 7']);
  }
});
