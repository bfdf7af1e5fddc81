import { test } from 'tap';
import { concatenate } from '../../../../../actors/codec/bytes.js';
import { stream } from '../../../../../src/runtime/random/prng.js';
import { newEngine } from '../../../../../src/services/redis/script-engine.js';
import { RandomScripts } from '../../differential/random-scripts.js';
import { HASTY } from './hasty-engine.js';
import { ALONE, ScriptServer } from './script-server.js';

const state = ({ machine }: ScriptServer): Uint8Array => concatenate([...machine.snapshot()]);

test('scripts: KEYS, ARGV and redis.call work within one log entry', (t) => {
  const server = new ScriptServer();
  const limit = `
    local used = redis.call('INCR', KEYS[1])
    if used == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
    return {used, redis.call('PTTL', KEYS[1])}`;
  t.same(server.eval(limit, ['visits'], ['5000']), [1, 5000]);
  t.same(server.eval(limit, ['visits'], ['5000']), [2, 5000]);
  server.timeMicros += 6_000_000;
  t.same(server.eval(limit, ['visits'], ['5000']), [1, 5000], 'by the time of the log');
  t.end();
});

test('scripts: time, random numbers and tables are the same on every replica', (t) => {
  const script = `
    local order, drawn = {}, math.random()
    for name in pairs({[{}] = 1, [{}] = 2, a = 1, [print_nothing or 2.5] = 1}) do
      order[#order + 1] = tostring(name)
    end
    redis.call('SET', 'k', cjson.encode({redis.call('TIME'), drawn, order, redis.call('RANDOMKEY')}))
    return redis.call('GET', 'k')`.replace('print_nothing or ', '');
  const [one, other] = [new ScriptServer(), new ScriptServer()];
  for (let index = 0; index < 20; index++) other.eval(`return {{}, '${index}'}`);
  const replies = [one, other].map((server) => {
    for (const key of 'abcdef') server.do(['SET', key, key]);
    return server.do(['EVAL', script, '0'], 7);
  });
  t.equal(replies[0], replies[1], 'whatever they executed before');
  t.match(replies[0], /"1700000000","0"/);
  t.not(one.do(['EVAL', script, '0'], 8), replies[0], 'the log entry supplies the randomness');
  t.end();
});

test('scripts: replicas stay identical, even if one also serves queries', (t) => {
  const [one, other] = [newEngine(), newEngine()].map((engine) => {
    return new ScriptServer({ scripts: { ...ALONE, engine: () => engine } });
  }) as [ScriptServer, ScriptServer];
  const [commands, queries] = ['commands', 'queries'].map((name) => {
    return new RandomScripts(stream(1, name));
  }) as [RandomScripts, RandomScripts];
  for (let count = 0; count < 100; count++) {
    const script = `redis.call('APPEND', 'log', tostring({}) .. math.random()) ${commands.draw()}`;
    other.ask(['EVAL_RO', queries.draw(), '0']);
    t.same(other.do(['EVAL', script, '0'], count), one.do(['EVAL', script, '0'], count), script);
  }
  t.same(state(other), state(one));
  t.end();
});

test('scripts: no state leaks from one script to the next', (t) => {
  const server = new ScriptServer();
  t.match(server.eval('KEYS[1] = 5 cjson.encode_number_precision(3) return 1'), 1);
  t.equal(server.eval('return cjson.encode(1/3)'), '0.33333333333333');
  t.match(server.eval('x = 1'), { err: /readonly table/ });
  for (const name of ['os', 'io', 'print', 'require', 'debug', 'getfenv', 'dofile']) {
    t.match(server.eval(`return ${name}`), { err: /nonexistent global variable/ }, name);
  }
  t.end();
});

test('scripts: a script over its time or memory limit fails, and its writes remain', (t) => {
  const endless = [
    'while true do end',
    'while true do pcall(error) end',
    'local function f() return f() end return f()',
    'return pcall(function() while true do end end)',
    "return string.rep('a', 1e6):find(('a?'):rep(50) .. ('a'):rep(50) .. 'b')",
    "while true do redis.call('GET', 'n') end",
    'local t = {} for i = 1, 1e9 do t[i % 7] = tostring(i) end',
    "local s = 'x' while true do s = s .. s end",
    'coroutine.wrap(function() while true do end end)()',
  ];
  const server = new ScriptServer(HASTY);
  for (const [at, script] of endless.entries()) {
    const reply = server.eval(`redis.call('SET', 'n', '${at}') ${script}`);
    t.match(
      reply,
      { err: /^ERR Error running script [0-9a-f]{40}, it takes too many steps/ },
      script,
    );
    t.equal(server.do(['GET', 'n']), String(at));
  }
  t.same(server.eval("return {'and', 'on'}"), ['and', 'on']);
  t.end();
});

