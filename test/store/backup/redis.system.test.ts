/** Backups of a Redis server under load and faults, and the stores that are restored from them. */
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { t as file, type Test, test } from 'tap';
import { decodeBackupQuery } from '../../../actors/rsm/backup-protocol.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { type RedisServerOptions, restore, startServer } from '../../../src/entry/lazy.js';
import { RedisServer } from '../../../src/services/redis/server/serve-redis.js';
import { RedisMachine } from '../../../src/services/redis/store/redis-machine.js';
import { BackupReader, verifyFile } from '../../../src/store/backup/backup-file.js';
import { type BackupSubject, backUp } from '../../../src/store/backup/take-backup.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave } from '../../tools/cli/child.js';
import { until } from '../../until.js';

file.setTimeout(0);

const range = (length: number) => Array.from({ length }, (_, at) => at);

async function serverWith(t: Test, options: RedisServerOptions) {
  const server = await startServer({
    port: 0,
    replicas: 1,
    memory: options.dataDir === undefined,
    ...options,
  });
  const wire = new WireClient(server.port);
  t.teardown(() => {
    wire.close();
    return server.close();
  });
  return { server, wire };
}

/** The keys of database 0 in a backup. Throws if a key is in two shards. */
async function keysIn(path: string): Promise<Map<string, string>> {
  const { offsets } = await verifyFile(path);
  const reader = new BackupReader(path);
  const keys = new Map<string, string>();
  for (const offset of offsets) {
    const machine = new RedisMachine();
    const pieces = Array.from(reader.shardAt(offset), (piece) => Buffer.from(piece));
    new Replicated(machine, new Sessions(1)).restore(0, Buffer.concat(pieces));
    for (const item of machine.keyspace.items()) {
      const key = Buffer.from(item.key).toString();
      if (keys.has(key)) throw new Error(`${key} is in two shards`);
      keys.set(key, Buffer.from(item.value).toString());
    }
  }
  reader.close();
  return keys;
}

/** Delays the capture of group 2, as a slow link would. */
function withSlowGroup(server: RedisServer): BackupSubject {
  const subject = RedisServer.storeOf(server).backupSubject;
  const groups: BackupSubject['groups'] = async () =>
    (await subject.groups())?.map((group) => ({
      ...group,
      client: () => {
        const client = group.client();
        return (
          client && {
            ask: async (kind, bytes, ...limits) => {
              if (group.gid === 2 && decodeBackupQuery(bytes).operation === 'capture')
                await delay(30);
              return client.ask(kind, bytes, ...limits);
            },
          }
        );
      },
    }));
  return { ...subject, groups };
}

test('backup: it is one point in time, while shards move and groups join and leave', async (t) => {
  const path = join(t.testdir(), 'backup');
  const { server, wire } = await serverWith(t, { groups: 2, shards: 8 });
  const KEYS = 24;
  let [acknowledged, isChanging] = [0, true];
  const write = async () => {
    const reply = await wire.ask('SET', `k${acknowledged % KEYS}`, `${acknowledged}`);
    if (reply === 'OK') acknowledged++;
  };
  while (acknowledged < KEYS) await write();
  const writing = (async () => {
    while (isChanging) await write();
  })();
  const { admin } = server.store;
  const changing = (async () => {
    for (const _ of range(2)) {
      await admin.join(3);
      await admin.move(range(8), 2);
      await admin.leave(1);
      await admin.join(1);
      await admin.leave(3);
    }
  })().finally(() => {
    isChanging = false;
  });
  do {
    const before = acknowledged;
    await backUp(withSlowGroup(server), path, undefined);
    const values = [...(await keysIn(path)).values()].map(Number).sort((a, b) => a - b);
    const last = values.at(-1) as number;
    const expected = range(KEYS).map((at) => last - KEYS + 1 + at);
    if (last < before - 1 || `${values}` !== `${expected}`) t.fail(`after ${before}: ${values}`);
  } while (isChanging);
  await t.resolves(Promise.all([writing, changing]));
});

