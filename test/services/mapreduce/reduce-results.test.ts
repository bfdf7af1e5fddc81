/** Each kind of result of `reduce` gives the same lines in a job, a filter and a sequential run. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type Test, test } from 'tap';
import { isFatal } from '../../../machines/mapreduce/job-spec.js';
import { findApp, loadApp } from '../../../src/services/mapreduce/app-loader.js';
import { failureOf } from '../../../src/services/mapreduce/attempt-errors.js';
import { filterReduce } from '../../../src/services/mapreduce/external/filters.js';
import { runSequentially, sequentialApp } from '../../../src/services/mapreduce/sequential.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

/** Returns functions that run an app on the single key `k`, and resolve with its output. */
function runnersOf(t: Test, result: string, more = '') {
  const directory = scratchDirectory(t);
  const path = join(directory, 'app.mjs');
  const map = `export const map = () => [['k', 'a'], ['k', 'b']];`;
  writeFileSync(path, `${map} export const reduce = (key, values) => ${result}; ${more}`);
  const inputs = writeInputs(directory, ['']);
  const reference = findApp(path, {});
  return {
    async job(format: 'text' | 'jsonl' = 'text'): Promise<string> {
      const app = await loadApp(reference, {});
      const job = { format, reduces: 1 };
      return (await runEngine({ app, inputs, directory, job })).bytes.toString();
    },
    async filter(format: 'text' | 'jsonl' = 'text'): Promise<string> {
      const texts: string[] = [];
      const write = async (text: string) => void texts.push(text);
      const options = { app: path, format, write, warn() {}, signal: new AbortController().signal };
      await filterReduce(options, Readable.from(['k\ta', 'k\tb']));
      return texts.join('');
    },
    async sequential(): Promise<string> {
      const lines = await runSequentially(await sequentialApp(reference, {}), [{ file: '', path }]);
      return lines.map((line) => `${line}\n`).join('');
    },
  };
}

test('reduce: a value writes one line, null none, and an iterable one per item', async (t) => {
  for (const [result, expected] of [
    ["'ab'", 'k ab\n'],
    ["''", 'k \n'],
    ['0', 'k 0\n'],
    ['null', ''],
    ['Promise.resolve(null)', ''],
    ['[]', ''],
    ['Promise.resolve(values)', 'k a\nk b\n'],
    ["(function* () { yield 2; yield ''; })()", 'k 2\nk \n'],
    ['(async function* () { yield* values; })()', 'k a\nk b\n'],
  ] as const) {
    for (const [name, run] of Object.entries(runnersOf(t, result))) {
      t.equal(await run(), expected, `${name}: ${result}`);
    }
  }
  const { job, filter } = runnersOf(t, "['a\\nb', 1]");
  for (const run of [job, filter]) t.equal(await run('jsonl'), '["k","a\\nb"]\n["k","1"]\n');
});

test('reduce: any other result fails the job at its first attempt', async (t) => {
  for (const [result, message] of [
    ['undefined', /key "k", a value that is of type undefined; .* null for no line/],
    ['false', /of type boolean/],
    ['({})', /of type object/],
    ["Buffer.from('ab')", /of type object/],
    ['[null]', /an item that is null/],
    ['[values]', /an item that is an array/],
    ["['a\\nb']", /contains a line feed/],
  ] as const) {
    const { job, filter } = runnersOf(t, result);
    const failure = failureOf(await job().catch((error) => error));
    t.match([failure.message, isFatal(failure)], [message, true], result);
    await t.rejects(filter(), { code: 'APP', message });
  }
});

test('combine: it must return one value', async (t) => {
  for (const result of ['null', 'values']) {
    const { job } = runnersOf(t, result, 'export const combine = reduce;');
    await t.rejects(job(), { message: /^combine returned, .* must return one string or number/ });
  }
});
