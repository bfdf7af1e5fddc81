/** Every kind of remote client refuses a server whose cluster version is too old. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import { encode } from '../../../actors/codec/schema.js';
import { connectDurable, connectStore, startStore } from '../../../src/entry/lazy.js';
import { CLIENT } from '../../../src/runtime/gateway/frames.js';
import { GREETING_HEAD } from '../../../src/store/remote/client-protocol.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { machines } from './orders.js';
import { WELCOME } from './scripted-servers.js';

const REASON = /cluster version 3, and this client needs version 7 or later: stop all servers/;
const REFUSED = { code: 'REFUSED', message: REASON };

/** Starts a server of cluster version 3, whose status lacks most fields. Returns its port. */
async function startOldServer(t: Test): Promise<number> {
  const status = { nodes: ['n1'], clusterVersion: 3 };
  const body = encode(GREETING_HEAD, { type: 'welcome', welcome: WELCOME, status });
  const greeting = Uint8Array.of(1 + body.length, 0, 0, 0, CLIENT, ...body);
  const server = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => socket.write(greeting));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test('old server: clients fail without waiting for their timeout', async (t) => {
  const address = `127.0.0.1:${await startOldServer(t)}`;
  const options = { servers: [address], connectTimeoutMs: Infinity };
  await t.rejects(connectStore(options), REFUSED);
  await t.rejects(connectDurable({ ...options, machines }), REFUSED);
  for (const command of ['kv', 'instances']) {
    t.match(await conclaveHere([command, 'list', '--servers', address]), { stderr: REASON });
  }
});

test('old server: a process does not attach to an old owner of its directory', async (t) => {
  const options = { dataDir: t.testdir(), attach: true, replicas: 1 };
  await using _owner = await startStore(options);
  const file = join(options.dataDir, 'attach.json');
  const port = await startOldServer(t);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), port }));
  await t.rejects(startStore(options), REFUSED);
  t.match(await conclaveHere(['kv', 'list', '--data', options.dataDir]), { stderr: REASON });
});
