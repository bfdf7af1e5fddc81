/** The health of a process without replicas, as its `Telemetry` reports it. */
import type { StoreAccess } from './store-access.js';
import type { Collector } from './telemetry/metrics.js';
import type { ObservedStore, Telemetry } from './telemetry/telemetry.js';

/** Throws `USAGE` if the telemetry belongs to another running store. */
export function observeClient(telemetry: Telemetry, store: StoreAccess, metrics: Collector): void {
  let phase: ObservedStore['phase'] = 'serving';
  store.onClose({
    beforeHandOver: async () => {
      phase = 'stopped';
    },
  });
  telemetry.attach({
    get phase() {
      return phase;
    },
    get isServing() {
      return phase === 'serving';
    },
    collectors: [metrics],
    whyNotReady: async () => (store.isConnected ? undefined : 'the client reaches no server'),
  });
}
