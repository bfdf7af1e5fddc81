import { test } from 'tap';
import { DEFAULT_SETUP, Player } from '../../../src/tools/viz/model/player.js';
import { repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { lab, PLAIN, propose, timeOut } from '../../../src/tools/viz/stories/phrases.js';

const original = new Player(DEFAULT_SETUP);
original.jumpForward('election');
original.act({ type: 'kill', actor: 'n1' });
original.stepForward();
original.act({ type: 'kill', actor: 'n5' });
original.advance(700_000);
original.act({ type: 'restart', actor: 'n1' });
original.advance(300_000);
const driven = repeatableRun(original);

test('rerun: unchanged behavior gives exactly the same events', async (t) => {
  const player = new Player(DEFAULT_SETUP);
  t.equal(rerun(player, driven), 0);
  t.same(player.session.driven, original.session.driven);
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

test('rerun: a drop hits the same message, although its number has changed', async (t) => {
  const first = new Player(lab(3, PLAIN));
  first.act(timeOut('n1'));
  first.advance(500_000);
  first.act(propose('n1', 'x=1'));
  const { message = 0 } = first.recording.flights.all.at(-1) ?? {};
  first.act({ type: 'dropMessage', message });
  first.advance(100_000);
  const run = repeatableRun(first);
  const edited = lab(3, { ...PLAIN, heartbeatMillis: 20 });
  const second = new Player(edited);
  t.equal(rerun(second, run), 0);
  const [lost] = second.recording.flights.all.filter(({ end }) => end === 'loss');
  t.equal(lost?.kind, 'raftPropose');
  t.not(lost?.message, message);
  const actions = run.actions.filter(({ action }) => action.type !== 'ask');
  t.equal(rerun(new Player(edited), { ...run, actions }), 1, 'without that message, it is skipped');
});
