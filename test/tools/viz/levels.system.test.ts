import { readFileSync } from 'node:fs';
import { findScenario, type SimAction } from '../../../src/tools/sim-api/index.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { inGroup } from '../../../src/tools/viz/stories/claims.js';
import { asks, type Course, courseOf } from '../../../src/tools/viz/stories/courses.js';
import { type Level, LevelPlayer } from '../../../src/tools/viz/stories/level.js';
import { LEVELS, levelFromHash, levelHash } from '../../../src/tools/viz/stories/levels.js';
import { kill, propose, read } from '../../../src/tools/viz/stories/phrases.js';
import { firstOrRest, scaledTest, test } from '../../repeats.js';
import { solve, USER_SECOND } from './level-solutions.js';

/** The obvious moves, which must not be enough. */
const HARMLESS: Readonly<Record<Course, readonly SimAction[]>> = {
  Raft: [propose('n1', 'x=9'), read('n1')],
  MapReduce: [kill('mr-worker-1'), { type: 'heal' }, { type: 'heal' }, { type: 'heal' }],
  sharding: [
    asks('append', { shard: 0 }),
    asks('move', { shards: [0], gid: 2 }),
    asks('append', { shard: 0 }),
    asks('get', { shard: 0 }),
  ],
};

/** The wrong result that each level outside Raft promises. */
const RESULTS: Readonly<Record<string, string>> = {
  'missing-words':
    'the output mr-out-0 has "chase 2" in line 1, but a sequential run produces "chase 3"',
  'extra-words':
    'the output mr-out-0 has "chase 4" in line 1, but a sequential run produces "chase 3"',
  'vanished-item': 'the store confirmed that it added jam, but the cart of ann in group 2 is “tea”',
  'double-order': 'one write has added jam twice: the cart of ann in group 2 is “tea jam jam”',
};

test('level vanished-item: a write to the incomplete new copy does not solve it', async (t) => {
  const player = new LevelPlayer(LEVELS.find(({ id }) => id === 'vanished-item') as Level);
  player.act(asks('move', { shards: [0], gid: 2 }));
  player.advance(20 * USER_SECOND, undefined, () => inGroup(0, 2, 'installing').holds(player, 0));
  // By then group 2 has restored the snapshot. Without group 1, the client turns to group 2.
  player.advance(340_000);
  for (const node of ['g1n1', 'g1n2', 'g1n3']) player.act(kill(node));
  player.act(asks('append', { shard: 0 }));
  player.advance(40 * USER_SECOND);
  t.match(
    JSON.stringify(player.recording.pictureAt(player.position)),
    /"gid":2,"outcome":"notReady"/,
  );
  t.same(player.session.violations, []);
});

for (const level of LEVELS) {
  const { bug = '', ...correct } = level.setup;

  test(`level ${level.id}: the obvious moves do not solve it`, async (t) => {
    const player = new LevelPlayer(level);
    for (const action of HARMLESS[courseOf(level.setup)]) {
      player.act(action);
      player.advance((courseOf(level.setup) === 'sharding' ? 12 : 60) * USER_SECOND);
    }
    t.same(player.session.violations, []);
  });

  scaledTest(
    `level ${level.id}: its solution works fast or slowly, and only with the bug`,
    async (t) => {
      for (const seconds of firstOrRest([1, 3.3, 12])) {
        const player = solve(level, seconds);
        const { violations } = player.session;
        const isCaught =
          RESULTS[level.id] === undefined
            ? findScenario('raft').caughtBy?.[bug]?.some(
                (id) => violations[0]?.invariant === `raft.${id}`,
              )
            : violations[0]?.detail === RESULTS[level.id];
        t.ok(isCaught && player.isSolved(), `${seconds} s for each move`, { violations });
        const control = new Player(correct);
        t.equal(rerun(control, repeatableRun(player)), 0);
        // A job is checked when it ends.
        control.advance((courseOf(correct) === 'MapReduce' ? 300 : 20) * USER_SECOND);
        t.same(control.session.violations, []);
      }
    },
  );

  test(`level ${level.id}: a link replays it without naming the bug`, async (t) => {
    const { session, title } = solve(level, 1);
    const hash = levelHash(level, session.driven);
    t.strictSame(levelFromHash(hash)?.session.violations, session.violations);
    t.notOk(`${hash} ${title}`.includes(bug));
  });

  test(`level ${level.id}: the right line occurs once in the source`, async (t) => {
    const { file, right } = level.answer;
    const source = readFileSync(new URL(`../../../../${file}`, import.meta.url), 'utf8');
    t.equal(source.split('\n').filter((line) => line.trim() === right).length, 1);
  });
}
