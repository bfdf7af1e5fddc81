/** New and old clients keep their keys and watches through a rolling upgrade. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import * as current from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { importPrevious, skip } from './previous-release.js';

file.setTimeout(0);

test('upgrade: a client with a lease has a spare before each server stops', { skip }, async (t) => {
  const old = await importPrevious();
  const folder = t.testdir();
  const ports = await freePorts(3);
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const start = (release: typeof current, peerPort: number) => {
    const dataDir = join(folder, String(peerPort));
    return release.startStore({ join: servers, peerPort, dataDir, groups: 1, shards: 1 });
  };
  const stores = await Promise.all(ports.map((port) => start(old, port)));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  // The servers connect to each other from other threads.
  const sockets: Socket[] = [];
  const record = (message: unknown): void =>
    void sockets.push((message as { socket: Socket }).socket);
  subscribe('net.client.socket', record);
  t.teardown(() => void unsubscribe('net.client.socket', record));

  await using newClient = await current.connectStore({ servers });
  await using oldClient = await old.connectStore({ servers });
  const clerks = [newClient.clerk(), oldClient.clerk()];
  const kept = await Promise.all(
    clerks.map((it, n) => it.keepAlive(`k${n}`, '', { ttlMs: 600_000 })),
  );
  const watches = clerks.map((it) => it.watch({ prefix: 'news' }));
  for (const watch of watches) await watch.next();
  const check = async (value: string): Promise<void> => {
    const isOpen = (socket: Socket): boolean => !socket.destroyed && socket.bytesRead > 0;
    await until(() => sockets.filter(isOpen).length === 2 * clerks.length);
    t.has(await newClient.clerk().atomic({ checks: kept, puts: [{ key: 'news', value }] }), {
      ok: true,
    });
    for (const watch of watches) t.has((await watch.next()).value, { value });
  };
  for (const [at, port] of ports.entries()) {
    await check(`before ${at}`);
    await stores[at]?.close();
    stores[at] = await start(current, port);
  }
  await check('upgraded');
});
