/** A client that starts during a move knows only the newest configuration. */
import { test } from 'tap';
import { LoadedStore } from '../../tools/sim/loaded-store.js';

const SHARDS = [0, 1, 2, 3, 4, 5];

/** No move ever starts in this store. Groups 1, 2 and 3 have two shards each. */
function start(): LoadedStore {
  const store = new LoadedStore({ seed: 1, shards: 6, weights: [1, 1, 1], mover: { movesMax: 0 } });
  store.change({ type: 'join', groups: store.groups });
  return store;
}

function servedToNewClient(store: LoadedStore): readonly number[] {
  const client = store.connect('new');
  const served = new Set<number>();
  for (const shard of SHARDS) {
    client.ask('once', new Uint8Array(1), ({ ok }) => ok && served.add(shard), shard);
  }
  store.run(5);
  return SHARDS.filter((shard) => served.has(shard));
}

test('a new client reaches the shards of a group that is leaving', async (t) => {
  const store = start();
  store.change({ type: 'leave', gids: [1], isEmptyAllowed: false });
  t.same(servedToNewClient(store), SHARDS);
});

test('a new client reaches shards whose moves wait for earlier moves', async (t) => {
  const store = start();
  store.change({ type: 'move', shards: [0], gid: 2 });
  store.change({ type: 'move', shards: [0, 1, 2], gid: 3 });
  store.change({ type: 'move', shards: [2, 4], gid: 1 });
  t.same(servedToNewClient(store), SHARDS);
});

test('a new client reaches a shard whose destination is down', async (t) => {
  const store = start();
  store.change({ type: 'move', shards: [0], gid: 3 });
  store.sim.kill('g3n0');
  t.same(servedToNewClient(store), [0, 1, 2, 3]);
});
