/** A replica of the key/value store. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import { contentReplica } from '../../store/replicas/thread/content-replica.js';

export const actor = contentReplica(
  (_shard, _shards, { notify }) => new KvMachine({ notify }),
  () => new LockNotifier(),
);
