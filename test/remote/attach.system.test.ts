import { once } from 'node:events';
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { createMachine } from 'xstate';
import { startDurable, startStore } from '../../src/index.js';
import { SocketTransport } from '../../src/runtime/gateway/socket-transport.js';
import { readAttachPort } from '../../src/store/remote/attach-port.js';
import { type Candidate, RemoteStore } from '../../src/store/remote/remote-store.js';
import { machines } from './orders.js';
import { kill, startProcess } from './processes.js';

for (const layout of [{}, { groups: 1, shards: 2 }]) {
  test(`attach: sends apply once across a takeover, with ${JSON.stringify(layout)}`, async (t) => {
    const options = { dataDir: t.testdir(), attach: true, replicas: 1, ...layout };
    const owner = startProcess(t, 'owner', options);
    await once(owner, 'message');
    const handles = await Promise.all([0, 1].map(() => startDurable({ ...options, machines })));
    t.teardown(() => Promise.all(handles.map((it) => it.close())));
    const counts = handles.map(async (durable, id) => {
      const ledger = await durable.create('ledger', `${id}`);
      for (let sent = 0; sent < 100; sent++) {
        if (sent === 50) setImmediate(kill, owner);
        await ledger.send({ type: 'add', number: 1 });
      }
      return (await ledger.getSnapshot()).context.count;
    });
    t.same(await Promise.all(counts), [100, 100]);
  });
}

test('attach: of simultaneous starts one owns the store, and its clients keep their locks', async (t) => {
  const options = { dataDir: t.testdir(), attach: true, replicas: 1 };
  const stores = await Promise.all([0, 1, 2].map(() => startStore(options)));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  const roles = await Promise.all(stores.map((it) => it.leader().catch(({ code }) => code)));
  t.same(roles.toSorted(), ['USAGE', 'USAGE', 'n1']);
  const held = await stores[roles.indexOf('USAGE')]?.clerk().lock('l').acquire({ ttlMs: 600_000 });
  await stores[roles.indexOf('n1')]?.close();
  t.equal(await held?.release(), true);
});

test('attach: after a second start in one process, timers run the edited machine', async (t) => {
  const dataDir = t.testdir();
  const start = async (target: string) => {
    const states = { waiting: { after: { 1: target } }, old: {}, edited: {} };
    const m = createMachine({ initial: 'waiting', states });
    const durable = await startDurable({ dataDir, attach: true, replicas: 1, machines: { m } });
    t.teardown(() => durable.close());
    return durable;
  };
  const [first, second] = [await start('old'), await start('edited')];
  const outcome = async (id: string): Promise<unknown> => {
    await first.create('m', id);
    // A call would fire the overdue timer itself, but `list` only reads.
    for (;;) {
      for await (const it of first.list('m')) {
        if (it.id === id && it.snapshot.value !== 'waiting') return it.snapshot.value;
      }
    }
  };
  t.equal(await outcome('1'), 'edited');
  await second.close();
  t.equal(await outcome('2'), 'old');
});

test('attach: both ends must know the private file of this very directory', async (t) => {
  const folder = t.testdir({ data: {}, copy: {} });
  const [dataDir, file] = [join(folder, 'data'), join(folder, 'data', 'attach.json')];
  const owner = await startStore({ dataDir, attach: true, replicas: 1 });
  t.teardown(() => owner.close());
  t.equal(statSync(file).mode & 0o777, 0o600);
  const port = readAttachPort(dataDir) as Candidate;
  for (const [field, message] of [
    ['token', /wrong token/],
    ['proof', /does not own/],
  ] as const) {
    const candidates = () => [{ ...port, [field]: 'other' }];
    const transport = new SocketTransport(undefined);
    const client = new RemoteStore({ content: 'kv', role: 'caller', transport, candidates });
    t.match(await client.connect(undefined), { message });
    await client.close();
  }
  writeFileSync(join(folder, 'copy', 'attach.json'), readFileSync(file));
  t.equal(readAttachPort(join(folder, 'copy')), undefined);
  await t.rejects(startStore({ dataDir }), { code: 'DATA_LOCKED', message: /pass attach: true/ });
  await t.rejects(startDurable({ dataDir, attach: true, machines }), { code: 'REFUSED' });
  await t.rejects(startStore({ attach: true }), { code: 'USAGE' });
});

test('attach: a client closes instead of taking over a deleted directory', async (t) => {
  const options = { dataDir: join(t.testdir(), 'data'), attach: true, replicas: 1 };
  const owner = startProcess(t, 'owner', options);
  await once(owner, 'message');
  const durable = await startDurable({ ...options, machines });
  t.teardown(() => durable.close());
  await durable.create('ledger', '0');
  rmSync(options.dataDir, { recursive: true });
  await kill(owner);
  await t.rejects(durable.create('ledger', '1'), { code: 'CLOSED' });
});

test('attach: a process that would replay the log with another session TTL is refused', async (t) => {
  const options = { dataDir: t.testdir(), attach: true, replicas: 1 };
  const owner = await startStore(options);
  t.teardown(() => owner.close());
  const attach = async (sessionTtlMs: number) => {
    await (await startStore({ ...options, sessionTtlMs })).close();
  };
  await t.rejects(attach(100), { code: 'USAGE', message: /sessionTtlMs: 3600000/ });
  await t.resolves(attach(3_600_000));
});
