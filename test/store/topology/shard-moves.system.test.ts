/** Restarts, `admin status`, metrics and logs during shard moves. */
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import {
  type LogRecord,
  restore,
  startServer,
  startStore,
  startTelemetry,
} from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { until } from '../../until.js';
import { ask, freePorts } from '../bootstrap/fleet.js';
import { valuesIn } from '../telemetry/scrape.js';

file.setTimeout(0);

/** With this option, a move never starts to copy. */
const STALLED = { mover: { movesMax: 0 } };
const SHARDS = 4;
/** One key of each shard. */
const KEYS = Array.from({ length: SHARDS }, (_, shard) => {
  const keys = Array.from({ length: 100 }, (_, at) => `k${at}`);
  return keys.find((key) => shardOf(slotOf(Buffer.from(key)), SHARDS) === shard) as string;
});

async function observed(t: Test) {
  const records: LogRecord[] = [];
  const telemetry = await startTelemetry({ onLog: (record) => records.push(record) });
  t.teardown(() => telemetry.close());
  const untilMoves = (count: number) =>
    until(async () => {
      return valuesIn(await telemetry.metrics(), 'unfinished_shard_moves')[0] === count;
    });
  return { telemetry, records, untilMoves };
}

repeatTest('a server that restarts during moves serves every shard, and is ready', async (t) => {
  const folder = t.testdir();
  const ports = await freePorts(3);
  const start = (peerPort: number, more = {}) => {
    const cluster = { join: ports.map((port) => `127.0.0.1:${port}`), peerPort };
    const dataDir = join(folder, String(peerPort));
    return startServer({
      ...cluster,
      dataDir,
      port: 0,
      groups: 2,
      shards: SHARDS,
      ...STALLED,
      ...more,
    });
  };
  const stores = await Promise.all(ports.map((port) => start(port)));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  const [first, , last] = stores;
  if (first === undefined || last === undefined) throw new Error('three servers have started');
  for (const key of KEYS) await ask(first.port, 'SET', key, key);
  const { admin } = first.store;
  for (const [count, change] of [
    [1, () => admin.move(2, 1)],
    [4, () => admin.leave(1)],
  ] as const) {
    change().catch(() => {});
    await until(async () => (await admin.status()).moves?.length === count);
  }
  await last.close();
  const { telemetry, untilMoves } = await observed(t);
  const restarted = await start(ports[2] as number, { telemetry });
  stores[2] = restarted;
  for (const key of KEYS) t.equal(await ask(restarted.port, 'GETSET', key, 'new'), key);
  await until(async () => (await telemetry.whyNotReady()) === undefined);
  await untilMoves(4);
});

repeatTest('a new or restored store has all its shards when it has started', async (t) => {
  const from = join(t.testdir(), 'backup');
  const dataDir = join(t.testdirName, 'restored');
  const size = { groups: 3, replicas: 1 };
  await using created = await startStore({ ...size, memory: true, shards: 1024 });
  t.has(await created.admin().status(), { complete: 1 });
  await created.backup(from);
  await restore({ from, dataDir });
  await using restored = await startStore({ ...size, dataDir });
  t.has(await restored.admin().status(), { complete: 1 });
});

test('admin status shows the serving groups, the moves, and the sizes and rates', async (t) => {
  const { telemetry, untilMoves } = await observed(t);
  const options = {
    port: 0,
    groups: 2,
    replicas: 1,
    memory: true,
    shards: SHARDS,
    telemetry,
    ...STALLED,
  };
  await using server = await startServer(options);
  const status = async (...flags: string[]) =>
    (await conclaveHere(['admin', '--port', `${server.port}`, 'status', ...flags])).stdout;
  await ask(server.port, 'SET', KEYS[1] as string, 'x'.repeat(100_000));
  await ask(server.port, 'SET', KEYS[2] as string, 'x');
  await untilMoves(0);
  await until(async () => {
    for (let reads = 0; reads < 20; reads++) await ask(server.port, 'GET', KEYS[3] as string);
    return /busiest shards\n.*\n +3 +2 +0 +0 B +[\d.,]+\n/.test(await status());
  });
  t.notMatch(await status(), /move/);

  server.store.admin.leave(1).catch(() => {});
  await untilMoves(2);
  await until(async () => /the copy to start/.test(await status()));
  const text = await status();
  t.match(text, /^ +1 +g1n1 +leader +\d+ +0-1\n +2 +g2n1 +leader +\d+ +2-3$/m);
  t.match(text, /^2 unfinished shard moves\n.*\ngroup 1 +group 2 +the copy to start +0-1$/m);
  t.match(text, /^largest shards\n.*\n +1 +1 +1 +97\.\d KiB .*\n +2 +2 +1 +\d+ B /m);
  t.match(JSON.parse(await status('--json')), {
    configuration: 2,
    groups: [{ group: 2, shards: [0, 1, 2, 3] }],
    leavingGroups: [{ group: 1, leader: 'g1n1' }],
    moves: [0, 1].map((shard) => ({ shard, from: 1, to: 2, configuration: 2, waitsFor: 'turn' })),
    shardDetails: [0, 1, 1, 0].map((keys, shard) => ({ shard, group: shard < 2 ? 1 : 2, keys })),
  });

  await server.kill('g1n1');
  const outage = await status();
  t.match(outage, /^ +1 +g1n1 +down +0-1$/m);
  t.match(outage, /^group 1 +group 2 +group 1, which is down +0-1$/m);
  t.match(outage, /^no sizes or rates from group 1: /m);
  await untilMoves(2);
});

test('admin status lists the shards of a group that is down with the controller', async (t) => {
  await using server = await startServer({
    port: 0,
    groups: 2,
    replicas: 1,
    shards: SHARDS,
    memory: true,
  });
  const status = async () =>
    (await conclaveHere(['admin', '--port', `${server.port}`, 'status'])).stdout;
  await until(async () => /^configuration 1$/m.test(await status()));
  for (const node of ['c1', 'g1n1']) await server.kill(node);
  const outage = await status();
  t.match(outage, /^ +1 +g1n1 +down +0-1\n +2 +g2n1 .* 2-3$/m);
  t.match(outage, /^shard moves unknown: the controller is not responding$/m);
});

test('a new replica logs the moves after it has joined, and none that it replays', async (t) => {
  const folder = t.testdir();
  const ports = await freePorts(2);
  const start = (peerPort: number, members: readonly number[], more = {}) => {
    const cluster = { join: members.map((port) => `127.0.0.1:${port}`), peerPort };
    const dataDir = join(folder, String(peerPort));
    return startStore({ ...cluster, dataDir, groups: 2, replicas: 1, shards: SHARDS, ...more });
  };
  await using first = await start(ports[0] as number, ports.slice(0, 1));
  const admin = first.admin();
  // Group 2 only receives shards. After a deletion, it would replace its log by a snapshot.
  await admin.move(0, 2);
  const { telemetry, records, untilMoves } = await observed(t);
  await using _second = await start(ports[1] as number, ports, { telemetry });
  await admin.addReplica(2, { count: 2 });
  await admin.move(1, 2);
  const moves = () => records.filter(({ event }) => event.startsWith('shard_move'));
  await until(async () => moves().some((it) => it.event === 'shard_moved' && it['shard'] === 1));
  t.match(moves(), [
    { event: 'shard_move_started', shard: 1 },
    { event: 'shard_moved', shard: 1 },
  ]);
  await untilMoves(0);
});
