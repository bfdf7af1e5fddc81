/** Connects a cluster member to the exchange of disk reports; see `full-peers.ts`. */
import type { GroupId } from '../../../machines/shards/configuration.js';
import { committedVoters, groupOf, isOn } from '../../../machines/topology/layout.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import type { Replicas } from '../replicas/replicas.js';
import { ShortageReporter } from '../replicas/shortage-reporter.js';
import { FullPeers } from './full-peers.js';
import type { ShardedLayout } from './sharded-layout.js';

/** Runs until the store stops. The result handles incoming reports. Older releases ignore them. */
export function exchangeDiskReports(
  replicas: Replicas<ShardedLayout>,
  owners: () => readonly GroupId[],
): FullPeers {
  const { layout, events, lifecycle, operator } = replicas;
  const reporter = new ShortageReporter({
    loop: THREAD_LOOP,
    receivers: () => {
      const others = layout.current.servers?.filter(({ name }) => name !== layout.server) ?? [];
      return others.map(({ name }) => `operator@${name}`);
    },
    send: (message) => operator.send(message),
  });
  const peers = new FullPeers({
    loop: THREAD_LOOP,
    owners,
    hasVoter: (gid, server) => {
      const group = groupOf(layout.current, gid);
      return (
        group !== undefined && committedVoters(group).some((it) => isOn(layout.current, it, server))
      );
    },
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
