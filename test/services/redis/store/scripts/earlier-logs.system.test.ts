/**
 * The log stores scripts, not their writes, so later versions must produce the same writes. The
 * expected values come from the first version that had scripts. If one differs, fix the code and
 * not the value.
 */
import { test } from 'tap';
import { newEngine } from '../../../../../src/services/redis/script-engine.js';
import { encodePart, PARTS_DATABASE } from '../../../../../src/services/redis/store/request.js';
import { ALONE, ScriptServer } from './script-server.js';

const WRITTEN = [
  ["for i = 1, 1e9 do redis.call('SET', 'n', i) end", '139701'],
  [
    "for i = 1, 1e9 do redis.call('SET', 'n', cjson.encode({ i, ('x'):rep(i % 9) })) end",
    '[69404,"xxxxx"]',
  ],
  ["while true do redis.pcall('NOSUCH') redis.call('INCR', 'n') end", '70337'],
  [
    "while true do cmsgpack.unpack(cmsgpack.pack({ 'text', 1.5 })) redis.call('INCR', 'n') end",
    '52209',
  ],
  [
    "redis.call('SET', 'n', tostring({}) .. ' ' .. collectgarbage('count'))",
    'table: 0x40e5e0 21.66796875',
  ],
  ["redis.call('CONCLAVE.SESSION', 'me', 1, 'SET', 'n', 'once')", 'once'],
] as const;

test('scripts: replaying an older log produces the original writes', (t) => {
  for (const [script, value] of WRITTEN) {
    const server = new ScriptServer();
    server.eval(script, ['n'], ['a']);
    t.equal(server.do(['GET', 'n']), value, script);
  }
  t.end();
});

test('scripts: a script can still reply after it has used its step budget for commands', (t) => {
  const engine = newEngine(100_000);
  const server = new ScriptServer({ scripts: { ...ALONE, engine: () => engine } });
  const long = 'redis.sha1hex(ARGV[1])';
  const args = ['x'.repeat(60_000)];
  t.equal(server.eval(`${long} return 7`, [], args), 7);
  t.match(server.eval(`${long} redis.pcall('SET', 'n', 1)`, [], args), { err: /too many steps/ });
  t.equal(server.do(['GET', 'n']), null);
  t.equal(server.eval('for i = 1, 3e4 do end return 7'), 7);
  t.match(server.eval('for i = 1, 1e5 do end'), { err: /too many steps/ }, 'a loop has no more');
  t.end();
});

test('redis: replay does not store a long value whose upload FLUSHALL interrupted', (t) => {
  const server = new ScriptServer();
  const part = encodePart({ id: Uint8Array.of(1), length: 2, offset: 0, bytes: Uint8Array.of(1) });
  server.machine.apply(part, { index: 0, timeMicros: server.timeMicros });
  const parts = server.machine.databases.at(PARTS_DATABASE);
  t.equal(parts.size, 1);
  server.do(['FLUSHALL']);
  t.equal(parts.size, 0);
  t.end();
});
