import { hash } from 'node:crypto';
import * as fc from 'fast-check';
import { test } from 'tap';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { ShardDatabases } from '../../../../src/services/redis/store/databases.js';
import { dumpOf } from '../../../../src/services/redis/store/keys/dump-format.js';
import { decodeReply, type Reply } from '../../../../src/services/redis/store/reply.js';
import {
  encodeCommand,
  encodeStatistics,
  encodeTransaction,
  encodeVersions,
  type Watched,
} from '../../../../src/services/redis/store/request.js';
import { SingleRequestMachine } from '../../../../src/tools/scenarios/redis/single-request-machine.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const words = (line: string): Uint8Array[] => line.split(' ').map(bytes);

/** Bulk strings as texts. */
function plain(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return new TextDecoder().decode(reply);
  return Array.isArray(reply) ? reply.map(plain) : reply;
}

class Server {
  readonly machine: SingleRequestMachine;
  timeMs = 1_700_000_000_000;
  /** Unix time less that. */
  offsetMs = 0;
  #index = 0;

  constructor(machine = new SingleRequestMachine({ chunkBytes: 50 })) {
    this.machine = machine;
  }

  /** A command by the log. */
  do(line: string | readonly Uint8Array[], random = 0): unknown {
    return this.#apply(encodeCommand(typeof line === 'string' ? words(line) : line, random));
  }

  /** Applies the commands that a leader proposes at this cluster version, and counts them. */
  upgrade(clusterVersion: number): number {
    return this.machine.upgradeCommands(clusterVersion).map((it) => this.#apply(it)).length;
  }

  transact(lines: readonly string[], watch: readonly Watched[] = []): unknown {
    return this.#apply(encodeTransaction({ multi: lines.map(words), watch }));
  }

  /** Undefined: it waits for the log. */
  read(line: string, nowMs = this.timeMs, random = 0): unknown {
    return this.#query(encodeCommand(words(line), random), nowMs);
  }

  watch(...keys: string[]): Watched[] {
    const versions = this.#query(encodeVersions(keys.map(bytes)), this.timeMs) as number[];
    return keys.map((key, at) => [bytes(key), versions[at] as number]);
  }

  statistics(): unknown {
    return this.#query(encodeStatistics(), this.timeMs);
  }

  bytes(): Uint8Array {
    return concatenate([...this.machine.snapshot()]);
  }

  copy(): Server {
    const copy = new Server();
    const [bytes, sink] = [this.bytes(), copy.machine.beginRestore()];
    for (let at = 0; at < bytes.byteLength; at += 37) sink.take(bytes.subarray(at, at + 37));
    sink.end();
    copy.timeMs = this.timeMs;
    return copy;
  }

  #apply(command: Uint8Array): unknown {
    const offsetMicros = this.offsetMs * 1000;
    const context = { index: ++this.#index, timeMicros: this.timeMs * 1000, offsetMicros };
    return plain(decodeReply(this.machine.apply(command, context)));
  }

  #query(query: Uint8Array, nowMs: number): unknown {
    const offsetMicros = this.offsetMs * 1000;
    const timeMicros = this.timeMs * 1000;
    const context = { index: 0, timeMicros, nowMicros: nowMs * 1000, offsetMicros };
    const result = this.machine.read(query, context);
    return result && plain(decodeReply(result));
  }
}

