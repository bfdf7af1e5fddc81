import { spawn, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { t as file, type Test, test } from 'tap';
import { lacksSlurm, Slurm } from '../../../bench/peers/slurm.js';
import { ROOT } from '../../docs/documents.js';
import { faulty } from '../../services/mapreduce/shared-folder.js';
import { conclave, MAIN, type RunOptions } from './child.js';
import {
  BOOKS,
  FREQUENT_ENV,
  FREQUENT_OUTPUT,
  FREQUENT_WORDS,
  outputOf,
  STREAMED_COUNTERS,
  STREAMED_OUTPUT,
  STREAMED_WORDS,
  workshop,
} from './workshop.js';

file.setTimeout(0);

async function cluster(t: Test): Promise<Slurm> {
  const folder = mkdtempSync(join(tmpdir(), 'slurm-'));
  const slurm = await Slurm.start(folder);
  t.teardown(async () => {
    await slurm.stop();
    rmSync(folder, { recursive: true, force: true });
  });
  return slurm;
}

/** Says where it is (`map-on`, `reduce-on`), and goes on when it may (`map-go`, `reduce-go`). */
const WAITS = `import { existsSync, writeFileSync } from 'node:fs';
async function may(phase) {
  if (!existsSync(phase + '-on')) writeFileSync(phase + '-on', process.env.SLURMD_NODENAME ?? 'here');
  while (!existsSync(phase + '-go')) await new Promise((resolve) => setTimeout(resolve, 20));
}
export async function map(file, contents, emit) {
  await may('map');
  for (const word of contents.match(/\\w+/g)) emit(word, file);
}
export async function reduce(word, files) {
  await may('reduce');
  return files.join();
}`;
const WAITED = ['and in/a.txt', 'cat in/a.txt', 'dog in/a.txt', 'the in/a.txt,in/a.txt'];

/** Returns the text that a process writes to that file. */
async function said(path: string): Promise<string> {
  while (!existsSync(path) || readFileSync(path, 'utf8') === '') await pause(20);
  return readFileSync(path, 'utf8');
}

const skip = lacksSlurm();

test('mapreduce --on slurm: every app produces the same bytes as a local job', {
  skip,
}, async (t) => {
  const { env } = await cluster(t);
  const cwd = workshop(t, { ...BOOKS, 'waits.mjs': WAITS, 'map-go': '', 'reduce-go': '' });
  const apps = ['wc', 'indexer', './waits.mjs'];
  await Promise.all(
    apps.map(async (app, number) => {
      const job = ['mapreduce', app, 'in', '--reduces', '2', '--out'];
      const [here, there] = [`here${number}`, `there${number}`];
      t.match(await conclave([...job, here], { cwd }), { code: 0 });
      const ended = await conclave([...job, there, '--on', 'slurm', '--json'], { cwd, env });
      t.match(ended, { code: 0, stderr: '' });
      t.match(JSON.parse(ended.stdout), { map: { tasks: 2, attempts: 2 }, reduce: { tasks: 2 } });
      t.same(readdirSync(join(cwd, there)), ['mr-out-0', 'mr-out-1']);
      for (const name of readdirSync(join(cwd, there))) {
        const [a, b] = [here, there].map((out) => readFileSync(join(cwd, out, name), 'utf8'));
        t.equal(a, b, `${app}: ${name}`);
      }
    }),
  );
});

test('mapreduce --on slurm: tasks inherit the environment, and can drop keys', {
  skip,
}, async (t) => {
  const env = { ...(await cluster(t)).env, ...FREQUENT_ENV };
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': FREQUENT_WORDS });
  const job = ['mapreduce', './app.mjs', 'in', '--reduces', '2', '--on', 'slurm'];
  t.match(await conclave(job, { cwd, env }), { code: 0, stderr: '' });
  t.same(outputOf(join(cwd, 'mr-out')), FREQUENT_OUTPUT);
});

test('mapreduce --on slurm: streams, iterators and counters work across --resume', {
  skip,
}, async (t) => {
  const { env } = await cluster(t);
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': STREAMED_WORDS, fail: '' });
  const job = 'mapreduce ./app.mjs in --reduces 2 --max-attempts 2 --on slurm --json'.split(' ');
  t.match(await conclave(job, { cwd, env }), { code: 1, stderr: /2 of 2 maps done/ });
  rmSync(join(cwd, 'fail'));
  const { stdout } = await conclave([...job, '--resume'], { cwd, env });
  t.same(Object.entries(JSON.parse(stdout).counters), STREAMED_COUNTERS);
  t.same(outputOf(join(cwd, 'mr-out')), STREAMED_OUTPUT);
});

test('mapreduce --on slurm: outlives the loss of a node in either phase', { skip }, async (t) => {
  const slurm = await cluster(t);
  const cwd = workshop(t, { ...BOOKS, 'waits.mjs': WAITS });
  const job = ['mapreduce', './waits.mjs', 'in/a.txt', '--reduces', '1', '--on', 'slurm'];
  const ended = conclave(job, { cwd, env: slurm.env });
  for (const phase of ['map', 'reduce']) {
    const node = await said(join(cwd, `${phase}-on`));
    slurm.killNode(node);
    writeFileSync(join(cwd, `${phase}-go`), '');
    if (phase === 'map') await slurm.startNodes(node);
  }
  t.match(await ended, { code: 0, stderr: '' });
  t.same(outputOf(join(cwd, 'mr-out')), WAITED);
});

test('mapreduce --on slurm: the same command reattaches to its job, and Ctrl-C cancels it', {
  skip,
}, async (t) => {
  const slurm = await cluster(t);
  const { env } = slurm;
  const cwd = workshop(t, { ...BOOKS, 'waits.mjs': WAITS });
  const job = ['mapreduce', './waits.mjs', 'in/a.txt', '--reduces', '1', '--on', 'slurm'];
  // Run the command in a terminal, which signals it on closing.
  const line = [process.execPath, MAIN, ...job].join(' ');
  const terminal = spawn('script', ['-qefc', line, '/dev/null'], { cwd, env, stdio: 'ignore' });
  await said(join(cwd, 'map-on'));
  terminal.kill('SIGKILL');
  const other = await conclave(['mapreduce', 'wc', 'in', '--on', 'slurm'], { cwd, env });
  t.match(other, { code: 1, stderr: /has an unfinished cluster job/ });
  const again = conclave(job, {
    ...{ cwd, env },
    onStderr: () => writeFileSync(join(cwd, 'map-go'), ''),
  });
  await said(join(cwd, 'reduce-on'));
  writeFileSync(join(cwd, 'reduce-go'), '');
  t.match(await again, { code: 0, stderr: 'reattaching to the running job\n' });
  t.same(outputOf(join(cwd, 'mr-out')), WAITED);
  for (const name of ['map-on', 'map-go', 'mr-out']) rmSync(join(cwd, name), { recursive: true });
  const stopWhen = { exists: join(cwd, 'map-on'), signal: 'SIGINT' } as const;
  t.match(await conclave(job, { cwd, env, killWhen: stopWhen }), { code: 130 });
  t.notOk(existsSync(join(cwd, 'mr-out')), 'nothing is left');
  t.equal(slurm.ask('squeue', '--noheader', '--states=pending,running'), '', 'nor in the queue');
});

test('docs/guides/mapreduce.md: its commands take a local job to Slurm', { skip }, async (t) => {
  const { env } = await cluster(t);
  const cwd = workshop(t, { 'in/a.txt': '' });
  mkdirSync(join(cwd, 'books'));
  writeFileSync(join(cwd, 'books', 'a.txt'), 'to be or not to be\n');
  const page = readFileSync(join(ROOT, 'docs/guides/mapreduce.md'), 'utf8');
  const lines = /^```sh\n([\s\S]*?)^```$/m.exec(page)?.[1] ?? '';
  t.equal(lines.trim().split('\n').length, 5);
  // `npm start --` is the command, and the shared folder is the one of this test.
  const npm = `npm() { shift 2; '${process.execPath}' '${MAIN}' "$@"; }\n`;
  const script = npm + lines.replace('/shared/conclave', cwd);
  const ended = spawnSync('bash', ['-ec', script], { env, encoding: 'utf8' });
  t.match(ended, { status: 0, stderr: '' });
  t.match(readFileSync(join(cwd, 'sorted', 'mr-out-9'), 'utf8'), 'to be or not to be\n');
});

test('mapreduce --on slurm: a failure is reported in one line with its cause', {
  skip,
}, async (t) => {
  const { env } = await cluster(t);
  const cwd = workshop(t, {
    ...BOOKS,
    'bad.mjs': `export const reduce = () => ''; export function map() { throw Error('not today'); }`,
  });
  const run = (app: string, out: string, ...more: string[]) => {
    const words = ['mapreduce', app, 'in/a.txt', '--reduces', '1', '--max-attempts', '1'];
    return conclave([...words, '--out', out, '--on', 'slurm', ...more], { cwd, env });
  };
  const [bad, unseen, refused] = await Promise.all([
    run('./bad.mjs', 'o1'),
    run('wc', 'o2', '--on-option', '--output=/nowhere/at/all'),
    run('wc', 'o3', '--on-option', '--partition=nowhere'),
  ]);
  const one =
    /^error: node n[12]: map task 0 \(in\/a.txt\) failed: not today \(at bad.mjs:1\); to skip .*\n$/;
  t.match(bad, { code: 1, stdout: '', stderr: one });
  t.match(unseen, {
    code: 1,
    stderr: /^error: map task 0 could not start on n[12]: check that the node can write to .*\n$/,
  });
  t.match(refused, { code: 1, stderr: /^error: Slurm refused: .*partition.*\n$/ });
  t.same(readdirSync(cwd).sort(), ['bad.mjs', 'in'], 'nothing is left');
});

test('mapreduce --on slurm: --resume runs the remaining tasks of a failed job', {
  skip,
}, async (t) => {
  const slurm = await cluster(t);
  const app = `import fs from 'node:fs';
export function map(file, contents, emit) { fs.appendFileSync('maps', 'x'); emit('a', 1); }
export const reduce = () => fs.readFileSync('needed', 'utf8');`;
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': app });
  const job = 'mapreduce ./app.mjs in/a.txt --reduces 1 --max-attempts 1 --on slurm'.split(' ');
  const here = { cwd, env: slurm.env };
  const stderr = /^error: node n.*needed.*--resume continues with 1 of 1 maps done\)\n$/;
  t.match(await conclave(job, here), { code: 1, stderr });
  writeFileSync(join(cwd, 'needed'), 'there');
  const resumed = await conclave([...job, '--resume', '--on-option', '--hold'], {
    ...here,
    onStderr: (text) => {
      const id = /JobHeldUser; see scontrol show job (\d+)\n/.exec(text)?.[1];
      if (id !== undefined) slurm.ask('scontrol', 'release', id);
    },
  });
  t.match(resumed, { code: 0, stderr: /^resuming .*\nSlurm cannot start the reduces: .*\n$/ });
  t.same(readdirSync(join(cwd, 'mr-out')), ['mr-out-0']);
  t.same(outputOf(join(cwd, 'mr-out')), ['a there']);
  t.equal(readFileSync(join(cwd, 'maps'), 'utf8'), 'x');
});

