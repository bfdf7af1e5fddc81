import { t as file, test } from 'tap';
import { encodeAppend, VALUE_BYTES_MAX } from '../../../actors/kv/commands.js';
import type * as Conclave from '../../../src/index.js';
import { shardRouter } from '../../../src/services/kv/key-router.js';
import { connectToServers } from '../../../src/store/remote/connect.js';
import { open, startServers } from '../../store/remote/servers.js';

file.setTimeout(0);

const PARTS = 8;

test('large values: only the call that exceeds the limit fails', async (t) => {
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

  // The appends in logs of cluster version 3 have no limit, so a stored value may be larger.
  const access = await connectToServers('kv', 'caller', { servers });
  t.teardown(() => access.close());
  const unlimited = encodeAppend('{a}large', new Uint8Array(2048), false);
  await shardRouter(access.client(), access.shards).of('{a}large').ask('once', unlimited);
  const tooLarge = { code: 'LIMIT', message: /too large to pass between servers/ };
  // The first remote clerk may have changed servers while it waited for the large reply.
  const newRemote = (await open(t, servers.slice(far, far + 1))).clerk();
  for (const clerk of [elsewhere, newRemote]) {
    const large = clerk.getBytes('{a}large').then(
      (value) => {
        t.ok(clerk !== elsewhere, "only a remote clerk can fail over to the leader's server");
        t.equal(value?.length, VALUE_BYTES_MAX + 2048, 'it then receives the whole value');
      },
      (failure) => t.match(failure, tooLarge, 'the reply cannot pass between the servers'),
    );
    t.same(await Promise.all([clerk.get('{a}small'), clerk.get('other')]), ['v', null]);
    await large;
  }
  t.equal((await atLeader.getBytes('{a}large'))?.length, VALUE_BYTES_MAX + 2048);
  t.ok(await elsewhere.delete('{a}large'));
});
