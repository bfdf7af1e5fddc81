import { once } from 'node:events';
import { cpSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createMachine } from 'xstate';
import { connectDurable, startDurable, startStore } from '../../../src/entry/lazy.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { VERSION_FILE } from '../../../src/runtime/storage/directory/data-directory.js';
import { readAttachPort } from '../../../src/store/remote/attach-port.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { RemoteStore } from '../../../src/store/remote/remote-store.js';
import type { Candidate } from '../../../src/store/remote/server-connector.js';
import { firstOrRest, repeatTest, scaledTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { freePorts } from '../bootstrap/fleet.js';
import { machines } from './orders.js';
import { kill, startProcess } from './processes.js';

for (const layout of firstOrRest([{}, { groups: 1, shards: 2 }])) {
  scaledTest(
    `attach: sends apply once across a takeover, with ${JSON.stringify(layout)}`,
    async (t) => {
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
    },
  );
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

for (const isAttached of [true, false]) {
  test(`reload: timers run the edited machine, ${isAttached ? 'attached' : 'connected'}`, async (t) => {
    const dataDir = t.testdir();
    const [peerPort = 0] = await freePorts(1);
    const servers = [`127.0.0.1:${peerPort}`];
    if (!isAttached) {
      const server = await startDurable({
        dataDir,
        join: servers,
        peerPort,
        replicas: 1,
        machines,
      });
      t.teardown(() => server.close());
    }
    const start = async (target: string, worker = true) => {
      const states = { waiting: { after: { 1: target } }, old: {}, edited: {} };
      const m = createMachine({ initial: 'waiting', states });
      // The rollback after `second.close()` takes seven leases.
      const options = { machines: { m }, leaseMs: 500, onError: () => {} };
      const durable = isAttached
        ? await startDurable({ ...options, dataDir, attach: true, replicas: 1 })
        : await connectDurable({ ...options, servers, worker });
      t.teardown(() => durable.close());
      return durable;
    };
    const [first, second] = [await start('old'), await start('edited')];
    if (!isAttached) await start('old', false);
    const outcome = async (id: string): Promise<unknown> => {
      await first.create('m', id);
      let state: unknown = 'waiting';
      // A call would fire the overdue timer itself, but `list` only reads.
      await until(async () => {
        for await (const it of first.list('m')) if (it.id === id) state = it.snapshot.value;
        return state !== 'waiting';
      });
      return state;
    };
    t.equal(await outcome('1'), 'edited');
    await second.close();
    t.equal(await outcome('2'), 'old');
  });
}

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
    const client = new RemoteStore(
      { content: 'kv', role: 'caller', transport, candidates },
      NODE_PORTS,
    );
    t.match(await client.connect(undefined), { message });
    await client.close();
  }
  writeFileSync(join(folder, 'copy', 'attach.json'), readFileSync(file));
  t.equal(readAttachPort(join(folder, 'copy')), undefined);
  await t.rejects(startStore({ dataDir }), { code: 'DATA_LOCKED', message: /pass attach: true/ });
  await t.rejects(startDurable({ dataDir, attach: true, machines }), { code: 'REFUSED' });
  await t.rejects(startStore({ attach: true, memory: true }), { code: 'USAGE' });
});

const LOSSES: Record<string, (dataDir: string) => void> = {
  deleted: (dataDir) => rmSync(dataDir, { recursive: true }),
  replaced: (dataDir) => {
    renameSync(dataDir, `${dataDir}.old`);
    cpSync(join(`${dataDir}.old`, VERSION_FILE), join(dataDir, VERSION_FILE));
  },
};

for (const [loss, lose] of Object.entries(LOSSES)) {
  test(`attach: a client closes instead of taking over a ${loss} directory`, async (t) => {
    const options = { dataDir: join(t.testdir(), 'data'), attach: true, replicas: 1 };
    const owner = startProcess(t, 'owner', options);
    await once(owner, 'message');
    const durable = await startDurable({ ...options, machines });
    t.teardown(() => durable.close());
    await durable.create('ledger', '0');
    lose(options.dataDir);
    await kill(owner);
    await t.rejects(durable.create('ledger', '1'), { code: 'CLOSED' });
  });
}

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

for (const layout of [{}, { groups: 1, shards: 2 }]) {
  test(`attach: options that cannot take over ${JSON.stringify(layout)} are refused`, async (t) => {
    const options = { dataDir: t.testdir(), attach: true, replicas: 1, ...layout };
    const owner = await startStore(options);
    t.teardown(() => owner.close());
    const join = [`127.0.0.1:${await freePorts(1)}`];
    for (const other of [
      { replicas: 3 },
      { replicas: ['a'] },
      { groups: 2 },
      { shards: 3 },
      { join },
    ]) {
      const start = startStore({ ...options, ...other }).then((it) => it.close());
      await t.rejects(start, { code: 'USAGE', message: /^(?!.*another directory)/ });
    }
  });
}

repeatTest('attach: the advice of DATA_LOCKED fits the owner', async (t) => {
  const dataDir = t.testdir();
  const owner = await startStore({ dataDir, replicas: 1 });
  t.teardown(() => owner.close());
  const locked = (message: RegExp) => ({ code: 'DATA_LOCKED', message });
  await t.rejects(startStore({ dataDir }), locked(/both here and in the start that owns/));
  await t.rejects(startStore({ dataDir, attach: true }), locked(/restart it with attach: true/));
  await t.rejects(startDurable({ dataDir, machines }), locked(/close the system that has it$/));
});
