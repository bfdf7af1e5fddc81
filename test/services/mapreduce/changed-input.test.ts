/** Input files that change between planning and reading, or while a task reads them. */
import fs from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { type Test, test } from 'tap';
import type { Split } from '../../../machines/mapreduce/job-spec.js';
import { planElsewhere } from '../../../src/services/mapreduce/external/plan-elsewhere.js';
import { PlannedJob } from '../../../src/services/mapreduce/external/planned-job.js';
import { runPlannedTask } from '../../../src/services/mapreduce/external/planned-task.js';
import { textsOf } from '../../../src/services/mapreduce/input/input-texts.js';
import { findInputs } from '../../../src/services/mapreduce/input/inputs.js';
import { ChunkReader, readWhole } from '../../../src/services/mapreduce/input/split-reader.js';
import { planMapTasks } from '../../../src/services/mapreduce/input/splits.js';
import { scratchDirectory } from './engine.js';

const lines = (count: number): string => Array.from({ length: count }, (_, n) => `${n}\n`).join('');
/** The checksum covers all of the small log, and samples of the large one. */
const LOGS = { small: lines(5000), large: lines(400_000) };
const NAMES_THE_FILE = /app\.log(:.* was deleted| changed after the job started)/;

type Change = (path: string, text: string) => void;

const IN_PLACE: Record<string, Change> = {
  copytruncate: (path) => fs.truncateSync(path),
  'copytruncate, then written at the old offset': (path, text) => {
    fs.truncateSync(path);
    fs.truncateSync(path, text.length + 10);
  },
  'last byte removed': (path, text) => fs.truncateSync(path, text.length - 1),
  'rewritten longer': (path, text) => fs.writeFileSync(path, `new\n${text}`),
  'one line edited': (path, text) => fs.writeFileSync(path, text.replace(/^\d*4321$/gm, blank)),
};
const BY_NAME: Record<string, Change> = {
  deleted: (path) => fs.rmSync(path),
  'renamed and created again': (path, text) => {
    fs.renameSync(path, `${path}.1`);
    fs.writeFileSync(path, text.replaceAll('1', '2').repeat(2));
  },
};

function blank(line: string): string {
  return line === '4321' || line === '24321' ? ' '.repeat(line.length) : line;
}

/** Writes an old file, so that any later write changes its modification time. */
function writeLog(t: Test, content: string | Buffer): { directory: string; path: string } {
  const directory = scratchDirectory(t);
  const path = join(directory, 'app.log');
  fs.writeFileSync(path, content);
  fs.utimesSync(path, 1e9, 1e9);
  return { directory, path };
}

async function plan(t: Test, text: string): Promise<Split> {
  const { directory, path } = writeLog(t, text);
  const inputs = await textsOf(findInputs([path], { out: directory }), { directory });
  return planMapTasks(inputs, { splittable: true, workers: 1 })[0]?.splits[0] as Split;
}

function readChunks(split: Split, afterFirstChunk = (): void => {}): string {
  const reader = new ChunkReader(split, Buffer.alloc(8192));
  try {
    let text = String(reader.next()?.bytes);
    afterFirstChunk();
    for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) text += chunk.bytes;
    return text;
  } finally {
    reader.close();
  }
}

for (const [size, text] of Object.entries(LOGS)) {
  test(`changed input: a ${size} file that lost its planned bytes fails the task`, async (t) => {
    for (const [name, change] of Object.entries({ ...IN_PLACE, ...BY_NAME })) {
      const split = await plan(t, text);
      change(split.path, text);
      t.throws(() => readWhole(split), NAMES_THE_FILE, name);
      t.throws(() => readChunks(split), NAMES_THE_FILE, name);
    }
    for (const [name, change] of Object.entries(IN_PLACE)) {
      const split = await plan(t, text);
      const read = () => readChunks(split, () => change(split.path, text));
      t.throws(read, NAMES_THE_FILE, `${name}, while it is read`);
    }
  });

  test(`changed input: appending to a ${size} file is harmless`, async (t) => {
    const split = await plan(t, text);
    const append = () => fs.appendFileSync(split.path, 'more\n');
    fs.chmodSync(split.path, 0o600);
    t.ok(readChunks(split, append) === text);
    t.ok(readChunks(split, append) === text);
    t.ok(String(readWhole(split)) === text);
  });
}

test('changed input: a compressed file is checked while the job converts it', async (t) => {
  const convert = async (change: (path: string) => void): Promise<string> => {
    const { directory, path } = writeLog(t, gzipSync('old\n'));
    const converting = textsOf(findInputs([path], { out: directory }), { directory });
    change(path);
    return fs.readFileSync((await converting)[0]?.path as string, 'utf8');
  };
  const replaced = convert((path) => fs.writeFileSync(path, gzipSync('new\n')));
  await t.rejects(replaced, { code: 'INPUT', message: NAMES_THE_FILE });
  const halfMember = gzipSync('more\n').subarray(0, 12);
  t.equal(await convert((path) => fs.appendFileSync(path, halfMember)), 'old\n');
});

test('changed input: a task on a cluster checks the file against the stored plan', async (t) => {
  const { directory, path } = writeLog(t, LOGS.small);
  const out = join(directory, 'out');
  await planElsewhere({ app: 'wc', inputs: [path], out }, false);
  BY_NAME['renamed and created again']?.(path, LOGS.small);
  const { signal } = new AbortController();
  const task = { kind: 'map', index: 0, signal, onRetry() {}, onSlow() {} } as const;
  const running = runPlannedTask(PlannedJob.find(out) as PlannedJob, task);
  await t.rejects(running, { code: 'JOB_FAILED', message: NAMES_THE_FILE });
});
