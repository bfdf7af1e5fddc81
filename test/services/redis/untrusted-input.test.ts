/** Dumps and scripts from clients: what is accepted, and how much memory it may take. */
import { test } from 'tap';
import { ErrorCounts } from '../../../src/services/redis/protocol/error-counts.js';
import { HiddenGrowth } from '../../../src/services/redis/requests/hidden-growth.js';
import { ScriptTexts } from '../../../src/services/redis/requests/script-texts.js';
import { newEngine } from '../../../src/services/redis/script-engine.js';
import { commandOf } from '../../../src/services/redis/store/commands.js';
import { crc64 } from '../../../src/services/redis/store/keys/crc64.js';
import { lengthBytes } from '../../../src/services/redis/store/keys/dump-format.js';
import { InProcessClient, type Line } from './in-process.js';
import { ALONE, ScriptServer } from './store/scripts/script-server.js';

const MIB = 2 ** 20;
const fromHex = (hex: string): string => Buffer.from(hex, 'hex').toString('latin1');

const LIBRARY =
  'f5404223216c7561206e616d653d6c0a72656469732e72656769737465725f66756e6374696f6e282766272c2066' +
  '756e6374696f6e28292072657475726e203720656e6429';

/** The output of `DUMP` and `FUNCTION DUMP` of real servers. */
const NEWER = {
  'Redis 8.8.0': {
    strings: [
      ['hello', '000568656c6c6f0e00112907093607347b'],
      ['', '00000e002fc0843f5c4cb6ab'],
      ['-30000', '00c1d08a0e00a7276866f0cb4961'],
      ['abc'.repeat(100), '00c30e412c0361626361e0ff02e115070162630e00a00cebb19377f55a'],
    ],
    hash: '100d0d0000000200816102816202ff0e00ab67a7787bc3f9bd',
    library: `${LIBRARY}0e008857d32e70727103`,
  },
  'Valkey 9.1.0': {
    strings: [
      ['hello', '000568656c6c6f5000ac5816e7fb6647fe'],
      ['-7', '00c0f95000910c18a149f0255f'],
      ['2000000000', '00c20094357750008d38e1497e21a773'],
      ['abc'.repeat(100), '00c30e412c0361626361e0ff02e1150701626350001d7dfa5f5e1686df'],
    ],
    hash: '100d0d0000000200816102816202ff50001616b696b6a28a38',
    library: `${LIBRARY}50003526c2c0bd130286`,
  },
} as const;

/** The reply to a command that is sent alone, in a transaction, and in a session. */
async function inEveryWay(client: InProcessClient, words: readonly string[], sequence: number) {
  const [alone] = await client.ask(words);
  const [, , executed] = await client.ask('MULTI', words, 'EXEC');
  const [once] = await client.ask(['CONCLAVE.SESSION', 'me', `${sequence}`, ...words]);
  return [alone, (executed as readonly unknown[])[0], once];
}

for (const [server, { strings, hash, library }] of Object.entries(NEWER)) {
  test(`RESTORE: strings and libraries from ${server} are accepted`, async (t) => {
    const client = new InProcessClient('several groups');
    const restore = (dump: string) => ['RESTORE', 'k', '0', dump, 'REPLACE'];
    for (const [at, [value, hex]] of strings.entries()) {
      t.same(await inEveryWay(client, restore(fromHex(hex)), at), ['OK', 'OK', 'OK']);
      t.same(await client.ask('GET k'), [value]);
      const corrupt = restore(`\x01${fromHex(hex).slice(1)}`);
      t.match(await client.ask(corrupt), [{ message: /checksum are wrong$/ }]);
    }
    t.match(await client.ask(restore(fromHex(hash))), [{ message: 'ERR Bad data format' }]);
    t.same(await client.ask(['FUNCTION', 'RESTORE', fromHex(library)], 'FCALL f 1 k'), ['OK', 7]);
  });
}

/** A dump of `count` strings of zeros, each compressed 88 to 1. */
function compressedDump(type: number, sizeBytes: number, count = 1): Buffer {
  const copies = Math.ceil(sizeBytes / 264);
  const packed = Buffer.concat([Buffer.alloc(2), Buffer.alloc(3 * copies, 'e0ff00', 'hex')]);
  const head = [
    Uint8Array.of(type, 0xc3),
    lengthBytes(packed.length),
    lengthBytes(1 + 264 * copies),
  ];
  const strings = Array.from({ length: count }, () => [...head, packed]).flat();
  const body = Buffer.concat([...strings, Uint8Array.of(10, 0)]);
  return Buffer.concat([body, crc64(body)]);
}

/** Runs `body`, and returns the total size of the byte arrays that it created by length. */
function allocatedBy(body: () => void): number {
  const original = Uint8Array;
  let sizeBytes = 0;
  globalThis.Uint8Array = new Proxy(original, {
    construct: (target, args) => {
      if (typeof args[0] === 'number') sizeBytes += args[0];
      return Reflect.construct(target, args);
    },
  });
  try {
    body();
  } finally {
    globalThis.Uint8Array = original;
  }
  return sizeBytes;
}

test('RESTORE: a dump that expands beyond the limit is refused before it is decompressed', (t) => {
  const server = new ScriptServer();
  const value = compressedDump(0, 40 * MIB).toString('latin1');
  const libraries = compressedDump(245, MIB / 2, 80).toString('latin1');
  server.eval('return 1');
  for (const words of [
    ['RESTORE', 'k', '0', value],
    ['EVAL', "return redis.call('RESTORE', 'k', 0, ARGV[1])", '0', value],
    ['FUNCTION', 'RESTORE', libraries],
  ]) {
    const sizeBytes = allocatedBy(() => t.match(server.do(words), { err: /too long, at most/ }));
    t.ok(sizeBytes < 4 * MIB, `${words[0]} allocated ${sizeBytes} bytes`);
  }
  t.end();
});

