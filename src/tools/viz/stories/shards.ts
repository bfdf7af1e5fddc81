/** A story about the sharded store: the receiving group's leader crashes while a shard moves. */

import { answered, down, inGroup } from './claims.js';
import { asks } from './courses.js';
import { kill } from './phrases.js';
import type { Story } from './story.js';

const SHARD = 2;

export const movingShard: Story = {
  id: 'moving-shard',
  title: 'A crash during shard migration',
  source: 'MIT 6.5840, lab 5; challenge 2',
  about: 'A new group takes over shards. Its leader crashes midway, and no data is lost.',
  setup: {
    scenario: 'shards-lab',
    seed: '7',
    nodes: 3,
    isCalm: true,
    settings: { operationsPerMinute: 0 },
  },
  shard: SHARD,
  parts: [
    {
      say:
        'This story draws the replicas inside each group. The store has six shards. Groups ' +
        '1 and 2 have three each; group 3 has none yet. You write a value to shard 2, ' +
        'which is in group 1.',
      steps: [
        { until: [inGroup(SHARD, 1, 'serving')] },
        {
          act: [asks('put', { shard: SHARD })],
          until: [answered('in shard 2: done')],
        },
      ],
      speed: 0.25,
      claims: [inGroup(SHARD, 1, 'serving'), answered('in shard 2: done')],
    },
    {
      say:
        'Group 3 joins. Configuration 2 gives it shards 2 and 5 and moves no others. The ' +
        'receiving group drives the migration. It copies shard 2 while group 1 still serves ' +
        'it. Group 1 freezes the shard only for the final changes, so that no write goes to ' +
        'the old copy.',
      steps: [{ act: [asks('join', { gids: [3] })], until: [inGroup(SHARD, 1, 'frozen')] }],
      claims: [inGroup(SHARD, 1, 'frozen'), inGroup(SHARD, 3, 'installing')],
    },
    {
      say:
        'Now the leader of group 3 crashes, and shard 2 is unavailable for a while. The four ' +
        'shards that are not moving are unaffected.',
      act: [kill('g3n1')],
      forMicros: 150_000,
      claims: [down('g3n1'), inGroup(SHARD, 1, 'frozen'), inGroup(SHARD, 3, 'installing')],
    },
    {
      say:
        'Every step of a migration is a log entry. The next leader of group 3 reads the ' +
        'progress from its log, fetches what is missing, and serves the shard once it is ' +
        'complete. Only then does group 1 delete its copy.',
      until: [inGroup(SHARD, 3, 'serving')],
      speed: 0.25,
      claims: [inGroup(SHARD, 3, 'serving'), inGroup(SHARD, 1, 'deleting')],
    },
    {
      say: 'You read the key again. The value has moved with its shard.',
      act: [asks('get', { shard: SHARD })],
      until: [answered('in shard 2: "you.1;"')],
    },
  ],
};
