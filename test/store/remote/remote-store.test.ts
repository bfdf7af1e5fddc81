/** The calls of a connected remote client. */
import { test } from 'tap';
import { frameOf, ScriptedServers, STATUS, welcome } from './scripted-servers.js';

async function connected(): Promise<ScriptedServers> {
  const servers = new ScriptedServers({ a: welcome({ nodes: ['n1', 'n2', 'n3'] }) });
  await servers.connect();
  return servers;
}

function read({ store, loop }: ScriptedServers): Promise<unknown> {
  const result = store.client().shard(0).result('read', Uint8Array.of(1), String, 1000);
  loop.advance();
  return result;
}

test('remote store: a call that a replica does not answer goes to another replica', async (t) => {
  const servers = await connected();
  void read(servers);
  const id = servers.calls[0]?.id as number;
  servers.send(frameOf({ type: 'reply', id, payload: new Uint8Array() }));
  t.equal(new Set(servers.calls.map(({ to }) => to)).size, 2);
});

test('remote store: close() fails the pending calls, and leaves no timer', async (t) => {
  const servers = await connected();
  const rejected = t.rejects(read(servers), { code: 'CLOSED' });
  await servers.store.close();
  t.equal(servers.handleCount(), 0);
  await rejected;
});

test('remote store: writes are refused only while the server reports a shortage', async (t) => {
  const servers = await connected();
  const { store } = servers;
  const shortage = { code: 'DISK_FULL', message: 'full' } as const;
  servers.send(frameOf({ type: 'status', status: { ...STATUS, shortages: [shortage] } }));
  t.throws(store.assertCapacity, shortage);
  servers.send(frameOf({ type: 'status', status: STATUS }));
  t.doesNotThrow(store.assertCapacity);
  t.equal(store.lastShortage()?.code, 'DISK_FULL');
});
