/** A replica of the key/value store. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import { PublishingWork } from '../../store/replicas/thread/publishing-work.js';
import { workingReplicaBinding } from '../../store/replicas/thread/replica-node.js';

/** The `BindingFactory` of such a replica. */
export function actor(input: unknown): ActorBinding {
  return workingReplicaBinding(input, () => {
    const notifier = new LockNotifier();
    const machine = new KvMachine({ notify: notifier.notify });
    return { machine, work: new PublishingWork(undefined, notifier) };
  });
}
