/**
 * Injected bugs that cause harm late or never, such as a slow node or an extra request. Only the
 * step checkers catch them.
 */
import { isJoint } from '../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../machines/raft/effects.js';
import { confirmRounds } from '../../../../../machines/raft/reads.js';
import { chain, configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import { postponeElection } from '../../../../../machines/raft/timing.js';
import { inOffice, right, type Zoo } from './mutant.js';

/** All followers as if each had answered as that one has. */
function asOne(context: RaftContext, from: string, what: 'heardAt' | 'round'): RaftContext {
  return inOffice(context, ({ progress }) => {
    const heard = progress.find(([id]) => id === from)?.[1];
    if (heard === undefined) return {};
    return { progress: progress.map(([id, it]) => [id, { ...it, [what]: heard[what] }] as const) };
  });
}

function isLearner(context: RaftContext, id: string): boolean {
  return configurationOf(context).learners.includes(id);
}

export const DECISION_BUGS: Zoo = {
  'A7-old-leader-obeyed': {
    what: 'a message of a leader whose term is over puts off an election',
    caughtBy: ['S31'],
    reducers: {
      rejectStaleAppend: (c, e) => {
        const [next, effects] = right.rejectStaleAppend(c, e);
        return [postponeElection(next, e.now), effects];
      },
    },
  },
  'refusal-puts-off-election': {
    what: 'a candidate of a later term puts off the election of whoever refuses it',
    caughtBy: ['S39'],
    reducers: {
      answerVote: (c, e) => {
        const [next, effects] = right.answerVote(c, e);
        return [e.term > c.currentTerm ? postponeElection(next, e.now) : next, effects];
      },
    },
  },
  'B19-probe-waits-for-a-beat': {
    what: 'a leader whose probe is refused looks further back with the next heartbeat only',
    caughtBy: ['S40'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        return [next, effects.filter((it) => e.isSuccess || it.type !== 'replicate')];
      },
    },
  },
  'B6-match-forgotten': {
    what: 'a leader forgets what a follower has when that refuses something',
    caughtBy: ['S27'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        if (e.isSuccess) return [next, effects];
        const forgotten = inOffice(next, ({ progress }) => ({
          progress: progress.map(([id, it]) => {
            return [id, id === e.from ? { ...it, matchIndex: 0 } : it] as const;
          }),
        }));
        return [forgotten, effects];
      },
    },
  },
  'B9-looks-from-the-start': {
    what: 'a follower whose log parts from the leader’s says that nothing of it agrees',
    caughtBy: ['S36'],
    reducers: {
      acceptAppend: (c, e) => {
        const [next, effects] = right.acceptAppend(c, e);
        return [next, effects.map(nowhere)];
      },
    },
  },
  'B11-commit-waits-for-a-beat': {
    what: 'a leader commits only when a follower answers a new round',
    caughtBy: ['S37'],
    reducers: {
      countAppendResult: (c, e) => {
        const known = c.leader?.progress.find(([id]) => id === e.from)?.[1].round ?? 0;
        const isChanging = c.leader?.change !== null || isJoint(configurationOf(c));
        if (!e.isSuccess || e.round > known || isChanging) return right.countAppendResult(c, e);
        // Where all is committed there is nothing to count.
        const [next, effects] = right.countAppendResult({ ...c, commitIndex: c.log.lastIndex }, e);
        return [{ ...next, commitIndex: c.commitIndex }, effects.map(asIn(c))];
      },
    },
  },
  'B22-all-is-on-disk': {
    what: 'the end of one write is taken for the end of all',
    caughtBy: ['S38'],
    reducers: { noteDurable: (c, e) => right.noteDurable(c, { ...e, upTo: c.writtenToken }) },
  },
  'B23-news-waits-for-a-beat': {
    what: 'proposals are sent with the next heartbeat only',
    caughtBy: ['S40'],
    reducers: {
      propose: (c, e) => {
        const [next, effects] = right.propose(c, e);
        const progress = c.leader?.progress ?? [];
        return [
          inOffice(next, () => ({ progress })),
          effects.filter(({ type }) => type !== 'replicate'),
        ];
      },
    },
  },
  'C3-nobody-is-loyal': {
    what: 'a pre-vote is given also by who has just heard the leader',
    caughtBy: ['S32'],
    reducers: {
      answerPreVote: (c, e) => [c, right.answerPreVote({ ...c, contactAt: null }, e)[1]],
    },
  },
  'C4-only-the-term-counts': {
    what: 'a vote goes to any log whose last term is right, however short it is',
    caughtBy: ['S33'],
    reducers: {
      answerVote: (c, e) => right.answerVote(c, { ...e, lastIndex: Number.MAX_SAFE_INTEGER }),
    },
  },
  'C6-resigned-and-asleep': {
    what: 'a leader that gave up for want of a quorum waits for the next one for ever',
    caughtBy: ['S39'],
    reducers: {
      follow: (c, e) => {
        const [next, effects] = right.follow(c, e);
        return [next, e.type === 'heartbeatTimer' ? [] : effects];
      },
    },
  },
  'C9-learners-are-company': {
    what: 'a leader stays in office as long as a learner answers it',
    caughtBy: ['S34'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        return [isLearner(next, e.from) ? asOne(next, e.from, 'heardAt') : next, effects];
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
    what: 'the target of a transfer is called to campaign before it has all entries',
    caughtBy: ['S42'],
    reducers: {
      beginTransfer: (c, e) => {
        const [next, effects] = right.beginTransfer(c, e);
        const message = { type: 'timeoutNow', term: next.currentTerm } as const;
        return [next, [...effects, { type: 'send', to: e.target, message, after: 'now' }]];
      },
    },
  },
  'F15-pieces-of-two': {
    what: 'the pieces of one leader’s snapshot are taken for the beginning of the next one’s',
    caughtBy: ['S41'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const { from, term, lastIndex } = e;
        const incoming = c.incoming && { ...c.incoming, from, term, lastIndex };
        return right.acceptSnapshot({ ...c, incoming }, e);
      },
    },
  },
  'H6-learners-confirm': {
    what: 'a read is confirmed by learners',
    caughtBy: ['S35'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        if (!isLearner(next, e.from)) return [next, effects];
        return chain([asOne(next, e.from, 'round'), effects], confirmRounds);
      },
    },
  },
};

/** A refusal that knows nothing. */
function nowhere(effect: RaftEffect): RaftEffect {
  if (effect.type !== 'send' || effect.message.type !== 'appendResult') return effect;
  if (effect.message.isSuccess) return effect;
  return { ...effect, message: { ...effect.message, conflictIndex: 0, conflictTerm: 0 } };
}

/** What is sent tells the commit index as it is. */
function asIn({ commitIndex }: RaftContext): (effect: RaftEffect) => RaftEffect {
  return (effect) => (effect.type === 'replicate' ? { ...effect, commitIndex } : effect);
}
