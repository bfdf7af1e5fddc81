import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { conclave, type RunOptions } from '../../tools/cli/child.js';
import { BOOKS, workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

const TEXT = 'one fish two fish\nred\tfish, blue \\ fish\r\nthe end';
const TABS = `
export function map(file, text, emit) {
  console.log('what an app prints is no result');
  for (const line of text.split('\\n')) emit(line.slice(0, 4), line + '\\t\\n');
}
export const reduce = (key, values) => JSON.stringify([file(key), ...values]);
const file = (key) => key.length;
`;

function sorted(text: string): string {
  return execFileSync('sort', { input: text, env: { ...process.env, LC_ALL: 'C' } }).toString();
}

test('mapreduce: map, sort and reduce filters produce the same output as the job', async (t) => {
  const cwd = workshop(t, { ...BOOKS, 'text.txt': TEXT, 'tabs.mjs': TABS });
  const env = { mapreduce_map_input_file: 'text.txt' };
  const apps: Record<string, string[]> = {
    wc: [],
    indexer: [],
    sort: [],
    grep: ['--pattern', 'fish|end'],
    './tabs.mjs': ['--format', 'jsonl'],
  };
  for (const [app, more] of Object.entries(apps)) {
    const filter = async (which: string, stdin: string, options: RunOptions = {}) => {
      const words = ['mapreduce', which, app, ...more];
      const { code, stdout, stderr } = await conclave(words, { cwd, stdin, env, ...options });
      t.equal(code, 0, stderr);
      return stdout;
    };
    const job = ['mapreduce', app, 'text.txt', ...more, '--reduces', '1', '--force'];
    t.match(await conclave(job, { cwd }), { code: 0 });
    const wanted = readFileSync(join(cwd, 'mr-out', 'mr-out-0'), 'utf8');
    const pairs = sorted(await filter('map', TEXT));
    t.ok(wanted.length > 0);
    // Keys with a tab stand where their line does.
    t.equal(sorted(await filter('reduce', pairs)), sorted(wanted), app);
  }
});

test('mapreduce: a filter refuses unsuitable input, and says what it expects', async (t) => {
  const cwd = workshop(t, BOOKS);
  const cases: [string[], string, RegExp][] = [
    [['map'], '', /usage: conclave mapreduce map <app>/],
    [['map', 'wc', 'in'], '', /usage: conclave mapreduce map <app>/],
    [['reduce', 'wc', '--out', 'there'], '', /takes --pattern, --encoding/],
    [['map', 'nothing'], '', /unknown app 'nothing'/],
    [['reduce', 'wc'], 'a\t1\nb\t1\na\t1\n', /LC_ALL=C sort/],
    [['reduce', 'wc'], 'a\tmany\n', /a count must be an integer, not "many"/],
  ];
  for (const [words, stdin, message] of cases) {
    const { code, stdout, stderr } = await conclave(['mapreduce', ...words], { cwd, stdin });
    t.not(code, 0);
    t.match(stderr, message);
    t.equal(stdout, '');
  }
});

/** Blocks its thread in `map` and in `reduce` until the test has seen a status line. */
const BLOCKS = `
import { existsSync } from 'node:fs';
function block(file) {
  while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
}
export const map = (file, text, emit) => (block('map-go'), emit('key', 1));
export const reduce = () => (block('reduce-go'), 'done');
`;

test('mapreduce: under Hadoop a filter reports its status while the app is busy', async (t) => {
  const cwd = workshop(t, { 'blocks.mjs': BLOCKS });
  const env = { mapreduce_task_timeout: '1000' };
  for (const [phase, stdout] of Object.entries({ map: 'key\t1\n', reduce: 'key done\n' })) {
    const onStderr = () => writeFileSync(join(cwd, `${phase}-go`), '');
    const words = ['mapreduce', phase, './blocks.mjs'];
    const ended = await conclave(words, { cwd, env, stdin: 'key\t1\n', onStderr });
    t.match(ended, { code: 0, stderr: /^(reporter:status:.+\n)+$/ });
    t.equal(ended.stdout, stdout);
  }
});
