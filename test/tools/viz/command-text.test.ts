import { test } from 'tap';
import { encodeQueries } from '../../../actors/rsm/wire.js';
import {
  encodePipeline,
  IN_PORTIONS,
  ON_ALL_SHARDS,
} from '../../../src/services/redis/store/pipeline.js';
import { queriesText, shortened } from '../../../src/tools/viz/model/command-text.js';

test('page: Redis commands are shown with their arguments, however they are answered', async (t) => {
  const argv = ['set', 'greeting', 'hello'].map((word) => Buffer.from(word));
  const request = { argv, random: 0, database: 3 };
  for (const marks of [[], [IN_PORTIONS], [ON_ALL_SHARDS], [ON_ALL_SHARDS, IN_PORTIONS]]) {
    const payload = encodeQueries([encodePipeline([...marks, request])]);
    t.equal(queriesText(payload, 'store'), 'set greeting hello');
  }
});

test('page: shortened text keeps its distinguishing part', (t) => {
  t.equal(shortened('set user:17 x', 12), 'set user:17…');
  t.equal(shortened('set user:17 x', 8), '…ser:17…');
  t.equal(shortened('append clients:0:c x', 8), '…ts:0:c…');
  t.equal(shortened('configuration 2', 9), 'config… 2');
  t.equal(shortened('client-1 #2', 8), '…1 #2');
  t.equal(shortened('new session', 8), '…session');
  t.equal(shortened('conversation', 8), 'convers…');
  t.equal(shortened('put café=dark roast', 10), 'café=dark…');
  t.equal(shortened('put k0=a', 6), '…k0=a');
  t.end();
});

test('page: shortened text fits, and an ellipsis marks a missing end', async (t) => {
  const texts = ['put café=dark roast', 'put a b=c', 'get a, put b=2', 'clock, time', 'set k v w'];
  for (const text of texts) {
    for (let letters = 5; letters < text.length; letters++) {
      const label = shortened(text, letters);
      const hasEnd = label.endsWith('…') || text.endsWith(label.split('…').at(-1) ?? '');
      t.ok(label.length <= letters && label.includes('…') && hasEnd, `${text}: ${label}`);
    }
  }
});
