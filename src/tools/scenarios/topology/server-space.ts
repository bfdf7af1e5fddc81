/** The memory and disk space of one simulated server process, with the real exchange of reports. */
import type { Shortage } from '../../../../actors/rsm/shortage.js';
import type { ShardEndpoint } from '../../../store/clients/shard-endpoint.js';
import type { FullDisks } from '../../../store/replicas/shortage.js';
import type { ShortageReporter } from '../../../store/replicas/shortage-reporter.js';
import { ConfigurationCache } from '../../../store/topology/configuration-cache.js';
import { createDiskExchange } from '../../../store/topology/disk-exchange.js';
import type { Reconciler } from '../../../store/topology/reconciler.js';
import type { SimEndpoint, SimThread } from '../sim-thread.js';
import type { Cluster } from './cluster.js';

interface ProcessParts {
  readonly loop: SimThread;
  readonly endpoint: SimEndpoint;
  readonly client: ShardEndpoint;
  readonly reconciler: Reconciler;
  /** Reports to the voters of the server's groups. */
  readonly shortages: ShortageReporter;
}

export class ServerSpace {
  /** The shards for which this server refuses writes before it sends them. */
  fullDisks: FullDisks = [];
  readonly #toVoters: ShortageReporter;
  readonly #toServers: ShortageReporter;

  constructor(server: string, { bug, hasShortages }: Cluster, parts: ProcessParts) {
    const { loop, endpoint, client, reconciler, shortages } = parts;
    const configurations = new ConfigurationCache(client.controller);
    let isReceiving = false;
    const { reporter, peers } = createDiskExchange({
      loop,
      server,
      endpoint: 'client',
      layout: () => reconciler.current,
      owners: () => configurations.owners,
      send: (message) => endpoint.send(message),
      onChange: (disks) => {
        if (isReceiving || bug !== 'disk-report-never-expires') this.fullDisks = disks;
      },
    });
    endpoint.onShortageReport = (report) => {
      if (bug === 'disk-reports-ignored') return;
      if (report.payload.length > 0) configurations.refresh();
      isReceiving = true;
      peers.receive(report);
      isReceiving = false;
    };
    this.#toVoters = shortages;
    this.#toServers = reporter;
    if (hasShortages) loop.turn(() => reporter.withdrawEarlier());
  }

  /** Ends the reports without withdrawing them, as the end of the process would. */
  stopReporting(): void {
    this.#toVoters.close();
    this.#toServers.close();
  }

  update(shortage: Shortage | undefined): void {
    this.#toVoters.update(shortage);
    this.#toServers.update(shortage?.resource === 'disk' ? shortage : undefined);
  }
}
