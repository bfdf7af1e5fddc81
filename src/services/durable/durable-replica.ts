/** A replica of a store of durable statecharts. This module loads no user code. */
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import { contentReplica } from '../../store/replicas/thread/content-replica.js';

/**
 * The leader wakes a host in the same way as the waiter of a lock. The ticket starts with the
 * number of the shard that has a notice for the host.
 */
export const actor = contentReplica(
  (shard, _shards, notifier) =>
    new DurableMachine(shard, (host) => {
      const address = host.slice(0, host.lastIndexOf(' '));
      notifier.notify({ ticket: `${shard} ${host}`, address, untilMicros: 0 });
    }),
  () => new LockNotifier(),
);
