/** Clerks and key/value servers of the previous release work with those of this release. */
import { test } from 'tap';
import * as current from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { importPrevious, skip } from './previous-release.js';
import { checkRevisions } from './revisions.js';

const puts = ['{k}a', '{k}b'].map((key) => ({ key, value: 'v' }));

for (const older of ['server', 'client']) {
  test(`upgrade: a previous ${older} has locks, checks and watches`, { skip }, async (t) => {
    const releases = { server: current, client: current, [older]: await importPrevious() };
    const [peerPort = 0] = await freePorts(1);
    const servers = [`127.0.0.1:${peerPort}`];
    const options = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1, shards: 2 };
    await using server = await releases.server.startStore(options);
    await using client = await releases.client.connectStore({ servers });
    const remote = client.clerk();
    await remote.put('key-0', 'v');
    await checkRevisions(t, remote, 1);

    const watch = remote.watch({ prefix: '{k}a' });
    await watch.next();
    const held = await remote.lock('{k}lock').acquire();
    t.has(await remote.atomic({ checks: [held], puts }), { ok: true });
    t.has((await watch.next()).value, { type: 'put', key: '{k}a' });
    await held.release();
    t.has(await remote.atomic({ checks: [held], deletes: ['{k}a'] }), { ok: false });
    t.equal(await server.clerk().get('{k}a'), 'v');
  });
}
