/** A replica of the key/value store. */
import { KvMachine } from '../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../actors/kv/lock-notifier.js';
import type { LeaderWork } from '../../actors/rsm/leader-work.js';
import type { ActorBinding } from '../host/binding.js';
import { workingReplicaBinding } from '../rsm/replica-node.js';

/** The `BindingFactory` of such a replica. */
export function actor(input: unknown): ActorBinding {
  return workingReplicaBinding(input, () => {
    const notifier = new LockNotifier();
    return { machine: new KvMachine({ notify: notifier.notify }), work: notifying(notifier) };
  });
}

/** The leader's only work besides serving is to notify the waiters of locks. */
function notifying(notifier: LockNotifier): LeaderWork {
  return {
    begin: (_incarnation, router) => notifier.begin(router),
    elected: () => {},
    arrived: () => notifier.speak(),
    resigned: () => notifier.fallSilent(),
    settled: () => notifier.flush(),
    take: () => false,
    drive: () => [],
    isPressing: () => false,
  };
}
