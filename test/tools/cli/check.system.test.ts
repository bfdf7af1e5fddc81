import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { linearizableHistory } from '../../../bench/histories.js';
import { isSameFile } from '../../../src/tools/cli/named-files.js';
import { get, put } from '../checker/operations.js';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';

const lines = (operations: readonly object[]) =>
  operations.map((operation) => `${JSON.stringify(operation)}\n`).join('');

const stale = [put('a', '1', [0, 1]), put('a', '2', [2, 3]), get('b', '1', [4, 5])];

test('check: the exit code is the verdict', async (t) => {
  const folder = t.testdir({
    'good.jsonl': `\ufeff${lines(stale.slice(0, 2))}`,
    'stale.jsonl': lines([...stale, { ...stale[0], key: 'other' }]),
    'first.jsonl': lines([get('a', '', [0, 1])]),
    'locks.jsonl': lines([{ ...stale[0], op: 'acquire' }]),
    'hard.jsonl': lines(
      linearizableHistory({
        ...{ seed: 1, model: 'kv', operations: 20_000, clients: 40, keys: 1, inFlight: 40 },
        ...{ values: 12, lostPerMille: 20 },
      }),
    ),
  });
  const check = (name: string, ...more: string[]) =>
    conclaveHere(['check', join(folder, name), ...more]);
  const [good, piped, bad, json, first, told, locks, late] = await Promise.all([
    conclave(['check', join(folder, 'good.jsonl')]),
    conclave(['check', '-'], { stdin: lines(stale) }),
    check('stale.jsonl'),
    check('stale.jsonl', '--json', '--model', 'register', '--html', join(folder, 'page.html')),
    check('first.jsonl'),
    check('first.jsonl', '--missing', ''),
    check('locks.jsonl', '--model', 'lock'),
    conclave(['check', join(folder, 'hard.jsonl'), '--timeout', '1']),
  ]);
  t.match(good, { code: 0, stdout: 'linearizable: 2 operations on 1 key, model kv\n', stderr: '' });
  t.match(piped, { code: 1, stdout: /^not linearizable: 1 key of 3 operations/, stderr: '' });
  t.match(bad, { code: 1, stdout: /^not linearizable: 1 key of 4 operations on 2 keys/ });
  t.match(bad.stdout, /key "k", 3 operations:/);
  t.match(bad.stdout, /4 +5 +b +get -> "1" +<- fails/);
  t.match(bad.stdout, /a: put "1" {2}=> "1"\n {2}a: put "2" {2}=> "2"\n/);
  t.match(json, { code: 1, stderr: /^wrote .*page\.html\n$/ });
  t.match(readFileSync(join(folder, 'page.html'), 'utf8'), /<h1>History stale\.jsonl</);
  t.match(JSON.parse(json.stdout), {
    verdict: 'violation',
    model: 'register',
    failure: { key: 'k', core: stale, failing: stale[2] },
  });
  t.match(first, {
    code: 1,
    stdout: /^not linearizable: .* for a missing key, pass --missing ""\)\n/,
  });
  t.match(told, { code: 0, stdout: 'linearizable: 1 operation on 1 key, model kv\n' });
  t.match(locks, { code: 0 });
  t.match(late, { code: 3, stdout: /^unknown: 1 key of 20,000 operations .* "key-0"\n/ });
});

test('check: a violation names the failed operations that it depends on', async (t) => {
  const failed = (value: string, error: string) => put('a', value, [0, 1], { ok: false, error });
  const folder = t.testdir({
    'late.jsonl': lines([failed('0', 'refused'), failed('1', 'timeout'), get('b', '1', [4, 5])]),
    'maybe.jsonl': lines([failed('1', 'maybe'), get('b', '1', [4, 5])]),
    'stale.jsonl': lines([failed('3', 'timeout'), ...stale]),
  });
  const check = (name: string, ...more: string[]) =>
    conclaveHere(['check', join(folder, name), ...more]);
  const [late, json, maybe, other] = await Promise.all([
    check('late.jsonl'),
    check('late.jsonl', '--json'),
    check('maybe.jsonl'),
    check('stale.jsonl'),
  ]);
  t.match(late, {
    code: 1,
    stdout: /\nthe violation assumes that put "1" -> error timeout of a .*\n.*"maybe"/,
  });
  t.match(JSON.parse(json.stdout), { verdict: 'violation', restsOn: [{ value: '1' }] });
  t.equal(maybe.code, 0, 'as advised');
  t.equal(other.code, 1);
  t.notMatch(other.stdout, /violation assumes/);
});

