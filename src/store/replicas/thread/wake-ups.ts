/** Connects a Raft node to the failure detection that replaces heartbeats while it sleeps. */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { Wake } from '../../../../actors/raft/inbox.js';
import { membersOf } from '../../../../machines/raft/configuration.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';
import type { PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import { splitAddress } from '../../../runtime/router/server-address.js';
import { periodically } from '../../../runtime/support/periodic.js';

/** The interval at which a replica's thread shows that it is running. */
export const THREAD_TICK_MS = 250;

/** The part of a replica's input that `LivenessMonitor` provides. */
interface MonitoredInput {
  /** Element 0 is a counter in shared memory, which shows that the replica's thread is running. */
  readonly ticks?: Int32Array | undefined;
}

/** The facilities that wake-ups and keepalives need. The simulator provides them too. */
export interface WakeContext extends Omit<PortContext, 'thread'> {
  readonly thread?: Pick<ThreadContext, 'notices' | 'onTurn' | 'onBlocked'>;
}

/**
 * Tells the node when a member of its group may have failed. A sleeping node then wakes, and a
 * leader stops relying on that member for its quorum.
 */
export function connectWakeUps({ input, complete, onStop, thread }: WakeContext): void {
  if (thread === undefined) return;
  const ticks = (input as MonitoredInput | undefined)?.ticks;
  if (ticks !== undefined) onStop(periodically(THREAD_TICK_MS, () => Atomics.add(ticks, 0, 1)));
  /** Set while the node is asleep or the leader, and has no `wake` in its mailbox. */
  let listener: RaftContext | undefined;
  const wake = (node: Address, silentMicros: Micros): void => {
    listener = undefined;
    complete('hints', { type: 'wake', node, silentMicros } satisfies Wake);
  };
  thread.onTurn((state) => {
    const { context } = state as { context: RaftContext };
    listener = context.isAsleep || context.leader !== null ? context : undefined;
  });
  thread.notices.subscribe((notice) => {
    if (listener === undefined || notice.type === 'elected') return;
    const node = watchedBy(listener).find((it) => {
      return it === notice.node || splitAddress(it)?.server === notice.node;
    });
    if (node !== undefined) wake(node, notice.type === 'suspect' ? notice.silentMicros : 0);
  });
}

/** A leader watches all members. A follower watches only its leader and its own links. */
function watchedBy(context: RaftContext): readonly Address[] {
  const { id, leader, leaderId } = context;
  return leader === null ? [leaderId ?? id, id] : membersOf(configurationOf(context));
}
