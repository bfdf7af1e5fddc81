/** A value keeps its type on every path from `map` to `reduce`. */
import { Readable } from 'node:stream';
import { inspect } from 'node:util';
import { type Test, test } from 'tap';
import type { JobSpec } from '../../../machines/mapreduce/job-spec.js';
import type { App, MapFunction } from '../../../src/services/mapreduce/app.js';
import { groupsOf, lineOfPair } from '../../../src/services/mapreduce/external/pair-lines.js';
import type { Value } from '../../../src/services/mapreduce/sort/record-stream.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

const NUMBERS = [7, 0, -0, 0.1 + 0.2, -1e21, 5e-324, 2 ** 53 + 2, NaN, Infinity, -Infinity];
const TEXTS = ['7', '007', '', 'NaN', '\\#7', '#7', 'þ1234567', '123456789'];
const VALUES = [7, '7', ...NUMBERS, ...TEXTS];

/** `inspect` distinguishes 7 from '7', and 0 from -0. */
const show = (values: Iterable<Value>): string => Array.from(values, (it) => inspect(it)).join();

/** Returns the values that `reduce` receives for the key `k`, from a file with that one line. */
async function received(t: Test, exports: Partial<App>, job: Partial<JobSpec> = {}) {
  const directory = scratchDirectory(t);
  const traits = { name: 'app', granularity: 'lines', output: 'pairs' } as const;
  const app: App = { ...traits, reduce: (_key, values) => show(values), ...exports };
  const inputs = writeInputs(directory, ['k\n']);
  const { outputs } = await runEngine({ app, inputs, directory, job: { reduces: 1, ...job } });
  return outputs[0]?.slice('k '.length, -1);
}

function emitting(values: readonly Value[]): MapFunction {
  return (_file, _text, emit) => {
    for (const value of values) emit('k', value);
  };
}

test('numbers: reduce receives each value as map emitted it', async (t) => {
  // The engine stores a run of equal values once, until it finds such runs to be rare.
  const repeated = VALUES.flatMap((value) => [value, value, value]);
  for (const values of [VALUES, repeated]) {
    const map = emitting(values);
    for (const job of [{}, { memoryBytes: 256 }, { skipBadRecords: true }]) {
      t.equal(await received(t, { map }, job), show(values));
    }
    t.equal(await received(t, { map, reduceIterator: (_key, all) => show(all) }), show(values));
    t.equal(await received(t, { map, combine: (_key, all) => show(all) }), show([show(values)]));
  }
});

test('numbers: reduce receives the result of combine as it was returned', async (t) => {
  for (const value of VALUES) {
    t.equal(await received(t, { map: emitting([1]), combine: () => value }), show([value]));
  }
});

test('numbers: sums and the counts of mapBytes are numbers', async (t) => {
  const sum = { map: emitting([20, '022']), combine: 'sum' } as const;
  t.equal(await received(t, sum), '42');
  t.equal(await received(t, sum, { combine: false }), '20,22');
  const mapBytes: App['mapBytes'] = (_file, _bytes, emit) => {
    for (const count of [20, 22]) emit(0, 1, count);
  };
  t.equal(await received(t, { mapBytes }), '20,22');
  t.equal(await received(t, { mapBytes, combine: 'sum' }), '42');
  t.equal(await received(t, { mapBytes, combine: (_key, all) => show(all) }), "'20,22'");
});

test("numbers: a filter's lines mark a number, and an unmarked value is text", async (t) => {
  const read = (lines: readonly string[]) =>
    Readable.from(groupsOf(Readable.from(lines))).toArray();
  const [{ values }] = await read(VALUES.map((value) => lineOfPair('k', value).slice(0, -1)));
  t.equal(show(values), show(VALUES));
  t.same([lineOfPair('k', 1.5), lineOfPair('k', '1.5')], ['k\t\\#1.5\n', 'k\t1.5\n']);
  for (const line of ['k\t\\#', 'k\t\\#tag', 'k\t\\#0x10']) {
    await t.rejects(read([line]), { code: 'INPUT', message: /is not a number/ });
  }
});

test('numbers: a sum that would be rounded fails, even if later counts cancel it', async (t) => {
  const large = 2 ** 52 - 1;
  const sumOf = (values: Value[], job: Partial<JobSpec>) =>
    received(t, { map: emitting(values), combine: 'sum' }, job);
  t.equal(await sumOf([large, large, -large], {}), `${large}`);
  await t.rejects(sumOf([large, large, large, -large, -large, -large], {}), /reached 2\^53/);
  // With one count in each file, only the reduce task adds them.
  const directory = scratchDirectory(t);
  const app: App = {
    name: 'app',
    granularity: 'lines',
    output: 'pairs',
    map: emitting([large]),
    combine: 'sum',
    reduce: (_key, values) => show(values),
  };
  const inputs = writeInputs(directory, ['k\n', 'k\n', 'k\n']);
  await t.rejects(runEngine({ app, inputs, directory, job: { reduces: 1 } }), /reached 2\^53/);
});
