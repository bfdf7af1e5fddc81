import { test } from 'tap';
import { newEngine } from '../../../../../src/services/redis/script-engine.js';
import { ALONE, ScriptServer } from './script-server.js';

function load(name: string, body: string, before = ''): string[] {
  const register = `redis.register_function('${name}', function() ${body} end)`;
  return ['FUNCTION', 'LOAD', `#!lua name=${name}\n${before}\n${register}`];
}

function withOwnEngine(): ScriptServer {
  const engine = newEngine(3_000_000);
  return new ScriptServer({ scripts: { ...ALONE, engine: () => engine } });
}

test('functions: a replica restored from a snapshot answers like one that applied the whole log', (t) => {
  const [first, second] = [withOwnEngine(), withOwnEngine()];
  first.do(load('f', 'calls = calls + 1 return {calls, tostring({})}', 'local calls = 0'));
  first.do(['FCALL', 'f', '0']);
  second.machine.restore(
    Buffer.concat(Array.from(first.machine.snapshot(), (it) => Buffer.from(it))),
  );
  const reply = second.do(['FCALL', 'f', '0']);
  t.match(reply, [1, /^table/]);
  t.same(first.do(['FCALL', 'f', '0']), reply);
  t.end();
});

test('scripts: the point at which the step budget runs out is independent of earlier scripts', (t) => {
  const pasts = [['DBSIZE'], load('f', ''), ['EVAL', "redis.pcall('nosuch')", '0']];
  const counts = pasts.map((past) => {
    const server = withOwnEngine();
    server.do(past);
    server.eval("for i = 1, 1e9 do redis.call('SET', 'n', i) end");
    return Number(server.do(['GET', 'n']));
  });
  t.ok(
    counts.every((it) => it > 1000 && it === counts[0]),
    `${counts}`,
  );
  t.end();
});

test('scripts: a script cannot start another script', (t) => {
  const server = new ScriptServer();
  for (const words of ["'FCALL', 'f'", "'CONCLAVE.SESSION', 'me', 1, 'EVAL', 'return 1'"]) {
    t.match(server.eval(`return redis.call(${words}, 0)`), { err: /not allowed from script/ });
  }
  t.end();
});

test('functions: libraries are bounded, and no query changes them', (t) => {
  const server = new ScriptServer();
  const comment = `--${'x'.repeat(600_000)}`;
  t.equal(server.do(load('a', 'return 1', comment)), 'a');
  t.match(server.do(load('b', '', comment)), { err: /libraries are too long/ });
  t.match(
    server.do(load('b', 'return s', "local s = ('x'):rep(1e3) for i = 1, 13 do s = s .. s end")),
    { err: /too much memory/ },
  );
  t.match(server.ask(['FUNCTION', 'FLUSH']), { err: /^ERR/ });
  t.equal(server.do(['FCALL', 'a', '0']), 1);
  t.end();
});
