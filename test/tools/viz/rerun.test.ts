import { test } from 'tap';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { rerun } from '../../../src/tools/viz/model/rerun.js';

const original = new Player(DEFAULT_SETUP);
original.jumpForward('election');
original.act({ type: 'kill', actor: 'n1' });
original.stepForward();
original.act({ type: 'kill', actor: 'n5' });
original.advance(700_000);
original.act({ type: 'restart', actor: 'n1' });
original.advance(300_000);
const { driven } = original.session;

test('rerun: unchanged behavior gives exactly the same events', async (t) => {
  const player = new Player(DEFAULT_SETUP);
  t.equal(rerun(player, driven), 0);
  t.same(player.session.driven, driven);
  t.equal(JSON.stringify(player.recording.events), JSON.stringify(original.recording.events));
});

test('rerun: actions keep their times in a run with more or fewer events', async (t) => {
  const timed = ({ session }: Player) => session.actions.map(({ at, action }) => [at, action]);
  for (const heartbeatMillis of [20, 200]) {
    const player = new Player({ ...DEFAULT_SETUP, settings: { heartbeatMillis } });
    rerun(player, driven);
    t.not(player.session.steps, driven.end.step);
    t.same(timed(player), timed(original));
    t.equal(player.time, original.time);
  }
});

test('rerun: an impossible action is skipped and counted', async (t) => {
  const player = new Player({ ...DEFAULT_SETUP, nodes: 3 });
  t.equal(rerun(player, driven), 1);
  t.equal(player.session.actions.length, 2);
});
