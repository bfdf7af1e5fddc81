/** Links that release 0.5.0 made, each with the digest of the events that it replayed there. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { Player } from '../../../src/tools/viz/model/player.js';
import { fromHash } from '../../../src/tools/viz/model/share.js';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { levelFromHash } from '../../../src/tools/viz/stories/levels.js';
import { StoryRun } from '../../../src/tools/viz/stories/story-run.js';

const FILE = new URL('../../../../test/fixtures/links-0.5.0.json', import.meta.url);
const LINKS: readonly { link: string; digest: string }[] = JSON.parse(readFileSync(FILE, 'utf8'));

function replay(link: string): Player | undefined {
  const story = STORIES.find(({ id }) => link === `story=${id}`);
  if (story === undefined) {
    const shared = fromHash(link);
    return shared ? new Player(shared.setup, shared.driven) : levelFromHash(link);
  }
  const run = new StoryRun(story);
  run.playTo(story.parts.length);
  return run.player;
}

/** The client of the store has changed its batches since then, so these runs have other events. */
const isOfStore = ({ link }: { link: string }) => /shards-lab|moving-shard/.test(link);

for (const { link } of LINKS.filter(isOfStore)) {
  test(`a released link opens with all of its actions: ${link.split('&')[0]}`, async (t) => {
    const session = replay(link)?.session;
    t.same(session?.violations, []);
    for (const [index, { at, action }] of fromHash(link)?.driven?.actions.entries() ?? []) {
      const placed = session?.actions[index];
      t.same(placed?.action, action);
      t.ok(Math.abs((placed?.at ?? 0) - at) <= at / 10, `at ${placed?.at} µs, instead of ${at}`);
    }
  });
}

for (const { link, digest } of LINKS.filter((it) => !isOfStore(it))) {
  test(`a released link replays the same events: ${link.split('&')[0]}`, async (t) => {
    const events = JSON.stringify(replay(link)?.recording.events);
    t.equal(createHash('sha256').update(events).digest('hex').slice(0, 16), digest);
  });
}