test('redis: keys expire by log time, and a read that sees an expiry first waits for the log', (t) => {
  const server = new Server();
  server.do('SET k v PX 100');
  server.do('SET other v');
  t.equal(server.machine.dueMicros(), (server.timeMs + 101) * 1000);
  t.equal(server.read('GET k'), 'v');
  t.equal(server.read('GET k', server.timeMs + 100), 'v', 'still there in its last millisecond');
  for (const line of ['GET k', 'TTL k', 'EXISTS k', 'MGET other k', 'KEYS *', 'DBSIZE', 'SCAN 0']) {
    t.equal(server.read(line, server.timeMs + 101), undefined, line);
  }
  t.equal(server.read('GET other', server.timeMs + 101), 'v');
  t.equal(server.read('PTTL k', server.timeMs + 40), 60, 'time advances without entries');
  server.timeMs += 101;
  for (const [line, reply] of [
    ['GET k', null],
    ['TTL k', -2],
    ['DBSIZE', 1],
    ['KEYS *', ['other']],
    ['RANDOMKEY', 'other'],
  ] as const) {
    t.same(server.read(line), reply, `${line}, before it has been deleted`);
  }
  server.machine.advance({ index: 99, timeMicros: server.timeMs * 1000 });
  t.equal(server.machine.keyspace.size, 1);
  t.equal(server.machine.dueMicros(), undefined);
  t.end();
});

test('redis: commands do not see an expired key, even before it is deleted', (t) => {
  const server = new Server();
  // More keys than one command deletes as a side effect.
  for (let i = 0; i < 300; i++) server.do(`SET k${i} v PX 10`);
  server.timeMs += 11;
  t.equal(server.do('APPEND k299 x'), 1, 'nothing of the old value, and none of its time');
  t.equal(server.do('TTL k299'), -1);
  t.equal(server.do('SET k298 new XX'), null);
  t.equal(server.do('RENAME k297 z') !== 'OK', true);
  t.equal(server.do('DBSIZE'), 1);
  t.same(server.do('KEYS *'), ['k299']);
  t.equal(server.machine.keyspace.size, 1);
  t.end();
});

test('redis: timers handle a TTL of any length', (t) => {
  const server = new Server();
  server.do('SET k v PXAT 9223372036854775807');
  t.ok(Number.isSafeInteger(server.machine.dueMicros()));
  t.equal(server.read('GET k'), 'v');
  t.same(server.copy().bytes(), server.bytes());
  t.end();
});

test('redis: absolute times are Unix time, and setting the clock changes no TTL', (t) => {
  const server = new Server();
  server.offsetMs = -7_200_000;
  const unixMs = server.timeMs + server.offsetMs;
  server.do(`SET at v PXAT ${unixMs + 500}`);
  server.do('SET for v PX 500');
  for (const key of ['at', 'for']) {
    t.equal(server.read(`PTTL ${key}`), 500);
    t.equal(server.read(`PEXPIRETIME ${key}`), unixMs + 500);
    t.equal(server.do(`PEXPIREAT ${key} ${unixMs + 900} GT`), 1);
    t.equal(server.do(`PEXPIREAT ${key} ${unixMs + 900} GT`), 0);
  }
  t.equal(server.do(`GETEX at PXAT ${unixMs}`), 'v');
  t.equal(server.read('GET at'), null, 'that time has passed');
  const restore = words(`RESTORE copy ${unixMs + 700}`);
  t.equal(server.do([...restore, dumpOf(bytes('v')), bytes('ABSTTL')]), 'OK');
  t.equal(server.read('PTTL copy'), 700);
  server.offsetMs += 3_600_000;
  t.equal(server.read('PTTL for'), 900);
  t.equal(server.read('PEXPIRETIME for'), unixMs + 3_600_900);
  server.timeMs += 901;
  t.equal(server.do('GET for'), null);
  t.end();
});

test("redis: a key's version never repeats, however often it is deleted", (t) => {
  const server = new Server();
  t.equal(server.do('CONCLAVE.PUT k a 0'), 1);
  t.same(server.do('CONCLAVE.PUT k b 0'), { error: 'VERSION 1' });
  t.same(server.do('CONCLAVE.PUT k b 7'), { error: 'VERSION 1' });
  t.equal(server.do('CONCLAVE.PUT k b 1'), 2);
  t.same(server.read('CONCLAVE.GET k'), ['b', 2]);
  server.do('EXPIRE k 100');
  t.same(server.read('CONCLAVE.GET k'), ['b', 3], 'its time of expiry is a part of it');
  server.do('DEL k');
  t.equal(server.read('CONCLAVE.GET k'), null);
  t.same(server.do('CONCLAVE.PUT k c 3'), { error: 'NOKEY' });
  t.equal(server.do('CONCLAVE.PUT k c 0'), 4);
  server.do('FLUSHALL');
  t.equal(server.copy().do('CONCLAVE.PUT k d 0'), 5, 'in a copy, too');
  t.same(server.do('CONCLAVE.PUT k d -1'), {
    error: 'ERR value is not an integer or out of range',
  });
  t.end();
});

