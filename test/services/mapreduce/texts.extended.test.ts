/** Jobs over real-world files: various encodings, compression and unknown sizes. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { t as file, test } from 'tap';
import { mapReduce } from '../../../src/services/mapreduce/job/job.js';
import type { MapReduceOptions } from '../../../src/services/mapreduce/options.js';
import { MAIN } from '../../tools/cli/child.js';
import { scratchDirectory } from './engine.js';

file.setTimeout(0);

const TEXT = 'id,name\r\n7,žluťoučký kůň\r\n8,kůň\r\n';
const UTF_16 = Buffer.from(`\ufeff${TEXT}`, 'utf16le');
const COUNT = `export const map = (_, text, emit) => { for (const w of text.match(/[a-z]+/g)) emit(w, 1); };
export const reduce = (_, ones) => String(ones.length);`;

type Job = Omit<MapReduceOptions, 'inputs' | 'out'>;

/** Runs jobs over files with these contents; what they write is bytes. */
function jobsIn(directory: string) {
  let jobs = 0;
  return async (job: Job, ...contents: (string | Uint8Array)[]): Promise<Buffer> => {
    const inputs = contents.map((content, i) => {
      const path = join(directory, `in-${jobs}-${i}`);
      writeFileSync(path, content);
      return path;
    });
    const out = join(directory, `out-${jobs++}`);
    const { files } = await mapReduce({ workers: 1, reduces: 1, ...job, inputs, out });
    return readFileSync(files[0] as string);
  };
}

test('texts: a job reads the text in a file, whatever the file was saved as', async (t) => {
  const run = jobsIn(scratchDirectory(t));
  const saved = {
    'a mark': Buffer.from(`\ufeff${TEXT}`),
    'UTF-16': UTF_16,
    packed: gzipSync(TEXT),
    'UTF-16, packed in two parts': Buffer.concat([
      gzipSync(UTF_16.subarray(0, 9)),
      gzipSync(UTF_16.subarray(9)),
    ]),
  };
  const expected = await run({ app: 'wc' }, TEXT);
  t.equal(expected.toString(), 'id 1\nkůň 2\nname 1\nžluťoučký 1\n');
  for (const [name, content] of Object.entries(saved)) {
    t.same(await run({ app: 'wc' }, content), expected, name);
  }
  const grep = await run({ app: 'grep', pattern: '^id' }, saved['a mark']);
  t.match(grep.toString(), /:1 id,name\n$/);
});

test('texts: Windows line endings give the same lines', async (t) => {
  const run = jobsIn(scratchDirectory(t));
  const lines = ['one fish\r\n\r\nred\rfish\r\n', 'one fish\n\nblue fish\r'];
  const sorted = await run({ app: 'sort' }, ...lines);
  t.equal(sorted.toString(), '\n\nblue fish\r\none fish\none fish\nred\rfish\n');
  const found = await run({ app: 'grep', pattern: '^(.* fish|)$' }, ...lines);
  const withoutFile = found.toString().replace(/^.*-(\d:\d)/gm, '$1');
  t.equal(withoutFile, '0:1 one fish\n0:2 \n1:1 one fish\n1:2 \n');
});

test('texts: legacy encodings are sorted as they are, read as named, or refused', async (t) => {
  const run = jobsIn(scratchDirectory(t));
  const latin = Buffer.from('th\xe9\ncaf\xe8\ncaf\xe9\n', 'latin1');
  const sorted = Buffer.from('caf\xe8\ncaf\xe9\nth\xe9\n', 'latin1');
  t.same(await run({ app: 'sort' }, latin), sorted);
  t.same(await run({ app: 'sort', combine: false }, latin), sorted);
  const named = { app: 'wc', encoding: 'latin1' };
  t.equal((await run(named, latin)).toString(), 'cafè 1\ncafé 1\nthé 1\n');
  const late = Buffer.concat([Buffer.from('plain\n'.repeat(20_000)), latin]);
  const bad = {
    code: 'JOB_FAILED',
    message: /in-\d+-0\) failed: the line at byte 120000 is not UTF-8/,
  };
  await t.rejects(run({ app: 'wc' }, late), bad);
  await t.rejects(run({ app: 'wc', encoding: 'utf-8' }, late), bad);
  await t.rejects(run({ app: 'indexer' }, late), bad);
  await t.rejects(run({ app: 'sort', format: 'jsonl' }, late), bad);
  const png = Buffer.from('89504e470d0a1a0a0000000d', 'hex');
  const binary = { code: 'INPUT', message: /in-\d+-1: byte 8 is a NUL.*--encoding/ };
  await t.rejects(run({ app: 'wc' }, 'a', png), binary);
  const cut = gzipSync(TEXT).subarray(0, -9);
  await t.rejects(run({ app: 'wc' }, cut), { code: 'INPUT', message: /in-\d+-0: unexpected end/ });
  await t.rejects(run({ app: 'wc', encoding: 'latin-99' }, 'a'), { code: 'USAGE' });
});

