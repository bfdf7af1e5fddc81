/** A remote client with scripted servers, which exist only in memory. */
import { setImmediate } from 'node:timers/promises';
import { type Test, test } from 'tap';
import { FrameReader } from '../../../src/runtime/gateway/frames.js';
import type { Connection, Transport } from '../../../src/runtime/gateway/transport.js';
import { THREAD_LOOP } from '../../../src/runtime/support/event-loop.js';
import {
  clientFrame,
  messageIn,
  type RelayedCall,
  TO_CLIENT,
  TO_SERVER,
  type ToClient,
} from '../../../src/store/remote/client-protocol.js';
import { RemoteStore } from '../../../src/store/remote/remote-store.js';
import { clusterCandidates } from '../../../src/store/remote/server-connector.js';

const WELCOME = {
  address: 'client',
  proof: '',
  content: 'kv',
  shards: 1,
  isSharded: false,
  sessionTtlMicros: 1e9,
};
const STATUS = {
  nodes: ['n1', 'n2', 'n3'],
  clusterVersion: 1,
  shortages: [],
  members: ['a:1', 'b:1', 'c:1'],
  unservedNodes: [],
  restoredFrom: '',
};
/** No timer fires, so the client can only react to the servers. */
const LOOP = {
  ...THREAD_LOOP,
  after: () => ({}),
  every: () => ({}),
  cancel: () => {},
  soon: queueMicrotask,
  gather: queueMicrotask,
};

class Servers {
  /** The cluster that answers at each host. The other hosts are down. */
  readonly clusters = new Map<string, string>();
  readonly calls: RelayedCall[] = [];
  /** The client's end of the latest connection. */
  client!: Parameters<Transport['dial']>[1];

  readonly dial: Transport['dial'] = ({ host }, client) => {
    this.client = client;
    const cluster = this.clusters.get(host);
    queueMicrotask(() => {
      if (cluster === undefined) client.closed('it is down');
      else this.send({ type: 'welcome', welcome: { ...WELCOME, cluster }, status: STATUS });
    });
    const reader = new FrameReader((body) => {
      const message = messageIn(TO_SERVER, body);
      if (message.type === 'call') this.calls.push(message);
    });
    const write = (parts: readonly Uint8Array[]) =>
      parts.every((it) => reader.tryRead(Buffer.from(it)));
    return { write, destroy: () => {} } as unknown as Connection;
  };

  send(message: ToClient): void {
    this.client.received(Buffer.from(clientFrame(TO_CLIENT, message)));
  }
}

async function connectTo(t: Test, host: string) {
  const servers = new Servers();
  servers.clusters.set(host, 'own');
  const candidates = clusterCandidates([{ host, port: 1 }], LOOP, () => true);
  const store = new RemoteStore(
    { content: 'kv', role: 'caller', transport: servers, candidates },
    {
      loop: LOOP,
      newSecret: () => 'secret',
      hashSecret: String,
      randomSessionId: () => 1,
      warn: () => {},
    },
  );
  t.teardown(() => store.close());
  t.equal(await store.connect(undefined), undefined);
  return { servers, store };
}

const REPLACEMENTS = [
  ['a', ['a'], 'stays open'],
  ['a', ['b', 'c'], 'closes'],
  // Behind NAT, the members' own addresses lead to unrelated machines.
  ['nat', ['a', 'b', 'c'], 'stays open'],
  ['nat', ['nat'], 'closes'],
] as const;

for (const [given, taken, outcome] of REPLACEMENTS) {
  test(`remote store: a client of ${given} ${outcome} if ${taken} is foreign`, async (t) => {
    const { servers, store } = await connectTo(t, given);
    servers.clusters.clear();
    for (const host of taken) servers.clusters.set(host, 'other');
    servers.client.closed('it is down');
    await setImmediate();
    t.equal(store.closeReason?.code, outcome === 'closes' ? 'REFUSED' : undefined);
  });
}

test('remote store: a call that a replica does not answer goes to another replica', async (t) => {
  const { servers, store } = await connectTo(t, 'a');
  store
    .client()
    .shard(0)
    .ask('read', Uint8Array.of(1))
    .catch(() => {});
  await setImmediate();
  servers.send({ type: 'reply', id: servers.calls[0]?.id as number, payload: new Uint8Array() });
  await setImmediate();
  t.equal(new Set(servers.calls.map(({ to }) => to)).size, 2);
});

test('remote store: writes are refused only while the server reports a shortage', async (t) => {
  const { servers, store } = await connectTo(t, 'a');
  const shortage = { code: 'DISK_FULL', message: 'full' } as const;
  servers.send({ type: 'status', status: { ...STATUS, shortages: [shortage] } });
  t.throws(store.assertCapacity, shortage);
  servers.send({ type: 'status', status: STATUS });
  t.doesNotThrow(store.assertCapacity);
  t.equal(store.lastShortage()?.code, 'DISK_FULL');
});
