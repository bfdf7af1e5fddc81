import { test } from 'tap';
import { sha1 } from '../../../actors/codec/sha1.js';
import { ScriptTexts } from '../../../src/services/redis/requests/script-texts.js';
import { StoreRequest } from '../../../src/services/redis/requests/store-request.js';
import type { Reply } from '../../../src/services/redis/store/reply.js';
import type { Argv } from '../../../src/services/redis/store/request.js';

const words = (...argv: readonly string[]): Argv => argv.map((it) => Buffer.from(it));
const plain = (argv: Argv): string[] => argv.map((it) => Buffer.from(it).toString());

const SCRIPT = 'return 1';
const NAME = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';

test('scripts: EVALSHA is forwarded with the script text, also within a session', (t) => {
  const texts = new ScriptTexts();
  const call = words('EVALSHA', NAME.toUpperCase(), '1', 'k', 'v');
  t.equal(texts.withText(call), call, 'a replica refuses an unknown script');
  texts.withText(words('eval', SCRIPT, '0'));
  t.same(plain(texts.withText(call)), ['EVAL', SCRIPT, '1', 'k', 'v']);
  const reading = texts.withText(words('evalsha_ro', NAME, '0'));
  t.same(plain(reading), ['EVAL_RO', SCRIPT, '0']);
  const once = texts.withText(words('CONCLAVE.SESSION', 'me', '1', 'EVALSHA', NAME, '0'));
  t.same(plain(once), ['CONCLAVE.SESSION', 'me', '1', 'EVAL', SCRIPT, '0']);
  t.end();
});

test('scripts: a loaded script is usable at once, and is dropped if it is invalid', (t) => {
  const texts = new ScriptTexts();
  const load = texts.execute(words('script', 'load', SCRIPT)) as StoreRequest;
  t.ok(load instanceof StoreRequest && load.isRead);
  t.same(texts.execute(words('script', 'exists', NAME, 'other')), [1, 0]);
  const finish = load.finish as (reply: Reply) => Reply;
  t.same(finish({ error: 'ERR Error compiling script' }), { error: 'ERR Error compiling script' });
  t.same(texts.execute(words('script', 'exists', NAME)), [0]);
  texts.withText(words('SCRIPT', 'LOAD', SCRIPT));
  t.same(texts.execute(words('script', 'exists', NAME)), [1], 'of a transaction');
  t.equal(texts.execute(words('script', 'flush', 'async')), 'OK');
  t.same(texts.execute(words('script', 'exists', NAME)), [0]);
  t.end();
});

test('scripts: the least recently used scripts are evicted at the size limit', (t) => {
  const texts = new ScriptTexts(10_000);
  const large = (at: number): string => `return ${at}${' '.repeat(1000)}`;
  const used = words('evalsha', NAME, '0');
  texts.withText(words('eval', SCRIPT, '0'));
  for (let at = 0; at < 40; at++) {
    texts.withText(words('eval', large(at), '0'));
    t.not(texts.withText(used), used);
  }
  t.same(texts.execute(words('script', 'exists', sha1(Buffer.from(large(0))))), [0]);
  t.same(texts.execute(words('script', 'exists', sha1(Buffer.from(large(39))))), [1]);
  t.end();
});
