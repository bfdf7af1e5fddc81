/** `reduceIterator` gets the same values as `reduce`, and cannot mistake them for none. */
import { type Test, test } from 'tap';
import type { App, ReduceIteratorFunction } from '../../../src/services/mapreduce/app.js';
import type { Value } from '../../../src/services/mapreduce/sort/record-stream.js';
import { ValueIterator } from '../../../src/services/mapreduce/value-iterator.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

/** Each file has runs of equal values, which the engine stores once, and then distinct values. */
const TEXTS = [1, 2, 3].map((file) =>
  Array.from({ length: 600 }, (_, n) => `k${n % 3} ${n < 300 ? file : n * file}\n`).join(''),
);

async function run(t: Test, exports: Partial<App>) {
  const directory = scratchDirectory(t);
  const app: App = {
    name: 'app',
    granularity: 'lines',
    output: 'pairs',
    map: (_file, text) => [...text.matchAll(/(\w+) (\d+)/g)].map(([, k = '', v = '']) => [k, v]),
    ...exports,
  };
  const job = { memoryBytes: 8192, reduces: 1 };
  return (await runEngine({ app, inputs: writeInputs(directory, TEXTS), directory, job })).lines;
}

test('iterator: the values are those of reduce, with any combiner', async (t) => {
  const combiners: Partial<App>[] = [{}, { combine: 'sum' }, { combine: (_, all) => all.join() }];
  for (const combiner of combiners) {
    t.same(
      await run(t, { ...combiner, reduceIterator: (_key, values) => [...values].join() }),
      await run(t, { ...combiner, reduce: (_key, values) => values.join() }),
    );
  }
  const echo = (_key: string, values: Iterable<Value>) => values;
  t.same(await run(t, { reduceIterator: echo }), await run(t, { reduce: echo }));
});

test('iterator: stopping early does not affect the next key', async (t) => {
  const firsts: ReduceIteratorFunction[] = [
    (_key, [first = '']) => first,
    (_key, values) => values.next().value,
    () => '1',
    async function* (_key, values) {
      for await (const value of values) return yield value;
    },
  ];
  for (const reduceIterator of firsts) {
    t.same(await run(t, { reduceIterator }), ['k0 1', 'k1 1', 'k2 1']);
  }
});

test('iterator: a second pass throws', async (t) => {
  const drain = (values: Iterator<Value>) => {
    while (values.next().done !== true);
  };
  const spread = (values: Iterable<Value>) => [...values];
  const first = ([value]: Iterable<Value>) => value;
  for (const before of [drain, spread, first]) {
    for (const after of [drain, spread, first]) {
      const values = ValueIterator.of('k', ['1', '2']);
      before(values);
      t.throws(() => after(values), /"k" can be read only once/);
    }
  }
  const nested = ValueIterator.of('k', ['1', '2']);
  t.throws(() => Array.from(nested, () => spread(nested)), /only once/);
  t.throws(() => nested.length, /has no length/);
  t.throws(() => nested[0], /has no index/);
  t.throws(() => JSON.stringify({ nested }), /has no JSON form/);
  const continued = ValueIterator.of('k', ['1', '2']);
  continued.next();
  t.same(spread(continued[Symbol.iterator]()), ['2'], 'a loop may continue the first pass');
});

test('iterator: a use after its key throws', async (t) => {
  let previous: Iterator<Value> | undefined;
  const reduceIterator: ReduceIteratorFunction = (_key, values) => {
    previous?.next();
    previous = values;
    return null;
  };
  await t.rejects(run(t, { reduceIterator }), /"k0" were used after reduceIterator had ended/);
});
