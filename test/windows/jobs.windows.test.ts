/** MapReduce on Windows: input path syntax and process termination. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { findInputs } from '../../src/services/mapreduce/input/inputs.js';
import { conclave } from '../tools/cli/child.js';
import { BOOKS, outputOf, workshop } from '../tools/cli/workshop.js';

test('inputs: backslashes separate folders, case is ignored, and apps get paths with /', async (t) => {
  const cwd = t.testdir({
    corpus: { 'a.txt': '', 'B.TXT': '', deep: { 'c.txt': '' } },
    'Files (x86) [old]': { 'd.txt': '' },
  });
  const found = (...args: string[]) => findInputs(args, { cwd, out: 'out' }).map((it) => it.file);
  t.same(found('corpus\\*.txt'), ['corpus/B.TXT', 'corpus/a.txt']);
  t.same(found('.\\corpus\\deep\\'), ['./corpus/deep/c.txt']);
  t.same(found('corpus\\a.txt', 'CORPUS\\A.txt'), ['corpus/a.txt'], 'one file is read once');
  t.same(found('Files (x86) [old]\\*'), ['Files (x86) [old]/d.txt']);
  t.same(found(`${cwd}\\*\\deep\\*`), [`${cwd.replaceAll('\\', '/')}/corpus/deep/c.txt`]);
});

test('mapreduce: a glob that no shell has expanded, and standard input', async (t) => {
  const cwd = workshop(t, BOOKS);
  const words = ['mapreduce', 'wc', 'in\\*.txt', '/dev/stdin', '--out', 'new\\counts'];
  t.match(await conclave(words, { cwd, stdin: 'the cat\r\n' }), { code: 0 });
  t.same(outputOf(join(cwd, 'new/counts')), ['and 1', 'cat 2', 'dog 1', 'end 1', 'the 4']);
});

const DEATHS = [
  ["'ab '.repeat(1e8).match(/\\w+/g)", /the app ran out of memory: .*--memory/],
  [
    "process.kill(process.pid, 'SIGKILL')",
    /was killed, probably because the system ran out of memory/,
  ],
] as const;

test('mapreduce: an out-of-memory attempt is reported as on other systems', async (t) => {
  for (const [death, stderr] of DEATHS) {
    const app = `export const map = () => { ${death}; }, reduce = () => '';`;
    const cwd = workshop(t, { ...BOOKS, 'app.mjs': app });
    const job = ['mapreduce', '.\\app.mjs', 'in\\a.txt', '--max-attempts', '1', '--workers', '1'];
    t.match(await conclave(job, { cwd }), { code: 1, stderr });
    t.same(readdirSync(cwd).sort(), ['app.mjs', 'in'], 'nothing is left');
  }
});
