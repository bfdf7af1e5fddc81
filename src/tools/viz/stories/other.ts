/** Stories about exactly-once requests and MapReduce. */

import { counts, sent } from './claims.js';
import { kill, MILLI, restart } from './phrases.js';
import type { Story } from './story.js';

export const exactlyOnce: Story = {
  id: 'exactly-once',
  title: 'Exactly once',
  source: 'Raft §8; thesis §6.3',
  about: 'Replies are lost and the client retries, but each request is applied only once.',
  setup: { scenario: 'exactly-once', seed: '1', nodes: 3, isCalm: true },
  parts: [
    {
      say:
        'Two clients send additions to a server, which writes each one to disk before it ' +
        'replies.',
      until: [counts('client-1', 'acknowledged', 2, 'client-1 has replies for two additions')],
    },
    {
      say:
        'Now the link back to client-1 is cut. The server has applied the addition and ' +
        'written it to disk, but the client cannot know that, so it keeps retrying.',
      act: [{ type: 'cut', from: 'server', to: 'client-1' }],
      until: [sent('custom', 'server', 'client-1', 'cut')],
      forMicros: 1500 * MILLI,
    },
    {
      say:
        'The server crashes and recovers from its disk, which records the last addition of ' +
        'each client.',
      act: [kill('server'), restart('server')],
      forMicros: 500 * MILLI,
      claims: [
        counts('server', 'last.client-1.seq', 3, 'the server has the third addition of client-1'),
      ],
    },
    {
      say:
        'The link is restored and the reply arrives with the new total. The addition was ' +
        'applied exactly once. The invariants, which check the disk after every event, all ' +
        'hold.',
      act: [{ type: 'mend', from: 'server', to: 'client-1' }],
      until: [
        counts('client-1', 'acknowledged', 3, 'client-1 has the reply for its third addition'),
      ],
    },
  ],
};

export const straggler: Story = {
  id: 'straggler',
  title: 'A straggler’s backup task',
  source: 'MapReduce §3.6',
  about: 'One attempt is very slow, so a second worker runs the same task.',
  setup: { scenario: 'mapreduce', seed: '2', nodes: 5, isCalm: true },
  parts: [
    {
      say:
        'This larger job is drawn as nodes and messages. ' +
        'The coordinator assigns map tasks, then reduce tasks, to workers that ask for them. ' +
        'The statechart shows the job. Select a worker to see its statechart.',
      until: [counts('coordinator', 'mapsDone', 1, 'a map task is done')],
    },
    {
      say:
        'Near the end of a phase, one worker is slow and would delay the whole job. The ' +
        'coordinator gives the same task to an idle worker as a backup.',
      until: [
        counts('coordinator', 'tally.backups', 1, 'the coordinator has assigned a backup task'),
      ],
    },
    {
      say:
        'The backup finishes first, and its output is used. The slow attempt is cancelled, ' +
        'and its output is discarded.',
      until: [
        counts(
          'coordinator',
          'tally.backupsWon',
          1,
          'a backup task has finished before the first attempt',
        ),
      ],
    },
  ],
};
