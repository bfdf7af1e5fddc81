/** `startSystem` with `join`: a store for the table, and a server that may run the drivers. */
import { resolve } from 'node:path';
import type { SystemEvent } from '../../../runtime/host/system-options.js';
import { hashModule } from '../../../runtime/loader/module-hash.js';
import { newPinnedCode } from '../../../runtime/loader/pinned.js';
import { hasCode, usage } from '../../../runtime/support/errors.js';
import { checkOptions, FUNCTION, NUMBER } from '../../../runtime/support/misspelt.js';
import { queueMicrotask } from '../../../runtime/support/timers.js';
import { checkJoinOptions, JOIN_OPTIONS } from '../../../store/bootstrap/join-check.js';
import { type Content, GROUP_OPTIONS } from '../../../store/replicas/options.js';
import { type OpenStoreOptions, openStore, type Store } from '../../../store/store.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { requirePersist } from '../application/placement.js';
import { versionOf } from '../deploys/version.js';
import { loadDefinition } from '../module-file.js';
import type { RunningSystem, SystemOptions } from '../options.js';
import { ClusterSystem } from './cluster-system.js';
import { CONTENT, importDirectory, retireImportedLogs } from './stored-rows.js';
import { LocalReplica } from './table/local-replica.js';

const TABLE: Content = {
  name: CONTENT,
  module: new URL('./table/replica.js', import.meta.url),
  isIndivisible: true,
  hasReplicaPerServer: true,
  isRestoreExclusive: true,
  warnsAs: 'system',
  capacity: { remedy: 'remove members, or discard dead letters' },
};

const { dataDir, fsync, electionMs, telemetry, signal } = GROUP_OPTIONS;
/** The options of `startSystem` that the store gets. */
const STORE_OPTIONS = {
  ...JOIN_OPTIONS,
  dataDir,
  fsync,
  electionMs,
  telemetry,
  signal,
  replicas: NUMBER,
  maxMemory: NUMBER,
  diskSpace: FUNCTION,
};
/** These connect separate systems, each with its own actors. */
const PEER_OPTIONS = ['server', 'peers', 'listen', 'cluster', 'onServer'] as const;

export async function startCluster(url: string, options: SystemOptions): Promise<RunningSystem> {
  const storeOptions = storeOptionsOf(options);
  const path = resolve(storeOptions.dataDir as string);
  const hash = await hashModule(url);
  const definition = await loadDefinition(url);
  requirePersist(definition);
  const code = newPinnedCode(hash.files.map(([file]) => file));
  const version = versionOf(definition, hash);
  await importDirectory(path, { definition, version, options });
  const replica = new LocalReplica();
  const parts = { definition, hash, code, version, options, localMemory: replica.memory };
  let system: ClusterSystem | undefined;
  let refusal: unknown;
  const create = async (store: Store<ShardedTopology>): Promise<RunningSystem> => {
    system = new ClusterSystem(store, parts, path);
    store.onClose({ afterHandOver: async () => replica.close() });
    try {
      return await system.start();
    } catch (error) {
      refusal = error;
      await system.leave();
      throw error;
    }
  };
  const onJoined = (): void => retireImportedLogs(path);
  try {
    // The table's replica, the controller's and the gateway share one thread.
    const content = { ...TABLE, input: replica.input };
    return await openStore(content, { ...storeOptions, threads: 1, onJoined }, create);
  } catch (error) {
    await system?.leave();
    replica.close();
    // The store gives `ACTOR_FAILED` the code of its cause, which a single server does not.
    throw hasCode(refusal, 'ACTOR_FAILED') ? refusal : error;
  }
}

/** Throws `USAGE`. */
function storeOptionsOf(options: SystemOptions): OpenStoreOptions {
  const misplaced = PEER_OPTIONS.find((it) => options[it] !== undefined);
  if (misplaced !== undefined) {
    const problem = `the option '${misplaced}' connects separate systems, and join replicates one`;
    throw usage(`${problem}; leave one of them out`);
  }
  const entries = Object.entries(options).filter(
    ([name, it]) => name in STORE_OPTIONS && it !== undefined,
  );
  const given: OpenStoreOptions = Object.fromEntries(entries);
  checkOptions('startSystem', given as object, STORE_OPTIONS);
  if (!given.dataDir) throw usage('a server of a cluster needs a dataDir');
  checkJoinOptions(given);
  const onEvent = (event: SystemEvent): void => {
    // The application knows only its own actors, so it gets just the warnings of the store.
    if (event.type !== 'log' || (event.level !== 'warn' && event.level !== 'error')) return;
    // An exception in the listener must not interrupt a change of this server's role.
    if (options.onEvent) queueMicrotask(() => options.onEvent?.(event));
    else if (!options.telemetry) printWarning(event.actor, event.message);
  };
  return { ...given, onEvent };
}

/** The source `server` is this server. It is left out, because `server NAME` is another one. */
function printWarning(source: string, message: string): void {
  console.error(`conclave: ${source === 'server' ? '' : `${source}: `}${message}`);
}
