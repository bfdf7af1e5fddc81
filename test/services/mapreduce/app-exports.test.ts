/** How a module's exports become an app, and the advice that depends on them. */
import { join } from 'node:path';
import { test } from 'tap';
import type { JobSpec, MapTask } from '../../../machines/mapreduce/job-spec.js';
import { UserModule } from '../../../src/runtime/support/user-module.js';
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

test('exports: mapStream and reduceIterator are ignored if an alternative exists', async (t) => {
  const app = load({ mapBytes: f, reduce: f, mapStream: f, reduceIterator: f });
  t.same([app.mapStream, app.reduceIterator], [undefined, undefined]);
  t.match(app.exportWarnings, [/mapStream is ignored/, /reduceIterator is ignored/]);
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
