/** How a module's exports become an app, and the advice that depends on them. */
import { join } from 'node:path';
import { test } from 'tap';
import type { JobSpec, MapTask } from '../../../machines/mapreduce/job-spec.js';
import { UserModule } from '../../../src/runtime/support/user-module.js';
import type { Counting } from '../../../src/services/mapreduce/app.js';
import { appOf } from '../../../src/services/mapreduce/app-exports.js';
import { wholeFileMebibytes } from '../../../src/services/mapreduce/input/text-limit.js';
import { speedHints } from '../../../src/services/mapreduce/job/job-advice.js';
import { asJobFailed } from '../../../src/services/mapreduce/job/job-failure.js';
import { planJob } from '../../../src/services/mapreduce/job/job-plan.js';
import { STREAMED_WORDS, workshop } from '../../tools/cli/workshop.js';

const f = () => null;
const load = (exports: object) => appOf('app', UserModule.of(exports));
const warningsOf = (more: object) => load({ map: f, reduce: f, ...more }).exportWarnings;

test('exports: a name that resembles a missing export gets a warning', async (t) => {
  const meant = { splitable: 'splittable', combiner: 'combine', partitioner: 'partition' };
  for (const [name, right] of Object.entries(meant)) {
    const expected = [`app: the export '${name}' is ignored; did you mean '${right}'?`];
    t.same(warningsOf({ [name]: true }), expected);
    t.same(warningsOf({ default: { [name]: true } }), expected);
  }
  t.same(warningsOf({ combine: 'sum', combiner: f, maps: 1, mapper: f, parse: f, split: f }), []);
  t.throws(() => load({ mapper: f, reduce: f }), /'mapper' is ignored; did you mean 'map'/);
  t.throws(() => load({ mapstream: f, reduce: f }), /did you mean 'mapStream'/);
  t.throws(() => load({ map: f, reducer: f }), /did you mean 'reduce'/);
});

test('exports: a module of an earlier release keeps its functions and arguments', async (t) => {
  const reduce = (_key: string, values: string[], separator = '-') => values.join(separator);
  const mapBytes = (...args: unknown[]) => args.length;
  const app = load({ mapBytes, reduce, combine: reduce, mapStream: f, reduceIterator: f });
  const counting = { count: f };
  t.equal(app.reduce?.('k', ['a', 'b'], counting), 'a-b');
  t.equal((app.combine as typeof app.reduce)?.('k', ['a', 'b'], counting), 'a-b');
  t.equal(app.mapBytes?.('', Buffer.of(), f, counting), 3);
  t.same([app.mapStream, app.reduceIterator], [undefined, undefined]);
  t.match(app.exportWarnings, [/mapStream is ignored/, /reduceIterator is ignored/]);
  const optional = (_key: string, values: string[], separator?: string) => {
    return JSON.stringify({ count: values.join(separator) });
  };
  const declaring = load({ map: f, reduce: optional });
  t.equal(declaring.reduce?.('k', ['a', 'b'], counting), '{"count":"a,b"}');
  t.match(declaring.exportWarnings, [/reduce receives only 2 arguments; .* as \{ count \}/]);
});

test('exports: a reduce that uses count receives it, even with a default value', async (t) => {
  const ignoring: Counting = { count: f };
  const reducers = [
    (key: string, _values: unknown, { count }: Counting) => count(key),
    (key: string, [_first]: string[], { count } = ignoring) => count(key),
    (key: string, _values: unknown, { count = ignoring.count } = {}) => count(key),
    (key: string, _values: unknown, context = ignoring) => context.count(key),
    (key: string, _values: unknown, context?: Counting) => context?.count(key),
  ];
  for (const reduce of reducers) {
    const counted: string[] = [];
    const app = load({ default: Object.create({ map: f, reduce }) });
    app.reduce?.('k', [], { count: (name) => counted.push(name) });
    t.same([counted, app.exportWarnings], [['k'], []], String(reduce));
  }
});

test('exports: mapStream gets no memory for its file, and no advice to split it', async (t) => {
  t.throws(() => load({ mapStream: f, reduce: f, splittable: true }), /remove splittable/);
  const cwd = workshop(t, { 'app.mjs': STREAMED_WORDS, 'in/a': 'cr\rcr\r' });
  const notices: string[] = [];
  const { spec, output } = await planJob({
    app: join(cwd, 'app.mjs'),
    inputs: [join(cwd, 'in')],
    out: join(cwd, 'out'),
    splitSizeBytes: 1,
    onEvent: ({ message }) => notices.push(message),
  });
  output.close();
  const task = { bytes: 1 << 30, splits: [{ start: 0, end: 1 << 30 }] } as unknown as MapTask;
  const adviceFor = (job: JobSpec) => [
    ...speedHints({ spec: job, tasks: [task] }, { pairsOut: 0 }, { recordsIn: 0, pairsOut: 0 }),
    ...(['exception', 'memory'] as const).map((kind) => {
      return asJobFailed({ message: '', cause: { kind, message: '', file: 'a' } }, job).message;
    }),
  ];
  t.equal(wholeFileMebibytes(spec, task.splits), 0);
  t.match(notices, [/--split-size is ignored/, /CR line endings/]);
  t.notMatch([...notices, ...adviceFor(spec)].join(), 'splittable');
  const { streamsFiles: _, ...wholeFiles } = spec;
  t.match(adviceFor(wholeFiles), [/mapStream/, /splittable/, /export mapStream/]);
});
