import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { test } from 'tap';
import { verify } from '../../../src/tools/checker/index.js';
import {
  checkLinearizable,
  type Model,
  models,
  type Operation,
} from '../../../src/tools/checker/public.js';
import { acquire, append, get, put, putIf, release, remove } from './operations.js';
import { verdict } from './verdict.js';

const register = models.register as Model;
const versioned = models.versionedKv as Model;
const lock = models.lock as Model;

test('checker: concurrent operations may take effect in any order, others may not', (t) => {
  const writes = [put('a', '1', [0, 10]), put('b', '2', [5, 15])];
  t.equal(verdict([...writes, get('c', '1', [20, 30])]), 'linearizable');
  t.equal(verdict([...writes, get('c', '2', [20, 30])]), 'linearizable');
  t.equal(verdict([...writes, get('c', '1', [20, 30]), get('c', '2', [40, 50])]), 'violation');
  const touching = [put('a', '1', [0, 10]), put('b', '2', [10, 20]), get('c', '1', [21, 30])];
  t.equal(
    verdict(touching),
    'linearizable',
    'a return does not precede a call of the same instant',
  );
  t.equal(verdict([put('a', '1', [0, 9]), ...touching.slice(1)]), 'violation');
  t.equal(verdict([]), 'linearizable', 'nothing is wrong with an empty history');
  t.end();
});

test('checker: bad histories of a register and of kv are violations', (t) => {
  const stale = [put('a', '1', [0, 1]), put('a', '2', [2, 3]), get('b', '1', [4, 5])];
  t.equal(verdict(stale), 'violation', 'a stale read');
  t.equal(verdict(stale, register), 'violation', 'a stale read of a register');
  t.equal(verdict([get('a', 'x', [0, 1])]), 'violation', 'a phantom read');
  t.equal(verdict([get('a', 'x', [0, 1]), put('b', 'x', [2, 3])]), 'violation', 'from the future');
  const lost = [append('a', 'x', [0, 1]), append('b', 'y', [2, 3]), get('a', 'y', [4, 5])];
  t.equal(verdict(lost), 'violation', 'a lost append');
  const twice = [append('a', 'x', [0, 1]), get('a', 'xx', [2, 3])];
  t.equal(verdict(twice), 'violation', 'an append that took effect twice');
  const order = [append('a', 'x', [0, 1]), append('b', 'y', [2, 3]), get('a', 'yx', [4, 5])];
  t.equal(verdict(order), 'violation', 'appends out of order');
  const split = [
    put('a', '1', [0, 1]),
    ...[put('a', '2', [2, 9]), put('b', '3', [2, 9])],
    ...[get('a', '2', [10, 11]), get('b', '3', [12, 13]), get('a', '2', [14, 15])],
  ];
  t.equal(verdict(split), 'violation', 'two halves, each with its own value');
  const resurrected = [put('a', '1', [0, 1]), remove('a', [2, 3]), get('a', '1', [4, 5])];
  t.equal(verdict(resurrected), 'violation', 'a deleted value that comes back');
  const failed = [put('a', '1', [0, 1], { ok: false, error: 'noleader' }), get('b', '1', [2, 3])];
  t.equal(verdict(failed), 'violation', 'a put that failed and took effect');
  t.end();
});

test('checker: an operation with an unknown outcome takes effect late or never, but at most once', (t) => {
  const lost = put('a', '1', [0, null]);
  t.equal(verdict([lost, get('b', null, [5, 6])]), 'linearizable');
  t.equal(verdict([lost, get('b', '1', [5, 6])]), 'linearizable');
  t.equal(verdict([lost, get('b', null, [5, 6]), get('b', '1', [7, 8])]), 'linearizable');
  t.equal(verdict([lost, get('b', '1', [5, 6]), get('b', null, [7, 8])]), 'violation');
  const appended = append('a', 'x', [0, null]);
  t.equal(verdict([appended, get('b', 'xx', [5, 6])]), 'violation', 'not twice');
  t.equal(verdict([get('b', 'x', [0, 1]), append('a', 'x', [2, null])]), 'violation', 'not before');
  const unanswered = { ...get('b', 'y', [5, null]) };
  t.equal(verdict([lost, unanswered]), 'linearizable', 'a read without an answer says nothing');
  const refused: Operation = { ...get('b', 'y', [5, 6]), result: { ok: false, error: 'timeout' } };
  t.equal(verdict([refused]), 'linearizable', 'nor does one that failed');
  t.end();
});

