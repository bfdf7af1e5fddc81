import { test } from 'tap';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { canCommit, latestLeader } from '../../../src/tools/viz/model/reach.js';
import { splitOf } from '../../../src/tools/viz/model/split.js';

test('the larger side of a split can commit, unless too few nodes run', async (t) => {
  for (const kills of [0, 1, 2, 3]) {
    const player = new Player(DEFAULT_SETUP);
    player.advance(600_000);
    const leader = latestLeader(player)?.context.id ?? '';
    const others = player.recording.actors.filter((it) => it !== leader).reverse();
    for (const actor of [leader, ...others].slice(0, kills)) player.act({ type: 'kill', actor });
    player.advance(600_000);
    const { groups, lacksMajority } = splitOf(player);
    player.act({ type: 'partition', groups });
    player.advance(1_000_000);
    const [smaller = [], larger = []] = groups;
    t.ok(smaller.includes(leader) || kills === 3);
    t.same([lacksMajority, canCommit(player, larger)], [kills === 3, kills < 3], `${kills} down`);
  }
});
