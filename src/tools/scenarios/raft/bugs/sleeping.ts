/** Injected bugs in sleeping and waking (`machines/raft/sleep.ts`). */
import { changeLeader, type RaftBugs, right, without } from './raft-bug.js';

const under = { preVote: true, checkQuorum: true };

export const SLEEP_BUGS: RaftBugs = {
  'lease-outlasts-sleep': {
    what: 'a leader that wakes assumes that its lease was renewed while it slept',
    caughtBy: ['S29', 'S35'],
    under: { ...under, leaseReads: true },
    reducers: {
      wakeUp: (context, event) => {
        const [awake, effects] = right.wakeUp(context, event);
        return [changeLeader(awake, () => ({ leaseFrom: event.now })), effects];
      },
    },
  },
  'sleep-counts-as-silence': {
    what: 'a leader that wakes steps down, because no follower replied while it slept',
    caughtBy: ['L2', 'L1'],
    under,
    reducers: {
      wakeUp: (context, event) => {
        const [awake, effects] = right.wakeUp(context, event);
        return [changeLeader(awake, () => ({ progress: context.leader?.progress ?? [] })), effects];
      },
    },
  },
  'write-does-not-wake': {
    what: 'a sleeping leader replicates a write, but does not restart its heartbeats',
    caughtBy: ['S55'],
    reducers: {
      wakeUp: (context, event) => {
        const isWrite = context.leader !== null && event.type === 'propose';
        const result = right.wakeUp(context, event);
        return isWrite ? without('setTimer', result) : result;
      },
    },
  },
  'wakes-without-timer': {
    what: 'a node that wakes does not restart its timers',
    caughtBy: ['S39'],
    under,
    reducers: { wakeUp: (context, event) => without('setTimer', right.wakeUp(context, event)) },
  },
  'sleeps-through-failure': {
    what: 'a host reports failures to sleeping leaders, but not to sleeping followers',
    caughtBy: ['L15'],
    under,
  },
};