test('checker: append creates a missing key, and values may be empty or contain each other', (t) => {
  t.equal(verdict([append('a', 'x', [0, 1]), get('a', 'x', [2, 3])]), 'linearizable');
  t.equal(verdict([append('a', '', [0, 1]), get('a', '', [2, 3])]), 'linearizable');
  t.equal(verdict([append('a', '', [0, 1]), get('a', null, [2, 3])]), 'violation');
  const mixed = [put('a', 'ab', [0, 9]), append('b', 'b', [0, 9]), append('c', '', [0, 9])];
  t.equal(verdict([...mixed, get('a', 'abb', [10, 11])]), 'linearizable');
  t.equal(verdict([...mixed, get('a', 'ab', [10, 11])]), 'linearizable', 'the put came last');
  t.equal(verdict([...mixed, get('a', 'b', [10, 11])]), 'violation');
  t.end();
});

test("checker: versioned writes and their errors must match the key's version", (t) => {
  const created = putIf('a', { value: '1', version: 0 }, [0, 1]);
  const error = (version: number, name: string, at: number) =>
    putIf('b', { value: 'x', version }, [at, at + 1], { ok: false, error: name });
  t.equal(verdict([created, get('b', '1', [2, 3], 1)], versioned), 'linearizable');
  t.equal(verdict([created, get('b', '1', [2, 3], 2)], versioned), 'violation', 'wrong version');
  t.equal(verdict([created, created], versioned), 'violation', 'two creations');
  t.equal(verdict([created, error(0, 'version', 2)], versioned), 'linearizable');
  t.equal(verdict([created, error(1, 'version', 2)], versioned), 'violation', 'it did match');
  t.equal(verdict([error(1, 'nokey', 2)], versioned), 'linearizable');
  t.equal(verdict([error(0, 'nokey', 2)], versioned), 'violation', 'version 0 creates');
  t.equal(verdict([created, error(2, 'nokey', 2)], versioned), 'violation', 'it was there');
  t.equal(verdict([error(2, 'version', 2)], versioned), 'violation', 'it was missing');
  const found = (version: number | null, at = 2) =>
    putIf('b', { value: 'x', version: 7 }, [at, at + 1], { ok: false, error: 'version', version });
  t.equal(verdict([created, found(1)], versioned), 'linearizable');
  t.equal(verdict([created, found(null)], versioned), 'linearizable', 'it was not told');
  t.equal(verdict([created, found(4)], versioned), 'violation', 'told a version that was not');
  const second = putIf('a', { value: '2', version: 1 }, [2, 5]);
  t.equal(verdict([created, second, found(2, 3), found(1, 3)], versioned), 'linearizable');
  t.equal(verdict([created, second, found(2, 2), found(1, 4)], versioned), 'violation', 'it fell');
  const jump = putIf('b', { value: '2', version: 1 }, [2, 3], { ok: true, version: 4 });
  t.equal(verdict([created, jump], versioned), 'violation', 'versions rise by one');
  const gave = putIf('b', { value: '2', version: 1 }, [2, 3], { ok: false, error: 'timeout' });
  t.equal(verdict([created, gave, get('a', '2', [4, 5], 2)], versioned), 'violation');
  const maybe = putIf('b', { value: '2', version: 1 }, [2, 3], { ok: false, error: 'maybe' });
  for (const [value, version] of [
    ['1', 1],
    ['2', 2],
  ] as const) {
    const seen = get('a', value, [4, 5], version);
    t.equal(verdict([created, maybe, seen], versioned), 'linearizable', `maybe: ${version}`);
  }
  const late = [created, maybe, get('a', '1', [4, 5]), get('a', '2', [6, 7])];
  t.equal(verdict(late, versioned), 'linearizable', 'maybe: also after its answer');
  t.end();
});

