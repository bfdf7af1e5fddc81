import { test } from 'tap';
import {
  checkLinearizable,
  type Model,
  models,
  type Operation,
  parseHistory,
  withMissing,
} from '../../../src/tools/checker/public.js';
import { append, get, put } from './operations.js';

const kv = models.kv as Model;
const verdict = (history: readonly Operation[], model: Model = kv): string =>
  checkLinearizable(history, model).verdict;

const read = (text: string): Operation[] => parseHistory(text, kv.refuse);
const stale = [put('a', '1', [0, 1]), put('a', '2', [2, 3]), get('b', '1', [4, 5])];

test('histories: a JSON array in any layout is read like JSON lines', (t) => {
  const lines = stale.map((operation) => JSON.stringify(operation)).join('\r\n');
  t.same(read(lines), stale);
  for (const indent of [0, 2, '\t']) {
    t.same(read(`\ufeff\n${JSON.stringify(stale, null, indent)}\n`), stale);
  }
  t.same(read('[]'), []);
  const spread = stale.map((operation) => JSON.stringify(operation, null, 2)).join('\n');
  t.same(read(`${spread}\n${lines}`), [...stale, ...stale], 'objects may take several lines');
  t.throws(() => read(`${spread}\n{}`), {
    message: new RegExp(`^line ${spread.split('\n').length + 1}: `),
  });
  const wrong = [stale[0], { ...stale[1], call: 'soon' }];
  t.throws(() => read(JSON.stringify(wrong)), { line: 2, message: /^operation 2: "call" must be/ });
  t.throws(() => read('[{"client":'), {
    message: /^line 1: not JSON \(read as an array\): .*"op":"get"/,
  });
  t.end();
});

test('histories: times of a wall clock keep their order, to the nanosecond', (t) => {
  const start = 1_767_225_600_123_456_789n;
  const shifted = (by: bigint) =>
    stale.map((operation) => {
      const [call, end] = [BigInt(operation.call) + by, BigInt(operation.return ?? 0) + by];
      return { ...operation, call, return: end };
    });
  const textOf = (history: readonly object[]) =>
    history.map((operation) =>
      JSON.stringify(operation, (_, value) =>
        typeof value === 'bigint' ? `<${value}>` : value,
      ).replaceAll(/"<(\d+)>"/g, '$1'),
    );
  for (const by of [start, 2n ** 53n - 2n, 2n ** 63n]) {
    const recorded = shifted(by);
    t.same(read(textOf(recorded).join('\n')), stale, `lines, from ${by}`);
    t.same(read(`[${textOf(recorded).join()}]`), stale, `an array, from ${by}`);
    t.equal(checkLinearizable(recorded, kv).verdict, 'violation');
    t.equal(checkLinearizable(recorded.slice(0, 2), kv).verdict, 'linearizable');
  }
  const open = { ...put('c', '"call": 1767225600123456789', [0, null]), call: start };
  t.same(
    read(textOf([open]).join('')),
    [{ ...open, call: 0 }],
    'the contents of values are unchanged',
  );
  const late = [stale[0] as Operation, ...shifted(start)];
  t.throws(() => read(textOf(late).join('\n')), { message: /^operation 2: .* 104 days after/ });
  t.throws(() => verdict([{ ...put('a', '1', [0, null]), call: 2 ** 60 }]), {
    message: /a bigint/,
  });
  t.end();
});

test('histories: invalid input gets an error with a valid example line', (t) => {
  const texts = ['hello', 'client,op,key\na,get,k', '<xml/>', '42', '"text"', '{}', '{"op":"get"}'];
  for (const text of texts) {
    try {
      read(text);
      t.fail(text);
    } catch (error) {
      const [, line = ''] =
        /; expected a line such as (\{.*\})$/.exec((error as Error).message) ?? [];
      t.equal(read(line).length, 1, text);
    }
  }
  t.end();
});

test('histories: a placeholder string can stand for a missing key', (t) => {
  const empty = withMissing(kv, '');
  const first = get('a', '', [0, 1]);
  t.equal(verdict([first]), 'violation');
  t.equal(verdict([first], empty), 'linearizable');
  t.equal(verdict([get('a', null, [0, 1])], empty), 'linearizable', 'null is understood, too');
  t.equal(verdict([put('a', 'x', [0, 1]), get('a', '', [2, 3])], empty), 'violation', 'a lost put');
  const nil = withMissing(kv, 'nil');
  const appended = [get('a', 'nil', [0, 1]), append('a', 'x', [2, 3])];
  t.equal(verdict([...appended, get('a', 'x', [4, 5])], nil), 'linearizable');
  t.equal(verdict([...appended, get('a', 'nilx', [4, 5])], nil), 'violation');
  t.equal(verdict([first], withMissing(models.versionedKv as Model, '')), 'linearizable');
  t.end();
});

