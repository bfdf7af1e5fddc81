/** A replica of the key/value store. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { WatchPublisher } from '../../../actors/kv/watch-publisher.js';
import { contentReplica } from '../../store/replicas/thread/content-replica.js';

export const actor = contentReplica(
  (shard, _shards, publisher) =>
    new KvMachine({ notify: publisher.notify, observer: publisher.observerOf(shard) }),
  () => new WatchPublisher(),
);
