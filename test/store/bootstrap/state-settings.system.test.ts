/** Servers whose options would make their replicas diverge never share a log. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { recover, startStore } from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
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
  const start = (at: number, options: { sessionTtlMs?: number; signal?: AbortSignal } = {}) => {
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
  /** Stops a new cluster, and makes its directories look like those of cluster version 2. */
  const writeOldData = async (): Promise<void> => {
    const stores = await Promise.all([start(0), start(1), start(2)]);
    await stores[0].clerk().put('old', 'v');
    await Promise.all(stores.map((it) => it.close()));
    for (const at of [0, 1, 2]) {
      const dataDir = join(folder, `s${at}`);
      writeFileSync(join(dataDir, 'conclave-data.json'), '{"version":2}');
      for (const name of ['sessions.json', 'log-ids'])
        rmSync(join(dataDir, name), { recursive: true });
    }
  };
  return { folder, start, warnings, writeOldData };
}

test('settings: a server with another session TTL neither creates nor joins a cluster', async (t) => {
  const { start } = await servers(t);
  const waiting = [start(0), start(1)];
  await t.rejects(start(2, { sessionTtlMs: 2000 }), REFUSAL);
  await Promise.all([...waiting, start(2)]);
  await t.rejects(start(3, { sessionTtlMs: 2000 }), REFUSAL);
  await (await start(3)).clerk().put('k', 'the refusal has left the directory usable');
});

repeatTest(
  'settings: on old data, a majority with one session TTL replaces the rest',
  async (t) => {
    const { folder, start, warnings, writeOldData } = await servers(t);
    await writeOldData();
    const abort = new AbortController();
    const odd = start(2, { sessionTtlMs: 2000, signal: abort.signal });
    t.teardown(() => abort.abort());
    const [store] = await Promise.all([start(0), start(1)]);
    await until(() =>
      warnings.some((it) => /sessionTtlMs: 2000.*finish-upgrade.*replace/.test(it)),
    );
    await store.clerk().put('k', 'v');
    abort.abort();
    await t.rejects(odd, { code: 'INTERRUPTED' }, 'the odd server has never served');
    await store.admin().finishUpgrade(['s2']);
    t.equal((await store.admin().status()).clusterVersion, CLUSTER_VERSION);
    rmSync(join(folder, 's2'), { recursive: true });
    const replaced = store.admin().replace('s2', 's2');
    t.equal(await (await start(2)).clerk().get('old'), 'v');
    await replaced;
  },
);

repeatTest(
  'settings: on old data without such a majority, the advised recovery works',
  async (t) => {
    const { folder, start, warnings, writeOldData } = await servers(t);
    await writeOldData();
    const abort = new AbortController();
    t.teardown(() => abort.abort());
    const waiting = [0, 1, 2].map((at) => {
      return start(at, { sessionTtlMs: 60_000 * (1 + at), signal: abort.signal });
    });
    await until(() => warnings.some((it) => /sessionTtlMs.*conclave recover/.test(it)));
    abort.abort();
    for (const started of waiting) await t.rejects(started, { code: 'INTERRUPTED' });
    const dataDir = join(folder, 's0');
    await recover({ dataDir, confirm: () => true });
    await using store = await startStore({ dataDir });
    t.equal(await store.clerk().get('old'), 'v');
  },
);