test('scripts: copying a long value is charged to the step budget', (t) => {
  for (const lines of [
    ['COPY a b REPLACE'],
    ['CONCLAVE.SESSION me i COPY a b REPLACE'],
    ['RENAME a b', 'RENAMENX b a'],
    ['MOVE a 1', 'SELECT 1', 'MOVE a 0', 'SELECT 0'],
    ['PEXPIRE a 9000', 'PERSIST a'],
    ['EXPIREAT a 4000000000', 'PERSIST a'],
  ]) {
    const server = new ScriptServer(HASTY);
    for (const key of ['a', 'b']) server.do(['SETRANGE', key, '1000000', 'x']);
    const word = (it: string): string => (it === 'i' ? it : `'${it}'`);
    const calls = lines.map((line) => `redis.call(${line.split(' ').map(word)})`).join(' ');
    const loop = (turns: number) => server.eval(`for i = 1, ${turns} do ${calls} end return 1`);
    t.equal(loop(1), 1, calls);
    t.match(loop(20), { err: /too many steps/ }, calls);
  }
  t.end();
});

test('scripts: the step budget bounds the memory that a script can add', (t) => {
  const server = new ScriptServer(HASTY);
  const fill = "for i = 1, 1e9 do redis.call('SETRANGE', 'k' .. i, 1048000, 'x') end";
  t.match(server.eval(fill), { err: /too many steps/ });
  t.ok(server.machine.memoryUse().bufferBytes < 4 * 1024 * 1024);
  t.end();
});

test('scripts: a read-only script runs as a query and cannot write', (t) => {
  const server = new ScriptServer();
  server.do(['SET', 'k', 'v']);
  t.equal(server.ask(['EVAL_RO', "return redis.call('GET', KEYS[1])", '1', 'k']), 'v');
  const before = state(server);
  const refused = { err: /^ERR Write commands are not allowed from read-only scripts/ };
  t.match(server.ask(['EVAL_RO', "return redis.call('DEL', 'k')", '0']), refused);
  t.match(server.do(['EVAL_RO', "return redis.call('DEL', 'k')", '0']), refused);
  t.match(server.eval("#!lua flags=no-writes\nreturn redis.call('DEL', 'k')"), refused);
  t.same(state(server), before);
  t.end();
});

test("scripts: they can access only their shard's keys, and the error says how to access all", (t) => {
  const server = new ScriptServer({ scripts: { ...ALONE, shard: 0, shards: 8 } });
  // Slots 15 495 and 509 of 16 384.
  t.match(server.eval("return redis.call('SET', 'a', 1)"), {
    err: /another shard.*several groups/,
  });
  t.same(server.eval("return redis.call('SET', KEYS[1], 1)", ['user:12']), 'OK');
  t.match(server.eval("return redis.call('DBSIZE')"), { err: /another shard/ });
  t.end();
});

test('scripts: they run in transactions, and once per session sequence number', (t) => {
  const server = new ScriptServer();
  const add = ['EVAL', "return redis.call('INCRBY', KEYS[1], ARGV[1])", '1', 'n', '5'];
  t.same(server.transact([['SET', 'n', '1'], add, ['GET', 'n']]), ['OK', 6, '6']);
  const once = ['CONCLAVE.SESSION', 'me', '1', ...add];
  t.same([server.do(once), server.do(once), server.do(['GET', 'n'])], [11, 11, '11']);
  t.end();
});

test('scripts: invalid calls are refused before they run, as in Redis', (t) => {
  const server = new ScriptServer();
  const refused: readonly (readonly [string[], string])[] = [
    [['EVAL', 'return 1', '-1'], "ERR Number of keys can't be negative"],
    [['EVAL', 'return 1', '2', 'a'], "ERR Number of keys can't be greater than number of args"],
    [['EVAL', 'return 1', 'x'], 'ERR value is not an integer or out of range'],
    [['EVALSHA', 'f'.repeat(40), '0'], 'NOSCRIPT No matching script. Please use EVAL.'],
    [['EVAL', '#!lua', '0'], 'ERR Invalid script shebang'],
    [['EVAL', '#!lua flags=x\n', '0'], 'ERR Unexpected flag in script shebang: x'],
    [
      ['EVAL_RO', '#!lua\nreturn 1', '0'],
      'ERR Can not execute a script with write flag using *_ro command.',
    ],
  ];
  for (const [words, err] of refused) t.same(server.do(words), { err }, words.join(' '));
  t.end();
});