test('texts: input of unknown size is read completely, also by a module in a child process', async (t) => {
  const directory = scratchDirectory(t);
  const at = (name: string): string => join(directory, name);
  writeFileSync(at('count.mjs'), COUNT);
  const read = (app: string, words: readonly string[], input: string): string => {
    const out = at(`out-${app}-${words.length}-${input.length}`.replace(/[^\w/-]/g, ''));
    const args = [MAIN, 'mapreduce', app, ...words, '--out', out, '--reduces', '1', '--quiet'];
    const { status, stderr } = spawnSync(process.execPath, args, { cwd: directory, input });
    t.equal(status, 0, String(stderr));
    return readFileSync(join(out, 'mr-out-0'), 'utf8');
  };
  const long = 'one fish\n'.repeat(20_000);
  for (const app of ['wc', './count.mjs']) {
    t.equal(read(app, ['/dev/stdin'], long), 'fish 20000\none 20000\n', app);
  }
  t.equal(read('wc', ['/dev/stdin'], ''), '');
  if (process.platform !== 'linux') return;
  const version = readFileSync('/proc/version', 'utf8');
  t.equal(read('grep', ['/proc/version', '--pattern', 'Linux'], ''), `/proc/version:1 ${version}`);
});

test('indexer: paths are shown only for files that share a base name', async (t) => {
  const directory = scratchDirectory(t);
  const inputs = ['a/README.md', 'b/README.md', 'b/c.md'].map((name) => join(directory, name));
  for (const [i, path] of inputs.entries()) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, i === 0 ? 'fish' : 'fish bird');
  }
  const job = { app: 'indexer', inputs, workers: 1, reduces: 1 };
  const { files } = await mapReduce({ ...job, out: directory });
  const [a, b] = inputs;
  t.equal(readFileSync(files[0] as string, 'utf8'), `bird 2 ${b},c.md\nfish 3 ${a},${b},c.md\n`);
});

test('texts: a file that is too large for a string is refused with advice before it is read', async (t) => {
  const directory = scratchDirectory(t);
  const [app, large] = [join(directory, 'count.mjs'), join(directory, 'large.txt')];
  writeFileSync(app, COUNT);
  writeFileSync(large, '');
  truncateSync(large, 2 ** 31 + 1);
  const job = mapReduce({ app, inputs: [large], out: join(directory, 'out') });
  await t.rejects(job, {
    code: 'INPUT',
    message: /large\.txt: it is too large.*splittable = true/,
  });
});

test('texts: a job fails if a log is rotated while it runs, but not if the log grows', async (t) => {
  const directory = scratchDirectory(t);
  const inputs = ['a.log', 'b.log'].map((name) => join(directory, name));
  // The only worker maps one log after the other, and the first map changes both.
  const run = (change: 'writeFileSync' | 'appendFileSync') => {
    for (const log of inputs) writeFileSync(log, 'one fish\n');
    const app = join(directory, `${change}.mjs`);
    const source = `import fs from 'node:fs';
      export function map(file, text, emit) {
        for (const log of ${JSON.stringify(inputs)}) fs.${change}(log, 'a longer new line\\n');
        emit(text.trim(), 1);
      }
      export const reduce = (key, ones) => String(ones.length);`;
    writeFileSync(app, source);
    return mapReduce({ app, inputs, out: directory, workers: 1, reduces: 1 });
  };
  await t.rejects(run('writeFileSync'), { code: 'JOB_FAILED', message: /[ab]\.log changed/ });
  const { files } = await run('appendFileSync');
  t.equal(readFileSync(files[0] as string, 'utf8'), 'one fish 2\n');
});
