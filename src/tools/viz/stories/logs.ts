/** Stories about log replication, snapshots and membership: Raft §5.3, §5.4, §6 and §7. */

import {
  answered,
  anyLeader,
  committed,
  down,
  hasEntries,
  hasRole,
  hasSnapshot,
  leads,
  log,
  members,
  sent,
  uncommitted,
  violation,
} from './claims.js';
import {
  A_ROUND,
  alone,
  apart,
  change,
  HEAL,
  kill,
  lab,
  MILLI,
  names1to,
  PLAIN,
  propose,
  restart,
  timeOut,
} from './phrases.js';
import type { Story, StoryPart } from './story.js';

const F8 = { ...PLAIN, oneEntryAMessage: true } as const;

/** Stages (a) and (b) of Figure 8. */
const UP_TO_B: readonly StoryPart[] = [
  {
    say: 'There are five nodes, called S1 to S5 in the figure. Each has one entry from term 1.',
    steps: [
      {
        act: [timeOut('n3')],
        until: [leads('n3', 1), ...names1to(5).map((it) => committed(it, 1))],
      },
    ],
    claims: names1to(5).map((it) => log(it, 1)),
  },
  {
    say: '(a) n1 leads term 2, and its entry at index 2 reaches n2 only.',
    steps: [
      { act: [timeOut('n1')], until: [leads('n1', 2)] },
      {
        act: [apart(['n1', 'n2'], ['n3', 'n4', 'n5'])],
        until: [log('n2', 1, 2)],
        forMicros: A_ROUND,
      },
    ],
    claims: [log('n1', 1, 2), log('n2', 1, 2), log('n3', 1)],
  },
  {
    say:
      '(b) n1 crashes. n5 wins term 3 with votes from n3, n4 and itself. It appends a ' +
      'different entry at index 2, which no other node receives.',
    steps: [
      { act: [kill('n1'), timeOut('n5')], until: [leads('n5', 3)] },
      { act: [alone(['n5'], 5)], until: [log('n5', 1, 3)], forMicros: A_ROUND },
    ],
    claims: [log('n5', 1, 3), log('n3', 1), down('n1')],
  },
];

/** The start of stage (c), which is the same with and without the commit rule. */
const C_BEGINS = [
  {
    act: [kill('n5'), HEAL, restart('n1'), alone(['n4'], 5), timeOut('n1')],
    until: [hasRole('n1', 'candidate', 3)],
    forMicros: A_ROUND,
  },
  { act: [timeOut('n1')], until: [leads('n1', 4)] },
  { until: [log('n3', 1, 2)] },
] as const;

const C_SAYS =
  '(c) n5 crashes. n1 restarts, wins term 4 and resumes replication. Its entry from term 2 ' +
  'reaches n3 and is now on a majority. The link to n3 fails before n1’s entry from term 4 ' +
  'gets there.';

const D_BEGINS = [
  {
    act: [kill('n1'), { type: 'mend', from: '*', to: '*' }, restart('n5'), timeOut('n5')],
    until: [hasRole('n5', 'candidate', 4)],
    forMicros: A_ROUND,
  },
  { act: [timeOut('n5')], until: [leads('n5', 5)] },
] as const;

export const figure8: Story = {
  id: 'figure-8',
  title: 'Figure 8, with the rule',
  source: 'Raft §5.4.2, Figure 8',
  about: 'Why a leader must not commit an entry from an earlier term by counting replicas.',
  setup: lab(5, F8),
  parts: [
    ...UP_TO_B,
    {
      say: C_SAYS,
      steps: [...C_BEGINS, { act: [{ type: 'cut', from: 'n1', to: 'n3' }], forMicros: A_ROUND }],
      claims: [leads('n1', 4), log('n1', 1, 2, 4), log('n3', 1, 2)],
    },
    {
      say:
        'Three of five nodes have the entry from term 2 at index 2. Even so, n1 does not ' +
        'commit it: a leader counts replicas only for entries of its own term.',
      forMicros: 30 * MILLI,
      claims: [uncommitted('n1', 2), log('n1', 1, 2, 4), log('n3', 1, 2)],
    },
    {
      say:
        '(d) This is why. n1 crashes and n5 restarts. n3 and n4 can vote for n5, because its ' +
        'last entry is from term 3.',
      steps: D_BEGINS,
      claims: [leads('n5', 5)],
    },
    {
      say:
        'n5 overwrites the other logs with its own. The entry from term 2 is gone, although a ' +
        'majority had it. That is safe, because it was never reported as committed.',
      until: ['n2', 'n3', 'n4'].map((it) => log(it, 1, 3, 5)),
      forMicros: 200 * MILLI,
      claims: [log('n2', 1, 3, 5), log('n3', 1, 3, 5), committed('n5', 3)],
    },
  ],
};

