/** Creates the state machine of a shard in a replica's thread. This module loads no user code. */
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import type { LockNotifier } from '../../../actors/kv/lock-notifier.js';

/**
 * The leader wakes a host in the same way as the waiter of a lock. The ticket starts with the
 * number of the shard that has a notice for the host.
 */
export function shardContent(shard: number, notifier: LockNotifier): DurableMachine {
  return new DurableMachine(shard, (host) => {
    const address = host.slice(0, host.lastIndexOf(' '));
    notifier.notify({ ticket: `${shard} ${host}`, address, untilMicros: 0 });
  });
}
