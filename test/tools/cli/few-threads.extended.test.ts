import { join } from 'node:path';
import { t as file, test } from 'tap';
import { noSuchUser, runWithThreads } from '../../fixtures/few-threads-user.js';
import { MAIN } from './child.js';

file.setTimeout(240_000);

const SERVE = ['serve', '--memory', '--port', '0', '--groups', '2', '--threads', '9'] as const;
/** Commands, with so many threads that they cannot have what they need. */
const CASES: readonly (readonly [what: string, threads: number, words: readonly string[]])[] = [
  ['a replica', 5, [...SERVE, '--no-http']],
  ['one of the last', 9, [...SERVE, '--no-http']],
  ['the page', 0, [...SERVE, '--http-port', '0']],
  ['a worker', 1, ['mapreduce', 'wc', 'in.txt', '--workers', '1']],
  ['the thread of an attempt', 2, ['mapreduce', 'wc', 'in.txt', '--workers', '1']],
  ['an attempt of a tiny job', 1, ['mapreduce', 'wc', 'in.txt']],
  ['the process of an app', 0, ['mapreduce', 'app.mjs', 'in.txt']],
  ['a thread for seeds', 3, ['sim', '--seeds', '1..4', '--duration', '1', '--jobs', '4']],
  ['the process of a benchmark', 1, ['bench', 'mailbox', '--quick']],
  // That process starts with 11 threads.
  ['a thread of a benchmark', 12, ['bench', 'mailbox', '--quick']],
];

test('cli: a command that gets too few threads ends, and says why', { skip: noSuchUser }, (t) => {
  const directory = t.testdir({
    'in.txt': 'a b a',
    'app.mjs': 'export const map = () => []; export const reduce = () => "";',
  });
  const isFile = (word: string): boolean => /^(in|app)[.]/.test(word);
  for (const [what, threads, words] of CASES) {
    const given = words.map((word) => (isFile(word) ? join(directory, word) : word));
    const out = words[0] === 'mapreduce' ? ['--out', join(directory, 'out')] : [];
    const { status, stderr } = runWithThreads(threads, [MAIN, ...given, ...out]);
    t.equal(status, 1, `${what}: ${stderr}`);
    t.match(stderr, /(error:|\[fatal\]) .*could not be started: .*EAGAIN.*ulimit -u/, what);
    t.notMatch(stderr, /a bug in Conclave|Unhandled|coordinator has died|\n {4}at /, what);
  }
  t.end();
});
