/** The first story. It assumes no knowledge of Raft, and defines each term before it uses it. */
import {
  committed,
  down,
  follows,
  hasEntries,
  hasRole,
  leads,
  NO_LEADER,
  sent,
  uncommitted,
  up,
} from './claims.js';
import { kill, lab, MILLI, propose, restart, timeOut } from './phrases.js';
import type { Story } from './story.js';

/** At this speed, a message takes more than a second to arrive. */
const SLOW = 0.0125;

export const basics: Story = {
  id: 'basics',
  title: 'Raft for beginners',
  source: 'Raft §2, §5',
  about: 'Three servers agree on a value, and keep it through a crash. No knowledge is needed.',
  setup: lab(3, { preVote: false, checkQuorum: false }),
  isLesson: true,
  parts: [
    {
      say:
        'Suppose that you store a number, x, on one server. If that server breaks, x is gone. ' +
        'So you keep a copy on each of three servers. They are the circles n1, n2 and n3, and ' +
        'are called nodes. Each copy of x starts at 0.',
      forMicros: 20 * MILLI,
      claims: [up('n1'), up('n2'), up('n3')],
    },
    {
      say:
        'Copies can disagree: one node might set x to 1 and then 2, and another to 2 and then 1. ' +
        'Raft prevents this. One node, the leader, decides the order of all changes. The other ' +
        'nodes are its followers.',
      introduces: 'roles',
      forMicros: 100 * MILLI,
      claims: [NO_LEADER],
    },
    {
      say:
        'The nodes must first elect that leader. Each waits for a random time, which its ring ' +
        'shows. The wait of n1 ends first, so n1 becomes a candidate: it sends the others a ' +
        'message that asks for their vote.',
      introduces: 'elections',
      speed: SLOW,
      act: [timeOut('n1')],
      until: [sent('raftVote', 'n1', 'n3')],
      forMicros: 8 * MILLI,
      claims: [hasRole('n1', 'candidate')],
    },
    {
      say:
        'Each election starts a numbered term, in which a node votes only once. A candidate ' +
        'needs a majority, two votes of three, so a term has at most one leader. n1 wins, and ' +
        'sends regular heartbeats to show that it is alive.',
      introduces: 'terms',
      speed: 2 * SLOW,
      until: [committed('n2', 1), committed('n3', 1)],
      claims: [leads('n1', 1), follows('n2', 'n1'), follows('n3', 'n1')],
    },
    {
      say:
        'You ask the leader to set x=1. It appends the command to its log, a numbered list on ' +
        'its disk. Under Logs, entry 1 lists the nodes, and entry 2 is yours. The bold 1 is ' +
        'its term. Its outline is dashed, because one copy is not yet safe.',
      introduces: 'logs',
      speed: SLOW,
      act: [propose('n1', 'x=1')],
      until: [hasEntries('n1', 2)],
      forMicros: 6 * MILLI,
      claims: [hasEntries('n1', 2), uncommitted('n1', 2)],
    },
    {
      say:
        'The followers copy the entry and reply. Once a majority has it on disk, the entry is ' +
        'committed: it is final, and its outline turns solid. Each node executes the committed ' +
        'entries in order, so x is 1 on all three.',
      introduces: 'commits',
      speed: 2 * SLOW,
      until: [committed('n1', 2), committed('n2', 2), committed('n3', 2)],
    },
    {
      say:
        'The leader crashes, and its heartbeats stop. n2 stops waiting and wins term 2. A node ' +
        'never votes for a candidate whose log is behind its own, so the new leader has x=1. It ' +
        'starts its term with an empty entry, a no-op.',
      speed: 4 * SLOW,
      steps: [
        { act: [kill('n1')], forMicros: 150 * MILLI },
        { act: [timeOut('n2')], until: [committed('n2', 3)] },
      ],
      claims: [down('n1'), leads('n2', 2), hasEntries('n2', 2)],
    },
    {
      say:
        'Two of three nodes are still a majority, so your next command, x=2, is committed ' +
        'without n1. If a second node crashed, the last one would commit nothing until another ' +
        'node returned.',
      speed: 2 * SLOW,
      act: [propose('n2', 'x=2')],
      until: [committed('n2', 4), committed('n3', 4)],
    },
    {
      say:
        'n1 restarts as a follower, and the leader sends it the entries that it missed. n1 ' +
        'executes its log again, so x is 2 on all three: the crash lost nothing. The next ' +
        'stories add the statechart, and buttons that cause failures.',
      speed: 2 * SLOW,
      act: [restart('n1')],
      until: [follows('n1', 'n2'), committed('n1', 4)],
      forMicros: 20 * MILLI,
    },
  ],
};
