/** Idle groups sleep, on worker threads. A status request does not wake a group. */

import { setTimeout as sleep } from 'node:timers/promises';
import { BroadcastChannel } from 'node:worker_threads';
import { t as file, type Test, test } from 'tap';
import { startReplicated } from '../../../src/entry/lazy.js';
import type { Network } from '../../../src/runtime/router/network.js';
import { KvStore } from '../../../src/services/kv/kv-store.js';
import { openStore } from '../../../src/store/store.js';
import { localAccess } from '../../../src/store/store-access.js';
import { STALL_CHANNEL } from '../../fixtures/stalling-machine.js';
import { until } from '../../until.js';

file.setTimeout(120_000);

const options = { sleepMicros: 100_000 };
/** Four heartbeat intervals. */
const QUIET_MS = 200;

/** Resolves once the network has carried no message for a while. */
function untilAsleep(network: Network): Promise<void> {
  return until(async () => {
    const { sent } = network.totals();
    await sleep(QUIET_MS);
    return network.totals().sent === sent;
  });
}

async function sleepingStore(t: Test) {
  const module = new URL('../../../src/services/kv/kv-replica.js', import.meta.url);
  const store = await openStore(
    { name: 'kv', module },
    { options, memory: true },
    async (it) => it,
  );
  const kv = new KvStore(localAccess(store, await store.started));
  t.teardown(() => kv.close());
  const clerk = kv.clerk();
  await clerk.put('k', 'v');
  const leader = await kv.leader();
  await untilAsleep(kv.network);
  return { kv, clerk, leader, replicas: store.replicas };
}

test('sleep: a lock expires while its group sleeps, and a request wakes the group', async (t) => {
  const { kv, clerk, leader, replicas } = await sleepingStore(t);
  t.equal(await clerk.get('k'), 'v');
  t.ok(await clerk.lock('lock').tryAcquire({ ttlMs: 1000 }));
  const { commitIndex } = await replicas.status(leader);
  await until(async () => (await replicas.status(leader)).commitIndex > commitIndex);
  await untilAsleep(kv.network);
  t.equal(await clerk.fetchAppend('k', '!'), 'v');
});

test('sleep: a group sleeps while it is watched, and its watcher sees an expiry', async (t) => {
  const { kv, clerk } = await sleepingStore(t);
  const watch = clerk.watch({ prefix: 'brief' });
  await watch.next();
  await untilAsleep(kv.network);
  await clerk.put('brief', 'v', { ttlMs: 1000 });
  for (const type of ['put', 'delete']) t.match((await watch.next()).value, { type });
});

test('sleep: a leader that is cut off steps down and is replaced, without a request', async (t) => {
  const { kv, clerk, leader, replicas } = await sleepingStore(t);
  for (const other of kv.nodes) kv.network.cut(leader, other);
  await until(async () => !(await replicas.status(leader)).isLeader);
  t.not(await kv.leader(), leader);
  t.equal(await clerk.get('k'), 'v');
});

test('sleep: a paused leader is replaced without a request', async (t) => {
  const { kv, leader, replicas } = await sleepingStore(t);
  replicas.system.pause(leader);
  t.not(await replicas.leader(kv.nodes.filter((it) => it !== leader)), leader);
});

test('sleep: a leader whose thread is blocked is replaced without a request', async (t) => {
  const stateMachine = new URL('../../fixtures/stalling-machine.js', import.meta.url);
  const machine = await startReplicated({ stateMachine, options, memory: true });
  const channel = new BroadcastChannel(STALL_CHANNEL);
  const gate = new Int32Array(new SharedArrayBuffer(4));
  t.teardown(() => {
    Atomics.store(gate, 0, 1);
    Atomics.notify(gate, 0);
    channel.close();
    return machine.close();
  });
  const [thread, leader] = [await machine.read(), await machine.leader()];
  await untilAsleep(machine.network);
  channel.postMessage({ thread, gate });
  await until(async () => (await machine.leader()) !== leader);
  t.not(await machine.read(), thread);
});