test('checker: a lock has one holder at a time, and tokens rise', (t) => {
  const first = acquire('a', 1, [0, 1]);
  t.equal(verdict([first, acquire('b', 2, [2, 3])], lock), 'violation', 'two holders');
  const passed = [first, release('a', 1, [4, 6]), acquire('b', 2, [2, 8])];
  t.equal(verdict(passed, lock), 'linearizable');
  const [, , again] = [first, passed, acquire('b', 1, [2, 8])];
  t.equal(verdict([...passed.slice(0, 2), again], lock), 'violation', 'the same token again');
  t.equal(verdict([release('a', 1, [0, 1])], lock), 'violation', 'it was free');
  t.equal(verdict([first, release('b', 1, [2, 3])], lock), 'violation', 'it is not theirs');
  t.equal(verdict([first, release('a', 2, [2, 3])], lock), 'violation', 'with another token');
  const answered = (version: number): Operation => {
    return { ...release('a', null, [2, 3]), result: { ok: true, version } };
  };
  t.equal(verdict([first, answered(1)], lock), 'linearizable');
  t.equal(verdict([first, answered(2)], lock), 'violation', 'the answer names another token');
  const untold = [acquire('a', null, [0, null]), acquire('b', null, [2, 3])];
  t.equal(verdict(untold, lock), 'linearizable', 'an open acquire may never have happened');
  const held = [...untold.slice(0, 1), release('a', null, [4, 5]), acquire('b', null, [2, 3])];
  t.equal(verdict(held, lock), 'violation', 'its release says that it did');
  t.end();
});

test('checker: keys are independent, and the smallest failing key is explained', (t) => {
  const on = (key: string, history: readonly Operation[]) => history.map((o) => ({ ...o, key }));
  const stale = [put('a', '1', [0, 1]), put('a', '2', [2, 3]), get('b', '1', [4, 5])];
  const history = [
    ...on('fine', [put('a', '2', [0, 1]), get('b', '2', [2, 3])]),
    ...on('large', [put('c', 'more', [0, 1]), ...stale]),
    ...on('small', [...stale, get('b', '2', [6, 7])]),
    ...on('large', [get('c', '1', [8, 9])]),
  ];
  const result = checkLinearizable(history, models.kv);
  t.match(result, {
    verdict: 'violation',
    operations: 11,
    keys: 3,
    failingKeys: ['small', 'large'],
    failure: { key: 'small', failing: { op: 'get', call: 4, result: { value: '1' } } },
  });
  const failure = result.verdict === 'violation' ? result.failure : undefined;
  t.same(failure?.core, on('small', stale), 'later reads do not matter');
  t.same(
    failure?.longestPrefix.map(({ state }) => state),
    ['"1"', '"2"'],
  );
  t.end();
});

/** Writers of one value after another: without short cuts each order must be tried. */
const puzzle = (writers: number): Operation[] => [
  ...Array.from({ length: writers }, (_, n) =>
    putIf('a', { value: `${n}`, version: 0 }, [0, null]),
  ),
  get('b', 'none of them', [5, 6]),
];

/** A model that tells the checker nothing beyond what it must. */
const opaque: Model<readonly string[]> = {
  name: 'set',
  init: () => [],
  step: (state, { op, value, result }) =>
    op === 'get'
      ? [state.length === result?.value, state]
      : [true, [...new Set([...state, value as string])].sort()],
};

