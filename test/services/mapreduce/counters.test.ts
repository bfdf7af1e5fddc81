/** Counters include the same work as the output, and reject invalid names and amounts. */
import type { Readable } from 'node:stream';
import { type Test, test } from 'tap';
import {
  type Counters,
  type JobSpec,
  summarizeWinners,
} from '../../../machines/mapreduce/job-spec.js';
import { UserModule } from '../../../src/runtime/support/user-module.js';
import type { App, Counting, EmitBytes } from '../../../src/services/mapreduce/app.js';
import { appOf } from '../../../src/services/mapreduce/app-exports.js';
import { failureOf } from '../../../src/services/mapreduce/attempt-errors.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

const SKIPPING = { skipBadRecords: true };
const numbered = (length: number) => Array.from({ length }, (_, n) => `c${1000 + n}`);

function run(t: Test, text: string, exports: Partial<App>, changes: Partial<JobSpec> = {}) {
  const directory = scratchDirectory(t);
  const app: App = {
    name: 'app',
    granularity: 'lines',
    output: 'pairs',
    map: () => [['k', 'v']],
    reduce: (_key, values) => values,
    ...exports,
  };
  const job = { app: { type: 'module', url: '' }, reduces: 1, ...changes } as const;
  return runEngine({ app, inputs: writeInputs(directory, [text]), directory, job });
}

/** Loads the functions as a module's exports, and runs them. */
function runModule(t: Test, exports: object) {
  const directory = scratchDirectory(t);
  const app = appOf('app', UserModule.of(exports));
  const job = { app: { type: 'module', url: '' }, reduces: 1 } as const;
  return runEngine({ app, inputs: writeInputs(directory, ['a']), directory, job });
}

test('counters: every function receives count, even if its source does not name it', async (t) => {
  const counted = (name: string, work: (...args: never[]) => unknown) => {
    return (...args: never[]) => {
      (args.at(-1) as unknown as Counting).count(name);
      return work(...args);
    };
  };
  const mappers: Record<string, (...args: never[]) => unknown> = {
    map: () => [['a', 1]],
    mapBytes: (_file, _bytes, emit: EmitBytes) => emit(0, 1),
    mapStream: async (_file, stream: Readable) => [[String(await stream.toArray()), 1]],
  };
  for (const [mapper, map] of Object.entries(mappers)) {
    for (const reducer of ['reduce', 'reduceIterator']) {
      const { named, lines } = await runModule(t, {
        [mapper]: counted('mapped', map),
        [reducer]: counted('reduced', (_key, values) => values),
        combine: counted('combined', () => 'combined'),
      });
      t.same(Object.fromEntries(named), { mapped: 1, reduced: 1 }, `${mapper}, ${reducer}`);
      t.same(lines, ['a combined']);
    }
  }
});

test('counters: a function that takes { count } for a parameter of its own fails', async (t) => {
  const map = () => ['1', '2'].map((value) => ['k', value]);
  const join = (_key: string, values: string[], separator = '-') => values.join(separator);
  const mapBytes = (_file: string, _bytes: Buffer, emit: EmitBytes, from = 0) => emit(+from, 1);
  const modules = [
    { map, reduce: join },
    { map, reduce: () => 1, combine: join },
    { mapBytes, reduce: () => 1 },
  ];
  for (const exports of modules) {
    const failure = await runModule(t, exports).catch(failureOf);
    t.match(failure, { kind: 'badOutput', message: /remove your own parameter/ });
  }
});

test('counters: skipped records, repeated calls and probes count nothing', async (t) => {
  let hasFailed = false;
  const map: App['map'] = async function* (_file, line, _emit, { count }) {
    count(line.trim(), 2);
    yield [line.trim(), 1];
    if (line === 'nan\n') count('bytes', Number.NaN);
    if (line === 'bad\n') throw new Error('torn');
    if (line !== 'flaky\n' || hasFailed) return;
    hasFailed = true;
    throw new Error('try again');
  };
  const { named, lines } = await run(t, 'ok\nbad\nflaky\nnan\nok\n', { map }, SKIPPING);
  t.same(Object.fromEntries(named), { ok: 4, flaky: 2 });
  t.same(lines, ['flaky 1', 'ok 1', 'ok 1']);
});

test('counters: a function that is both reduce and combine counts only as reduce', async (t) => {
  const reduce = (key: string, _values: unknown, { count }: Counting) => {
    count('keys');
    return key;
  };
  t.same((await run(t, 'a', { reduce, combine: reduce })).named, [['keys', 1]]);
});

test('counters: an invalid name or amount fails the job without a retry', async (t) => {
  const names = [[''], ['x'.repeat(65)], ['\ud83d'], [7], []];
  for (const given of [...names, ['a', 0.5], ['a', '1'], ['a', null], ['a', 2 ** 53]]) {
    const call = (...args: unknown[]) => Reflect.apply((args.at(-1) as Counting).count, 0, given);
    for (const exports of [{ map: call }, { reduce: call }]) {
      const failure = await run(t, 'a', exports).catch(failureOf);
      t.match(failure, { kind: 'badOutput', message: /^count received/ });
    }
  }
});

test('counters: the 101st name fails the job, despite a catch or skipping', async (t) => {
  const map: App['map'] = (_file, text, _emit, { count }) => {
    try {
      for (const name of text.trim().split('\n')) count(name.padEnd(64));
    } catch {}
  };
  for (const job of [{}, SKIPPING]) {
    t.equal((await run(t, numbered(100).join('\n'), { map }, job)).named.length, 100);
    const failure = await run(t, numbered(101).join('\n'), { map }, job).catch(failureOf);
    t.match(failure, { kind: 'badOutput', message: /"c1100 +" exceeds the limit of 100/ });
  }
});

test('counters: a report lists at most 100, and warns of the others', async (t) => {
  const names = [...numbered(101).reverse(), 'c1000'];
  const winners = names.map((name) => ({ named: [[name, 1]] }) as unknown as Counters);
  t.match(summarizeWinners(winners), {
    named: numbered(100).map((name, n) => [name, n === 0 ? 2 : 1]),
    warnings: [/101 different counters/],
  });
});

test('counters: a count after its function has ended throws', async (t) => {
  for (const phase of ['map', 'reduce']) {
    let kept: Counting | undefined;
    const keep = (...args: unknown[]) => {
      kept = args.at(-1) as Counting;
      return [];
    };
    await run(t, 'a', { [phase]: keep });
    t.throws(() => kept?.count('late'), { message: new RegExp(`after ${phase} had ended`) });
  }
});
