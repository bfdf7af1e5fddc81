import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { mapReduce } from '../../../src/services/mapreduce/job/job.js';

/**
 * The interval stands for an idle connection on which a server pushes a message. It runs the
 * callback after the first `reduce` has begun, so the attempt of `map` has succeeded by then.
 */
const appThat = (late: string): string => `
  import { existsSync, writeFileSync } from 'node:fs';
  import { setTimeout } from 'node:timers/promises';
  const [reducing, answered] = ['reducing', 'answered'].map((it) => new URL(it, import.meta.url));
  let onAnswer;
  setInterval(() => {
    if (onAnswer === undefined || !existsSync(reducing)) return;
    try { onAnswer(); } finally { onAnswer = undefined; writeFileSync(answered, ''); }
  }, 1).unref();
  export function map(file, text, emit) {
    emit('early', 1);
    onAnswer = () => { ${late} };
  }
  export async function reduce(key, values) {
    writeFileSync(reducing, '');
    while (!existsSync(answered)) await setTimeout(1);
    return values.length;
  }`;

for (const late of ["emit('late', 1)", "try { emit('late', 1); } catch {}"]) {
  test(`mapreduce: ${late} after its attempt has succeeded fails the job`, async (t) => {
    const folder = t.testdir({ 'app.mjs': appThat(late), input: 'text' });
    const out = join(folder, 'out');
    const inputs = [join(folder, 'input')];
    const job = mapReduce({ app: join(folder, 'app.mjs'), inputs, out, workers: 1 });
    const message = /^emit was called after map had ended; .*app\.mjs:12\)/;
    await t.rejects(job, { code: 'JOB_FAILED', message });
    t.notOk(existsSync(join(out, 'mr-out-0')));
  });
}

test('mapreduce: work that can still emit after the wait fails the job at once', async (t) => {
  const folder = t.testdir({
    'app.mjs': `export const map = (file, text, emit) => void setTimeout(emit, 3_600_000, 'k', 1);
      export const reduce = (key, values) => values.length;`,
    input: 'text',
  });
  const out = join(folder, 'out');
  const job = mapReduce({ app: join(folder, 'app.mjs'), inputs: [join(folder, 'input')], out });
  const message = /map has ended, but work that it started \(Timeout\) can still call emit; await/;
  await t.rejects(job, { code: 'JOB_FAILED', message });
  t.notOk(existsSync(join(out, 'mr-out-0')));
});
