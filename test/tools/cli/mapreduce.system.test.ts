import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { conclave } from './child.js';
import { runHere } from './in-process.js';
import { BOOKS, outputOf, workshop } from './workshop.js';

file.setTimeout(0);

test('mapreduce: refuses to overwrite, unless it is forced to; reports as JSON', async (t) => {
  const cwd = workshop(t, BOOKS);
  mkdirSync(join(cwd, 'mr-out'));
  writeFileSync(join(cwd, 'mr-out', 'mr-out-0'), 'old\n');
  const job = ['mapreduce', 'wc', 'in', '--reduces', '3', '--workers', '2'];
  const again = await conclave([...job, '--json'], { cwd });
  t.match(again, { code: 1, stderr: /^error: .*--force/ });
  t.match(JSON.parse(again.stdout), { error: { code: 'OUTPUT', message: /--force/ } });
  const forced = await conclave([...job, '--force', '--json', '--quiet'], { cwd });
  t.match(forced, { code: 0, stderr: '' });
  t.match(JSON.parse(forced.stdout), {
    app: 'wc',
    files: { length: 3 },
    map: { attempts: Number, retries: 0, bytesIn: 27, wallSeconds: Number, cpuSeconds: Number },
    reduce: { tasks: 3, pairsOut: 5 },
    skippedRecords: [],
  });
});

test('mapreduce: an invalid job is refused with advice, and creates no files', async (t) => {
  const cwd = workshop(t, {
    ...BOOKS,
    'empty.mjs': 'export const nothing = 1;',
    'throws.mjs': 'throw new Error("not today");',
  });
  const at = (name: string): string => join(cwd, name);
  const cases: [string[], string, RegExp][] = [
    [['nope', at('in')], 'USAGE', /unknown app 'nope': .*wc, indexer, grep, sort/],
    [['grep', at('in')], 'USAGE', /--pattern/],
    [['grep', at('in'), '--pattern', '('], 'USAGE', /--pattern/],
    [['grep', at('in'), '--pattern', 'a', '--pattern', '('], 'USAGE', /--pattern is not valid/],
    [['wc', at('in'), '--out', at('other')], 'USAGE', /^--out is given more than once/],
    [[at('empty.mjs'), at('in')], 'USAGE', /map/],
    [[at('throws.mjs'), at('in')], 'APP', /not today/],
    [['wc'], 'INPUT', /input/],
    [['wc', at('in/*.md')], 'INPUT', /in\/\*\.md/],
    [['wc', at('nowhere')], 'INPUT', /nowhere/],
    [['wc', at('in'), '--reduces', '0'], 'USAGE', /--reduces must be a whole number from 1 to /],
  ];
  for (const [words, code, message] of cases) {
    const job = runHere(['mapreduce', ...words, '--out', at('out')]);
    await t.rejects(job, { code, message }, words.join(' '));
  }
  t.notOk(existsSync(at('out')));
});

test('mapreduce: grep finds the lines that match any --pattern', async (t) => {
  const cwd = workshop(t, { 'log.txt': 'an error\naa\nab\nbb\nall fine\n' });
  const patterns = ['error', '^(a)\\1', '^(b)\\1'].flatMap((it) => ['--pattern', it]);
  const words = ['grep', 'log.txt', ...patterns, '--format', 'values', '--reduces', '1'];
  t.match(await conclave(['mapreduce', ...words], { cwd }), { code: 0 });
  t.same(outputOf(join(cwd, 'mr-out')), ['aa', 'an error', 'bb']);
});

repeatTest(
  'mapreduce: an app is shown by name or path, and an empty pattern is valid',
  async (t) => {
    const cwd = workshop(t, {
      ...BOOKS,
      'a b.mjs': 'export const map = () => []; export const reduce = () => "";',
    });
    const [module, whole, grep] = await Promise.all([
      conclave(['mapreduce', './a b.mjs', 'in', '--out', 'o1', '--reduces', '1'], { cwd }),
      conclave(['mapreduce', './a b.mjs', 'in', '--out', 'o2', '--skip-bad-records'], { cwd }),
      conclave(['mapreduce', 'grep', 'in', '--pattern', '', '--out', 'o3', '--quiet'], { cwd }),
    ]);
    t.match(module, { code: 0, stdout: /^\/.*\/a b\.mjs: 2 files/ });
    t.match(whole, { code: 2, stderr: /^error: \/.*\/a b\.mjs takes whole files/ });
    t.match(grep, { code: 0, stdout: '', stderr: '' });
    t.same(outputOf(join(cwd, 'o3')), ['in/a.txt:1 the cat and the dog', 'in/b.txt:1 the end']);
  },
);