test('redis: a transaction takes effect as one, or not at all', (t) => {
  const server = new Server();
  server.do('SET a 1');
  const watch = server.watch('a', 'missing');
  t.same(server.transact(['INCR a', 'GET a', 'SET a x', 'INCR a', 'GET a'], watch), [
    2,
    '2',
    'OK',
    { error: 'ERR value is not an integer or out of range' },
    'x',
  ]);
  t.equal(server.transact(['SET a y'], watch), null, 'it has changed');
  t.equal(server.read('GET a'), 'x');
  t.same(server.transact(['SET a y', 'NOSUCH'], server.watch('a')), {
    error: 'EXECABORT Transaction discarded because of previous errors.',
  });
  t.equal(server.read('GET a'), 'x', 'nothing of it was executed');
  const absent = server.watch('missing');
  server.do('SET missing v');
  server.do('DEL missing');
  t.equal(server.transact(['SET a z'], absent), null, 'it was there in between');
  server.do('SET brief v PX 5');
  const brief = server.watch('brief');
  server.timeMs += 6;
  t.equal(server.transact(['SET a z'], brief), null, 'it has expired');
  const gone = server.watch('brief');
  server.machine.advance({ index: 99, timeMicros: server.timeMs * 1000 });
  t.same(server.transact(['GET a'], gone), ['x'], 'that it is then deleted is no change');
  t.end();
});

test('redis: CONCLAVE.SESSION executes a command once and gives every copy the first reply', (t) => {
  let server = new Server(new SingleRequestMachine({ sessionTtlMs: 1000, sessionsMax: 2 }));
  t.equal(server.do('CONCLAVE.SESSION s 1 INCR n'), 1);
  server.do('INCR n');
  t.equal(server.do('CONCLAVE.SESSION s 1 INCR n'), 1);
  t.equal(server.do('CONCLAVE.SESSION s 2 GETSET n 10'), '2');
  t.equal(server.do('CONCLAVE.SESSION s 2 GETSET n 10'), '2');
  t.same(server.do('CONCLAVE.SESSION s 1 INCR n'), {
    error: 'STALE the last sequence number of this session is 2',
  });
  t.equal(server.do('CONCLAVE.SESSION other 1 INCR n'), 11);
  const { timeMs } = server;
  const restored = new Server(new SingleRequestMachine({ sessionTtlMs: 1000, sessionsMax: 2 }));
  restored.machine.restore(server.bytes());
  restored.timeMs = timeMs;
  server = restored;
  t.equal(server.do('CONCLAVE.SESSION s 2 GETSET n 10'), '2', 'after a snapshot, too');
  t.match(server.do('CONCLAVE.SESSION third 1 INCR n'), { error: /^BUSY / });
  for (const line of ['PING', 'CONCLAVE.SESSION x 1 GET n', 'MULTI', 'NOSUCH', 'GET', 'WATCH n']) {
    t.match(server.do(`CONCLAVE.SESSION s 3 ${line}`), { error: /^ERR / }, line);
  }
  t.match(server.do('CONCLAVE.SESSION s x GET n'), { error: /not an integer/ });
  t.match(server.do(`CONCLAVE.SESSION ${'s'.repeat(257)} 1 GET n`), { error: /256 bytes/ });
  t.equal(server.read('GET n'), '11');
  server.timeMs += 1000;
  t.equal(server.do('CONCLAVE.SESSION third 1 INCR n'), 12, 'the others have been forgotten');
  t.equal(server.machine.keyspace.sessions.size, 1);
  t.end();
});

