import { test } from 'tap';
import { LoadWindows } from '../../../actors/shards/load-windows.js';
import { stream } from '../../../src/runtime/random/prng.js';

const SECOND = 1_000_000;

/** The seconds in which shards move, under 1,000 random operations per second on equal shards. */
function secondsWithMoves(shards: number, groupCount: number, seconds: number): readonly number[] {
  const random = stream(1, 'load');
  const gids = Array.from({ length: groupCount }, (_, at) => at + 1);
  const groups = gids.map((gid) => ({ gid, servers: [], weight: 1 }));
  const windows = new LoadWindows(100);
  let owners: readonly number[] = Array.from({ length: shards }, () => 1);
  return Array.from({ length: seconds }, (_, second) => second).filter(() => {
    const counts = owners.map(() => 0);
    for (let left = 1000; left > 0; left--) {
      const shard = random.below(shards);
      counts[shard] = (counts[shard] ?? 0) + 1;
    }
    const next = windows.add({ number: 1, owners, groups }, counts, SECOND);
    if (next === undefined) return false;
    owners = next;
    windows.clear();
    return true;
  });
}

test('load windows: groups do not pass around shards that cannot be divided evenly', async (t) => {
  for (const [shards, groups] of [
    [3, 2],
    [16, 5],
    [16, 7],
    [16, 10],
  ] as const) {
    const moves = secondsWithMoves(shards, groups, 900);
    t.ok(moves.length > 0 && moves.every((it) => it < 60), `${shards} / ${groups}: ${moves}`);
  }
});
