import { test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { ConnectionHandler, Transport } from '../../../src/runtime/gateway/transport.js';
import { ClientConnection } from '../../../src/store/remote/client-connection.js';
import { CLIENT_PROTOCOL, type ServerStatus } from '../../../src/store/remote/client-protocol.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { ServerConnection } from '../../../src/store/remote/server-connection.js';

const WELCOME = {
  proof: '',
  cluster: 'cluster',
  content: 'kv',
  shards: 1024,
  isSharded: true,
  sessionTtlMicros: 1,
};

function pipeTo(handler: () => ConnectionHandler) {
  const write = (parts: readonly Uint8Array[]): void => handler().received(Buffer.concat(parts));
  return { write, waitingBytes: 0, end: () => {}, destroy: () => {} };
}

/** Resolves with the status in the welcome of a server that has this status. */
function welcomeFrom(status: ServerStatus): Promise<ServerStatus> {
  const dial: Transport['dial'] = (_, client) => {
    const server = new ClientConnection(
      pipeTo(() => client),
      {
        greet: (address) => ({ type: 'welcome', welcome: { ...WELCOME, address }, status }),
        activated: () => {},
        hashSecret: NODE_PORTS.hashSecret,
        relay: () => {},
        closed: () => {},
      },
    );
    queueMicrotask(client.opened);
    return pipeTo(() => server);
  };
  const hello = {
    protocol: CLIENT_PROTOCOL,
    secret: 'secret',
    token: '',
    routesByGroup: true,
    isSpare: false,
  };
  const place = { host: '127.0.0.1', port: 1 };
  return new Promise((resolve, failed) => {
    const connection = new ServerConnection({ dial }, place, NODE_PORTS.loop, {
      hello: { role: 'caller', ...hello },
      welcomed: (_, received): void => {
        resolve(received);
        connection.close();
      },
      reached: () => {},
      stalled: () => {},
      failed,
    });
  });
}

function statusOf(counts: { members: number; unserved: number }): ServerStatus {
  const server = 's'.repeat(63);
  const names = (length: number, nameOf: (at: number) => string): string[] =>
    Array.from({ length }, (_, at) => nameOf(at));
  return {
    nodes: names(9, (at) => `c${at}@${server}`),
    clusterVersion: CLUSTER_VERSION,
    shortages: [{ code: 'DISK_FULL', message: 'm'.repeat(600) }],
    members: names(counts.members, (at) => `conclave-${at}.conclave.prod.svc.cluster.local:6370`),
    unservedNodes: names(counts.unserved, (at) => `g${at}-1@${server}`),
    restoredFrom: 'older',
    member: `${'h'.repeat(253)}:65535`,
    elections: 1,
    heartbeatMs: 500,
    fullShards: [],
    mayPeerServeMore: true,
    hasPeerConfirmedLeader: true,
  };
}

test('welcome: a client can connect to a large cluster with many unserved groups', async (t) => {
  const status = await welcomeFrom(statusOf({ members: 100, unserved: 90 }));
  t.ok(status.unservedNodes.length > 0, 'the client knows that it needs another server');
  t.ok(status.members.length > 0);
  t.equal(status.restoredFrom, 'older');
});

test('welcome: the status of a small cluster is complete', async (t) => {
  const status = statusOf({ members: 9, unserved: 6 });
  t.same(await welcomeFrom(status), status);
});

test('welcome: a client can connect while many shards are on full disks', async (t) => {
  const full = { message: 'm'.repeat(300), shards: [...Array(4096).keys()] };
  const large = statusOf({ members: 100, unserved: 90 });
  const status = await welcomeFrom({ ...large, shortages: [], fullShards: [full, full, full] });
  t.equal(status.fullShards.length, 1);
});
