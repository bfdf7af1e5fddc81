import { test } from 'tap';

import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { claimsOf } from '../../../src/tools/viz/stories/story.js';
import { StoryRun } from '../../../src/tools/viz/stories/story-run.js';

test('stories: each run matches the claims in its text', (t) => {
  t.ok(STORIES.length >= 10);
  t.equal(new Set(STORIES.map(({ id }) => id)).size, STORIES.length);
  for (const story of STORIES) {
    const run = new StoryRun(story);
    for (const [at, { say }] of story.parts.entries()) {
      run.next();
      const how = run.skip();
      const told = run.claims();
      const name = `${story.id} ${at + 1}: ${say.slice(0, 40)}`;
      if (how !== 'there') t.fail(`${name} is lost at ${run.player.time} µs`, { told });
      t.ok(told.length > 0 && told.every(({ isTrue }) => isTrue), name);
    }
    t.notOk(run.hasNext);
    const { steps } = run.player.session;
    for (let at = story.parts.length - 2; at >= 0; at--) {
      run.back();

      t.ok(
        claimsOf(run.part).every((claim) => claim.holds(run.player, 0)),
        `${story.id} back to ${at + 1}`,
      );
    }
    t.equal(run.player.session.steps, steps, 'looking back runs nothing');
    const claims = story.parts.flatMap(claimsOf);
    const broken = claims.some(({ text }) => text.startsWith('invariant violated'));
    t.equal(run.player.session.violations.length > 0, broken, `${story.id}: the invariants`);
  }
  t.end();
});
