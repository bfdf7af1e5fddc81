/** Injected bugs that only a fault script or a stale message can expose. */
import { changeLeader, type RaftBugs, right } from './raft-bug.js';

export const RARE_BUGS: RaftBugs = {
  'D10-change-without-end': {
    what: 'a membership change waits forever for its new voters',
    caughtBy: ['L6'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const blocked = changeLeader(c, ({ change }) => ({
          change: change && { ...change, deadline: Number.MAX_SAFE_INTEGER },
        }));
        return right.sendHeartbeats(blocked, e);
      },
    },
  },
  'E4-lease-after-a-transfer': {
    what: 'a leader serves lease reads again after an aborted transfer',
    caughtBy: ['S29', 'S16', 'S35'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const [next, effects] = right.sendHeartbeats(c, e);
        const isGivenUp = c.leader?.transfer != null && next.leader?.transfer === null;
        return [isGivenUp ? changeLeader(next, () => ({ transferStarted: false })) : next, effects];
      },
    },
  },
  'F18-snapshot-kept-for-the-dead': {
    what: 'a leader keeps an old snapshot forever for a dead follower',
    caughtBy: ['L12'],
    reducers: {
      sendHeartbeats: (c, e) => {
        // Pretend during this heartbeat that every follower has just replied.
        const altered = changeLeader(c, ({ progress }) => ({
          progress: progress.map(([id, it]) => [id, { ...it, lastReplyAt: e.now }] as const),
        }));
        const [next, effects] = right.sendHeartbeats(altered, e);
        const before = new Map(c.leader?.progress);
        const restored = changeLeader(next, ({ progress }) => ({
          progress: progress.map(([id, it]) => {
            return [id, { ...it, lastReplyAt: (before.get(id) ?? it).lastReplyAt }] as const;
          }),
        }));
        return [restored, effects];
      },
    },
  },
  'F8-snapshot-of-two-leaders': {
    what: 'a new leader resumes a snapshot transfer where the old leader stopped',
    caughtBy: ['S18', 'S28'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const { from, term } = e;
        return right.acceptSnapshot(
          { ...c, incoming: c.incoming && { ...c.incoming, from, term } },
          e,
        );
      },
    },
  },
};