const REUSED = { error: /^REUSED this session has used the number 1 for another command: use/ };

test('redis: a used number with another command is an error, and has no effect', async (t) => {
  const server = new Server();
  server.upgrade(8);
  t.equal(server.do('CONCLAVE.SESSION s 1 MSET ab c d e'), 'OK');
  for (const other of ['MSET ab c d f', 'MSET a bc d e', 'MSET ab c', 'MSETNX ab c d e', 'GET d']) {
    t.match(server.do(`CONCLAVE.SESSION s 1 ${other}`), REUSED, other);
  }
  const elsewhere = server.transact(['SELECT 1', 'CONCLAVE.SESSION s 1 MSET ab c d e']);
  t.match(elsewhere, ['OK', REUSED], 'another database makes it another command');
  t.same(server.read('MGET a ab d'), [null, 'c', 'e']);
  const stored = server.machine.keyspace.sessions.find('s', server.timeMs);
  t.equal(
    stored?.digest,
    4_053_343_370,
    'snapshots have digests, so every release computes the same',
  );
  t.equal(server.do('conclave.session s 1 mset ab c d e'), 'OK', 'a retry still gets its reply');
});

test('redis: EVAL and EVALSHA of one script are the same command of a session', async (t) => {
  const server = new Server();
  server.upgrade(8);
  const first = server.do('CONCLAVE.SESSION s 1 EVAL return(1) 0');
  const [own, other] = ['return(1)', 'return(2)'].map((it) => hash('sha1', it).toUpperCase());
  t.same(server.do(`CONCLAVE.SESSION s 1 EVALSHA ${own} 0`), first);
  t.match(server.do(`CONCLAVE.SESSION s 1 EVALSHA ${other} 0`), REUSED);
  t.match(server.do(`CONCLAVE.SESSION s 1 EVALSHA ${own} 0 more`), REUSED);
});

test('redis: sessions compare commands only after the upgrade to version 8', async (t) => {
  const server = new Server();
  t.equal(server.upgrade(7), 0, 'a replica of version 7 could not apply the upgrade');
  server.do('CONCLAVE.SESSION old 1 INCR a');
  t.equal(server.do('CONCLAVE.SESSION old 1 INCR b'), 1, 'an old entry keeps its meaning');
  const old = server.bytes();
  t.same([server.upgrade(8), server.upgrade(8)], [1, 0]);
  server.do('CONCLAVE.SESSION new 1 INCR a');
  server.do('SWAPDB 0 1');
  server.do('FLUSHALL');
  const restored = new Server();
  restored.machine.restore(server.bytes());
  for (const copy of [server, restored]) {
    t.equal(copy.upgrade(8), 0);
    t.equal(copy.do('CONCLAVE.SESSION old 1 INCR b'), 1, 'it was stored without its command');
    t.equal(copy.do('CONCLAVE.SESSION new 1 INCR a'), 2);
    t.match(copy.do('CONCLAVE.SESSION new 1 INCR b'), REUSED);
  }
  restored.machine.restore(old);
  t.equal(restored.upgrade(8), 1, 'a snapshot replaces the rule too');
});

test('redis: a command over a limit has no effect, and its error states the limit', (t) => {
  const server = new Server();
  const long = new Uint8Array(64 * 1024 + 1);
  const large = new Uint8Array(1024 * 1024 + 1);
  t.match(server.do([bytes('SET'), long, bytes('v')]), { error: /^ERR key .*65536/ });
  t.match(server.do([bytes('SET'), bytes('k'), large]), { error: /^ERR value .*1048576/ });
  const four = [1, 2, 3, 4, 5].flatMap((n) => [bytes(`k${n}`), large.subarray(1)]);
  t.match(server.do([bytes('MSET'), ...four]), { error: /^ERR command .*4194304/ });
  t.equal(server.do([bytes('SET'), bytes('k'), large.subarray(1)]), 'OK');
  t.match(server.do('APPEND k x'), { error: /^ERR string exceeds .*1048576/ });
  t.match(server.do('SETRANGE k 1048576 x'), { error: /^ERR string exceeds/ });
  t.equal(server.do('STRLEN k'), 1024 * 1024);
  t.match(server.do(`MGET ${'k '.repeat(41).trim()}`), { error: /^ERR reply .*41943040/ });
  const replies = server.transact(new Array(41).fill('GET k')) as unknown[];
  t.match(replies[40], { error: /^ERR reply/ });
  t.equal((replies[39] as string).length, 1024 * 1024);
  t.end();
});

