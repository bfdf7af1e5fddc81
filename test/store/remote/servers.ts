/** Starts a cluster of key/value stores in the test's process, and connects clients to it. */
import { join } from 'node:path';
import type { Test } from 'tap';
import {
  connectStore,
  type KvStore,
  type StoreOptions,
  startStore,
} from '../../../src/entry/lazy.js';
import { freePorts } from '../bootstrap/fleet.js';

/** The server at index `n` has the name `s<n>`, and a data directory of that name in `folder`. */
export async function startServers(t: Test, count: number, options: StoreOptions = {}) {
  const [folder, ports] = [t.testdir(), await freePorts(count)];
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const start = (peerPort: number, at: number) => {
    const name = `s${at}`;
    return startStore({ join: servers, name, peerPort, dataDir: join(folder, name), ...options });
  };
  const stores = await Promise.all(ports.map(start));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  return { servers, stores, ports, folder };
}

export async function open(t: Test, servers: readonly string[]): Promise<KvStore> {
  const client = await connectStore({ servers });
  t.teardown(() => client.close());
  return client;
}
