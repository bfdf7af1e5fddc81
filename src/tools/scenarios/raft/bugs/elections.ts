/** Injected bugs in terms, votes and elections. */
import { effectiveConfiguration } from '../../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../../machines/raft/state.js';
import {
  changeLeader,
  everywhere,
  type RaftBugs,
  right,
  sendBeforeSync,
  without,
} from './raft-bug.js';

/** A context with a vote that the next step will persist. */
interface WithPendingVote extends RaftContext {
  readonly vote?: string | null;
}

export const ELECTION_BUGS: RaftBugs = {
  'A1-vote-not-written': {
    what: 'a node grants a vote without persisting it',
    caughtBy: ['S12', 'S30', 'S7'],
    reducers: { answerVote: (c, e) => without('persistHardState', right.answerVote(c, e)) },
  },
  'A2-term-before-vote': {
    what: 'a node persists its term and its vote in two separate writes',
    caughtBy: ['S12', 'S1'],
    reducers: everywhere((reduce) => (c: WithPendingVote, e) => {
      const { vote = null, ...rest } = c;
      const token = rest.writtenToken + (vote === null ? 0 : 1);
      const [next, effects] = reduce({ ...rest, writtenToken: token }, e);
      const { currentTerm, votedFor } = next;
      const isSaved = effects.some((it) => it.type === 'persistHardState' && it.votedFor !== null);
      const halves = effects.map((it) => {
        return it.type === 'persistHardState' ? { ...it, votedFor: null } : it;
      });
      const pending: WithPendingVote = isSaved ? { ...next, vote: votedFor } : next;
      if (vote === null || rest.currentTerm !== currentTerm) return [pending, halves];
      const lateWrite = { type: 'persistHardState', currentTerm, votedFor: vote, token } as const;
      return [pending, [lateWrite, ...halves]];
    }),
  },
  'A3-vote-before-disk': {
    what: 'a node sends a vote before it is durable',
    caughtBy: ['S12', 'S30'],
    reducers: { answerVote: (c, e) => sendBeforeSync(right.answerVote(c, e)) },
  },
  'A4-vote-forgotten': {
    what: 'a message from the current leader clears the vote',
    caughtBy: ['S8'],
    reducers: {
      acceptAppend: (c, e) => {
        const [next, effects] = right.acceptAppend(c, e);
        return [{ ...next, votedFor: null }, effects];
      },
    },
  },
  'A6-votes-counted-twice': {
    what: 'a candidate counts a duplicated vote twice',
    caughtBy: ['S1'],
    reducers: {
      countVote: (c, e) => {
        if (!e.isGranted || !c.votes.includes(e.from)) return right.countVote(c, e);
        const others = effectiveConfiguration(c.log).voters.filter((id) => !c.votes.includes(id));
        return [{ ...c, votes: [...c.votes, ...others.slice(0, 1)] }, []];
      },
    },
  },
  'A9-blank-restart': {
    what: 'a node restarts with an empty disk',
    caughtBy: ['S7', 'S13'],
    definition: (it) => ({
      ...it,
      boot: (boot, ports) => it.boot({ ...boot, records: [] }, ports),
    }),
  },
  'C2-old-term-ignored': {
    what: 'a node does not reply to a pre-vote request from an older term',
    caughtBy: ['L1', 'S31'],
    reducers: {
      answerPreVote: (c, e) => (e.term <= c.currentTerm ? [c, []] : right.answerPreVote(c, e)),
    },
  },
  'C5-refusal-teaches-nothing': {
    what: 'a node ignores the newer term in a pre-vote rejection',
    caughtBy: ['L1', 'S31'],
    under: { preVote: true, checkQuorum: true },
    reducers: {
      adoptTerm: (c, e: { readonly term: number; readonly type?: string }) => {
        return e.type === 'preVoteResult' ? [c, []] : right.adoptTerm(c, e);
      },
    },
  },
  'C8-silence-is-assent': {
    what: 'a leader does not step down when it loses contact with a quorum',
    caughtBy: ['L1', 'L3', 'L4', 'S34'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const received = changeLeader(c, ({ progress }) => ({
          progress: progress.map(([id, it]) => [id, { ...it, lastReplyAt: e.now }] as const),
        }));
        return right.sendHeartbeats(received, e);
      },
    },
  },
};
