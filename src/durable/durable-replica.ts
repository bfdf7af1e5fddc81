/** A replica of an unsharded store of durable statecharts. */
import { LockNotifier } from '../../actors/kv/lock-notifier.js';
import type { LeaderWork } from '../../actors/rsm/leader-work.js';
import type { ActorBinding } from '../host/binding.js';
import { workingReplicaBinding } from '../rsm/replica-node.js';
import { shardContent } from './shard-content.js';

/** The `BindingFactory` of such a replica. */
export function actor(input: unknown): ActorBinding {
  return workingReplicaBinding(input, () => {
    const notifier = new LockNotifier();
    const work: LeaderWork = {
      begin: (_incarnation, router) => notifier.begin(router),
      elected: () => {},
      arrived: () => notifier.speak(),
      resigned: () => notifier.fallSilent(),
      settled: () => notifier.flush(),
      take: () => false,
      drive: () => [],
      isPressing: () => false,
    };
    return { machine: shardContent(0, notifier), work };
  });
}