test('check: it suggests --missing if unwritten keys return a placeholder string', async (t) => {
  const other = (operation: object) => ({ ...operation, key: 'other' });
  const zero = get('a', '0', [0, 1]);
  const histories = {
    alike: [zero, other(zero), put('a', '1', [2, 3])],
    value: [get('a', '1', [0, 1])],
    written: [zero, other(put('a', '0', [2, 3]))],
    mixed: [zero, other(get('a', null, [0, 1]))],
    lost: [put('a', '1', [0, 1]), get('a', '0', [2, 3])],
    stale: [other(zero), put('a', '1', [0, 1]), get('a', '0', [2, 3]), get('a', '0', [4, 5])],
  };
  const cwd = t.testdir(
    Object.fromEntries(Object.entries(histories).map(([name, it]) => [name, lines(it)])),
  );
  const names = Object.keys(histories);
  const ended = await Promise.all(names.map((name) => conclaveHere(['check', join(cwd, name)])));
  const advised = names.filter((_, at) => ended[at]?.stdout.includes('--missing "0"'));
  t.ok(ended.every(({ code }) => code === 1));
  // The smallest key that fails is the one that is explained.
  t.same(advised, ['alike', 'stale']);
  t.notMatch(ended.map(({ stdout }) => stdout).join(''), /--missing "1"/);
});

test('check: invalid input is reported with its line, not as a verdict', async (t) => {
  const good = lines(stale.slice(0, 1));
  const folder = t.testdir({
    'torn.jsonl': `${good}\n${good}{"client":`,
    'wrong.jsonl': good + lines([{ ...stale[0], call: 'soon' }]),
    'lock.jsonl': good.replace('put', 'acquire'),
  });
  const check = (...words: string[]) => conclave(['check', ...words], { cwd: folder });
  const checkHere = (name: string) => conclaveHere(['check', join(folder, name)]);
  const [torn, wrong, lock, json, missing, none, model] = await Promise.all([
    checkHere('torn.jsonl'),
    checkHere('wrong.jsonl'),
    checkHere('lock.jsonl'),
    check('wrong.jsonl', '--json'),
    check('missing.jsonl'),
    check(),
    check('torn.jsonl', '--model', 'queue'),
  ]);
  t.match(torn, { code: 2, stdout: '', stderr: /torn\.jsonl: line 4: not JSON/ });
  t.match(wrong, { code: 2, stdout: '', stderr: /line 2: "call" must be a whole number/ });
  t.match(lock, { code: 2, stderr: /line 1: 'acquire' is not an operation of the model kv/ });
  t.match(JSON.parse(json.stdout), { error: { code: 'INPUT', message: /line 2/ } });
  t.equal(json.code, 2);
  t.match(missing, { code: 2, stderr: /cannot read the history 'missing.jsonl': ENOENT/ });
  t.match(none, { code: 2, stderr: /usage: conclave check <history>/ });
  t.match(model, { code: 2, stderr: /--model must be one of kv, register, versioned-kv, lock/ });
  t.ok(readFileSync(join(folder, 'torn.jsonl')), 'inputs are left alone');
});

test('check: a history with nothing to check is an error', async (t) => {
  const failed = [put('a', '1', [0, 1], { ok: false }), put('b', '2', [2, null])];
  const folder = t.testdir({ 'empty.jsonl': '\n', 'failed.jsonl': lines(failed) });
  const check = (name: string) => conclaveHere(['check', join(folder, name)]);
  t.match(await check('empty.jsonl'), { code: 2, stderr: /nothing to check, because it is empty/ });
  t.match(await check('failed.jsonl'), { code: 2, stderr: /nothing to check.*every call failed/ });
});

test('a file that is named twice is not overwritten, even through different paths', async (t) => {
  const cwd = t.testdir({ 'h.jsonl': '', other: '', link: t.fixture('symlink', 'h.jsonl') });
  const at = (name: string): string => join(cwd, name);
  t.ok(isSameFile(at('h.jsonl'), `${cwd}/./h.jsonl`));
  t.ok(isSameFile(at('h.jsonl'), at('link')));
  t.ok(isSameFile(at('new'), `${cwd}/./new`), 'one that is still to be made');
  t.notOk(isSameFile(at('h.jsonl'), at('other')));
  t.notOk(isSameFile(at('h.jsonl'), at('new')));
  t.notOk(isSameFile('/dev/null', '/dev/null'));
  const [page, run] = await Promise.all([
    conclave(['check', 'h.jsonl', '--html', 'link'], { cwd }),
    conclave(['sim', '--seed', '1', '--trace', 'run', '--history', './run'], { cwd }),
  ]);
  t.match(page, { code: 2, stderr: /--html would overwrite the history 'h\.jsonl'/ });
  t.match(run, { code: 2, stderr: /--trace and --history name the same file/ });
  t.equal(readFileSync(at('h.jsonl'), 'utf8'), '');
});

test('sim: an output replaces an empty file or an earlier output, but no source', async (t) => {
  const source = 'export default {};\n';
  const link = t.fixture('symlink', 'own.mjs');
  const cwd = t.testdir({ 'own.mjs': source, 'empty.js': '', 'old.js': '{"seed":2}\n', link });
  const sim = (...args: string[]) => conclave(['sim', '--seed', '1', ...args], { cwd });
  const refused = { code: 2, stderr: /would overwrite the source file/ };
  t.match(await sim('--trace', 'own.mjs'), refused);
  t.match(await sim('./own.mjs', '--history', 'link'), refused);
  t.equal(readFileSync(join(cwd, 'own.mjs'), 'utf8'), source);
  const outputs = ['--trace', 'old.js', '--history', 'empty.js'];
  t.match(await sim('--scenario', 'kv', '--duration', '1s', ...outputs), { code: 0 });
});
