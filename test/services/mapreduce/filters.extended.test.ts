import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { conclave, type RunOptions } from '../../tools/cli/child.js';
import { BOOKS, workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

const TEXT = 'one fish two fish\nred\tfish, blue \\ fish\r\nthe end';
const GREP = ['grep', '--pattern', 'fish'];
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

const ADDS = `
export function map(file, text, emit) {
  for (const value of [20, 22]) emit('total', value);
  emit('id', '007');
}
export const reduce = (key, values) => JSON.stringify(values.reduce((a, b) => a + b));
`;

test('mapreduce: the filters keep numbers, and mark only those of a module', async (t) => {
  const sums = `${ADDS}export const combine = 'sum';`;
  const cwd = workshop(t, { 'adds.mjs': ADDS, 'sums.mjs': sums });
  const filter = async (words: string, stdin: string) =>
    (await conclave(['mapreduce', ...words.split(' ')], { cwd, stdin })).stdout;
  const pairs = await filter('map ./adds.mjs', 'text');
  t.equal(pairs, 'id\t007\ntotal\t\\#20\ntotal\t\\#22\n');
  t.equal(await filter('reduce ./adds.mjs', pairs), 'id "007"\ntotal 42\n');
  for (const words of ['reduce ./sums.mjs', 'reduce ./sums.mjs --no-combine']) {
    t.equal(await filter(words, pairs), 'id 7\ntotal 42\n');
  }
  t.equal(await filter('map wc', 'a a'), 'a\t2\n');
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
    [['reduce', 'wc', '--no-combine'], 'a\tmany\n', /a count must be an integer/],
    [['reduce', 'wc'], 'a 3\t\n', /a count must be an integer, not ""/],
    [['reduce', 'wc'], 'a 3\n', /"a 3" is not 'key TAB value'/],
    [['reduce', 'sort'], 'plain text\n', /is not 'key TAB value'/],
    [['reduce', 'sort'], 'a\t0\n', /no positive count/],
    [['reduce', 'sort'], '😀\t1\n\uff21\t1\n', /sort the pairs by UTF-8 bytes/],
    [['reduce', ...GREP], 'a\tb\n', /is not file:line/],
    [['reduce', ...GREP], '-:1\tfish\n-:1\tfish\n', /several maps have a line "-:1"/],
    [['reduce', 'indexer'], 'a\tb\tc\n', /is not 'key TAB value'/],
    [['reduce', 'indexer'], 'a\t\n', /no file name/],
  ];
  for (const [words, stdin, message] of cases) {
    const { code, stdout, stderr } = await conclave(['mapreduce', ...words], { cwd, stdin });
    t.not(code, 0);
    t.match(stderr, message);
    t.equal(stdout, '');
  }
});

async function mapped(app: string[], stdin: string, name?: string): Promise<string> {
  const env = { mapreduce_map_input_file: name };
  return (await conclave(['mapreduce', 'map', ...app], { stdin, env })).stdout;
}

function reduced(app: string[], ...pairs: string[]) {
  return conclave(['mapreduce', 'reduce', ...app], { stdin: sorted(pairs.join('')) });
}

test('mapreduce: the sort filters keep the byte order of tabs and control characters', async (t) => {
  const endings = ['', '\x01', '\t', '\tb', '\rb', '\x0e9', '\x0f', ' ', '0', '\\', '\\t', 'b'];
  const lines = endings.map((ending) => `a${ending}\n`);
  const pairs = await mapped(['sort'], lines.toReversed().join(''));
  t.equal((await reduced(['sort'], pairs)).stdout, lines.join(''));
});

test('mapreduce: one unnamed input is a file, and indexer never merges two files', async (t) => {
  t.equal((await reduced(GREP, await mapped(GREP, 'a\rfish\r'))).stdout, '-:2 fish\n');
  const app = ['indexer'];
  const unnamed = await mapped(app, 'fish\n'.repeat(500_000));
  t.equal((await reduced(app, unnamed)).stdout, 'fish 1 -\n');
  t.match(await reduced(app, unnamed, unnamed), { code: 1, stderr: /several maps had no file/ });
  const may = await mapped(app, 'fish', 'may/log');
  t.equal((await reduced(app, may, may)).stdout, 'fish 1 log\n', 'two splits of one file');
  const june = await mapped(app, 'fish', 'june/log');
  t.match(await reduced(app, may, june), { code: 1, stderr: /have the same base name/ });
});

test('mapreduce: a filter reports an engine setup that would change the result', async (t) => {
  const cwd = workshop(t, { 'tabs.mjs': TABS });
  const named = { mapreduce_map_input_file: 'a.log' };
  const split = { ...named, mapreduce_map_input_start: '13' };
  const combined = { ...named, mapred_input_format_class: 'lib.CombineTextInputFormat' };
  const combiner = { mapreduce_task_ismap: 'true', stream_combine_streamprocessor: 'reduce.sh' };
  const cases: [string[], NodeJS.ProcessEnv, number, RegExp][] = [
    [['map', ...GREP], split, 2, /needs whole files.*split\.minsize/],
    [['map', ...GREP], { ...named, SPARK_USER: 'me' }, 2, /needs whole files/],
    [['map', ...GREP], { PARALLEL_SEQ: '1' }, 2, /needs to know the file/],
    [['map', ...GREP], {}, 0, /warning: grep reads its input as one file/],
    [['map', 'indexer'], combined, 2, /needs to know the file/],
    [['map', 'indexer'], split, 0, /^(reporter:.*\n)*$/],
    [['map', './tabs.mjs'], split, 0, /warning: .*export splittable/],
    [['reduce', './tabs.mjs'], combiner, 2, /remove -combiner/],
    [['reduce', './tabs.mjs'], {}, 0, /^warning: the line "a" is not .*\n$/],
  ];
  for (const [words, env, code, stderr] of cases) {
    const ended = await conclave(['mapreduce', ...words], { cwd, env, stdin: 'a\nb\n' });
    t.match(ended, { code, stderr }, words.join(' '));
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
  for (const [phase, stdout] of Object.entries({ map: 'key\t\\#1\n', reduce: 'key done\n' })) {
    const onStderr = () => writeFileSync(join(cwd, `${phase}-go`), '');
    const words = ['mapreduce', phase, './blocks.mjs'];
    const ended = await conclave(words, { cwd, env, stdin: 'key\t1\n', onStderr });
    t.match(ended, { code: 0, stderr: /^(reporter:status:.+\n)+$/ });
    t.equal(ended.stdout, stdout);
  }
});
