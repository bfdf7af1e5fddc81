import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { conclave } from './child.js';
import { BOOKS, workshop } from './workshop.js';

file.setTimeout(0);

/** Keeps the order of its values, so that an input read twice or out of order shows. */
const PLACES = `export const splittable = true;
export function map(file, contents, emit, place) {
  let offset = place.offset;
  for (const line of contents.split('\\n')) {
    for (const word of line.match(/\\w+/g) ?? []) emit(word, file + ':' + offset);
    offset += line.length + 1;
  }
}
export const reduce = (word, places) => places.join(' ');`;

const LINES = Array.from({ length: 400 }, (_, i) => `line ${i} of ${i % 7} and ${i * i}\n`).join(
  '',
);

const outputIn = (cwd: string, out: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(join(cwd, out)).map((name) => [name, readFileSync(join(cwd, out, name), 'utf8')]),
  );

test('mapreduce --task: tasks in separate processes produce the same bytes as a local job', async (t) => {
  const cwd = workshop(t, { ...BOOKS, 'in/c.txt': LINES, 'places.mjs': PLACES });
  const apps = [['sort'], ['./places.mjs', '--split-size', '4K']];
  for (const [number, app] of apps.entries()) {
    const job = ['mapreduce', ...app, 'in', '--reduces', '2'];
    const here = await conclave([...job, '--out', `here${number}`], { cwd });
    t.equal(here.code, 0, here.stderr);
    const out = `there${number}`;
    const planned = await conclave([...job, '--out', out, '--on', 'elsewhere', '--json'], { cwd });
    t.equal(planned.code, 0, planned.stderr);
    const { maps, reduces } = JSON.parse(planned.stdout) as { maps: number; reduces: number };
    const run = async (task: string, index: number): Promise<string> => {
      const words = ['mapreduce', '--task', task, '--out', out, '--number', String(index)];
      const ended = await conclave(words, { cwd });
      t.match(ended, { code: 0, stderr: '' });
      return ended.stdout;
    };
    for (let index = 0; index < maps; index++) {
      // Each first map task is run by two at once.
      const both = [run('map', index), ...(index === 0 ? [run('map', index)] : [])];
      t.match((await Promise.all(both)).join(''), `map task ${index}: `);
    }
    for (let index = reduces - 1; index >= 0; index--) await run('reduce', index);
    t.same(outputIn(cwd, out), outputIn(cwd, `here${number}`), app.join(' '));
    t.match(await run('reduce', 0), /nothing to do/);
  }
});

test('mapreduce --task: takes its task number from the job array', async (t) => {
  const cwd = workshop(t, BOOKS);
  const plan = ['mapreduce', 'wc', 'in', '--reduces', '1', '--on', 'elsewhere'];
  for (const stray of ['--number', '--job', '--on-option']) {
    t.match(await conclave([...plan, stray, '1'], { cwd }), { code: 2, stderr: / needs? --/ });
  }
  t.equal((await conclave(plan, { cwd })).code, 0);
  const run = (task: string, env: NodeJS.ProcessEnv) =>
    conclave(['mapreduce', '--task', task], { cwd, env });
  t.match(await run('map', {}), { code: 2, stderr: /--task needs --number/ });
  t.match(await run('map', { SLURM_ARRAY_TASK_ID: '0' }), { stdout: /^map task 0: / });
  t.match(await run('map', { JOB_COMPLETION_INDEX: '1' }), { stdout: /^map task 1: / });
  t.match(await run('map', { SLURM_ARRAY_TASK_ID: '2' }), { code: 2, stderr: /no map task 2/ });
  const other = await conclave(['mapreduce', 'sort', 'in'], { cwd });
  t.match(other, { code: 1, stderr: /^error: .* has an unfinished cluster job/ });
  t.match(await run('reduce', { AWS_BATCH_JOB_ARRAY_INDEX: '0' }), { stdout: /^reduce task 0: / });
  t.same(readdirSync(join(cwd, 'mr-out')), ['mr-out-0']);
});

test('mapreduce --task: a killed or failed task can run again', async (t) => {
  const cwd = workshop(t, {
    ...BOOKS,
    'app.mjs': `import { existsSync, writeFileSync } from 'node:fs';
export async function map(file, contents, emit) {
  if (existsSync('fail')) throw new Error('not today');
  writeFileSync('begun', '');
  while (!existsSync('go')) await new Promise((resolve) => setTimeout(resolve, 5));
  emit(contents.length, file);
}
export const reduce = (key, values) => values.join();`,
  });
  const plan = ['mapreduce', './app.mjs', 'in/a.txt', '--reduces', '1', '--max-attempts', '2'];
  t.equal((await conclave([...plan, '--on', 'elsewhere'], { cwd })).code, 0);
  const words = ['mapreduce', '--task', 'map', '--number', '0'];
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    rmSync(join(cwd, 'begun'), { force: true });
    const killWhen = { exists: join(cwd, 'begun'), signal };
    const killed = await conclave(words, { cwd, killWhen });
    t.equal(killed.code, signal === 'SIGTERM' ? 143 : null);
  }
  writeFileSync(join(cwd, 'fail'), '');
  const failed = await conclave(words, { cwd });
  t.match(failed, { code: 1, stderr: /: map task 0 \(in\/a.txt\) failed 2 times: not today/ });
  mkdirSync(join(cwd, 'go'));
  rmSync(join(cwd, 'fail'));
  t.match(await conclave(words, { cwd }), { code: 0, stdout: /^map task 0: / });
  const reduce = ['mapreduce', '--task', 'reduce', '--number', '0'];
  t.equal((await conclave(reduce, { cwd })).code, 0);
  t.same(outputIn(cwd, 'mr-out'), { 'mr-out-0': '19 in/a.txt\n' });
});
