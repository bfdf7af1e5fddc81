/** Servers whose options would make their replicas diverge never share a log. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { until } from '../../until.js';
import { freePorts } from './fleet.js';

file.setTimeout(0);

const REFUSAL = { code: 'USAGE', message: /sessionTtlMs: 3600000.*sessionTtlMs: 2000/ };

async function servers(t: Test) {
  const folder = t.testdir();
  const ports = await freePorts(4);
  const stopping = new AbortController();
  const warnings: string[] = [];
  const started: Promise<{ close(): Promise<void> } | undefined>[] = [];
  t.teardown(async () => {
    stopping.abort();
    await Promise.all((await Promise.all(started)).map((it) => it?.close()));
  });
  const start = (at: number, options: { readonly sessionTtlMs?: number } = {}) => {
    const store = startStore({
      name: `s${at}`,
      join: ports.slice(0, 3).map((port) => `127.0.0.1:${port}`),
      peerPort: ports[at] as number,
      dataDir: join(folder, `s${at}`),
      signal: stopping.signal,
      onEvent: (it) => it.type === 'log' && warnings.push(it.message),
      ...options,
    });
    started.push(store.catch(() => undefined));
    return store;
  };
  return { folder, start, warnings };
}

test('settings: a server with another session TTL neither creates nor joins a cluster', async (t) => {
  const { start } = await servers(t);
  const waiting = [start(0), start(1)];
  await t.rejects(start(2, { sessionTtlMs: 2000 }), REFUSAL);
  await Promise.all([...waiting, start(2)]);
  await t.rejects(start(3, { sessionTtlMs: 2000 }), REFUSAL);
  await (await start(3)).clerk().put('k', 'the refusal has left the directory usable');
});

test('settings: a member with another session TTL is cut off, and the rest serve', async (t) => {
  const { folder, start, warnings } = await servers(t);
  const [first, , last] = await Promise.all([start(0), start(1), start(2)]);
  await last.close();
  // An earlier release has admitted such a member.
  writeFileSync(join(folder, 's2/sessions.json'), '{"version":1,"ttlMicros":2000000}');
  let hasJoined = false;
  start(2, { sessionTtlMs: 2000 }).then(
    () => (hasJoined = true),
    () => {},
  );
  await until(async () => hasJoined || warnings.some((it) => /sessionTtlMs.*replace/.test(it)));
  await first.clerk().put('k', 'v');
  t.notOk(hasJoined);
});

test('settings: an upgrade does not finish while the session TTLs differ', async (t) => {
  const { folder, start, warnings } = await servers(t);
  const first = await Promise.all([start(0), start(1), start(2)]);
  await Promise.all(first.map((it) => it.close()));
  for (const at of [0, 1, 2]) {
    const path = join(folder, `s${at}/conclave-data.json`);
    writeFileSync(path, JSON.stringify({ format: 'conclave-data', version: 3 }));
  }
  rmSync(join(folder, 's2/sessions.json'));
  const [store, , odd] = await Promise.all([start(0), start(1), start(2, { sessionTtlMs: 2000 })]);
  await until(async () => warnings.some((it) => /s2 runs with sessionTtlMs: 2000/.test(it)));
  t.equal((await store.admin().status()).clusterVersion, 3);
  await odd.close();
  await until(() =>
    store
      .admin()
      .finishUpgrade(['s2'])
      .then(
        () => true,
        () => false,
      ),
  );
  await store.clerk().put('k', 'v');
});
