/** Connects a Raft node to the notices of its system (`src/runtime/host/notices.ts`). */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { LeaderDown } from '../../../../actors/raft/inbox.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import { splitAddress } from '../../../runtime/router/server-address.js';

/** The leader of one term, and when this node first knew it. */
interface KnownLeader {
  readonly node: Address;
  readonly term: number;
  readonly since: Micros;
}

type HintContext = Pick<PortContext, 'complete'> & {
  readonly thread?: Pick<ThreadContext, 'onTurn' | 'notices'>;
};

/**
 * Announces each election that this node wins, and turns a notice that its leader is down into a
 * failure hint for the leader's term.
 *
 * A notice counts only if this node knew the leader before the failure was observed. A leader that
 * it learned of later may be a new incarnation, which is alive and may hold a lease.
 */
export function connectFailureHints({ complete, thread }: HintContext): void {
  if (thread === undefined) return;
  let known: KnownLeader | undefined;
  thread.onTurn((state, now) => {
    const { id, leaderId: node, currentTerm: term } = (state as { context: RaftContext }).context;
    if (node === null || term === known?.term) return;
    known = { node, term, since: now };
    if (node === id) thread.notices.publish({ type: 'elected', node, term }, true);
  });
  thread.notices.subscribe((notice) => {
    if (notice.type !== 'down' || known === undefined || known.since >= notice.at) return;
    if (notice.node !== known.node && notice.node !== splitAddress(known.node)?.server) return;
    // A certain hint ends the leader's lease, so the notice must name the leader itself.
    const isCertain = notice.isCertain && notice.node === known.node;
    complete('hints', { type: 'leaderDown', term: known.term, isCertain } satisfies LeaderDown);
  });
}
