import type { Test } from 'tap';
import { type StoreOptions, startDurable, startStore } from '../../../src/entry/lazy.js';
import type { Transport } from '../../../src/runtime/gateway/transport.js';
import { Durable } from '../../../src/services/durable/api/start-durable.js';
import { DURABLE_CONTENT } from '../../../src/services/durable/durable-content.js';
import { settingsOf } from '../../../src/services/durable/options.js';
import { KV_CONTENT } from '../../../src/services/kv/kv-content.js';
import { KvStore } from '../../../src/services/kv/kv-store.js';
import { CALL_BYTES_MAX, CALLS_MAX } from '../../../src/store/remote/client-protocol.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { type Handshake, ServerConnection } from '../../../src/store/remote/server-connection.js';
import { ownOrAttach, type SharedContent } from '../../../src/store/remote/shared-store.js';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { machines } from './orders.js';

const MIB = 2 ** 20;
const FULL = { code: 'DISK_FULL' };

function optionsOf(t: Test, more: StoreOptions = {}): StoreOptions {
  return { dataDir: t.testdir(), attach: true, replicas: 1, fsync: false, ...more };
}

function closing<T extends { close(): Promise<void> }>(t: Test, handle: T): T {
  t.teardown(() => handle.close());
  return handle;
}

/** A client that does not refuse writes itself, as if the server's status were still in flight. */
async function uninformedClient(content: SharedContent, options: StoreOptions) {
  return Object.assign(await ownOrAttach(content, 'worker', options), { assertCapacity: () => {} });
}

test("limits: a client stays within the server's limits on calls in flight", async (t) => {
  for (const payload of [new Uint8Array(1), new Uint8Array(MIB)]) {
    let [sent, ended] = [0, 0];
    const transport = { dial: () => ({ write: () => sent++, destroy: () => {} }) };
    const place = { host: '127.0.0.1', port: 0 };
    const failures: string[] = [];
    const handshake = {
      hello: { isSpare: false },
      failed: ({ code }) => void failures.push(code),
    } as Handshake;
    const connection = new ServerConnection(
      transport as unknown as Transport,
      place,
      NODE_PORTS.loop,
      handshake,
    );
    for (let count = 0; count < 2_000; count++) {
      connection.call({ to: 'n1', kind: 'rsmSubmit', timeoutMs: 1, payload }, () => ended++);
    }
    connection.close();
    t.same(failures, ['UNREACHABLE']);
    t.ok(
      sent > 1 && sent <= CALLS_MAX() && sent * payload.length <= CALL_BYTES_MAX(),
      `${sent} calls`,
    );
    t.equal(ended, 2_000);
  }
});

// This repeats the test above with a real store.
repeatTest(
  'limits: an attached client writes 140 MiB at once, and reads them as one value',
  async (t) => {
    const options = optionsOf(t, { replicas: 3, maxRaftState: -1 });
    closing(t, await startStore(options));
    const clerk = closing(t, await startStore(options)).clerk();
    const part = new Uint8Array(MIB);
    await Promise.all(Array.from({ length: 140 }, () => clerk.append('k', part)));
    t.equal((await clerk.getBytes('k'))?.length, 140 * MIB);
  },
);

for (const layout of [{}, { groups: 1, shards: 2 }]) {
  test(`limits: a full server refuses a clerk's writes, with ${JSON.stringify(layout)}`, async (t) => {
    const options = optionsOf(t, { ...layout, maxMemory: 4 * MIB, onEvent: () => {} });
    const own = closing(t, await startStore(options)).clerk();
    const clerk = closing(t, new KvStore(await uninformedClient(KV_CONTENT, options))).clerk();
    await clerk.put('old', 'v');
    await clerk.put('large', new Uint8Array(5 * MIB));
    const full = { code: 'MEMORY_FULL' };
    await t.rejects(
      until(() => own.put('old', 'v').then(() => false)),
      full,
    );
    const writes: Promise<unknown>[] = [
      clerk.put('k', 'v'),
      clerk.append('k', 'v'),
      clerk.put('k', 'v', { ttlMs: 1000 }),
      clerk.atomic({ puts: [{ key: 'k', value: 'v' }] }),
      clerk.keepAlive('k', 'v'),
      clerk.fetchAppend('k', 'v'),
      clerk.putIf('k', 'v', 0),
    ];
    const deleted = clerk.delete('old');
    await Promise.all(writes.map((it) => t.rejects(it, full)));
    t.same([await deleted, await own.get('k')], [true, null]);
  });
}

test("limits: a full server refuses a client's create and send", async (t) => {
  const space = { freeBytes: 2 ** 40, reserveBytes: MIB };
  const options = optionsOf(t, { diskSpace: async () => space, onEvent: () => {} });
  const owner = closing(t, await startDurable({ ...options, machines }));
  const store = await uninformedClient(DURABLE_CONTENT, options);
  const client = closing(t, new Durable(store, settingsOf({ machines }), { machines }, undefined));
  const ledger = await client.create('ledger', '0');
  space.freeBytes = 0;
  await t.rejects(
    until(() => owner.create('ledger', '0').then(() => false)),
    FULL,
  );
  await t.rejects(client.create('ledger', '1'), FULL);
  await t.rejects(ledger.send({ type: 'add', number: 1 }), FULL);
  t.equal((await ledger.getSnapshot()).context.count, 0);
  await t.resolves(ledger.delete());
});
