import { join } from 'node:path';
import { type Test, test } from 'tap';
import { planBatches, runBatch, type TestFile } from './batches.js';

/** The files use the same bundle of tap as the project's tests. */
const HEAD = `import { t as file, test } from '${import.meta.resolve('tap')}';\n`;
const PASSES = `test('passes', async (t) => t.pass());`;

function filesOf(t: Test, sources: Record<string, string>): TestFile[] {
  const entries = Object.entries(sources).map(([name, code]) => [`${name}.test.mjs`, HEAD + code]);
  const directory = t.testdir(Object.fromEntries(entries));
  return Object.keys(sources).map((name) => {
    return { name, path: join(directory, `${name}.test.mjs`), expectedSeconds: 1 };
  });
}

/** Returns the names of the runs that have failed, and all that they report. */
async function failuresOf(t: Test, sources: Record<string, string>, env = {}) {
  const runs = await runBatch(filesOf(t, sources), 60_000, { env });
  const failed = runs.filter((run) => run.failed > 0);
  return { names: failed.map((run) => run.name), text: JSON.stringify(failed) };
}

test('batches: files share a process, and each has its own counts and teardown', async (t) => {
  const files = filesOf(t, {
    a: `file.teardown(() => { process.isTornDown = true; }); ${PASSES} ${PASSES}`,
    b: `test('follows a', async (t) => t.ok(process.isTornDown));
      test('later', { skip: 'needs a program' }, () => {});`,
  });
  t.match(await runBatch(files, 60_000), [
    { name: 'a', passed: 2, failed: 0, skipped: [] },
    { name: 'b', passed: 1, failed: 0, skipped: [{ name: 'b > later' }] },
  ]);
});

const FAULTS = {
  'a failed assertion': `test('fails', async (t) => t.fail());`,
  'an early exit with code 0': `test('exits', async () => process.exit(0));`,
  'a crash': `test('crashes', () => process.kill(process.pid, 'SIGKILL'));`,
  'an error at import': `throw new Error('at import');`,
  'a failed teardown': `file.teardown(() => { throw new Error('late'); }); ${PASSES}`,
  'no test': '',
};

for (const [fault, code] of Object.entries(FAULTS)) {
  test(`batches: only the file with ${fault} is reported`, async (t) => {
    t.same((await failuresOf(t, { faulty: code, good: PASSES })).names, ['faulty']);
  });
}

test('batches: a leaked handle is traced to its file', async (t) => {
  const leaks = `test('leaks', async () => { setInterval(() => {}, 9); });`;
  const { names } = await failuresOf(t, { good: PASSES, leaks }, { CONCLAVE_TEST_IDLE_MS: '100' });
  t.same(names, ['leaks']);
});

test('batches: a failure that occurs only in the batch stays a failure', async (t) => {
  const { names, text } = await failuresOf(t, {
    a: `process.leftBehind = true; ${PASSES}`,
    b: `test('is clean', async (t) => t.notOk(process.leftBehind));`,
  });
  t.same(names, ['a batch of files that pass alone']);
  t.match(text, /b > is clean.*--one-process \S*a\.test\.mjs \S*b\.test\.mjs/);
});

test('batches: a file that changes a global fails, unless it has its own process', async (t) => {
  const patches = `globalThis.setImmediate = setImmediate.bind(); ${PASSES}`;
  const { text } = await failuresOf(t, { patches, good: PASSES });
  t.match(text, /patches changed globalThis\.setImmediate: .*Own process/);
  const files = filesOf(t, { a: PASSES, marked: '// Own process: a test.', b: PASSES, c: PASSES });
  const names = planBatches(files, 8).map((batch) => batch.map(({ name }) => name));
  t.same(names, [['a', 'b'], ['marked'], ['c']]);
});

test('batches: the last ones are smaller, and no file is left out', async (t) => {
  const files = Array.from({ length: 60 }, (_, at) => {
    return { path: `${at}`, name: `${at}`, expectedSeconds: 1 };
  });
  const batches = planBatches(files, 12);
  t.same(batches.flat(), files);
  t.same(
    batches.map((batch) => batch.length),
    [12, 12, 12, 8, 5, 3, 3, 3, 2],
  );
});