export const figure8Broken: Story = {
  id: 'figure-8-without',
  title: 'Figure 8, without the rule',
  source: 'Raft §5.4.2, Figure 8',
  about: 'The same run with an injected bug: leaders commit old entries by counting replicas.',
  setup: { ...lab(5, F8), bug: 'B1-old-terms-by-counting' },
  parts: [
    ...UP_TO_B,
    {
      say: C_SAYS,
      steps: C_BEGINS,
      claims: [leads('n1', 4), log('n1', 1, 2, 4), log('n3', 1, 2)],
    },
    {
      say:
        'These nodes have an injected bug: they count replicas for entries of any term. Three ' +
        'of five have the entry from term 2, so n1 commits it. The invariant checker reports ' +
        'a violation at once, because the entry is not from term 4: n5 could still be elected ' +
        'and overwrite it.',
      act: [{ type: 'cut', from: 'n1', to: 'n3' }],
      until: [violation('S4')],
      claims: [committed('n1', 2), violation('S4')],
    },
  ],
};

export const snapshot: Story = {
  id: 'snapshot',
  title: 'Catching up from a snapshot',
  source: 'Raft §7',
  about: 'The entries that a follower needs have been compacted, so it receives a snapshot.',
  setup: lab(3, { snapshotEvery: 6 }),
  parts: [
    {
      say:
        'n1 is the leader. Every six entries, each node takes a snapshot of its state and ' +
        'discards the entries that the snapshot covers.',
      act: [timeOut('n1')],
      until: [leads('n1', 1), committed('n3', 1)],
      claims: [leads('n1', 1)],
    },
    {
      say:
        'n3 crashes while the others continue. After a dozen commands, n1 has a snapshot, and ' +
        'the next entries that n3 needs are no longer in its log.',
      act: [kill('n3'), ...Array.from({ length: 13 }, (_, at) => propose('n1', `x=${at + 1}`))],
      until: [hasSnapshot('n1', 12)],
      claims: [down('n3'), hasSnapshot('n1', 12)],
    },
    {
      say:
        'n3 restarts. n1 finds that its log no longer reaches back to where n3’s ends, so it ' +
        'sends the snapshot (orange squares).',
      act: [restart('n3')],
      until: [sent('raftSnapshot', 'n1', 'n3')],
    },
    {
      say:
        'n3 writes the snapshot to disk and restores its state from it. It then receives the ' +
        'later entries as usual.',
      until: [hasSnapshot('n3', 12), committed('n3', 14)],
    },
  ],
};

const OLD = ['n1', 'n2', 'n3'] as const;
const NEW = ['n3', 'n4', 'n5'] as const;

export const joint: Story = {
  id: 'joint-consensus',
  title: 'Joint consensus',
  source: 'Raft §6; thesis §4.2, §4.3',
  about: 'The membership changes, and at no point can two leaders be elected in one term.',
  setup: lab(5, { spares: 2 }),
  parts: [
    {
      say: 'The members are n1, n2 and n3, and n1 is the leader. n4 and n5 are spares.',
      act: [timeOut('n1')],
      until: [leads('n1', 1), committed('n3', 1)],
      claims: [leads('n1', 1), members('n1', OLD)],
    },
    {
      say:
        'An operator changes the members to n3, n4 and n5. The new nodes first catch up as ' +
        'non-voting learners, so that a lagging node cannot delay commits.',
      act: [propose('n1', 'x=1'), change('n1', NEW)],
      until: [hasEntries('n4', 2), hasEntries('n5', 2)],
    },
    {
      say:
        'In the joint configuration, every decision needs a majority of the old three and a ' +
        'majority of the new three. A node uses the latest configuration in its log, ' +
        'committed or not.',
      until: [members('n1', NEW, OLD)],
    },
    {
      say:
        'Once the joint configuration is committed, the new one takes over. n1 is no longer a ' +
        'member. It leads until the new configuration is committed, then steps down.',
      until: [answered('done'), members('n4', NEW)],
    },
    {
      say: 'n1 and n2 are shut down. The new members elect a leader.',
      act: [kill('n1'), kill('n2')],
      until: [anyLeader(2)],
      claims: [anyLeader(2), down('n1')],
    },
  ],
};
