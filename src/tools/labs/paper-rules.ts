/** Names the rule of the Raft paper that a violation breaks, and the rules that uphold it. */
import { INVARIANTS, invariantIdOf } from '../sim/invariants.js';

interface PaperRule {
  readonly name: string;
  /** The place in the paper. */
  readonly source: string;
  readonly says: string;
  /** The rules of Figure 2 on which the property depends. */
  readonly check?: string;
}

const COMMIT_RULES =
  'the up-to-date test for votes (Raft §5.4.1); that a candidate counts only votes of its ' +
  "current term; that a leader counts only true replicas of its own term's entries " +
  '(Raft §5.4.2); that a majority of 4 is 3; and that servers keep and persist what they ' +
  'acknowledge';

const RULES: Readonly<Record<string, PaperRule>> = {
  S1: {
    name: 'Election Safety',
    source: 'Figure 3, §5.2',
    says: 'A term has at most one leader.',
    check:
      'that a server votes once per term, also across a restart, and that a candidate needs the ' +
      'votes of more than half of the servers, each counted once and given in its current term',
  },
  S2: {
    name: 'Leader Append-Only',
    source: 'Figure 3, §5.3',
    says: 'A leader only appends to its log.',
  },
  S3: {
    name: 'Log Matching',
    source: 'Figure 3, §5.3',
    says: 'Two logs with the same term at an index are identical up to that index.',
    check:
      'the rules 2 to 4 of AppendEntries in Figure 2, and 6 and 7 of InstallSnapshot in Figure 13',
  },
  S4: {
    name: 'Leader Completeness',
    source: 'Figure 3, §5.4',
    says: 'Every leader of a later term has each committed entry.',
    check: COMMIT_RULES,
  },
  S5: {
    name: 'State Machine Safety',
    source: 'Figure 3, §5.4.3',
    says: 'All servers apply the same entry at each index.',
    check: `the rules 2 to 5 of AppendEntries; ${COMMIT_RULES}`,
  },
  S7: {
    name: 'Monotonic Terms',
    source: 'Figure 2, §5.1',
    says: "A server's currentTerm never decreases.",
  },
  S12: {
    name: 'Persistent State',
    source: 'Figure 2, State',
    says: 'A server stores currentTerm, votedFor and its log before it responds.',
    check:
      'that a server persists each vote before it replies, even if its term has not changed; ' +
      'that a candidate counts only votes of its current term; and that a leader steps down when ' +
      'it sees a newer term',
  },
  liveness: {
    name: 'Availability',
    source: 'Raft §2, §5.6',
    says: 'The cluster makes progress while a majority can communicate.',
    check:
      'that timers keep running in every role, and that a leader retries until a follower matches',
  },
};

/** The deeper checks of the built-in Raft that correspond to a rule of the paper. */
const SOURCES: Readonly<Record<string, string>> = {
  S6: 'Raft §5.3',
  S6b: 'Raft §5.4',
  S8: 'Figure 2, RequestVote',
  S9: 'Figure 2, State',
  S11: 'Figure 2, All Servers',
  S27: 'Figure 2, State',
};

/** Returns undefined for a failed check of a test, and for an error in the code. */
export function paperRuleOf(violation: string): PaperRule | undefined {
  const id = invariantIdOf(violation) ?? '';
  const invariant = /^S\d/.test(id) ? INVARIANTS.get(id) : undefined;
  return RULES[id] ?? (invariant && { ...invariant, source: SOURCES[id] ?? `invariant ${id}` });
}
