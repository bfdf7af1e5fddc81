/** The "find the bug" levels, from easy to hard, and their links. */
import type { DrivenRun } from '../../sim/index.js';
import { drivenFrom } from '../model/share.js';
import { type Course, courseOf } from './courses.js';
import { EXAMPLE_LEVELS } from './example-levels.js';
import { type Level, LevelPlayer } from './level.js';
import { kill, lab, PLAIN, propose } from './phrases.js';

/** Elections that are slow enough for the user to choose the candidate. */
const SLOW_ELECTIONS = { ...PLAIN, electionMillis: 4000 };

export const LEVELS: readonly [Level, ...Level[]] = [
  {
    id: 'power-cut',
    title: 'A power cut',
    about: 'The cluster works perfectly, as long as no server is ever turned off.',
    setup: { ...lab(3), bug: 'A9-blank-restart' },
    opening: [propose('n1', 'x=1')],
    hint: 'Raft lets any node crash and come back. Click a node to see what you can do to it.',
    steps: ['Click any node, and press “kill”.', 'Press “restart”.'],
    answer: {
      file: 'actors/raft/raft-actor.ts',
      right: 'const recovered = recover(records, input.configuration, log, snapshots);',
      wrong: 'const recovered = recover([], input.configuration, log, snapshots);',
      why:
        'A restarted node ignored the records on its disk, and so forgot its term, its vote and ' +
        'its log. It could vote twice in one term, or lose a committed entry (Raft Figure 2).',
    },
  },
  {
    id: 'network-outage',
    title: 'A network outage',
    about: 'Every server is running, but some clients wait forever.',
    setup: { ...lab(5), bug: 'C8-silence-is-assent' },
    opening: [propose('n1', 'x=1')],
    hint:
      'A node can be running and still be unable to reach the others. For which node does that ' +
      'matter most? Give the fault ten seconds to take effect.',
    steps: ['Click the leader, and press “isolate”.', 'Let the run play for ten seconds.'],
    answer: {
      file: 'machines/raft/leadership.ts',
      right: 'return it === id || (progressOf(leader, it)?.lastReplyAt ?? since) > since;',
      wrong: 'return it === id || now > since;',
      why:
        'The leader acted as if every follower had just replied, so it never stepped down. ' +
        'Without a majority it can commit nothing, and its clients wait instead of looking for ' +
        'the new leader (thesis §6.2).',
    },
  },
  {
    id: 'missed-write',
    title: 'A missed write',
    about: 'After some elections, a committed write is gone.',
    setup: { ...lab(3, SLOW_ELECTIONS), bug: 'C4-only-the-term-counts' },
    opening: [propose('n1', 'x=1')],
    hint:
      'Not every node is fit to lead. Make one node miss a write, and keep it from catching up. ' +
      'The button “propose” writes, and a node’s “time out” starts an election.',
    steps: [
      'Kill n3.',
      'Click n1, press “propose”, and play until n2 has the entry.',
      'Kill n1.',
      'Restart n3, and press “time out”.',
    ],
    answer: {
      file: 'machines/raft/election.ts',
      right: 'isUpToDate(known.log, event.lastTerm, event.lastIndex) &&',
      wrong: 'isUpToDate(known.log, event.lastTerm, Infinity) &&',
      why:
        'The voter compared the last terms of the two logs, but not their lengths. A candidate ' +
        'that lacks a committed entry could win, and then overwrite that entry (Raft §5.4.1).',
    },
  },
  {
    id: 'two-leaders',
    title: 'Two leaders',
    about: 'After a network partition, the servers hold different data.',
    setup: { ...lab(3, { checkQuorum: false }), bug: 'B3-commits-unverified' },
    opening: [],
    hint:
      'In this level, a leader that is split from the others still accepts proposals. That is ' +
      'allowed. Make two logs differ at the same index, and see whether Raft repairs them.',
    steps: [
      'Press “split in two”.',
      'Click n1, and press “propose”.',
      'Play until a new leader has committed entry 2.',
      'Press “reconnect” for n1.',
    ],
    answer: {
      file: 'machines/raft/append.ts',
      right: 'return joined(answered, commitTo(next, Math.min(event.commitIndex, matchIndex)));',
      wrong:
        'return joined(answered, commitTo(next, Math.min(event.commitIndex, next.log.lastIndex)));',
      why:
        'The follower applied the leader’s commit index to entries that it had not compared ' +
        'with the leader’s log. It executed a command that was never committed (Raft Figure 2).',
    },
  },
  {
    id: 'late-message',
    title: 'A late message',
    about: 'The cluster tolerates lost messages, but not messages that arrive out of order.',
    setup: { ...lab(5, { ...SLOW_ELECTIONS, heartbeatMillis: 500 }), bug: 'B2-truncates-always' },
    opening: [kill('n3'), kill('n4'), kill('n5')],
    hint:
      'Leave the three nodes down, so that new entries stay uncommitted. Can one write overtake ' +
      'another on its way to n2? To catch a message, pause the run before you propose, and ' +
      'press “next message”.',
    steps: [
      'Pause the run, and press “propose”.',
      'Press “next message” until n1 sends the entry to n2.',
      'Press “delay 1 s”, and then “propose” again.',
      'Play until the delayed message arrives.',
    ],
    answer: {
      file: 'machines/raft/append.ts',
      right: 'const first = conflict ?? context.log.lastIndex + 1;',
      wrong: 'const first = prevIndex + 1;',
      why:
        'The follower replaced the end of its log even without a conflict. The late message ' +
        'deleted a newer entry, which the leader already counted toward a majority (Raft §5.3).',
    },
  },
  {
    id: 'blackout',
    title: 'After a blackout',
    about: 'Very rarely, a read returns old data.',
    setup: { ...lab(3), bug: 'H2-read-before-first-commit' },
    opening: [propose('n1', 'x=1')],
    hint:
      'Watch the committed entries when all three nodes are down and then restart. What is the ' +
      'worst moment for a “read”? The arrows next to “election” pause at the moment a node wins.',
    steps: [
      'Kill all three nodes, and play until no message is in flight.',
      'Pause the run, and restart the nodes.',
      'Open “Jump”, and press › next to “election”.',
      'Click the new leader, press “read”, and play.',
    ],
    answer: {
      file: 'machines/raft/reads.ts',
      right: 'return context.commitIndex >= leaderOf(context).startIndex;',
      wrong: 'return context.commitIndex >= 0;',
      why:
        'A new leader has all committed entries, but does not yet know which of its entries are ' +
        'committed. Reads must wait until it has committed an entry of its own term (Raft §8).',
    },
  },
  ...EXAMPLE_LEVELS,
];

export function levelsOf(course: Course): readonly Level[] {
  return LEVELS.filter(({ setup }) => courseOf(setup) === course);
}

/** Returns a URL fragment without the leading `#`. It names the level instead of the bug. */
export function levelHash({ id }: Level, driven?: DrivenRun): string {
  const run = driven && { run: JSON.stringify(driven) };
  return new URLSearchParams({ level: id, ...run }).toString();
}

/** Replays the level in a fragment, if it names one. Throws if the link's run is malformed. */
export function levelFromHash(hash: string): LevelPlayer | undefined {
  const id = new URLSearchParams(hash).get('level');
  const level = LEVELS.find((it) => it.id === id);
  return level && new LevelPlayer(level, drivenFrom(hash));
}
