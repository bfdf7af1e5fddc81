/** Clerks and key/value servers of releases 0.4.0 and 0.5.0 work with those of this release. */
import { pathToFileURL } from 'node:url';
import { type Test, test } from 'tap';
import * as current from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { previousRelease, skip } from './previous-release.js';
import { checkRevisions } from './revisions.js';

type Release = typeof current;

const load = (release: '0.4.0' | '0.5.0' = '0.4.0'): Promise<Release> =>
  import(pathToFileURL(previousRelease('src/entry/lazy.js', release)).href);

async function start(t: Test, releases: { server: Release; client: Release }) {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const options = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1, shards: 2 };
  const server = await releases.server.startStore(options);
  t.teardown(() => server.close());
  const client = await releases.client.connectStore({ servers });
  t.teardown(() => client.close());
  await client.clerk().put('key-0', 'v');
  await checkRevisions(t, client.clerk(), 1);
  return { local: server.clerk(), remote: client.clerk() };
}

const puts = ['{k}a', '{k}b'].map((key) => ({ key, value: 'v' }));

for (const older of ['server', 'client']) {
  test(`upgrade: a ${older} of 0.5.0 has locks, checks and watches`, { skip }, async (t) => {
    const releases = { server: current, client: current, [older]: await load('0.5.0') };
    const { local, remote } = await start(t, releases);
    const watch = remote.watch({ prefix: '{k}a' });
    await watch.next();
    const held = await remote.lock('{k}lock').acquire();
    t.has(await remote.atomic({ checks: [held], puts }), { ok: true });
    t.has((await watch.next()).value, { type: 'put', key: '{k}a' });
    await held.release();
    t.has(await remote.atomic({ checks: [held], deletes: ['{k}a'] }), { ok: false });
    t.equal(await local.get('{k}a'), 'v');
  });
}

test('upgrade: a clerk refuses the calls that a server of 0.4.0 lacks', { skip }, async (t) => {
  const { remote } = await start(t, { server: await load(), client: current });
  const held = await remote.lock('{k}lock').acquire();
  for (const call of [
    () => remote.atomic({ checks: [held], puts }),
    () => remote.atomic({ puts }, { returnRevision: true }),
    () => remote.atomic({ puts: [{ key: '{k}a', value: 'v', keepTtl: true }] }),
    () => remote.put('{k}a', 'v', { keepTtl: true }),
    () => remote.getTtl('{k}a'),
    () => remote.keepAlive('{k}a', 'v', { ifMissing: true }),
    () => remote.keepAlive('{k}a', 'v', { restore: true }),
    () => remote.watch({ transactions: true }).next(),
  ]) {
    const refusal = { code: 'REFUSED', message: /needs release 0\.5\.0 or later on every server/ };
    await t.rejects(call() as Promise<unknown>, refusal, String(call));
  }
  t.equal(await remote.get('{k}a'), null);
});

test('upgrade: a clerk of 0.4.0 shares a store with the new calls', { skip }, async (t) => {
  const { local, remote } = await start(t, { server: current, client: await load() });
  const marked = local.watch({ prefix: '{k}', transactions: true });
  await marked.next();
  const old = remote.watch();
  while ((await old.next()).value.type !== 'synced');
  const { written = [] } = await local.atomic({ puts }, { returnRevision: true });
  t.strictSame(await remote.atomic({ checks: written, puts }), { ok: true });
  for (const { key } of [...puts, ...puts]) t.has((await old.next()).value, { type: 'put', key });
  for (const endsTransaction of [false, true, false, true]) {
    t.has((await marked.next()).value, { endsTransaction });
  }
});

test('upgrade: a cursor of 0.4.0 resumes with all its values', { skip }, async (t) => {
  const options = { dataDir: t.testdir(), replicas: 1, shards: 2 };
  await using old = await (await load()).startStore(options);
  const { cursor } = (await old.clerk().watch({ prefix: 'k' }).next()).value;
  await old.clerk().put('k', 'x'.repeat(50_000));
  await old.admin().snapshot(1);
  await old.clerk().append('k', 'x');
  await old.close();

  await using store = await current.startStore(options);
  const clerk = store.clerk();
  await clerk.append('k', 'x');
  // Only a log that the leader has converted keeps a replaced value of this size, and only for a
  // prefix that a watch has registered since.
  await clerk.watch({ prefix: 'k' }).next();
  await clerk.put('k', 'x'.repeat(5_000_000));
  await clerk.delete('k');
  const lengths: (number | undefined)[] = [];
  for await (const { type, value } of clerk.watch({ prefix: 'k', cursor })) {
    if (type === 'synced') break;
    lengths.push(value?.length);
  }
  t.strictSame(lengths, [50_000, 50_001, 50_002, 5_000_000, undefined]);
});
