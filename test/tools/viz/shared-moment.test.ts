import { test } from 'tap';
import {
  addMoment,
  momentFrom,
  reachText,
  storyFrom,
} from '../../../src/tools/viz/model/shared-moment.js';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { kill } from '../../../src/tools/viz/stories/phrases.js';
import { StoryRun } from '../../../src/tools/viz/stories/story-run.js';

test('share: a link encodes the event, time, selection and tab', (t) => {
  const chosen = [
    { type: 'none' },
    { type: 'actor', actor: 'n1' },
    { type: 'actor', actor: 'g1n2', index: 17 },
    { type: 'link', from: 'n1', to: 'n4' },
    { type: 'shard', shard: 3 },
    { type: 'message', message: 75 },
  ] as const;
  for (const it of chosen) {
    const moment = { position: 42, time: 1_500_000, chosen: it, tab: 'state' };
    const parts = new URLSearchParams({ scenario: 'raft-lab', seed: '7' });
    addMoment(parts, moment);
    t.same(momentFrom(parts.toString()), moment);
  }
  t.equal(momentFrom('scenario=raft-lab&seed=7'), undefined, 'links from before name none');
  t.same(momentFrom('event=1&micros=2&chosen=<b>&tab=%22'), {
    position: 1,
    time: 2,
    chosen: { type: 'none' },
    tab: '',
  });
  t.same(storyFrom('story=figure-8'), { story: 'figure-8', part: 0 });
  t.end();
});

test('share: a page opened from a file says that the file must be shared too', (t) => {
  t.match(reachText(new URL('file:///tmp/index.html')), /send that file too/);
  t.match(reachText(new URL('http://127.0.0.1:8090/')), /--export/);
  t.match(reachText(new URL('https://example.org/conclave/')), /Anyone who opens it/);
  t.end();
});

test('story: jumping to a part gives the same state as stepping to it', (t) => {
  const [story] = STORIES.filter(({ id }) => id === 'figure-8');
  if (story === undefined) throw new Error('no such story');
  const slow = new StoryRun(story);
  for (let part = 0; part < 3; part++) {
    slow.next();
    slow.skip();
  }
  const quick = new StoryRun(story);
  quick.playTo(2);
  t.equal(quick.at, slow.at);
  t.equal(quick.player.session.sim.traceHash(), slow.player.session.sim.traceHash());
  t.ok(quick.isUnmodified);
  quick.player.act(kill('n4'));
  t.notOk(quick.isUnmodified, 'the user has taken a different action');
  t.end();
});
