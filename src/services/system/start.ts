/** Starts a system on worker threads, and stops it. */
import '../../runtime/host/refuse-bundling.js';
import { existsSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { hashModule } from '../../runtime/loader/module-hash.js';
import { splitAddress } from '../../runtime/router/server-address.js';
import { abortableStart, signalOf } from '../../runtime/support/aborted.js';
import { usage } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import { localPath } from '../../runtime/support/user-module.js';
import { SYSTEM_OPTIONS } from '../../runtime/system/system-names.js';
import { Backups, captureBackup } from './application/backup.js';
import { checkStoredState } from './application/lost-state.js';
import { place, requirePersist } from './application/placement.js';
import type { ProcessTelemetry } from './application/process-telemetry.js';
import { versionOf } from './deploys/version.js';
import { memberAddress } from './messaging/addresses.js';
import { loadDefinition, moduleUrlOf } from './module-file.js';
import { type OpenSystem, openThreads, spawnAll, warnOfSkippedState } from './open-threads.js';
import type { ClusterOptions, RunningSystem, SystemOptions } from './options.js';
import { checkPeerPort, SingleServerCallers } from './remote/single-server.js';
import { adoptBackup } from './storage/backup-files.js';
import { claimForSingleServer } from './storage/single-server.js';

const INTERNAL_OPTIONS = {
  onSummary: 0,
  beforeStart: 0,
  redirectsOutput: 0,
  isDataTemporary: 0,
  onActorEvent: 0,
  onOperator: 0,
};

/** The cluster checks their values. */
const CLUSTER_OPTIONS: NamesOf<ClusterOptions> = {
  join: 0,
  name: 0,
  peerPort: 0,
  advertise: 0,
  replicas: 0,
  electionMs: 0,
  telemetry: 0,
  maxMemory: 0,
  diskSpace: 0,
};

/** Those of them that a single server takes too. */
const SHARED_OPTIONS = ['peerPort', 'maxMemory', 'telemetry'];

const OPTIONS: NamesOf<Omit<SystemOptions, keyof typeof INTERNAL_OPTIONS>> = {
  ...CLUSTER_OPTIONS,
  module: 0,
  dataDir: 0,
  fsync: 0,
  network: 0,
  supervision: 0,
  limits: 0,
  threads: 0,
  shareThreads: 0,
  skipIncompatible: 0,
  server: 0,
  peers: 0,
  listen: 0,
  certs: 0,
  cluster: 0,
  onServer: 0,
  onEvent: 0,
  onSnapshot: 0,
  onEmit: 0,
  onStep: 0,
  signal: 0,
};

export function start(options: SystemOptions): Promise<RunningSystem> {
  const documented = Object.entries(options).filter(([name]) => !(name in INTERNAL_OPTIONS));
  checkOptions('startSystem', Object.fromEntries(documented), OPTIONS);
  return abortableStart('startSystem', signalOf(options), () => open(options));
}

async function open(options: SystemOptions): Promise<RunningSystem> {
  const url = urlOf(options.module);
  if (options.join !== undefined) {
    const { startCluster } = await import('./cluster/start-cluster.js');
    return startCluster(url, options);
  }
  const [unused] =
    Object.entries(options).find(([name, value]) => {
      return name in CLUSTER_OPTIONS && !SHARED_OPTIONS.includes(name) && value !== undefined;
    }) ?? [];
  if (unused !== undefined)
    throw usage(`the option '${unused}' needs join: add it, or leave '${unused}' out`);
  checkPeerPort(options.peerPort);
  if (options.telemetry === undefined) return openSingleServer(url, options);
  const { ProcessTelemetry } = await import('./application/process-telemetry.js');
  const telemetry = new ProcessTelemetry(options.telemetry);
  return telemetry.watch(openSingleServer(url, options, telemetry));
}

async function openSingleServer(
  url: string,
  options: SystemOptions,
  telemetry?: ProcessTelemetry,
): Promise<RunningSystem> {
  // As in a cluster, the hash comes first, so that a later edit makes the next start check again.
  const hash = options.dataDir === undefined ? undefined : await hashModule(url);
  const definition = await loadDefinition(url);
  const version = hash === undefined ? '' : versionOf(definition, hash);
  if (options.dataDir !== undefined && !options.isDataTemporary) requirePersist(definition);
  const placements = place(definition, options);
  const dataDir = typeof options.dataDir === 'string' ? resolve(options.dataDir) : undefined;
  if (dataDir !== undefined) adoptBackup(dataDir);
  const persistent = [...placements].filter(([, { persists }]) => persists);
  const readers = new Map(persistent.map(([name, { reader }]) => [name, reader]));
  const backups = new Backups(dataDir, (...given) => {
    return captureBackup({ system: opened.system, dataDir, readers })(...given);
  });
  let skipped: readonly string[] = [];
  let callers: SingleServerCallers | undefined;
  const remoteCallers = { pause: () => callers?.pause(), close: async () => callers?.close() };
  const systemOptions = {
    ...Object.fromEntries(Object.entries(options).filter(([name]) => name in SYSTEM_OPTIONS)),
    ...(options.onActorEvent && { onEvent: options.onActorEvent }),
    eventObserver: (event: SystemEvent) => callers?.onEvent(event),
    storesRequests: true,
    checkDataDir: (path: string) => {
      claimForSingleServer(path);
      skipped = checkStoredState(path, [...readers.keys()], options);
    },
  };
  const parts = { definition, placements, backups, remoteCallers, options, systemOptions };
  const opened = await openThreads(parts);
  try {
    callers = new SingleServerCallers(opened, definition, dataDir);
    await options.beforeStart?.(opened.system);
    warnOfSkippedState(opened.system, skipped);
    await spawnAll(opened, { url, version }, options);
    telemetry?.collectFrom(opened.application.references, opened);
    const running = runningSystem(opened, backups);
    const operator = await callers.listen(running, options);
    options.onOperator?.(operator);
    return running;
  } catch (error) {
    await callers?.close();
    await opened.system.close();
    throw error;
  }
}

function urlOf(module: SystemOptions['module']): string {
  const url = moduleUrlOf(module, 'startSystem needs the file that each thread loads');
  const [, program = ''] = process.argv;
  if (existsSync(program) && realpathSync(program) === realpathSync(localPath(url) as string)) {
    throw usage('each thread runs the module, so call startSystem from another file');
  }
  return url;
}

function runningSystem(
  { system, names, application }: OpenSystem,
  backups: Backups,
): RunningSystem {
  const { references, calls } = application;
  return {
    ...calls,
    backup: (destination, options) => backups.take(destination, options),
    admin: () => {
      throw usage("admin() needs a system with the 'join' option");
    },
    actorSystem: system,
    network: system.network,
    get servers() {
      return system.servers;
    },
    remote: (address, key) => {
      if (names.server === '' || !splitAddress(address)) {
        throw usage("remote() needs NAME@SERVER, and a system with the 'server' option");
      }
      return references.remote(key === undefined ? address : memberAddress(address, key));
    },
  };
}
