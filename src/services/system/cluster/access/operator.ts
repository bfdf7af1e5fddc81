/** The access that `conclave admin` and `conclave serve` have to a running system. */
import type { Store } from '../../../../store/store.js';
import type { ShardedTopology } from '../../../../store/topology/sharded-topology.js';
import type { RunningSystem } from '../../options.js';
import type { Command } from './admin-call.js';

export interface Operator {
  readonly administer: Command;
  /** Resolves when the system closes. Rejects if a server of a cluster has lost its data. */
  readonly stopped: Promise<void>;
  /** The `HOST:PORT` for remote callers, or '' if the system has no peer port. */
  readonly address: string;
}

/** Most systems never get an admin command, so the first one loads the code. */
export function lazyAdmin(system: () => RunningSystem, store?: Store<ShardedTopology>): Command {
  let loading: Promise<Command> | undefined;
  return async (words) => {
    loading ??= import('./system-admin.js').then((it) => it.systemAdmin(system(), store));
    return (await loading)(words);
  };
}
