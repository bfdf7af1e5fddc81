/**
 * The messages that keep a replica's leader in place while a long task blocks its shared thread.
 * They are the gateway's empty heartbeat and its reply. They match every log, acknowledge no entry
 * and confirm no round, so they affect only the election timer and CheckQuorum.
 */
import type { Outgoing } from '../../../../actors/ports.js';
import type { Wake } from '../../../../actors/raft/inbox.js';
import { emptyHeartbeatOf, encodeMessage, KIND_OF } from '../../../../actors/raft/wire.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { WakeContext } from './wake-ups.js';

export function connectKeepalives({ complete, thread }: WakeContext): void {
  thread?.onBlocked((state) => {
    const { context } = state as { context: RaftContext };
    // The heartbeat wakes the followers, which then expect more. The leader must wake up too.
    if (context.isAsleep && context.leader !== null) {
      complete('hints', { type: 'wake', node: context.id, silentMicros: 0 } satisfies Wake);
    }
    return keepalivesOf(context);
  });
}

function keepalivesOf(context: RaftContext): readonly Outgoing[] {
  const { leader, leaderId, currentTerm: term, termToken } = context;
  if (leader !== null) {
    const payload = emptyHeartbeatOf(term);
    return leader.progress.map(([to]) => ({ to, kind: KIND_OF.appendEntries, payload }));
  }
  if (leaderId === null || termToken !== null) return [];
  const result = { type: 'appendResult', term, round: 0, isSuccess: true, matchIndex: 0 } as const;
  const payload = encodeMessage({ ...result, rejectedIndex: 0, conflictIndex: 0, conflictTerm: 0 });
  return [{ to: leaderId, kind: KIND_OF.appendResult, payload }];
}
