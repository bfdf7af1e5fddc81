/** A run starts as the user has asked, or a message says why it cannot. */
import { test } from 'tap';
import { Player } from '../../../src/tools/viz/model/player.js';
import { bootstrapEndOf } from '../../../src/tools/viz/model/shard-placement.js';
import { unknownLink } from '../../../src/tools/viz/model/share.js';
import { durationText } from '../../../src/tools/viz/model/words.js';
import { exampleStore, STORE_START_MICROS } from '../../../src/tools/viz/stories/courses.js';

const OUT_OF_RANGE = {
  'shards-lab': ['shards=0', 'shards=65', 'joined=0', 'joined=9', 'electionMillis=0'],
  'raft-lab': ['electionMillis=0', 'heartbeatMillis=0', 'readsPercent=101', 'spares=3'],
  'kv-lab': ['electionMillis=0', 'readsPercent=101'],
  'raft-election': ['timeoutFromMillis=0', 'timeoutToMillis=1', 'lossPpm=1000001'],
};

test('setup: a setting that is out of range is refused by name', async (t) => {
  for (const [scenario, settings] of Object.entries(OUT_OF_RANGE)) {
    for (const [name = '', value] of settings.map((it) => it.split('='))) {
      const setup = { scenario, seed: '1', nodes: 3, settings: { [name]: Number(value) } };
      t.throws(() => new Player(setup), new RegExp(`'${name}' must be .*, not ${value}$`));
    }
  }
});

test('setup: a link that opens nothing is named', async (t) => {
  const messages = ['story=a&part=2', 'level=b', 'topic=c', 'd'].map(
    (it) => unknownLink(it).message,
  );
  t.same(
    messages,
    ["story 'a'", "level 'b'", "topic 'c'", "view 'd'"].map((it) => `there is no ${it}`),
  );
});

test("setup: a store's trace opens where every shard has a group", async (t) => {
  const player = new Player(exampleStore(3));
  t.equal(bootstrapEndOf(player.recording), undefined);
  player.advance(STORE_START_MICROS);
  const { shards = [] } = player.recording.shardsAt(bootstrapEndOf(player.recording) ?? 0) ?? {};
  t.same(
    shards.map(({ holders }) => holders.length),
    [1, 1, 1, 1],
  );
});

test('setup: a long duration has the unit of a chart', async (t) => {
  const texts = [42, 1500, 900_000, 604_800_000].map((ms) => durationText(ms * 1000));
  t.same(texts, ['42 ms', '1.5 s', '15min', '168h']);
});