test('redis: a query changes nothing, and a malformed request gets a reply', (t) => {
  const server = new Server();
  server.do('SET k v');
  const before = server.bytes();
  t.match(server.read('SET k w'), { error: /writes/ });
  t.match(server.read('PING'), { error: /not one on keys/ });
  t.match(server.read('NOSUCH a b'), {
    error: "ERR unknown command 'NOSUCH', with args beginning with: 'a' 'b' ",
  });
  const context = { index: 0, timeMicros: 1, nowMicros: 1 };
  for (const request of [[], [99, 0, 0, 0, 0], [0, 0, 0, 0, 0, 9]]) {
    const query = Uint8Array.from(request);
    t.match(decodeReply(server.machine.read(query, context) as Uint8Array), { error: /^ERR/ });
    t.match(decodeReply(server.machine.apply(query, { index: 1, timeMicros: 1 })), {
      error: /^ERR/,
    });
  }
  t.same(server.bytes(), before);
  t.same(server.statistics(), [[0, 1, 0]]);
  t.end();
});

test('redis: RANDOMKEY and the keys of a slot', (t) => {
  const server = new Server();
  for (const key of ['a', 'b', 'c', '{a}x']) server.do(`SET ${key} v`);
  const drawn = new Set([...Array(20).keys()].map((random) => server.read('RANDOMKEY', 0, random)));
  t.same([...drawn].sort(), ['a', 'b', 'c', '{a}x'], 'the query supplies the randomness');
  t.equal(server.read('CLUSTER COUNTKEYSINSLOT 15495'), 2);
  t.same(server.read('CLUSTER GETKEYSINSLOT 15495 1'), ['a']);
  t.match(server.read('CLUSTER COUNTKEYSINSLOT 16384'), { error: 'ERR Invalid slot' });
  t.end();
});

const key = fc.nat(40).map((n) => `k${n}`);
const change = fc.oneof(
  {
    weight: 80,
    arbitrary: fc.tuple(key, fc.nat(60)).map(([k, n]) => `SET ${k} ${'v'.repeat(n)}w`),
  },
  { weight: 40, arbitrary: key.map((k) => `APPEND ${k} ab`) },
  { weight: 40, arbitrary: fc.tuple(key, fc.nat(50)).map(([k, n]) => `SETRANGE ${k} ${n} xyz`) },
  { weight: 40, arbitrary: key.map((k) => `DEL ${k}`) },
  { weight: 20, arbitrary: fc.tuple(key, key).map(([a, b]) => `RENAME ${a} ${b}`) },
  { weight: 20, arbitrary: fc.tuple(key, key).map(([a, b]) => `COPY ${a} ${b} REPLACE`) },
  { weight: 40, arbitrary: fc.tuple(key, fc.nat(40)).map(([k, n]) => `PEXPIRE ${k} ${n + 1}`) },
  { weight: 20, arbitrary: key.map((k) => `PERSIST ${k}`) },
  {
    weight: 20,
    arbitrary: fc.tuple(key, fc.nat(9)).map(([k, n]) => `CONCLAVE.SESSION s ${n} INCR ${k}`),
  },
  { weight: 1, arbitrary: fc.constant('FLUSHALL') },
  { weight: 40, arbitrary: fc.constant('wait') },
  { weight: 20, arbitrary: fc.constant('RANDOMKEY') },
  { weight: 20, arbitrary: fc.constant('SCAN 0 COUNT 5') },
  { weight: 20, arbitrary: fc.constant('DBSIZE') },
);

