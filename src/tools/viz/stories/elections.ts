/** Stories about leader election: Raft §5.2 and the extensions in the Raft thesis. */

import {
  answered,
  anyLeader,
  committed,
  down,
  follows,
  hasRole,
  leads,
  log,
  NO_LEADER,
  sent,
} from './claims.js';
import { alone, apart, HEAL, kill, lab, MILLI, read, timeOut, transfer } from './phrases.js';
import type { Story } from './story.js';

export const election: Story = {
  id: 'election',
  title: 'Leader election',
  source: 'Raft §5.2; thesis §9.6',
  about: 'Five nodes start as followers, and the first to time out becomes the leader.',
  setup: lab(5),
  parts: [
    {
      say:
        'All five nodes start as followers, and there is no leader. Each node waits for a ' +
        'heartbeat until its randomized election timeout expires. The ring around a node ' +
        'shows the time left.',
      forMicros: 150 * MILLI,
      claims: [NO_LEADER],
    },
    {
      say:
        'n3 times out first. Before it starts a new term, it asks the others whether it could ' +
        'win. This is the pre-vote (violet diamonds); no node changes its term yet.',
      act: [timeOut('n3')],
      until: [hasRole('n3', 'preCandidate', 0)],
      claims: [hasRole('n3', 'preCandidate', 0), sent('raftPreVote', 'n3', 'n1')],
    },
    {
      say:
        'Two other nodes would vote for n3. With its own vote, that is a majority of five. So ' +
        'n3 starts term 1, votes for itself and requests real votes.',
      until: [hasRole('n3', 'candidate', 1), sent('raftVote', 'n3', 'n1')],
    },
    {
      say:
        'Each node casts one vote per term and writes it to disk before replying. With three ' +
        'votes, n3 becomes the leader. There cannot be two majorities in one term.',
      until: [leads('n3', 1)],
    },
    {
      say:
        'n3 now sends a heartbeat every 80 ms, which resets the followers’ timers before they ' +
        'expire. Its first entry lists the members. A majority has that entry on disk, so it ' +
        'is committed.',
      until: [committed('n1', 1), committed('n5', 1)],
      forMicros: 300 * MILLI,
      claims: [leads('n3', 1), follows('n5', 'n3'), log('n1', 1), committed('n1', 1)],
    },
    {
      say:
        'n3 crashes and its heartbeats stop. One of the followers times out first and is ' +
        'elected in a later term.',
      act: [kill('n3')],
      until: [anyLeader(2)],
      claims: [down('n3'), anyLeader(2)],
    },
  ],
};

export const splitVote: Story = {
  id: 'split-vote',
  title: 'A split vote',
  source: 'Raft §5.2',
  about: 'Two candidates get two votes each. This is why election timeouts are randomized.',
  setup: lab(4, { preVote: false }),
  parts: [
    {
      say:
        'With four nodes, a majority is three. n1 and n2 time out at the same instant. n1 has ' +
        'the faster link to n3, and n2 has the faster link to n4.',
      steps: [
        {
          act: [
            { type: 'slow', from: 'n1', to: 'n4', micros: 60 * MILLI },
            { type: 'slow', from: 'n2', to: 'n3', micros: 60 * MILLI },
            timeOut('n1'),
            timeOut('n2'),
          ],
        },
        {
          until: [hasRole('n2', 'candidate', 1), hasRole('n1', 'candidate', 1)],
        },
      ],
      claims: [hasRole('n1', 'candidate', 1), hasRole('n2', 'candidate', 1)],
    },
    {
      say:
        'Each node votes for the first candidate that asks: n3 for n1, and n4 for n2. Two ' +
        'votes are not a majority of four, so term 1 has no leader.',
      until: [sent('raftVoteResult', 'n3', 'n2'), sent('raftVoteResult', 'n4', 'n1')],
      forMicros: 40 * MILLI,
      claims: [NO_LEADER, hasRole('n1', 'candidate', 1), hasRole('n2', 'candidate', 1)],
    },
    {
      say:
        'With equal timeouts, this could repeat forever. Each node picks a random timeout ' +
        'instead, so one node soon campaigns alone and wins a later term.',
      until: [anyLeader(2)],
    },
  ],
};

const DISRUPTED = [
  {
    say: 'n1 is the leader of term 1, and the cluster is healthy.',
    act: [timeOut('n1')],
    until: [leads('n1', 1), committed('n5', 1)],
    claims: [leads('n1', 1)],
  },
] as const;