test('restore: keys, expiry times and functions are kept, and versions only grow', async (t) => {
  const root = t.testdir();
  const from = join(root, 'backup');
  const old = await serverWith(t, { groups: 2, shards: 8 });
  const large = 'x'.repeat(1_100_000);
  const library = "#!lua name=l\nredis.register_function('f', function() return 7 end)";
  for (const at of range(40)) await old.wire.ask('SET', `k${at}`, `v${at}`);
  await old.wire.ask('SET', 'large', large);
  await old.wire.ask('SET', 'lasting', 'v', 'EXAT', '4102444800');
  await old.wire.ask('FUNCTION', 'LOAD', library);
  // A move shifts the clocks of its shards, which must not prevent transactions across them.
  await old.server.store.admin.move([0, 7], 2);
  await old.wire.ask('SET', 'brief', 'v', 'PX', '300');
  const info = await old.server.backup(from);
  t.match(info, { content: 'redis', shards: 8, sizeBytes: statSync(from).size });
  t.equal(statSync(from).mode & 0o777, 0o600);
  await until(async () => (await old.wire.ask('EXISTS', 'brief')) !== 1);
  /** Rewrites an old key, a new key and a key of an unused database, and returns the versions. */
  const versionsIn = async (wire: WireClient): Promise<number[]> => {
    const versions: number[] = [];
    for (const [database, key] of [
      ['0', 'k1'],
      ['5', 'new'],
      ['0', 'new'],
    ] as const) {
      await wire.ask('SELECT', database);
      for (const _ of range(3)) await wire.ask('SET', key, 'later');
      versions.push(((await wire.ask('CONCLAVE.GET', key)) as [string, number])[1]);
    }
    return versions;
  };
  let highest = await versionsIn(old.wire);
  for (const name of ['first', 'second']) {
    const dataDir = join(root, name);
    await restore({ from, dataDir });
    await t.rejects(startServer({ port: 0, dataDir, shards: 16 }), /has 8 shards, not 16/);
    const started = await serverWith(t, { dataDir });
    const keys = range(40).map((at) => `k${at}`);
    const script = "return redis.call('MGET', unpack(KEYS))";
    t.same(
      await started.wire.ask('EVAL', script, '40', ...keys),
      range(40).map((at) => `v${at}`),
    );
    t.ok((await started.wire.ask('GET', 'large')) === large);
    t.equal(await started.wire.ask('GET', 'brief'), null, 'the downtime counts');
    const expiry = (await started.wire.ask('EXPIRETIME', 'lasting')) as number;
    t.ok(Math.abs(expiry - 4_102_444_800) <= 1);
    t.equal(await started.wire.ask('FCALL', 'f', '0'), 7);
    await started.server.store.admin.snapshot(1);
    await started.server.close();
    const versions = await versionsIn((await serverWith(t, { dataDir })).wire);
    t.ok(
      versions.every((it, at) => it - 3 > (highest[at] as number)),
      `${versions} > ${highest}`,
    );
    highest = versions;
  }
});

test('backup: a stalled reader blocks no write, and a failover restarts the backup', async (t) => {
  const root = t.testdir();
  const path = join(root, 'backup');
  const { server, wire } = await serverWith(t, { replicas: 3 });
  for (const at of range(40)) await wire.ask('SET', `k${at}`, 'x'.repeat(100_000));
  const stream = new PassThrough();
  const backup = server.backup(stream);
  await once(stream, 'readable');
  t.equal(await wire.ask('SET', 'during', 'v'), 'OK');
  t.ok(stream.readableLength + stream.writableLength < 500_000, 'the backup waits for its reader');
  await server.kill(server.leader());
  writeFileSync(path, await buffer(stream));
  t.equal((await backup).sizeBytes, statSync(path).size);
  t.equal((await keysIn(path)).size, 41);

  const before = readFileSync(path);
  await t.rejects(server.backup(path, { signal: AbortSignal.abort() }), { code: 'INTERRUPTED' });
  await t.rejects(server.backup(join(root, 'no', 'folder')), { code: 'OUTPUT' });
  t.ok(before.equals(readFileSync(path)), 'a failed backup keeps the previous file');
  t.same(readdirSync(root), ['backup']);
  for (const _ of range(10)) {
    const broken = new Writable({ write: (_bytes, _encoding, done) => done(new Error('broken')) });
    await t.rejects(server.backup(broken), { code: 'OUTPUT', message: /broken/ });
  }
  t.match(await wire.ask('CONCLAVE.ADMIN', 'backup', path), { message: /writes no files/ });
  const cut = await conclave(['admin', 'backup', '-', '--port', `${server.port}`], {
    closeStdout: true,
  });
  t.not(cut.code, 0, 'an incomplete backup is a failure');
  // Clients that vanish fill the server's limit, but only for a moment.
  for (const _ of range(8)) await wire.ask('CONCLAVE.ADMIN', 'backup-start');
  const download = () => conclave(['admin', 'backup', path, '--port', `${server.port}`]);
  let ended = await download();
  while (/in progress/.test(ended.stderr)) ended = await download();
  t.match(ended, { code: 0, stdout: /^wrote / });
  await server.close();
  await t.rejects(server.backup(path), { code: 'CLOSED' });
});

test('restore: cluster mode warns of the keys in other databases', async (t) => {
  const [from, dataDir] = [join(t.testdir(), 'backup'), join(t.testdirName, 'data')];
  const { server, wire } = await serverWith(t, {});
  await wire.ask('SELECT', '3');
  await wire.ask('MSET', 'a', '1', 'b', '2');
  await server.backup(from);
  await restore({ from, dataDir });
  const lines: string[] = [];
  await serverWith(t, {
    dataDir,
    cluster: true,
    onEvent: (it) => it.type === 'log' && lines.push(it.message),
  });
  t.match(lines.join('\n'), /hides other keys \(2 in database 3\)/);
});
