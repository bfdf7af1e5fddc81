/** Connects a cluster member to the exchange of disk reports; see `full-peers.ts`. */
import type { GroupId } from '../../../machines/shards/configuration.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import type { Replicas } from '../replicas/replicas.js';
import { createDiskExchange } from './disk-exchange.js';
import type { FullPeers } from './full-peers.js';
import type { ShardedLayout } from './sharded-layout.js';

/** Runs until the store stops. The result handles incoming reports. */
export function exchangeDiskReports(
  replicas: Replicas<ShardedLayout>,
  owners: () => readonly GroupId[],
): FullPeers {
  const { layout, events, lifecycle, operator } = replicas;
  const { reporter, peers } = createDiskExchange({
    loop: THREAD_LOOP,
    server: layout.server,
    endpoint: 'operator',
    layout: () => layout.current,
    owners,
    send: (message) => operator.send(message),
    onChange: (disks) => {
      replicas.capacity?.setFullDisks(disks);
      events.emit('fullDisks', disks);
    },
  });
  events.on('diskShortage', (shortage) => reporter.update(shortage));
  events.once('disk', () => reporter.withdrawEarlier());
  lifecycle.onStateChange(() => {
    if (!lifecycle.isStopping) return;
    reporter.close();
    peers.close();
  });
  return peers;
}
