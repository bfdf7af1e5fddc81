/** What a job reads and where it writes: inputs, splits, the output directory. */
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import type { ResultFile } from '../../../machines/mapreduce/job-spec.js';
import { findInputs, type InputFile } from '../../../src/services/mapreduce/input/inputs.js';
import { planMapTasks } from '../../../src/services/mapreduce/input/splits.js';
import { planJob } from '../../../src/services/mapreduce/job/job-plan.js';
import type { MapReduceOptions } from '../../../src/services/mapreduce/options.js';
import { newJobId, OutputDirectory } from '../../../src/services/mapreduce/output-directory.js';
import { scratchDirectory } from './engine.js';

file.setTimeout(0);

function write(directory: string, files: Readonly<Record<string, string>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(join(directory, name, '..'), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
}

test('inputs: files, directories and globs, each file once, in the order of bytes', (t) => {
  const cwd = scratchDirectory(t);
  write(cwd, {
    'd/b.txt': '1',
    'd/a/z.txt': '22',
    'd/.hidden/x.txt': 'no',
    'd/.dot': 'no',
    'd/é.txt': '4',
    'd/ｚ.txt': '5',
    'd/𝒳.txt': '6',
    'e.txt': '333',
    'out/mr-out-0': 'old',
  });
  symlinkSync(join(cwd, 'e.txt'), join(cwd, 'd/link.txt'));
  symlinkSync(join(cwd, 'nowhere'), join(cwd, 'd/broken'));
  symlinkSync('circle', join(cwd, 'd/circle'));
  const found = (...args: string[]) =>
    findInputs(args, { cwd, out: 'out' }).map(({ file }) => file);
  const inD = ['d/a/z.txt', 'd/b.txt', 'd/link.txt', 'd/é.txt', 'd/ｚ.txt', 'd/𝒳.txt'];
  t.same(found('d'), inD);
  t.same(found('d/'), inD, 'a slash at the end changes nothing');
  t.same(found('e.txt', 'd', 'd/b.txt', './e.txt'), [...inD, 'e.txt']);
  t.same(found('d/*.txt'), inD.slice(1));
  t.same(found('d/**/*.txt'), inD);
  t.same(found('*/a/*'), ['d/a/z.txt']);
  t.same(found('./d/?/*'), ['./d/a/z.txt'], 'reached as it was written');
  t.same(found(join(cwd, 'd/a/*')), [join(cwd, 'd/a/z.txt')]);
  t.same(found('d/.dot'), ['d/.dot'], 'a file that is named is read, dot or not');
  t.same(
    found('.').filter((file) => file.includes('out')),
    [],
    'the output is no input',
  );
  t.same(found(join(cwd, 'd/a')), [join(cwd, 'd/a/z.txt')]);
  write(cwd, { 'out/notes.txt': 'mine', 'out/deep/mr-out-1': 'mine', 'out/.conclave-x': 'mine' });
  t.same(found('out'), ['out/deep/mr-out-1', 'out/notes.txt'], 'only job output is excluded');
  t.same(found('out/.conclave-x', 'e.txt'), ['e.txt', 'out/.conclave-x']);
  rmSync(join(cwd, 'out/notes.txt'));
  rmSync(join(cwd, 'out/deep'), { recursive: true });
  const fails = (args: string[], message: RegExp) =>
    t.throws(() => findInputs(args, { cwd, out: 'out' }), { code: 'INPUT', message });
  if (process.platform === 'linux') {
    mkdirSync(join(cwd, 'latin'));
    writeFileSync(Buffer.from(join(cwd, 'latin/caf\xe9.txt'), 'latin1'), 'x');
    fails(['latin'], /latin.caf\ufffd\.txt: its name is not UTF-8/);
    fails(['latin/*'], /its name is not UTF-8/);
  }
  fails([''], /no file or directory ''/);
  fails(['d/circle'], /no file or directory d.circle/);
  fails([`d/${'x'.repeat(300)}`], /cannot read .*xx/);
  fails(['gone.txt'], /no file or directory gone.txt/);
  fails(['*.md'], /no file matches \*.md/);
  fails(['out'], /only this job's earlier output/);
  mkdirSync(join(cwd, 'empty'));
  fails(['empty'], /no input/);
  fails(['d', 'gone'], /gone/);
  t.end();
});

test('inputs: links to directories are followed, each directory once', (t) => {
  const cwd = scratchDirectory(t);
  write(cwd, { 'd/b/x.txt': '1', 'far/deep/y.txt': '2', 'far/z.txt': '3', 'out/mr-out-0': 'old' });
  const links = { 'd/a': 'b', 'd/far': '../far', 'd/same': '../far', 'd/out': '../out' };
  const circles = { 'd/b/up': '..', 'far/deep/round': '../../far', 'far/back': '../d' };
  for (const [link, target] of Object.entries({ ...links, ...circles })) {
    symlinkSync(target, join(cwd, link));
  }
  const found = (...args: string[]) =>
    findInputs(args, { cwd, out: 'out' }).map(({ file }) => file);
  const all = ['d/b/x.txt', 'd/far/deep/y.txt', 'd/far/z.txt'];
  for (const args of [['d'], ['d/*'], ['d/**/*.txt'], ['d/f*', 'd']]) t.same(found(...args), all);
  t.same(found('d/*/z.txt'), ['d/far/z.txt']);
  t.same(found('d/b/up/*/x.txt'), ['d/b/up/b/x.txt'], 'a pattern may need the way round');
  t.same(found('d/*/*/*/x.txt'), ['d/a/up/a/x.txt']);
  t.same(found('**/same/deep/*.txt'), ['d/same/deep/y.txt'], 'or the name of a link');
  t.same(found('d', 'far'), ['d/b/x.txt', 'far/deep/y.txt', 'far/z.txt'], 'by its own name');
  t.end();
});

test('splits: large files are cut if the app allows it, thousands of small ones share tasks', (t) => {
  const inputs = (sizes: readonly number[]): InputFile[] =>
    sizes.map((sizeBytes, i) => ({ file: `f${i}`, path: `/f${i}`, sizeBytes }));
  const eight = inputs([1, 2, 3, 4, 0, 6, 7, 8]);
  const files = planMapTasks(eight, { splittable: false, workers: 2 });
  t.equal(files.length, 8, 'one task a file');
  // A little more than the share of a task five together, so that tasks must make up for it.
  const equal = inputs(Array.from({ length: 20 }, (_, i) => 10e6 + (i % 5)));
  const shared = planMapTasks(equal, { splittable: true, workers: 2 });
  t.same(
    shared.map(({ splits }) => splits.map(({ input }) => input)),
    [0, 5, 10, 15].map((first) => [0, 1, 2, 3, 4].map((i) => first + i)),
    'files share tasks while every worker has enough of them, all tasks alike',
  );
  const cut = planMapTasks(inputs([10, 25]), { splittable: true, workers: 2, splitSizeBytes: 10 });
  t.same(
    cut.map(({ splits }) => splits.map(({ input, start, end }) => [input, start, end])),
    [[[0, 0, 10]], [[1, 0, 9]], [[1, 9, 18]], [[1, 18, 25]]],
  );
  const whole = planMapTasks(inputs([10, 25]), {
    splittable: false,
    workers: 2,
    splitSizeBytes: 10,
  });
  t.equal(whole.length, 2);
  const many = planMapTasks(inputs(new Array(5000).fill(2000)), { splittable: false, workers: 2 });
  t.ok(many.length <= 130, `${many.length} tasks for 5000 files`);
  t.same(
    many.flatMap(({ splits }) => splits.map(({ input }) => input)),
    Array.from({ length: 5000 }, (_, i) => i),
    'in order, each once',
  );
  t.throws(() => planMapTasks(inputs([9e6]), { splittable: true, workers: 2, splitSizeBytes: 1 }), {
    code: 'USAGE',
    message: /9000000 map tasks.*use at least 90$/,
  });
  const large = planMapTasks(inputs([1e9]), { splittable: true, workers: 2 });
  t.ok(large.every(({ bytes }) => bytes <= 64 << 20));
  t.end();
});

test('plan: options of the wrong type are refused with a typed error', async (t) => {
  const directory = scratchDirectory(t);
  const out = join(directory, 'out');
  write(directory, { 'a.txt': 'x' });
  const base = { app: 'wc', inputs: [join(directory, 'a.txt')], out };
  const refused = (changes: object, message: RegExp) =>
    t.rejects(planJob({ ...base, ...changes } as MapReduceOptions), { code: 'USAGE', message });
  await refused({ inputs: undefined }, /inputs must be an array/);
  await refused({ inputs: 'a.txt' }, /inputs must be an array/);
  await refused({ inputs: [new URL('file:///a')] }, /inputs must be an array/);
  await refused({ out: '' }, /out must be the path/);
  await refused({ out: new URL('file:///a') }, /out must be the path/);
  await refused({ format: 'xml' }, /format must be 'text', 'jsonl' or 'values', not 'xml'/);
  await refused({ app: 'grep', pattern: 'x', skipBadRecords: true }, /-records$/);
  t.notOk(existsSync(out));
});

/** Creates the output of a reduce attempt. */
function result(output: OutputDirectory, partition: number, content: string): ResultFile {
  const path = join(output.directory, `r${partition}.1.out`);
  writeFileSync(path, content);
  return { partition, path, offset: 0, bytes: content.length, records: 1, checksum: 0 };
}

test('output: files appear at the commit, and nothing else stays', async (t) => {
  const out = join(scratchDirectory(t), 'a/b');
  const output = await OutputDirectory.open({ out, jobId: 'one', force: false });
  const files = [result(output, 0, 'x 1\n'), result(output, 1, '')];
  t.same(
    readdirSync(out).filter((name) => name.startsWith('mr-out')),
    [],
  );
  t.same(output.commit(files), [join(out, 'mr-out-0'), join(out, 'mr-out-1')]);
  output.close();
  t.same(readdirSync(out).sort(), ['mr-out-0', 'mr-out-1']);
  t.equal(readFileSync(join(out, 'mr-out-0'), 'utf8'), 'x 1\n');
});

test('output: a directory that cannot be created is an error, not an endless retry', async (t) => {
  const directory = scratchDirectory(t);
  writeFileSync(join(directory, 'file'), '');
  for (const out of [join(directory, 'file', 'a', 'b'), '/proc/no/such/directory']) {
    await t.rejects(OutputDirectory.open({ out, jobId: 'j', force: false }), { code: 'OUTPUT' });
  }
});

test('output: old files are refused, or replaced at the commit if forced', async (t) => {
  const out = scratchDirectory(t);
  write(out, { 'mr-out-0': 'old', 'mr-out-7': 'old', 'notes.txt': 'mine' });
  const open = (force: boolean) => OutputDirectory.open({ out, jobId: 'two', force });
  await t.rejects(open(false), { code: 'OUTPUT', message: /already contains mr-out-0.*--force/ });
  t.same(readdirSync(out).sort(), ['mr-out-0', 'mr-out-7', 'notes.txt'], 'and nothing was touched');
  const given = await open(true);
  given.close();
  t.equal(readFileSync(join(out, 'mr-out-7'), 'utf8'), 'old', 'a job that fails removes nothing');
  const output = await open(true);
  await t.rejects(open(true), { code: 'OUTPUT', message: /another job/ });
  output.commit([result(output, 0, 'new')]);
  output.close();
  t.same(readdirSync(out).sort(), ['mr-out-0', 'notes.txt']);
  t.equal(readFileSync(join(out, 'mr-out-0'), 'utf8'), 'new');
  write(out, { file: '' });
  const path = join(out, 'file');
  await t.rejects(OutputDirectory.open({ out: path, jobId: 'x', force: false }), {
    code: 'OUTPUT',
  });
  const fresh = join(out, 'fresh');
  (await OutputDirectory.open({ out: fresh, jobId: 'x', force: false })).close();
  t.notOk(existsSync(fresh), 'a directory that was made for nothing goes again');
});

/** As `newJobId()` makes them. */
const DEAD = 'mjbx3k2q-0123abcd';

test('output: unrelated files with similar names are left alone', async (t) => {
  const out = scratchDirectory(t);
  t.match(newJobId(), /^[0-9a-z]+-[0-9a-f]{8}$/);
  const theirs = ['.conclave-data', '.conclave-notes', `.conclave-${DEAD}-copy`, '.conclave-'];
  for (const name of [...theirs, `.conclave-${DEAD}`]) mkdirSync(join(out, name));
  (await OutputDirectory.open({ out, jobId: newJobId(), force: true })).close();
  t.same(readdirSync(out).sort(), theirs.sort());
});

test("output: a killed job's leftovers are removed, and its interrupted commit is completed", async (t) => {
  const out = scratchDirectory(t);
  const module = new URL('../../../src/services/mapreduce/output-directory.js', import.meta.url)
    .href;
  const killed = (body: string) => {
    const source = `import { OutputDirectory } from ${JSON.stringify(module)};
      import fs from 'node:fs';
      const output = await OutputDirectory.open({ out: ${JSON.stringify(out)}, jobId: '${DEAD}', force: true });
      ${body}; process.kill(process.pid, 'SIGKILL');`;
    const args = ['--input-type=module', '-e', source];
    t.equal(spawnSync(process.execPath, args).signal, 'SIGKILL');
  };
  killed(`fs.writeFileSync(output.directory + '/m0.1.out', 'half')`);
  t.ok(readdirSync(out).includes(`.conclave-${DEAD}`));
  (await OutputDirectory.open({ out, jobId: 'next', force: false })).close();
  t.same(readdirSync(out), []);
  write(out, { 'mr-out-0': 'old', 'mr-out-1': 'old', 'mr-out-2': 'old' });
  killed(`
    const files = [0, 1].map((partition) => {
      const path = output.directory + '/r' + partition;
      fs.writeFileSync(path, 'new');
      return { partition, path, offset: 0, bytes: 3, records: 1, checksum: 0 };
    });
    const rename = fs.renameSync;
    fs.renameSync = (from, to) => {
      if (to.endsWith('mr-out-1')) process.kill(process.pid, 'SIGKILL');
      rename(from, to);
    };
    (await import('node:module')).syncBuiltinESMExports();
    output.commit(files)`);
  t.same(
    [0, 1].map((i) => readFileSync(join(out, `mr-out-${i}`), 'utf8')),
    ['new', 'old'],
  );
  await t.rejects(OutputDirectory.open({ out, jobId: 'next', force: false }), { code: 'OUTPUT' });
  t.same(readdirSync(out).sort(), ['mr-out-0', 'mr-out-1']);
  t.equal(readFileSync(join(out, 'mr-out-1'), 'utf8'), 'new');
});
