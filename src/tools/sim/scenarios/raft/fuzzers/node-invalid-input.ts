/** Inputs that no correct peer or service sends. A Raft node must throw on each of them. */
import type { Membership } from '../../../../../../machines/raft/configuration.js';
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Ground } from '../../fuzzer.js';
import { MEMBERS_MAX } from '../steps/requests.js';
import { MEMBERS, someBytes } from './node-peers.js';

/** What an operator may ask for by mistake, and the most members that it may have. */
export function oddMembers(ground: Ground): Membership {
  const { voters } = MEMBERS;
  const length = MEMBERS_MAX - voters.length + ground.oneOf(0, 1, 1);
  return ground.oneOf(
    { voters: [], learners: voters },
    { voters, learners: voters.slice(1) },
    { voters, learners: Array.from({ length }, (_, at) => `l${at}`) },
  );
}

export function nonsenseFor(node: RaftContext, now: number): readonly RaftEvent[] {
  const { currentTerm: term, commitIndex, leader, log } = node;
  const bytes = someBytes(1);
  const unapplied = { type: 'snapshotTaken', index: commitIndex + 1, bytes, now } as const;
  const from = leader?.progress[0]?.[0];
  if (from === undefined) return [unapplied];
  const head = { from, term, round: 0, now };
  const nothing = { runs: [], count: 0, entries: someBytes(0), configurations: [] };
  const piece = { configuration: MEMBERS, offset: 0, bytes, isLast: false };
  const where = { rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 };
  return [
    unapplied,
    // A second leader of its term.
    { type: 'appendEntries', ...head, prevIndex: 0, prevTerm: 0, commitIndex: 0, ...nothing },
    { type: 'installSnapshot', ...head, lastIndex: 1, lastTerm: term, ...piece },
    // A follower that has what was never sent.
    { type: 'appendResult', ...head, isSuccess: true, matchIndex: log.lastIndex + 1, ...where },
  ];
}
