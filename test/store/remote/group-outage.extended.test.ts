/** Three servers hold one group each. One of them stops, and takes the controller with it. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { createMachine } from 'xstate';
import { shardOf as shardOfInstance } from '../../../actors/durable/protocol.js';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import { connectDurable, startDurable } from '../../../src/entry/lazy.js';
import type * as Conclave from '../../../src/index.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { importPrevious, skip } from '../../upgrade/previous-release.js';
import { ask, Fleet, freePorts } from '../bootstrap/fleet.js';
import { open, startServers } from './servers.js';

file.setTimeout(0);

const SHARDS = 6;
const KEYS = Array.from({ length: 40 }, (_, at) => `key${at}`);
const shardOfKey = (key: string): number => shardOf(slotOf(Buffer.from(key)), SHARDS);

test('group outage: old and new clients keep using other groups', { skip }, async (t) => {
  const released = await importPrevious();
  const { servers, stores } = await startServers(t, 3, { groups: 3, replicas: 1, shards: SHARDS });
  const [victim, survivor] = stores as [Conclave.KvStore, Conclave.KvStore];
  const { controller, groups } = await survivor.admin().status();
  t.match(controller.replicas, [{ node: /@s0$/ }]);
  const lost = groups.filter(({ leader }) => leader?.endsWith('@s0')).flatMap((it) => it.shards);
  const keys = KEYS.filter((key) => !lost.includes(shardOfKey(key)));
  const appendAll = (store: Conclave.KvStore) =>
    Promise.all(keys.map((key) => store.clerk().append(key, 'x')));
  const running = await open(t, servers.slice(0, 1));
  await appendAll(running);
  await victim.close();

  const stalled = running.clerk().get(KEYS.find((key) => !keys.includes(key)) as string);
  // A new client has no shard configuration, so it waits until its server reports the outage.
  await appendAll(await open(t, servers.slice(1, 2)));
  const old = await released.connectStore({ servers: servers.slice(1) });
  t.teardown(() => old.close());
  for (const store of [running, old, survivor]) await appendAll(store);
  for (const key of keys) t.equal(await running.clerk().get(key), 'xxxxx');
  await Promise.all([t.rejects(stalled, { code: 'CLOSED' }), running.close()]);
});

test('group outage: durable clients keep running the instances of the other groups', async (t) => {
  const states = { idle: { on: { go: 'busy' } }, busy: { after: { 1: 'done' } }, done: {} };
  const machines = { job: createMachine({ initial: 'idle', states }) };
  const [folder, ports] = [t.testdir(), await freePorts(3)];
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const options = { machines, join: servers, groups: 3, replicas: 1, shards: SHARDS };
  const hosts = await Promise.all(
    ports.map((peerPort, at) => {
      return startDurable({
        ...options,
        name: `s${at}`,
        peerPort,
        dataDir: join(folder, `s${at}`),
      });
    }),
  );
  t.teardown(() => Promise.all(hosts.map((it) => it.close())));
  const { groups } = await (hosts[1] as (typeof hosts)[1]).store.admin().status();
  const lost = groups.filter(({ leader }) => leader?.endsWith('@s0')).flatMap((it) => it.shards);
  const connect = async () => {
    const client = await connectDurable({ machines, servers: servers.slice(1) });
    t.teardown(() => client.close());
    return client;
  };
  const running = await connect();
  await hosts[0]?.close();

  for (const [at, client] of [await connect(), running].entries()) {
    const ids = KEYS.map((key) => `${key}-${at}`);
    const served = ids.filter((id) => !lost.includes(shardOfInstance(`job/${id}`, SHARDS)));
    const finished = served.map(async (id) => {
      const job = await client.create('job', id);
      await job.send({ type: 'go' });
      return (await job.waitFor((it) => it.matches('done'))).value;
    });
    t.same(new Set(await Promise.all(finished)), new Set(['done']));
  }
});

test('group outage: a Redis server stays ready, and takes over the clients', async (t) => {
  const words = ['--groups', '3', '--replicas', '1', '--shards', `${SHARDS}`];
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], ...words);
  const [healthPort] = await freePorts(1);
  const b = fleet.start('b', { words: [...words, '--health-port', `${healthPort}`] });
  await Promise.all([b, fleet.start('a'), fleet.start('c')].map((it) => it.ready()));
  const { groups } = JSON.parse(String(await ask(b.port, 'CONCLAVE.STATUS')));
  const { shards } = groups.find((it: { leader: string }) => it.leader.endsWith('@c'));
  const subscriber = new WireClient(b.port);
  t.teardown(() => subscriber.close());
  await subscriber.ask('SUBSCRIBE', '+switch-master');
  await ask(b.port, 'SENTINEL', 'SENTINELS', 'conclave');

  await fleet.get('a').end('SIGKILL');
  t.match(await subscriber.reply(), ['message', '+switch-master', new RegExp(` ${b.port}$`)]);
  const master = await ask(b.port, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'conclave');
  t.same(master, ['127.0.0.1', `${b.port}`]);
  t.equal((await fetch(`http://127.0.0.1:${healthPort}/readyz`)).status, 200);
  const key = KEYS.find((it) => shards.includes(shardOfKey(it))) as string;
  t.equal(await ask(b.port, 'SET', key, 'v'), 'OK');
});
