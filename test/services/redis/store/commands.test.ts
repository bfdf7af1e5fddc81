import { test } from 'tap';
import {
  COMMANDS,
  commandOf,
  hasArity,
  keysOf,
  SLOTS,
  shardOf,
  slotOf,
} from '../../../../src/services/redis/store/commands.js';
import {
  decodeReply,
  encodeReply,
  type Reply,
} from '../../../../src/services/redis/store/reply.js';
import {
  decodeRequest,
  encodeCommand,
  encodeTransaction,
  encodeVersions,
} from '../../../../src/services/redis/store/request.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const words = (line: string): Uint8Array[] => line.split(' ').map(bytes);
const keys = (line: string) => keysOf(words(line)).map((key) => new TextDecoder().decode(key));

test("redis: a key's slot is the CRC16 of the key, or of its hash tag", (t) => {
  // The check value of CRC16/XMODEM, and examples of the Redis Cluster specification.
  t.equal(slotOf(bytes('123456789')), 0x31c3 % SLOTS);
  t.equal(slotOf(bytes('{user1000}.following')), slotOf(bytes('{user1000}.followers')));
  t.equal(slotOf(bytes('foo{}{bar}')), slotOf(bytes('foo{}{bar}')));
  t.not(slotOf(bytes('foo{}{bar}')), slotOf(bytes('bar')), 'the first pair of braces is empty');
  t.equal(slotOf(bytes('foo{{bar}}zap')), slotOf(bytes('{bar')));
  t.equal(slotOf(bytes('foo{bar}{zap}')), slotOf(bytes('bar')));
  t.equal(slotOf(bytes('foo')), 12182);
  t.equal(slotOf(new Uint8Array()), 0);
  t.end();
});

test('redis: every slot is in a shard, and shards differ by one slot at most', (t) => {
  for (const shards of [1, 2, 3, 10, 100, SLOTS]) {
    const sizes = new Array(shards).fill(0);
    for (let slot = 0; slot < SLOTS; slot++) sizes[shardOf(slot, shards)]++;
    t.ok(Math.max(...sizes) - Math.min(...sizes) <= 1, `${shards} shards`);
  }
  t.end();
});

test("redis: the command table has each command's key positions and arity", (t) => {
  t.same(keys('GET k'), ['k']);
  t.same(keys('mset a 1 b 2'), ['a', 'b']);
  t.same(keys('DEL a b c'), ['a', 'b', 'c']);
  t.same(keys('COPY a b REPLACE'), ['a', 'b']);
  t.same(keys('PING x'), []);
  t.same(keys('NOSUCH x'), []);
  t.same(keys('CONCLAVE.SESSION id 1 SET k v'), ['k']);
  t.same(keys('CONCLAVE.SESSION id 1 CONCLAVE.SESSION id 2 SET k v'), []);
  t.equal(commandOf(words('x'.repeat(1000))), undefined);
  const set = commandOf(words('SeT k v'));
  t.equal(set?.name, 'set');
  if (set === undefined) throw new Error('no SET');
  t.equal(hasArity(set, words('SET k')), false);
  t.equal(hasArity(set, words('SET k v EX 1')), true);
  t.equal(COMMANDS.get('get')?.kind, 'read');
  t.equal(COMMANDS.get('set')?.kind, 'write');
  t.equal(COMMANDS.get('wait')?.kind, 'cluster');
  t.end();
});

test('redis: requests and replies survive a round trip', (t) => {
  const replies: Reply[] = [
    0,
    -1,
    2n ** 62n,
    bytes('bulk'),
    'OK',
    'QUEUED',
    null,
    [1, [bytes(''), null], 'OK'],
    { error: 'ERR no' },
    { map: [[bytes('a'), 1]] },
    { set: ['x'] },
    { double: 1.5 },
    { verbatim: 'text' },
  ];
  for (const reply of replies) t.same(decodeReply(encodeReply(reply)), reply);
  const argv = words('SET k v');
  t.same(decodeRequest(encodeCommand(argv, 7)), { argv, random: 7 });
  const transaction = { multi: [argv, words('GET k')], watch: [[bytes('k'), -3]] } as const;
  t.same(decodeRequest(encodeTransaction(transaction)), { ...transaction, random: 0 });
  t.same(decodeRequest(encodeVersions(argv)), { versions: argv });
  const database = 7;
  t.same(decodeRequest(encodeCommand(argv, 7, database)), { argv, random: 7, database });
  const elsewhere = { multi: [argv], watch: [[bytes('k'), 2, 9]] } as const;
  t.same(decodeRequest(encodeTransaction(elsewhere)), { ...elsewhere, random: 0, database: 0 });
  t.same(decodeRequest(encodeTransaction(transaction, 0, database)), {
    ...{ multi: transaction.multi, random: 0, database },
    watch: [[bytes('k'), -3, 0]],
  });
  t.same(decodeRequest(encodeVersions(argv, database)), { versions: argv, database });
  for (const cut of [[], [9, 0, 0, 0, 0], [4, 0, 0, 0, 0, 16], [0, 0, 0, 0, 0, 5]]) {
    t.throws(() => decodeRequest(Uint8Array.from(cut)), { name: 'MalformedMessage' });
    t.throws(() => decodeReply(Uint8Array.from([3, ...cut])), { name: 'MalformedMessage' });
  }
  t.end();
});
