/**
 * Clients write while leaders are killed or partitioned, and while the whole process is killed. The
 * history must be linearizable, and no acknowledged write may be lost. `chaos.long.test.ts` kills
 * the process a hundred times.
 */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { type RedisServer, startServer } from '../../../src/services/redis/index.js';
import { checkLinearizable, models, type Operation } from '../../../src/tools/checker/public.js';
import { served } from '../../tools/cli/served.js';
import { count, drive, nanos } from './recorded-clients.js';
import { WireClient } from './wire-client.js';

const KILLS = Number(process.env['CONCLAVE_KILLS'] ?? 3);
file.setTimeout(0);

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

test('Redis server: the history is linearizable while leaders are killed and isolated', async (t) => {
  const dataDir = t.testdir();
  const server: RedisServer = await startServer({ dataDir, port: 0, maxRaftState: 65_536 });
  t.teardown(() => server.close());
  const history: Operation[] = [];
  let isOver = false;
  const wires = [1, 2, 3, 4, 5].map(() => new WireClient(server.port));
  const clients = wires.map((wire, at) => drive(at, wire, history, () => isOver));
  /** Goes on when the clients have been answered some more: whatever happened, the store is up. */
  const progress = async (more: number): Promise<void> => {
    const wanted = count(history, true) + more;
    while (count(history, true) < wanted) await pause(10);
  };
  for (let round = 1; round <= 2; round++) {
    await progress(100);
    const dying = await server.leader();
    await server.kill(dying);
    await progress(50);
    await server.restart(dying);
    await progress(50);
    const lonely = await server.leader();
    const others = server.nodes.filter((node) => node !== lonely);
    for (const other of others) server.network.cut(lonely, other);
    for (const other of others) server.network.cut(other, lonely);
    await progress(50);
    server.network.heal();
  }
  await progress(100);
  isOver = true;
  await Promise.all(clients);
  const { verdict } = checkLinearizable(history, models.kv, { timeoutMs: 20_000 });
  const what = `${count(history, true)} outcomes known, ${count(history, false)} unknown`;
  t.equal(verdict, 'linearizable', what);
});

const MOVE = ['CONCLAVE.ADMIN', 'move', '0,2,4,6'];

test('serve: nothing acknowledged is lost by kill -9 of the whole process', async (t) => {
  const data = join(t.testdir(), 'data');
  // With one replica per group, no other replica can restore lost data.
  const words = ['--port', '0', '--data', data, '--replicas', '1'];
  const history: Operation[] = [];
  const positions = [0, 0, 0, 0];
  for (let kill = 1; kill <= KILLS; kill++) {
    const it = await served(words);
    const clients = positions.map(async (from, at) => {
      positions[at] = await drive(at, new WireClient(it.port), history, () => false, from);
    });
    const wanted = count(history, true) + 40;
    while (count(history, true) < wanted) await pause(1);
    // The shards of two of the keys are on their way when it happens.
    new WireClient(it.port).ask(...MOVE, String(1 + (kill % 2))).catch(() => {});
    await pause(Math.random() * 150);
    await it.stop('SIGKILL');
    await Promise.all(clients);
  }
  const last = await served(words);
  const wire = new WireClient(last.port);
  for (let key = 0; key < 4; key++) {
    const call = nanos();
    const value = await wire.ask('GET', `key-${key}`);
    const result = { ok: true, value };
    const base = { client: `last.${key}`, op: 'get', key: `key-${key}` };
    history.push({ ...base, call, result, return: nanos() });
  }
  t.equal((await last.stop('SIGTERM')).code, 0);
  const { verdict } = checkLinearizable(history, models.kv, { timeoutMs: 20_000 });
  const what = `${count(history, true)} outcomes known, ${count(history, false)} unknown`;
  t.equal(verdict, 'linearizable', what);
});
