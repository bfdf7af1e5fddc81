import { test } from 'tap';
import { SimulationSession } from '../../../src/tools/sim-api/index.js';

const SECOND = 1_000_000;

test('shards-lab: a group that joins gets its share, and manual requests get replies', (t) => {
  const session = new SimulationSession({ scenario: 'shards-lab', seed: 7, isCalm: true });
  const { run } = session;
  const ownersOf = () => run.shards?.().shards.map(({ owner }) => owner);
  const settled = () =>
    run.shards?.().shards.every(({ owner, holders }) => {
      return holders.some(({ gid, value }) => gid === owner && value === 'serving');
    });
  session.runUntil(2 * SECOND);
  t.same(ownersOf(), [1, 1, 1, 2, 2, 2]);
  t.ok(settled());

  session.act({ type: 'ask', request: { type: 'put', shard: 2 } });
  session.act({ type: 'ask', request: { type: 'join', gids: [3] } });
  session.runUntil(2 * SECOND + SECOND / 2);
  const moving = run.shards?.().shards.filter(({ holders }) => holders.length > 1) ?? [];
  t.same(
    new Set(moving.map(({ owner }) => owner)),
    new Set([3]),
    'only the shards for group 3 move',
  );
  session.runUntil(5 * SECOND);
  t.ok(settled());
  t.equal(ownersOf()?.filter((gid) => gid === 3).length, 2);
  t.ok((run.histories?.()['kv'] ?? []).some(({ client }) => client === 'you'));

  for (const request of [
    { type: 'join', gids: [9] },
    { type: 'move', shards: [], gid: 1 },
    { type: 'put', shard: 6 },
    { type: 'dance' },
  ]) {
    t.throws(() => session.act({ type: 'ask', request }), RangeError);
  }
  t.same(session.violations, []);
  t.end();
});
