/** A replica of a group whose shards hold keys and values. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import { groupReplica } from '../../store/replicas/thread/group-replica.js';

export const actor = groupReplica(
  (_shard, _shards, { notify }) => new KvMachine({ notify }),
  () => new LockNotifier(),
);
