/** One server's part in the exchange of disk reports. The simulator runs this code unchanged. */
import {
  committedVoters,
  groupOf,
  isOn,
  type StoreLayout,
} from '../../../machines/topology/layout.js';
import { ShortageReporter, type ShortageReporterHost } from '../replicas/shortage-reporter.js';
import { FullPeers, type FullPeersHost } from './full-peers.js';

export interface DiskExchangeHost
  extends Pick<ShortageReporterHost, 'loop' | 'send'>,
    Pick<FullPeersHost, 'owners' | 'onChange'> {
  readonly server: string | undefined;
  /** The name of the endpoint that receives reports on each server. */
  readonly endpoint: string;
  layout(): StoreLayout;
}

export interface DiskExchange {
  /** Sends this server's reports. */
  readonly reporter: ShortageReporter;
  /** Receives the other servers' reports. */
  readonly peers: FullPeers;
}

export function createDiskExchange(host: DiskExchangeHost): DiskExchange {
  const reporter = new ShortageReporter({
    ...host,
    receivers: () => {
      const others = host.layout().servers?.filter(({ name }) => name !== host.server) ?? [];
      return others.map(({ name }) => `${host.endpoint}@${name}`);
    },
  });
  const peers = new FullPeers({
    ...host,
    hasVoter: (gid, server) => {
      const layout = host.layout();
      const group = groupOf(layout, gid);
      return group !== undefined && committedVoters(group).some((it) => isOn(layout, it, server));
    },
  });
  return { reporter, peers };
}
