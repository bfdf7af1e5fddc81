/** Scripts that exhaust the memory or the stack of the script engine. */
import { test } from 'tap';
import { HASTY } from './hasty-engine.js';
import { ScriptServer } from './script-server.js';

test('scripts: a script that exhausts memory or builds huge strings does not affect others', (t) => {
  const full = 'local l pcall(function() while true do l = {l} end end)';
  const long = "local s, t = ('x'):rep(1e6), {} for i = 1, 7000 do t[i] = s end";
  const greedy = [
    `local made = {1, 'a'} ${full} return made`,
    `${full} return {l, {}, 'text'}`,
    `${full} return {err = tostring(l)}`,
    `${full} error({l})`,
    `${full} redis.call('SET', 'k', cjson.encode({1, 2})) return redis.call('GET', 'k')`,
    `${long} return #cjson.encode(t)`,
    `${long} return #cmsgpack.pack(t)`,
    `${long} return #struct.pack(('s'):rep(7000), unpack(t))`,
    `${long} return redis.call('MSET', unpack(t))`,
    `${long} while true do redis.error_reply(s) end`,
    `${long} return load(function() return s end)`,
    `${long} return cjson.encode_invalid_numbers(s)`,
    'local t = {} for i = 1, 3000 do t = {t} end return t',
    'local t = {} for i = 1, 3000 do t = {t} end return cjson.encode(t)',
    "return cjson.decode(('['):rep(1e6))",
    "return loadstring(('('):rep(1e6))",
    "return ('a'):rep(1e5):find(('(a'):rep(30) .. (')'):rep(30))",
  ];
  const [patient, impatient] = [new ScriptServer(), new ScriptServer(HASTY)];
  for (const script of greedy) {
    const server = script.includes(full) ? patient : impatient;
    t.doesNotThrow(() => server.eval(script), script);
    t.equal(server.eval("return 'next'"), 'next');
  }
  t.end();
});
