/** The interface that `conclave serve` has to each kind of server. */
import type { Store } from '../../store/store.js';
import type { ShardedTopology } from '../../store/topology/sharded-topology.js';
import type { Shown } from '../live/live-page.js';

export interface RunningServer {
  /** The first entries of the ready line. */
  readonly addresses: Readonly<Record<string, string>>;
  /** Resolves if an admin command has stopped the server, and rejects if the server has failed. */
  readonly stopped: Promise<unknown>;
  /** The source of the visualizer. A system has none. */
  readonly shown?: {
    readonly store: Store<ShardedTopology>;
    /** The name of the actor that passes the clients' requests to the replicas. */
    readonly frontEnd: string;
    exhibit(): Shown;
  };
  close(): Promise<void>;
}
