/** A script pays for the work of its commands. The tests count calls, and measure no time. */
import { test } from 'tap';
import { newEngine } from '../../../../../src/services/redis/script-engine.js';
import { ALONE, ScriptServer } from './script-server.js';

const engine = newEngine(1_000_000);
const LONG_KEY = 'a'.repeat(60_000);

function filledServer(): ScriptServer {
  const server = new ScriptServer({ scripts: { ...ALONE, engine: () => engine } });
  server.do(['SETRANGE', 'large', '200000', 'x']);
  server.do(['SET', LONG_KEY, 'x']);
  return server;
}

/** Each command, and the most calls that a million steps may buy. `SET k v` gets about 2,800. */
const COSTLY = [
  ["'DUMP', 'large'", 5],
  ["'RESTORE', 'large', 0, ARGV[1], 'REPLACE'", 5],
  ["'CONCLAVE.SESSION', 'me', i, 'RESTORE', 'large', 0, ARGV[1], 'REPLACE'", 5],
  ["'KEYS', '*' .. ('a'):rep(50) .. 'b'", 0],
  ["'SCAN', 0, 'MATCH', '*b'", 10],
  ["'EXISTS', ARGV[2]", 10],
  ["'INCRBYFLOAT', 'float', '1e-4000'", 5],
  ["'SWAPDB', 1, 0) redis.call('SWAPDB', 1, 0", 5],
  ["'DEL', unpack(many)", 20],
] as const;

test('scripts: a loop over a costly command ends after a few calls', async (t) => {
  const dump = Buffer.from(filledServer().do(['DUMP', 'large']) as string, 'latin1');
  for (const [command, callsMax] of COSTLY) {
    const server = filledServer();
    const script = `local many = {} for i = 1, 1000 do many[i] = 'key' end
      for i = 1, 1e9 do redis.call(${command}) redis.call('SET', 'calls', i) end`;
    t.match(server.metered(script, dump, Buffer.from(LONG_KEY)), { err: /too many steps/ });
    const calls = Number(server.do(['GET', 'calls']));
    t.ok(calls <= callsMax, `${command}: ${calls} calls`);
  }
});

test('scripts: SCAN pays only for the keys that it visits', async (t) => {
  const server = filledServer();
  server.do(['MSET', ...Array.from({ length: 2_000 }, (_, n) => [`${n}`, 'x']).flat()]);
  const script = `local cursor, count = '0', 0
    repeat local page = redis.call('SCAN', cursor) cursor, count = page[1], count + #page[2]
    until cursor == '0' return count`;
  t.equal(server.metered(script), 2_002);
  t.match(server.eval(script), { err: /too many steps/ }, 'an old log entry replays as before');
});
