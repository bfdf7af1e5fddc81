/** The environment that a job's tasks get, and the advice that the command prints. */
import { execFileSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { jobsIn } from '../../../src/services/mapreduce/output-directory.js';
import { conclave } from './child.js';
import { runHere } from './in-process.js';
import {
  BOOKS,
  FREQUENT_ENV,
  FREQUENT_OUTPUT,
  FREQUENT_WORDS,
  outputOf,
  workshop,
} from './workshop.js';

file.setTimeout(0);

const SMALL = ['--workers', '1', '--reduces', '1'];

test('mapreduce: pods get the time zone and --env from a private plan', async (t) => {
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': FREQUENT_WORDS });
  const line = 'mapreduce ./app.mjs in --on kubernetes --on-option claim=c --on-option mount=/';
  const words = [...line.split(' '), ...SMALL, '--env', 'MIN_COUNT', '--env', 'NOT_SET'];
  const { stdout, stderr } = await conclave(words, { cwd, env: FREQUENT_ENV });
  t.match(stderr, /NOT_SET: the variable is not set.*not the rest of your environment/s);
  for (const value of Object.values(FREQUENT_ENV)) t.notOk((stdout + stderr).includes(value));
  const out = join(cwd, 'mr-out');
  t.equal(statSync(join(jobsIn(out)[0] ?? '', 'plan.json')).mode & 0o777, 0o600);
  for (const { spec } of JSON.parse(stdout).items) {
    for (let index = 0; index < spec.completions; index++) {
      const env = { TZ: 'UTC', JOB_COMPLETION_INDEX: String(index) };
      const task = [...spec.template.spec.containers[0].command.slice(2), '--reduces', '5'];
      t.match(await conclave(task, { cwd, env }), { code: 0, stderr: /^--reduces is ignored/ });
    }
  }
  t.same(outputOf(out), FREQUENT_OUTPUT);
  const withValue = runHere(['mapreduce', 'wc', 'in', '--env', 'TOKEN=secret']);
  await t.rejects(withValue, { code: 'USAGE', message: /^--env takes the name(?!.*secret)/ });
});

test('mapreduce: more than ten output files are suggested in their order', async (t) => {
  const lines = Array.from({ length: 240 }, (_, i) => `${1000 + i}\n`);
  const cwd = workshop(t, { 'in/a': lines.toReversed().join('') });
  const ended = await conclave('mapreduce sort in --reduces 12 --workers 1'.split(' '), { cwd });
  const [, globs] = /^240 lines in 12 files: (.*)$/m.exec(ended.stdout) ?? [];
  t.equal(execFileSync('sh', ['-c', `cat ${globs}`], { cwd, encoding: 'utf8' }), lines.join(''));
});

test('mapreduce: reports ignored options and a missing combiner, and fails on a null count', async (t) => {
  const app = (value: string) => `export const reduce = (key, [first]) => first;
    export function map(file, text, emit) { for (let i = 0; i < 5e4; i++) emit('k', ${value}); }`;
  const sum = `${app('null')} export const combine = 'sum';`;
  const cwd = workshop(t, { ...BOOKS, 'plain.mjs': app('1'), 'sum.mjs': sum });
  const run = (line: string) => conclave(['mapreduce', ...line.split(' '), ...SMALL], { cwd });
  t.match(await run('./plain.mjs in --pattern x --split-size 1M'), {
    stderr: /^--pattern is ignored.*\n--split-size is ignored.*\n$/,
    stdout: /^hint: .*combine = 'sum'.* not values\.length or a mean.*\nhint: .*splittable = true/m,
  });
  const stderr = /"k", a value that is null; with combine = 'sum' every value must be an integer/;
  t.match(await run('./sum.mjs in --force --max-attempts 1'), { code: 1, stderr });
  const filter = (name: string, stdin: string) => {
    return conclave(['mapreduce', name, './sum.mjs'], { cwd, stdin });
  };
  t.match(await filter('map', 'a'), { code: 1, stdout: /^$/, stderr });
  t.match(await filter('reduce', 'k\t5\nk\t\n'), { code: 1, stderr: /must be an integer, not ""/ });
});

test('mapreduce: a failed map suggests skipping, and its input is escaped', async (t) => {
  const app = `export const splittable = true, reduce = String;
    export function map(file, text) { throw new Error(text); }`;
  const cwd = workshop(t, { 'in/a': 'clear \x1b[2J', 'app.mjs': app });
  const job = ['mapreduce', './app.mjs', 'in', '--max-attempts', '1', ...SMALL];
  const stderr = /clear \\u001b\[2J \(at app\.mjs:2\); to skip the lines .* add --skip-bad-records/;
  t.match(await conclave(job, { cwd }), { code: 1, stderr });
});