export const disruptive: Story = {
  id: 'disruptive-server',
  title: 'A disruptive server',
  source: 'thesis §4.2.3, §9.6',
  about: 'An isolated node rejoins. Pre-vote keeps it from deposing a healthy leader.',
  setup: lab(5),
  parts: [
    ...DISRUPTED,
    {
      say:
        'n5 is isolated and times out again and again. It needs to win a pre-vote before it ' +
        'starts a new term. No node answers, so its term stays at 1.',
      act: [alone(['n5'], 5)],
      forMicros: 4000 * MILLI,
      speed: 1,
      claims: [hasRole('n5', 'preCandidate', 1), sent('raftPreVote', 'n5', 'n2', 'cut')],
    },
    {
      say:
        'The network heals. n5 has no higher term that would force the leader to step down, ' +
        'and followers with a live leader would not vote for it anyway. n1 remains the leader ' +
        'of term 1.',
      act: [HEAL],
      until: [follows('n5', 'n1')],
      forMicros: 1000 * MILLI,
      claims: [leads('n1', 1), hasRole('n5', 'follower', 1)],
    },
  ],
};

export const transferred: Story = {
  id: 'transfer',
  title: 'Leadership transfer',
  source: 'thesis §3.10',
  about: 'A leader transfers leadership to another node without waiting for a timeout.',
  setup: lab(5, { operationsPerMinute: 600 }),
  parts: [
    ...DISRUPTED,
    {
      say:
        'An operator asks n1 to transfer leadership to n2. n1 stops accepting proposals, ' +
        'brings n2 up to date, and tells it to start an election immediately.',
      act: [transfer('n1', 'n2')],
      until: [sent('raftTimeoutNow', 'n1', 'n2')],
    },
    {
      say:
        'n2 skips the timeout and the pre-vote, and marks its vote requests as a transfer. A ' +
        'moment later it leads term 2, and the operator gets a reply.',
      until: [leads('n2', 2), answered('done')],
      forMicros: 60 * MILLI,
      claims: [leads('n2', 2), follows('n1', 'n2')],
    },
  ],
};

export const staleRead: Story = {
  id: 'stale-read',
  title: 'Preventing a stale read',
  source: 'Raft §8; thesis §6.2, §6.4',
  about: 'A leader on the minority side of a partition must not serve stale data.',
  setup: lab(5),
  parts: [
    ...DISRUPTED,
    {
      say:
        'The network splits, with n1 and n2 on one side and the other three nodes on the ' +
        'other. n1 has not noticed yet and still believes it is the leader.',
      act: [apart(['n1', 'n2'], ['n3', 'n4', 'n5'])],
      forMicros: 30 * MILLI,
      claims: [leads('n1', 1)],
    },
    {
      say:
        'The majority times out and elects a new leader. For a while, two nodes can believe ' +
        'they are the leader, in different terms. Only the new one can commit entries.',
      until: [anyLeader(2)],
    },
    {
      say:
        'A client reads from n1. Before n1 may answer, a majority must confirm that it is ' +
        'still the leader. It can reach only n2, so it steps down and refuses the read.',
      act: [read('n1')],
      until: [answered('read: ')],
      claims: [answered('read: refused')],
    },
    {
      say:
        'The partition heals. n1 learns of the later term and becomes a follower. No client ' +
        'saw stale data.',
      act: [HEAL],
      until: [hasRole('n1', 'follower')],
      claims: [hasRole('n1', 'follower'), anyLeader(2)],
    },
  ],
};

export const oneWayPartition: Story = {
  id: 'half-deaf',
  title: 'A one-way partition',
  source: 'thesis §6.2',
  about: 'The leader can send messages but cannot receive any.',
  setup: lab(3),
  parts: [
    {
      say: 'n1 is the leader of three nodes.',
      act: [timeOut('n1')],
      until: [leads('n1', 1), committed('n3', 1)],
      claims: [leads('n1', 1)],
    },
    {
      say:
        'Now no messages reach n1, but its own messages still arrive. Its heartbeats prevent ' +
        'an election, yet it cannot commit anything. Without a safeguard, the cluster would ' +
        'stall forever.',
      act: [
        { type: 'cut', from: 'n2', to: 'n1' },
        { type: 'cut', from: 'n3', to: 'n1' },
      ],
      until: [sent('raftAppendResult', 'n2', 'n1', 'cut')],
      claims: [leads('n1', 1)],
    },
    {
      say:
        'The safeguard is CheckQuorum: a leader steps down if no majority replies within an ' +
        'election timeout. n1’s heartbeats stop, and another node is elected.',
      until: [anyLeader(2)],
    },
  ],
};
