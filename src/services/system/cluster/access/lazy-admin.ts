/** Loads the admin commands of a system on demand. */
import type { Store } from '../../../../store/store.js';
import type { ShardedTopology } from '../../../../store/topology/sharded-topology.js';
import type { RunningSystem } from '../../options.js';
import type { Command } from './admin-call.js';

/** Most systems never get an admin command, so the first one loads the code. */
export function lazyAdmin(system: () => RunningSystem, store?: Store<ShardedTopology>): Command {
  let loading: Promise<Command> | undefined;
  return async (words) => {
    loading ??= import('./system-admin.js').then((it) => it.systemAdmin(system(), store));
    return (await loading)(words);
  };
}
