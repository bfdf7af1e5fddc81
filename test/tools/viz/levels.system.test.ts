import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { RAFT_BUGS } from '../../../src/tools/sim/scenarios/raft/bugs/index.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { LevelPlayer } from '../../../src/tools/viz/stories/level.js';
import { LEVELS, levelFromHash, levelHash } from '../../../src/tools/viz/stories/levels.js';
import { propose, read } from '../../../src/tools/viz/stories/phrases.js';
import { solve, USER_SECOND } from './level-solutions.js';

for (const level of LEVELS) {
  const { bug = '', ...correct } = level.setup;

  test(`level ${level.id}: waiting, writing and reading do not solve it`, async (t) => {
    const player = new LevelPlayer(level);
    for (const action of [propose('n1', 'x=9'), read('n1')]) {
      player.act(action);
      player.advance(60 * USER_SECOND);
    }
    t.same(player.session.violations, []);
  });

  test(`level ${level.id}: its solution works fast or slowly, and only with the bug`, async (t) => {
    for (const seconds of [1, 3.3, 12]) {
      const player = solve(level, seconds);
      const { violations } = player.session;
      const isCaught = RAFT_BUGS[bug]?.caughtBy.some(
        (id) => violations[0]?.invariant === `raft.${id}`,
      );
      t.ok(isCaught && player.isSolved(), `${seconds} s for each move`, { violations });
      const control = new Player(correct);
      t.equal(rerun(control, repeatableRun(player)), 0);
      control.advance(20 * USER_SECOND);
      t.same(control.session.violations, []);
    }
  });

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