test('RESTORE: the decompressed size counts against the memory limit at once', (t) => {
  const growth = new HiddenGrowth();
  const argv = [...['RESTORE', 'k', '0'].map((it) => Buffer.from(it)), compressedDump(0, 264_000)];
  growth.add(commandOf(argv), argv, undefined);
  t.equal(growth.bytesAt(0), 264_001);
  t.end();
});

test('scripts: the caches of compiled scripts and libraries are bounded in bytes', (t) => {
  const engine = newEngine();
  const server = new ScriptServer({ scripts: { ...ALONE, engine: () => engine } });
  const text = 'x'.repeat(400_000);
  for (let at = 10; at < 26; at++) {
    const script = `return #'${at}${text}'`;
    t.equal(server.eval(script), 2 + text.length);
    const library = `#!lua name=l\nredis.register_function('f', function() ${script} end)`;
    t.equal(server.do(['FUNCTION', 'LOAD', 'REPLACE', library]), 'l');
  }
  t.ok(engine.cachedBytes > MIB && engine.cachedBytes <= 16 * MIB, `${engine.cachedBytes} bytes`);
  t.end();
});

test('scripts: many short texts and long error codes take bounded memory', (t) => {
  const texts = new ScriptTexts(10_000);
  for (let at = 0; at < 1000; at++)
    texts.withText(['eval', `${at}`, '0'].map((it) => Buffer.from(it)));
  t.ok(texts.size > 0 && texts.size < 50, `${texts.size} texts`);
  const errors = new ErrorCounts();
  errors.add('x'.repeat(MIB));
  t.same(errors.entries(), [['x'.repeat(64), 1]]);
  t.end();
});

test('commands whose cost would be a multiple of their size are refused or deduplicated', async (t) => {
  const client = new InProcessClient();
  const nested = `${'CONCLAVE.SESSION me 1 '.repeat(20_000)}GET k`;
  t.match(await client.ask(nested), [{ message: /commands on keys only$/ }]);
  for (const what of ['INFO', 'DOCS']) {
    const line = `COMMAND ${what}${' client'.repeat(5000)}`;
    t.match(await client.ask(line), [{ message: /too many command names/ }]);
  }
  t.match(await client.ask(`CLIENT LIST ID${' 1'.repeat(5000)}`), [/^id=1 [^\n]*\n$/]);
});

const DUMP_CHUNK = 'return string.dump(function() return 7 end)';
const NOT_SOURCE = { message: /unexpected symbol near 'char\(27\)'/ };

test('scripts: compiled Lua is refused wherever Lua is loaded', async (t) => {
  const client = new InProcessClient();
  const [chunk] = (await client.ask(['EVAL', DUMP_CHUNK, '0'])) as [string];
  const loaders = [
    'loadstring(ARGV[1])',
    "loadstring(ARGV[1], 'name')",
    'load(function() local piece = ARGV[1] ARGV[1] = nil return piece end)',
  ];
  const commands = [
    ...[chunk, `#!lua\n${chunk}`].flatMap((it) => [
      ['EVAL', it, '0'],
      ['EVAL_RO', it, '0'],
    ]),
    ...loaders.map((it) => ['EVAL', `return assert(${it})()`, '0', chunk]),
  ];
  for (const [at, words] of commands.entries()) {
    t.match(await inEveryWay(client, words, at), [NOT_SOURCE, NOT_SOURCE, NOT_SOURCE]);
  }
  const library = `#!lua name=l\n${chunk}`;
  const body = Buffer.concat([
    Uint8Array.of(245),
    lengthBytes(library.length),
    Buffer.from(`${library}\n\0`, 'latin1'),
  ]);
  const stored: readonly Line[] = [
    ['SCRIPT', 'LOAD', chunk],
    ['FUNCTION', 'LOAD', library],
    ['FUNCTION', 'RESTORE', Buffer.concat([body, crc64(body)])],
  ];
  for (const words of stored) {
    t.match(await client.ask(words, 'MULTI', words, 'EXEC'), [
      NOT_SOURCE,
      'OK',
      'QUEUED',
      [NOT_SOURCE],
    ]);
  }
  const [sha] = (await client.ask(['EVAL', 'return redis.sha1hex(ARGV[1])', '0', chunk])) as [
    string,
  ];
  t.match(await client.ask(['EVALSHA', sha, '0']), [{ message: /^NOSCRIPT/ }]);
  const calling =
    "redis.register_function('f', function(_, a) return assert(loadstring(a[1]))() end)";
  const replies = await client.ask(
    ['FUNCTION', 'LOAD', `#!lua name=l\n${calling}`],
    ['FCALL', 'f', '0', chunk],
  );
  t.match(replies, ['l', NOT_SOURCE]);
});

test('replay: log entries of earlier versions have the effect that they had then', (t) => {
  const server = new ScriptServer();
  const [, hex] = NEWER['Redis 8.8.0'].strings[0];
  t.match(server.do(['RESTORE', 'k', '0', fromHex(hex)]), { err: /version or checksum/ });
  t.equal(server.eval(server.eval(DUMP_CHUNK) as string), 7);
  for (const name of ['BGSAVE', 'LASTSAVE', 'MEMORY', 'REPLCONF', 'SLOWLOG', 'SYNC']) {
    t.equal(
      server.eval(`return redis.pcall('${name}').err`),
      'ERR Unknown Redis command called from script',
    );
    t.match(server.eval(`return redis.acl_check_cmd('${name}')`), { err: /Invalid command/ });
    t.match(server.do(['CONCLAVE.SESSION', 'me', '1', name]), { err: /^ERR unknown command/ });
  }
  t.end();
});