const event = (process: number | string, type: string, f: string, value: string): string =>
  `{:process ${process}, :type :${type}, :f :${f}, :value ${value}}`;

test("histories: Jepsen's events become operations, whatever they are wrapped in", (t) => {
  const events = [
    event(0, 'invoke', 'write', '1'),
    event(':nemesis', 'info', 'kill', '["n1" "n2"]'),
    event(1, 'invoke', 'read', 'nil'),
    event(0, 'ok', 'write', '1'),
    event(1, 'ok', 'read', '1'),
    event(0, 'invoke', 'cas', '[1 2]'),
    event(1, 'invoke', 'cas', '[7 8]'),
    event(1, 'fail', 'cas', '[7 8]'),
    event(0, 'info', 'cas', '[1 2]'),
    event(2, 'invoke', 'read', 'nil'),
    event(2, 'ok', 'read', '2'),
  ];
  const logged = events.map((it) => {
    const [, process, type, f, value] =
      /process (\S+), :type (\S+), :f (\S+), :value (.*)\}/.exec(it) ?? [];
    return [process, type, f, value].join('\t');
  });
  const texts = {
    lines: events.join('\n'),
    vector: `; a comment\n[${events.join('\n ')}]`,
    records: events.map((it) => `#jepsen.history.Op${it.replace('{', '{:index 3, ')}`).join('\r\n'),
    log: ['INFO  jepsen.core - begins', ...logged.map((it) => `INFO  jepsen.util - ${it}`)].join(
      '\n',
    ),
    table: logged.join('\n'),
  };
  for (const [name, text] of Object.entries(texts)) {
    const history = read(text);
    t.match(
      history,
      [
        { client: '0', op: 'put', value: '1', call: 0, return: 2, result: { ok: true } },
        { client: '1', op: 'get', call: 1, return: 3, result: { ok: true, value: '1' } },
        { client: '0', op: 'cas', value: ['1', '2'], return: null, result: null },
        { client: '1', op: 'cas', value: ['7', '8'], result: { ok: false } },
        { client: '2', op: 'get', result: { ok: true, value: '2' } },
      ],
      name,
    );
    t.equal(history.length, 5);
    t.equal(verdict(history), 'linearizable', name);
    t.equal(verdict(read(text.replace(/2(\}?\s*\]?)$/, '3$1'))), 'violation', name);
  }
  t.end();
});

test('histories: Jepsen keys are read from :key or from key-value pairs', (t) => {
  const named = [
    '{:process 0, :type :invoke, :f :append, :key "k 1", :value "x \\"0\\"\\n"}',
    '{:process 0, :type :ok, :f :append, :key "k 1", :value "x \\"0\\"\\n"}',
    '{:process 0, :type :invoke, :f :get, :key "k 2", :value nil}',
    '{:process 0, :type :ok, :f :get, :key "k 2", :value ""}',
  ].join('\n');
  t.match(read(named), [
    { key: 'k 1', value: 'x "0"\n' },
    { key: 'k 2', result: { value: '' } },
  ]);
  t.equal(verdict(read(named), withMissing(kv, '')), 'linearizable');
  const paired = [
    ...[event(0, 'invoke', 'write', '[5 1]'), event(0, 'ok', 'write', '[5 1]')],
    ...[event(0, 'invoke', 'cas', '[5 [1 2]]'), event(0, 'ok', 'cas', '[5 [1 2]]')],
    ...[event(0, 'invoke', 'read', '[6 nil]'), event(0, 'ok', 'read', '[6 nil]')],
  ].join('\n');
  t.match(read(paired), [
    { key: '5', value: '1' },
    { key: '5', value: ['1', '2'] },
    { key: '6', result: { value: null } },
  ]);
  t.equal(verdict(read(paired)), 'linearizable');
  t.end();
});

test('histories: invalid Jepsen input is reported with its line', (t) => {
  const call = event(0, 'invoke', 'write', '1');
  const cases = {
    [`${call}\n${call}`]: /^line 2: .*0 calls again/,
    [`${call}\n${event(1, 'ok', 'write', '1')}`]: /^line 2: .*1 returns without a matching call/,
    [`${call}\n\n${event(1, 'invoke', 'txn', '[[:r 1 nil]]')}`]: /^line 3: the operation :txn/,
    [`${call}\n{:process 1, :type`]: /^line 2: not EDN/,
    [`${call}\n{:type :ok}`]: /^line 2: an event needs :process/,
  };
  for (const [text, message] of Object.entries(cases)) t.throws(() => read(text), { message });
  t.same(
    read('{"client":"a 1 :ok :y","op":"delete","key":"k","result":null,"call":0,"return":null}'),
    [{ client: 'a 1 :ok :y', op: 'delete', key: 'k', result: null, call: 0, return: null }],
  );
  t.end();
});