test('checker: a timeout is reported with the undecided key', (t) => {
  const history = puzzle(25).map((o) =>
    o.op === 'get' ? { ...o, result: { ok: true, value: 99 } } : o,
  );
  let clock = 0;
  const result = verify(history, opaque, { timeoutMs: 40, now: () => clock++ });
  t.match(result, { verdict: 'unknown', undecidedKeys: ['k'] });
  t.ok(clock < 45, 'it looked at the clock that it was given, and stopped');
  const counted = verify(history, opaque, { steps: 5000 });
  t.match(counted, { verdict: 'unknown' }, 'a limit of steps needs no clock');
  const hard = history.map((operation) => ({ ...operation, key: 'hard' }));
  const easy = [put('a', '1', [0, 1]), get('b', '2', [2, 3])].map((o) => ({
    ...o,
    result: { ...o.result, ok: true, value: 7 },
  }));
  t.match(
    verify([...hard, ...easy], opaque, { steps: 22_000 }),
    { verdict: 'violation', failingKeys: ['k'] },
    'a key that takes long does not hide a violation of another',
  );
  t.end();
});

test('checker: a model of your own needs init and step', (t) => {
  /** A counter; its operations name no key, so all of them are one part. */
  const counter: Model<number> = {
    name: 'counter',
    init: () => 0,
    step: (state, { op, value, result }) => {
      if (op === 'add') return [true, state + (value as number)];
      return [result?.value === state, state];
    },
    partition: () => 'all',
  };
  const add = (value: number, call: number, end: number | null): Operation => ({
    ...{ client: 'a', op: 'add', key: `${call}`, value, call, return: end },
    result: end === null ? null : { ok: true },
  });
  const read = (value: number, call: number): Operation => ({
    ...{ client: 'b', op: 'read', key: 'other', call, return: call + 1 },
    result: { ok: true, value },
  });
  const sum = (n: number) => [add(1, 0, 9), add(2, 0, 9), add(4, 0, null), read(n, 20)];
  for (const n of [3, 7]) t.equal(checkLinearizable(sum(n), counter).verdict, 'linearizable');
  for (const n of [1, 2, 4, 5, 8]) t.equal(checkLinearizable(sum(n), counter).verdict, 'violation');
  t.end();
});

test('checker: a malformed operation, or one of another model, is rejected with its position', (t) => {
  const good = put('a', '1', [0, 1]);
  const refused = (bad: object, message: RegExp, model?: Model) => {
    const history = model === undefined ? [good, bad] : [bad];
    const check = () => checkLinearizable(history as Operation[], model ?? (models.kv as Model));
    t.throws(check, { code: 'INPUT', line: history.length, message });
  };
  refused({ ...good, call: -1 }, /line 2: "call" must be/);
  refused({ ...good, call: 0.5 }, /"call" must be/);
  refused({ ...good, call: 2 ** 53, return: 2 ** 53 }, /"call" must be/);
  refused({ ...good, call: 5, return: 4 }, /"return" is before "call"/);
  refused({ ...good, return: null }, /has only one of them/);
  refused({ ...good, result: null }, /has only one of them/);
  refused({ ...good, result: {} }, /needs "ok"/);
  refused({ ...good, client: 7 }, /"client" must be a string/);
  refused({ ...good, value: 7 }, /"value" of put must be a string/);
  refused({ ...good, op: 'acquire' }, /'acquire' is not an operation of the model kv/);
  refused({ ...get('a', 'x', [0, 1]), result: { ok: true } }, /needs "result.value"/);
  refused(append('a', '1', [0, 1]), /the model register/, register);
  refused(
    { ...putIf('a', { value: '1', version: 0 }, [0, 1]), version: null },
    /expected version/,
    versioned,
  );
  t.end();
});

test('checker: it bundles for a browser without Node.js modules', async (t) => {
  const entry = fileURLToPath(new URL('../../../src/tools/checker/public.js', import.meta.url));
  const { outputFiles, errors } = await build({
    entryPoints: [entry],
    ...{ bundle: true, platform: 'browser', format: 'esm', write: false, minify: true },
  });
  t.same(errors, []);
  const [file] = outputFiles;
  t.notMatch(file?.text, /node:|require\(/);
  t.ok((file?.contents.length ?? 0) < 60_000, `${file?.contents.length} bytes`);
});
