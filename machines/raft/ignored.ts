/** The events that each Raft state ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const noOffice = 'Only a leader uses this timer, and it cancels the timer when it steps down.';
const takesOver = 'The node is already a candidate or the leader.';

export const ignoredByRaft: Ignored = {
  'role.follower': { heartbeatTimer: noOffice, reserveTimer: noOffice },
  'role.preCandidate': { heartbeatTimer: noOffice, reserveTimer: noOffice },
  'role.candidate': { heartbeatTimer: noOffice, reserveTimer: noOffice, timeoutNow: takesOver },
  'role.leader': { timeoutNow: takesOver },
};
