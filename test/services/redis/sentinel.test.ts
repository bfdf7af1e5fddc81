/** When a server publishes `+switch-master`. */
import { test } from 'tap';
import {
  masterNamesOf,
  type PeerStatus,
  Sentinel,
} from '../../../src/services/redis/cluster/sentinel.js';

const UP: PeerStatus = { address: { host: 'b', port: 2 }, isServing: true };
const SWITCH = '+switch-master main b 2 a 1';

/** Server `a`, which has seen server `b` serve. */
async function watching() {
  const world = { status: UP as PeerStatus | undefined, peers: ['b'], canServe: true, probes: 0 };
  const published: string[] = [];
  const sentinel = new Sentinel({
    names: ['main'],
    peers: () => world.peers,
    probe: () => {
      world.probes++;
      return Promise.resolve(world.status);
    },
    canServe: () => Promise.resolve(world.canServe),
    address: () => ({ host: 'a', port: 1 }),
    publish: (channel, message) => published.push(`${channel} ${message}`),
  });
  const check = async (count: number): Promise<readonly string[]> => {
    for (let left = count; left > 0; left--) await sentinel.check();
    return published.splice(0);
  };
  await check(1);
  return { world, sentinel, check };
}

test('sentinel: each failure of another server is published once', async (t) => {
  const failures = [{ status: undefined }, { status: { ...UP, isServing: false } }, { peers: [] }];
  const { world, check } = await watching();
  for (const failure of failures) {
    Object.assign(world, failure);
    t.same(await check(1), [], 'one failed probe is no failure');
    t.same(await check(5), [SWITCH]);
    Object.assign(world, { status: UP, peers: ['b'] });
    t.same(await check(1), []);
  }
});

test('sentinel: a server that fails before it was ever probed is published too', async (t) => {
  const { world, sentinel, check } = await watching();
  sentinel.noteAlive('c', { address: { host: 'c', port: 3 }, isServing: true });
  Object.assign(world, { status: undefined, peers: ['b', 'c'] });
  t.same(await check(2), [SWITCH, '+switch-master main c 3 a 1']);
});

test('sentinel: a server names itself as the new master only when it can serve', async (t) => {
  const { world, check } = await watching();
  Object.assign(world, { status: undefined, canServe: false });
  t.same(await check(5), []);
  world.canServe = true;
  t.same(await check(1), [SWITCH]);
});

test('sentinel: events carry a bounded number of the names that clients asked for', async (t) => {
  const { world, sentinel, check } = await watching();
  for (let at = 0; at < 1000; at++) sentinel.noteName(`name${at}`);
  world.status = undefined;
  const published = await check(2);
  t.ok(published.includes(SWITCH) && published.includes('+switch-master name999 b 2 a 1'));
  t.ok(published.length < 100);
});

test('sentinel: queries do not wait for a server that is known to be silent', async (t) => {
  const { world, sentinel, check } = await watching();
  world.status = undefined;
  await check(1);
  const { probes } = world;
  t.same([await sentinel.otherAddresses(), world.probes], [[], probes]);
  world.status = UP;
  sentinel.noteAlive('b');
  t.same(await sentinel.otherAddresses(), [UP.address]);
});

test('sentinel: master names that events cannot carry are refused', (t) => {
  for (const names of [[], [''], ['my master'], 'name']) {
    t.throws(() => masterNamesOf(names as string[]), { code: 'USAGE' });
  }
  t.end();
});
