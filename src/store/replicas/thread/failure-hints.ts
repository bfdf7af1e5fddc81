/** Connects a Raft node to the notices of its system (`src/runtime/host/notices.ts`). */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { LeaderDown } from '../../../../actors/raft/inbox.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import { splitAddress } from '../../../runtime/router/server-address.js';
import { setTimeout } from '../../../runtime/support/timers.js';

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
 * When a server is lost, clients wait only for the elections of the data groups. Work for the
 * controller starts this much later, because it would take the CPU from those elections.
 */
export const CONTROLLER_DELAY_MS = 100;

/**
 * Announces each election that this node wins, and turns a notice that its leader is down into a
 * failure hint for the leader's term.
 *
 * A notice counts only if this node knew the leader before the failure was observed. A leader that
 * it learned of later may be a new incarnation, which is alive and may hold a lease.
 *
 * `delayMs` postpones an uncertain hint. That is safe, because the hint names the leader's term.
 */
export function connectFailureHints({ complete, thread }: HintContext, delayMs = 0): void {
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
    const hint: LeaderDown = { type: 'leaderDown', term: known.term, isCertain };
    if (isCertain || delayMs === 0) complete('hints', hint);
    else setTimeout(() => complete('hints', hint), delayMs).unref();
  });
}
