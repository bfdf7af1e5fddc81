/** History and times in a real cluster, through shard moves and a restore. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { createMachine } from 'xstate';
import { connectDurable, type Durable, startDurable } from '../../../src/entry/durable.js';
import { restore } from '../../../src/entry/lazy.js';
import { freePorts } from '../../store/bootstrap/fleet.js';

file.setTimeout(0);

const machines = { m: createMachine({}) };
type Store = Durable<typeof machines>;

/** Reads every instance, in pages of one. */
async function contentsOf(durable: Store) {
  const all = [];
  for (let cursor: string | undefined; ;) {
    const { value: item } = await durable.list('m', { cursor, limit: 1 }).next();
    if (!item) return all;
    const { snapshot: _, ...fields } = item;
    all.push({ ...fields, steps: await durable.get('m', item.id).history() });
    cursor = item.cursor;
  }
}

test('history survives moves and a restore', async (t) => {
  const [folder, ports] = [t.testdir(), await freePorts(3)];
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const optionsOf = (peerPort: number) => {
    const dataDir = join(folder, `${peerPort}`);
    return { machines, join: servers, peerPort, dataDir, groups: 1, shards: 4 };
  };
  const stores: Store[] = await Promise.all(ports.map((it) => startDurable(optionsOf(it))));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));

  await using client = await connectDurable({ servers, machines, history: true, worker: false });
  const ids = [...'abcde'];
  for (const id of ids) await client.create('m', id);
  const server = stores[0] as Store;
  const sends = ids.map((id) => client.get('m', id).send({ type: 'after' }));
  await Promise.all(sends);
  const contents = await contentsOf(client);
  t.equal(contents.length, ids.length);
  for (const { createdAt, updatedAt, steps } of contents) {
    t.same(
      steps.map(({ event }) => event.type),
      ['xstate.init', 'after'],
    );
    t.same([createdAt, updatedAt], [steps[0]?.time, steps.at(-1)?.time]);
    t.ok(Math.abs(Date.now() - updatedAt.getTime()) < 86_400_000, 'the time is a Unix time');
  }
  await server.store.admin().join([{ gid: 2 }]);
  t.same(await contentsOf(client), contents);
  const [from, dataDir] = [join(folder, 'backup'), join(folder, 'restored')];
  await server.backup(from);
  await restore({ from, dataDir });
  await using restored = await startDurable({ machines, dataDir });
  t.same(await contentsOf(restored), contents);
});
