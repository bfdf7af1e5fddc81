/** `--format values`, and the line of the user's code in an error, in each way to run a job. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';
import { workshop } from './workshop.js';

file.setTimeout(0);

const ONE = ['--reduces', '1', '--task-timeout', '1000000'];
const VALUES = ['--format', 'values'];
const ROWS = 'c 1,Ada\nc 2,"two\nlines"\n';
const KEEP_ROWS = `export const reduce = (key, values) => values;
export const map = (file, text) => text.trim().split(/\\n(?=c)/).map((row) => [row, row]);`;
const NO_KEY = `export const reduce = String;
export function map(file, text, emit) {
  emit(text.missing, 1);
}`;

test('mapreduce: --format values writes CSV from threads, tasks and filters', async (t) => {
  const cwd = workshop(t, { 'in/a.csv': ROWS, 'app.mjs': KEEP_ROWS });
  const [app, out] = [join(cwd, 'app.mjs'), join(cwd, 'out')];
  const job = ['mapreduce', app, join(cwd, 'in'), '--out', out, ...ONE, ...VALUES];
  const output = () => readFileSync(join(out, 'mr-out-0'), 'utf8');
  await conclaveHere([...job, '--workers', '1']);
  t.equal(output(), ROWS);

  writeFileSync(join(out, 'mr-out-0'), 'old');
  await conclaveHere([...job, '--on', 'elsewhere', '--force']);
  for (const task of ['map', 'reduce']) {
    await conclaveHere(['mapreduce', '--task', task, '--number', '0', '--out', out]);
  }
  t.equal(output(), ROWS);

  const { stdout: stdin } = await conclave(['mapreduce', 'map', app], { stdin: ROWS });
  t.equal((await conclave(['mapreduce', 'reduce', app, ...VALUES], { stdin })).stdout, ROWS);
});

test('mapreduce: sort writes its lines with --format values, also if not UTF-8', async (t) => {
  const cwd = workshop(t, {});
  writeFileSync(join(cwd, 'in/a'), 'b\xe9\na\na\n', 'latin1');
  const job = ['mapreduce', 'sort', join(cwd, 'in'), '--out', cwd, '--workers', '1'];
  await conclaveHere([...job, ...ONE, ...VALUES]);
  t.equal(readFileSync(join(cwd, 'mr-out-0'), 'latin1'), 'a\na\nb\xe9\n');
  const filter = await conclave(['mapreduce', 'reduce', 'sort', ...VALUES], { stdin: 'a\t2\n' });
  t.equal(filter.stdout, 'a\na\n');
});

test('mapreduce: an invalid pair names the line that emitted it', async (t) => {
  const typed = `interface Unused {\n  a: 1;\n}\n${NO_KEY}`;
  const cwd = workshop(t, { 'in/a': 'text', 'app.mjs': NO_KEY, 'app.ts': typed });
  const out = join(cwd, 'out');
  const job = (app: string): string[] => {
    const flags = ['--out', out, '--max-attempts', '1', ...ONE];
    return ['mapreduce', join(cwd, app), join(cwd, 'in'), ...flags];
  };
  const stderr = /a key that is of type undefined.* \(at .*app\.mjs:3\)/;
  t.match(await conclaveHere([...job('app.mjs'), '--workers', '1']), { stderr });
  t.match(await conclaveHere([...job('app.ts'), '--workers', '1']), { stderr: /app\.ts:6\)/ });
  t.match(await conclave(['mapreduce', 'map', './app.mjs'], { cwd, stdin: 'text' }), { stderr });
  await conclaveHere([...job('app.mjs'), '--on', 'elsewhere']);
  const task = ['mapreduce', '--task', 'map', '--number', '0', '--out', out];
  t.match(await conclaveHere(task), { stderr });
});