test('mapreduce: a job that fails names the task, the input and the cause', async (t) => {
  const cwd = workshop(t, {
    ...BOOKS,
    'bad.mjs': `export function map(file, contents) { throw new Error('cannot read ' + file); }
export const reduce = () => '';`,
  });
  const job = ['mapreduce', './bad.mjs', 'in/a.txt', '--max-attempts', '2'];
  const failed = await conclave(job, { cwd });
  t.match(failed, { code: 1, stdout: '', stderr: /^error: .*map.*in\/a\.txt.*cannot read in/s });
  t.notMatch(failed.stderr, /\n +at /);
  t.same(readdirSync(cwd).sort(), ['bad.mjs', 'in'], 'nothing is left');
});

repeatTest(
  'mapreduce: an app that V8 aborts fails its job in one line and leaves nothing',
  async (t) => {
    const cwd = workshop(t, {
      ...BOOKS,
      'hoard.mjs': `export const map = () => { 'ab '.repeat(1e8).match(/\\w+/g); };
export const reduce = () => '';`,
    });
    const job = ['mapreduce', './hoard.mjs', 'in/a.txt', '--max-attempts', '2', '--json'];
    const failed = await conclave(job, { cwd });
    t.match(failed, { code: 1, signal: null });
    t.match(failed.stderr, /^error: map task 0 .*failed 2 times: .*out of memory.*--memory.*\n$/);
    t.match(JSON.parse(failed.stdout), { error: { code: 'JOB_FAILED' } });
    t.same(readdirSync(cwd).sort(), ['hoard.mjs', 'in'], 'nothing is left');
  },
);

repeatTest('mapreduce: when the job is killed its processes end by themselves', async (t) => {
  const cwd = workshop(t, {
    ...BOOKS,
    'endless.mjs': `import { writeFileSync, renameSync } from 'node:fs';
export function map() {
  writeFileSync('pid', String(process.pid));
  renameSync('pid', 'begun');
  for (;;);
}
export const reduce = () => '';`,
  });
  const killed = await conclave(['mapreduce', './endless.mjs', 'in', '--workers', '1'], {
    cwd,
    killWhen: { exists: join(cwd, 'begun'), signal: 'SIGKILL' },
  });
  t.equal(killed.signal, 'SIGKILL');
  const pid = Number(readFileSync(join(cwd, 'begun'), 'utf8'));
  // If the process survives, this waits until the test times out.
  await until(() => !isAlive(pid));
  t.notOk(isAlive(pid));
});

/** Not a zombie either: that one has ended, and its new parent has not noticed yet. */
function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

test('mapreduce: a signal ends a job in the middle and leaves nothing behind', async (t) => {
  const cwd = workshop(t, {
    ...BOOKS,
    'slow.mjs': `import { writeFileSync } from 'node:fs';
export async function map(file) {
  writeFileSync('begun', '');
  await new Promise((resolve) => setTimeout(resolve, 1e9));
  return [[file, '1']];
}
export const reduce = () => '';`,
  });
  const stopped = await conclave(['mapreduce', './slow.mjs', 'in', '--out', 'out', '--json'], {
    cwd,
    killWhen: { exists: join(cwd, 'begun'), signal: 'SIGTERM' },
  });
  t.match(stopped, { code: 143, signal: null, stderr: /error: stopped by SIGTERM/ });
  t.match(JSON.parse(stopped.stdout), { error: { code: 'INTERRUPTED' } });
  rmSync(join(cwd, 'begun'));
  t.same(readdirSync(cwd).sort(), ['in', 'slow.mjs'], 'no output, no temporary file');
});

repeatTest(
  'mapreduce: a module that maps whole files receives CR unchanged, with a warning',
  async (t) => {
    const app = `
export const map = (file, text) => text.split('\\r').map((segment) => [segment, 1]);
export const reduce = (key, values) => values.length;`;
    const cwd = workshop(t, { 'app.mjs': app, 'in/a': 'MSH\rOBX', 'in/b': '\ufeffMSH\rPID' });
    const { stderr } = await conclave(['mapreduce', './app.mjs', 'in', '--reduces=1'], { cwd });
    t.same(outputOf(join(cwd, 'mr-out')), ['MSH 2', 'OBX 1', 'PID 1']);
    t.same(stderr.match(/\S+ has CR line endings/g), ['in/a has CR line endings']);
  },
);
