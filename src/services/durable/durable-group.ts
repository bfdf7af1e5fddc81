/** A replica of a group whose shards hold durable statecharts. */
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import { groupReplica } from '../../store/replicas/thread/group-replica.js';
import { shardContent } from './shard-content.js';

export const actor = groupReplica(
  (shard, _shards, notifier) => shardContent(shard, notifier),
  () => new LockNotifier(),
);
