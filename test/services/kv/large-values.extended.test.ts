import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import { VALUE_BYTES_MAX } from '../../../actors/kv/commands.js';
import type * as Conclave from '../../../src/index.js';
import { open, startServers } from '../../store/remote/servers.js';
import { previousRelease, skip } from '../../upgrade/previous-release.js';

file.setTimeout(0);

const PARTS = 8;

test('large values: only the call that exceeds the limit fails', { skip }, async (t) => {
  const url = pathToFileURL(previousRelease('src/index.js', '0.3.0'));
  const released: typeof Conclave = await import(url.href);
  const { servers, stores } = await startServers(t, 2, { groups: 1, replicas: 1 });
  const leader = await stores[0]?.leader();
  const [near, far] = leader?.endsWith('@s0') ? [0, 1] : [1, 0];
  const [atLeader, elsewhere] = [near, far].map((at) => stores[at]?.clerk()) as [
    Conclave.Clerk,
    Conclave.Clerk,
  ];
  const remote = (await open(t, servers.slice(far, far + 1))).clerk();
  await atLeader.put('{a}small', 'v');
  const part = new Uint8Array(VALUE_BYTES_MAX / PARTS);
  for (let count = 0; count < PARTS; count++) await atLeader.append('{a}large', part);
  const refusal = { code: 'LIMIT', message: /the append had no effect/ };
  for (const clerk of [atLeader, elsewhere, remote]) {
    await t.rejects(clerk.append('{a}large', 'x'), refusal);
    await t.rejects(clerk.fetchAppend('{a}large', 'x'), refusal);
  }
  t.equal((await remote.getBytes('{a}large'))?.length, VALUE_BYTES_MAX);

  // The appends of release 0.3.0 have no limit.
  const old = await released.connectStore({ servers: servers.slice(far, far + 1) });
  t.teardown(() => old.close());
  await old.clerk().append('{a}large', new Uint8Array(2048));
  const tooLarge = { code: 'LIMIT', message: /too large to pass between servers/ };
  // The first remote clerk may have changed servers while it waited for the large reply.
  const newRemote = (await open(t, servers.slice(far, far + 1))).clerk();
  for (const [clerk, error] of [
    [elsewhere, tooLarge],
    [newRemote, tooLarge],
    [old.clerk(), { code: 'TIMEOUT' }],
  ] as const) {
    const large = clerk.getBytes('{a}large').then(
      (value) => {
        t.ok(clerk !== elsewhere, "only a remote clerk can fail over to the leader's server");
        t.equal(value?.length, VALUE_BYTES_MAX + 2048, 'it then receives the whole value');
      },
      (failure) => t.match(failure, error, 'the reply cannot pass between the servers'),
    );
    t.same(await Promise.all([clerk.get('{a}small'), clerk.get('other')]), ['v', null]);
    await large;
  }
  t.equal((await atLeader.getBytes('{a}large'))?.length, VALUE_BYTES_MAX + 2048);
  t.ok(await elsewhere.delete('{a}large'));
});