/** Its map does that, after which the reduce finds its node as the test wants it. */
const doing = (what: string) => `import fs from 'node:fs';
export async function map(file, contents, emit) { ${what}; emit('a', 1); }
export const reduce = () => '';`;

/** One reduce task gets all the data, and blocks until the user has been warned. */
const UNEVEN = `import { existsSync } from 'node:fs';
export const map = (file, contents, emit) => emit('the', 'x'.repeat(2 << 20));
export async function reduce() {
  while (!existsSync('heard')) await new Promise((resolve) => setTimeout(resolve, 20));
  return '';
}`;

test('mapreduce --on slurm: problems with a node or the shared folder are reported', {
  skip,
}, async (t) => {
  const { env } = await cluster(t);
  const cwd = workshop(t, {
    ...BOOKS,
    'module.mjs': doing("fs.rmSync('module.mjs')"),
    'node.mjs': doing("fs.rmSync('node')"),
    'term.mjs': doing("process.kill(process.ppid, 'SIGTERM'); for (;;)"),
    'uneven.mjs': UNEVEN,
  });
  copyFileSync(process.execPath, join(cwd, 'node'));
  const run = (job: string, options: RunOptions = {}) => {
    const words = `mapreduce --reduces 1 --max-attempts 1 --task-timeout 3600000 --on slurm ${job}`;
    const all = { ...options, cwd, env: { ...env, ...options.env } };
    return conclave([...words.split(' '), 'in/a.txt'], all);
  };
  const [late, uneven, ...failed] = await Promise.all([
    run('wc --out late --reduces 2 --json --on-option --export=ALL,CLOCK_AHEAD_MS=86400000', {
      env: faulty({ FOLDER_LATE_MS: '1000', FOLDER_NO_LOCKS: '1' }),
    }),
    run('./uneven.mjs --out uneven --reduces 2 --memory 1M', {
      onStderr: () => writeFileSync(join(cwd, 'heard'), ''),
    }),
    run('./module.mjs --out o1'),
    run('./node.mjs --out o2 --on-option --export=ALL,PATH=/nowhere', {
      runtime: [join(cwd, 'node')],
    }),
    run('./term.mjs --out o3'),
    run('wc --out o4', { env: faulty({ FOLDER_QUOTA: '\\.out', FOLDER_LATE_MS: '1000' }) }),
  ]);
  t.match(late, { code: 0 });
  t.same(outputOf(join(cwd, 'late')), ['and 1', 'cat 1', 'dog 1', 'the 2']);
  t.ok(JSON.parse(late.stdout).wallSeconds < 86_400, "the nodes' clocks do not count");
  t.match(uneven, { code: 0, stderr: /^reduce task . on n[12] is slow: it has 100% .*\n$/ });
  const causes = ['module.mjs failed to load', 'has no Node.js', 'SIGTERM', 'quota exceeded'];
  for (const [i, cause] of causes.entries()) {
    t.match(failed[i], { code: 1, stderr: new RegExp(`^error: node n[12].*${cause}.*\n$`) });
  }
});
