/** Injected bugs that bend one rule of elections, commits, reads or membership changes. */
import { isJoint } from '../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../machines/raft/effects.js';
import { confirmRounds } from '../../../../../machines/raft/reads.js';
import { chain, configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import { postponeElection } from '../../../../../machines/raft/timing.js';
import { changeLeader, type RaftBugs, right } from './raft-bug.js';

/** Copies one field of a follower's progress to all followers. */
function copyToAllFollowers(
  context: RaftContext,
  from: string,
  what: 'lastReplyAt' | 'round',
): RaftContext {
  return changeLeader(context, ({ progress }) => {
    const received = progress.find(([id]) => id === from)?.[1];
    if (received === undefined) return {};
    return {
      progress: progress.map(([id, it]) => [id, { ...it, [what]: received[what] }] as const),
    };
  });
}

function isLearner(context: RaftContext, id: string): boolean {
  return configurationOf(context).learners.includes(id);
}

export const RULE_BUGS: RaftBugs = {
  'A7-old-leader-obeyed': {
    what: 'a message from the leader of an older term resets the election timer',
    caughtBy: ['S39'],
    reducers: {
      rejectStaleAppend: (c, e) => {
        const [next, effects] = right.rejectStaleAppend(c, e);
        return [postponeElection(next, e.now), effects];
      },
    },
  },
  'refusal-puts-off-election': {
    what: 'a node resets its election timer when it rejects a candidate',
    caughtBy: ['S39'],
    reducers: {
      answerVote: (c, e) => {
        const [next, effects] = right.answerVote(c, e);
        return [e.term > c.currentTerm ? postponeElection(next, e.now) : next, effects];
      },
    },
  },
  'B6-match-forgotten': {
    what: "a leader resets a follower's match index on a rejection",
    caughtBy: ['S27'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        if (e.isSuccess) return [next, effects];
        const forgotten = changeLeader(next, ({ progress }) => ({
          progress: progress.map(([id, it]) => {
            return [id, id === e.from ? { ...it, matchIndex: 0 } : it] as const;
          }),
        }));
        return [forgotten, effects];
      },
    },
  },
  'B11-commit-waits-for-a-beat': {
    what: 'a leader commits only when a follower replies to a new heartbeat round',
    caughtBy: ['L16'],
    reducers: {
      countAppendResult: (c, e) => {
        const known = c.leader?.progress.find(([id]) => id === e.from)?.[1].round ?? 0;
        const isChanging = c.leader?.change !== null || isJoint(configurationOf(c));
        if (!e.isSuccess || e.round > known || isChanging) return right.countAppendResult(c, e);
        // Pretend that the whole log is committed, so that the leader skips the commit rule.
        const [next, effects] = right.countAppendResult({ ...c, commitIndex: c.log.lastIndex }, e);
        return [{ ...next, commitIndex: c.commitIndex }, effects.map(withCommitIndexOf(c))];
      },
    },
  },
  'B22-all-is-on-disk': {
    what: 'a node treats all pending writes as durable when one completes',
    caughtBy: ['S6', 'S12'],
    reducers: { noteDurable: (c, e) => right.noteDurable(c, { ...e, upTo: c.writtenToken }) },
  },
  'B23-news-waits-for-a-beat': {
    what: 'a leader sends new entries only with the next heartbeat',
    caughtBy: ['L16'],
    reducers: {
      propose: (c, e) => {
        const [next, effects] = right.propose(c, e);
        const progress = c.leader?.progress ?? [];
        return [
          changeLeader(next, () => ({ progress })),
          effects.filter(({ type }) => type !== 'replicate'),
        ];
      },
    },
  },
  'C3-nobody-is-loyal': {
    what: 'a node grants a pre-vote although it has just received a heartbeat',
    caughtBy: ['L2'],
    reducers: {
      answerPreVote: (c, e) => [c, right.answerPreVote({ ...c, contactAt: null }, e)[1]],
    },
  },
  'C4-only-the-term-counts': {
    what: 'a node compares only the last term, not the log length, when it votes',
    caughtBy: ['S33'],
    reducers: {
      answerVote: (c, e) => right.answerVote(c, { ...e, lastIndex: Number.MAX_SAFE_INTEGER }),
    },
  },
  'C6-resigned-and-asleep': {
    what: 'a leader that steps down without a quorum sets no election timer',
    caughtBy: ['S39'],
    reducers: {
      follow: (c, e) => {
        const [next, effects] = right.follow(c, e);
        return [next, e.type === 'heartbeatTimer' ? [] : effects];
      },
    },
  },
  'C9-learners-are-company': {
    what: 'a leader counts replies from learners in its quorum check',
    caughtBy: ['S34'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        return [
          isLearner(next, e.from) ? copyToAllFollowers(next, e.from, 'lastReplyAt') : next,
          effects,
        ];
      },
    },
  },
  'D10-newcomer-counts-at-once': {
    what: 'a new voter counts before it has caught up',
    caughtBy: ['S43'],
    reducers: {
      countAppendResult: (c, e) => {
        const { options } = c;
        const hasty = { ...options, catchUpEntries: Number.MAX_SAFE_INTEGER };
        const [next, effects] = right.countAppendResult({ ...c, options: hasty }, e);
        return [{ ...next, options }, effects];
      },
    },
  },
  'E3-called-too-early': {
    what: 'a leader tells a transfer target to campaign before it has caught up',
    caughtBy: ['L7'],
    reducers: {
      beginTransfer: (c, e) => {
        const [next, effects] = right.beginTransfer(c, e);
        const message = { type: 'timeoutNow', term: next.currentTerm } as const;
        return [next, [...effects, { type: 'send', to: e.target, message, after: 'now' }]];
      },
    },
  },
  'F15-pieces-of-two': {
    what: 'a follower mixes the snapshot chunks of two leaders',
    caughtBy: ['S18', 'S28'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const { from, term, lastIndex } = e;
        const incoming = c.incoming && { ...c.incoming, from, term, lastIndex };
        return right.acceptSnapshot({ ...c, incoming }, e);
      },
    },
  },
  'H6-learners-confirm': {
    what: 'a leader counts replies from learners to confirm a read',
    caughtBy: ['S35'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        if (!isLearner(next, e.from)) return [next, effects];
        return chain([copyToAllFollowers(next, e.from, 'round'), effects], confirmRounds);
      },
    },
  },
};

/** Restores the real commit index in outgoing appends. */
function withCommitIndexOf({ commitIndex }: RaftContext): (effect: RaftEffect) => RaftEffect {
  return (effect) => (effect.type === 'replicate' ? { ...effect, commitIndex } : effect);
}
