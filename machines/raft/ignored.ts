/** The events that each Raft state ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const leaderOnly = 'Only a leader uses this timer, and it cancels the timer when it steps down.';
const takesOver = 'The node is already a candidate or the leader.';
const noLeader = 'The node follows no leader, so the hint is late or a duplicate.';

export const ignoredByRaft: Ignored = {
  'role.follower': { heartbeatTimer: leaderOnly, reserveTimer: leaderOnly },
  'role.preCandidate': {
    heartbeatTimer: leaderOnly,
    reserveTimer: leaderOnly,
    leaderDown: noLeader,
  },
  'role.candidate': {
    heartbeatTimer: leaderOnly,
    reserveTimer: leaderOnly,
    timeoutNow: takesOver,
    leaderDown: noLeader,
  },
  'role.leader': { timeoutNow: takesOver, leaderDown: noLeader },
  'activity.asleep': { sleep: 'The message is a duplicate.' },
};
