/** Stories about exactly-once requests and MapReduce. */
import { MILLI, reaching } from './phrases.js';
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
      ...reaching({
        until: [
          {
            type: 'counts',
            node: 'client-1',
            path: ['acknowledged'],
            min: 2,
            what: 'client-1 has replies for two additions',
          },
        ],
      }),
    },
    {
      say:
        'Now the link back to client-1 is cut. The server has applied the addition and ' +
        'written it to disk, but the client cannot know that, so it keeps retrying.',
      ...reaching({
        act: [{ type: 'cut', from: 'server', to: 'client-1' }],
        until: [{ type: 'sent', kind: 'custom', from: 'server', to: 'client-1', end: 'cut' }],
        forMicros: 1500 * MILLI,
      }),
    },
    {
      say:
        'The server crashes and recovers from its disk, which records the last addition of ' +
        'each client.',
      steps: [
        {
          act: [
            { type: 'kill', actor: 'server' },
            { type: 'restart', actor: 'server' },
          ],
          forMicros: 500 * MILLI,
        },
      ],
      claims: [
        {
          type: 'counts',
          node: 'server',
          path: ['last', 'client-1', 'seq'],
          min: 3,
          what: 'the server has the third addition of client-1',
        },
      ],
    },
    {
      say:
        'The link is restored and the reply arrives with the new total. The addition was ' +
        'applied exactly once. The invariants, which check the disk after every event, all ' +
        'hold.',
      ...reaching({
        act: [{ type: 'mend', from: 'server', to: 'client-1' }],
        until: [
          {
            type: 'counts',
            node: 'client-1',
            path: ['acknowledged'],
            min: 3,
            what: 'client-1 has the reply for its third addition',
          },
        ],
      }),
    },
  ],
};

const BACKUP = {
  type: 'counts',
  node: 'coordinator',
  path: ['tally', 'backups'],
  min: 1,
  what: 'the coordinator has assigned a backup task',
} as const;
const WON = {
  type: 'counts',
  node: 'coordinator',
  path: ['tally', 'backupsWon'],
  min: 1,
  what: 'a backup task has finished before the first attempt',
} as const;

export const straggler: Story = {
  id: 'straggler',
  title: 'A straggler’s backup task',
  source: 'MapReduce §3.6',
  about: 'One attempt is very slow, so a second worker runs the same task.',
  setup: { scenario: 'mapreduce', seed: '2', nodes: 5, isCalm: true },
  parts: [
    {
      say:
        'The coordinator assigns map tasks, then reduce tasks, to workers that ask for them. ' +
        'The statechart shows the job. Select a worker to see its statechart.',
      ...reaching({
        until: [
          {
            type: 'counts',
            node: 'coordinator',
            path: ['mapsDone'],
            min: 1,
            what: 'a map task is done',
          },
        ],
      }),
    },
    {
      say:
        'Near the end of a phase, one worker is slow and would delay the whole job. The ' +
        'coordinator gives the same task to an idle worker as a backup.',
      ...reaching({ until: [BACKUP] }),
    },
    {
      say:
        'The backup finishes first, and its output is used. The slow attempt is cancelled, ' +
        'and its output is discarded.',
      ...reaching({ until: [WON] }),
    },
  ],
};
