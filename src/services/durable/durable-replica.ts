/** A replica of an unsharded store of durable statecharts. */
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import { PublishingWork } from '../../store/replicas/thread/publishing-work.js';
import { workingReplicaBinding } from '../../store/replicas/thread/replica-node.js';
import { shardContent } from './shard-content.js';

/** The `BindingFactory` of such a replica. */
export function actor(input: unknown): ActorBinding {
  return workingReplicaBinding(input, () => {
    const notifier = new LockNotifier();
    return { machine: shardContent(0, notifier), work: new PublishingWork(undefined, notifier) };
  });
}
