/** A replica of an unsharded store of durable statecharts. */
import { LockNotifier } from '../../actors/kv/lock-notifier.js';
import type { ActorBinding } from '../host/binding.js';
import { workingReplicaBinding } from '../rsm/replica-node.js';
import { PublishingWork } from '../shards/publishing-work.js';
import { shardContent } from './shard-content.js';

/** The `BindingFactory` of such a replica. */
export function actor(input: unknown): ActorBinding {
  return workingReplicaBinding(input, () => {
    const notifier = new LockNotifier();
    return { machine: shardContent(0, notifier), work: new PublishingWork(undefined, notifier) };
  });
}
