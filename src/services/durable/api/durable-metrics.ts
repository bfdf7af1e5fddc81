/** The metrics of durable statecharts. They name machines, but never an instance or a state. */
import type { Collector } from '../../../store/telemetry/metrics.js';
import { dialectOf } from '../dialect.js';
import type { Host } from '../host/host.js';
import type { ShardReader } from '../ports.js';
import { type InstanceCounts, readCounts, readOverdue } from './counts.js';

/** A query that takes longer is abandoned, and the metrics keep its previous result. */
export const METRICS_TIMEOUT_MS = 2_000;

/**
 * The metrics of the whole cluster, which only processes with replicas export. They cover every
 * machine in the store, and also `ownMachines` while those have no instances.
 */
export function instanceMetrics(
  store: { clusterVersion(): number },
  reader: ShardReader,
  ownMachines: readonly string[] = [],
): Collector {
  const counts = new Map<string, InstanceCounts>();
  let overdue: ReadonlyMap<string, number> | undefined;
  return {
    refresh: async () => {
      if (dialectOf(store).listsOverdue) overdue = await readOverdue(reader);
      const machines = new Set([...ownMachines, ...counts.keys(), ...(overdue?.keys() ?? [])]);
      const count = async (machine: string) =>
        counts.set(machine, await readCounts(reader, machine));
      await Promise.allSettled([...machines].map(count));
    },
    collect: (add) => {
      for (const [machine, { total, failed, suspended, retrying, retryingPromise }] of counts) {
        add('durable_instances', total, { machine });
        add('durable_failed_instances', failed, { machine });
        add('durable_suspended_instances', suspended, { machine });
        add('durable_retrying_instances', retrying, { machine });
        add('durable_retrying_promise_instances', retryingPromise, { machine });
        if (overdue) add('durable_overdue_seconds', overdue.get(machine) ?? 0, { machine });
      }
    },
  };
}

/** The metrics of one process. */
export function hostMetrics(host: Host): Collector {
  return {
    collect: (add) => {
      add('durable_active_instances', host.usage.activeInstances);
      add('durable_pending_calls', host.usage.pendingCalls);
    },
  };
}