function perform(server: Server, lines: readonly string[]): unknown[] {
  return lines.map((line) => {
    if (line !== 'wait') return server.do(line, 0x9e37_79b9 * line.length + server.timeMs);
    server.timeMs += 7;
    return undefined;
  });
}

test('redis: a snapshot is unaffected by commands that are applied while it is written', async (t) => {
  await fc.assert(
    fc.property(
      fc.array(change, { maxLength: 100 }),
      fc.array(fc.array(change, { maxLength: 10 }), { maxLength: 30 }),
      (before, meanwhile) => {
        const server = new Server();
        perform(server, before);
        const expected = server.bytes();
        const pieces: Uint8Array[] = [];
        const rest = meanwhile.values();
        for (const chunk of server.machine.snapshot()) {
          pieces.push(chunk.slice());
          perform(server, rest.next().value ?? []);
        }
        t.same(concatenate(pieces), expected);
        // A shard moves in them.
        const moved = new ShardDatabases({ chunkBytes: 50 });
        for (const piece of pieces) moved.load(piece);
        t.same(concatenate([...moved.snapshot()]), expected);
      },
    ),
    { numRuns: 60 },
  );
});

test('redis: a restored replica behaves like the original', async (t) => {
  await fc.assert(
    fc.property(
      fc.array(change, { maxLength: 150 }),
      fc.array(change, { maxLength: 150 }),
      (first, second) => {
        const server = new Server();
        perform(server, first);
        const copy = server.copy();
        t.same(copy.machine.dueMicros(), server.machine.dueMicros());
        t.same(perform(copy, second), perform(server, second));
        t.same(copy.bytes(), server.bytes());
      },
    ),
    { numRuns: 60 },
  );
});

test('redis: a scan terminates, and finds every key that exists throughout it', async (t) => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(change, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 60 }),
      fc.integer({ min: 1, max: 5 }),
      (meanwhile, count) => {
        const server = new Server();
        for (let i = 0; i < 40; i++) server.do(`SET k${i} v`);
        const stayed = new Set(server.read('KEYS *') as string[]);
        const found: string[] = [];
        let cursor = '0';
        let calls = 0;
        do {
          const page = server.do(`SCAN ${cursor} COUNT ${count}`) as [string, string[]];
          cursor = page[0];
          found.push(...page[1]);
          if (cursor !== '0') {
            perform(server, meanwhile[calls++ % meanwhile.length] as string[]);
            const there = new Set(server.do('KEYS *') as string[]);
            for (const name of stayed) if (!there.has(name)) stayed.delete(name);
          }
        } while (cursor !== '0' && calls < 100);
        t.equal(cursor, '0', 'it ends');
        // A key that was away in between may be missed.
        const missed = [...stayed].filter((name) => !found.includes(name));
        t.same(
          missed.filter((name) => !meanwhile.flat().some((line) => line.includes(name))),
          [],
        );
        t.equal(new Set(found).size <= 41, true);
      },
    ),
    { numRuns: 60 },
  );
});

test('redis: a cursor stays valid when the table is compacted', (t) => {
  const server = new Server();
  for (let i = 0; i < 4000; i++) server.do(`SET k${i} v`);
  const [cursor, first] = server.do('SCAN 0 COUNT 2000') as [string, string[]];
  for (let i = 0; i < 4000; i++) if (i % 4 > 0) server.do(`DEL k${i}`);
  const [end, second] = server.do(`SCAN ${cursor} COUNT 4000`) as [string, string[]];
  t.equal(end, '0');
  const found = new Set([...first, ...second]);
  for (let i = 0; i < 4000; i += 4) if (!found.has(`k${i}`)) t.fail(`k${i} was missed`);
  t.same(server.copy().do(`SCAN ${cursor} COUNT 4000`), [end, second], 'on another replica, too');
  t.end();
});
