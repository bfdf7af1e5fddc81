/** Starts a system on worker threads, and stops it. */
import '../../runtime/host/refuse-bundling.js';
import { existsSync, realpathSync } from 'node:fs';
import { resolve } from 'node:path';
import { UNUSED_STATE_EVENT } from '../../runtime/host/control-protocol.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { compiledFiles } from '../../runtime/loader/compiled.js';
import { SLOTS_MAX } from '../../runtime/router/address-id.js';
import { splitAddress } from '../../runtime/router/server-address.js';
import { NAMES_MAX_DEFAULT } from '../../runtime/router/thread-directory.js';
import { abortableStart, signalOf } from '../../runtime/support/aborted.js';
import { usage } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import { queueMicrotask } from '../../runtime/support/timers.js';
import { localPath } from '../../runtime/support/user-module.js';
import { ActorSystem } from '../../runtime/system/actor-system.js';
import { SYSTEM_OPTIONS } from '../../runtime/system/system-names.js';
import {
  type Application,
  applicationOf,
  type HostedSystem,
  healthMonitorOf,
  reportExit,
} from './application/application.js';
import { type BackupSource, Backups } from './application/backup.js';
import type { HealthMonitor } from './application/health.js';
import { checkStoredState } from './application/lost-state.js';
import { type Placement, place, requirePersist } from './application/placement.js';
import type { SystemDefinition } from './define.js';
import { OWN_CELLS } from './links/link-host.js';
import { memberAddress, partitionsOf, threadNames } from './messaging/addresses.js';
import { loadDefinition, moduleUrlOf } from './module-file.js';
import type { RunningSystem, SystemOptions } from './options.js';
import { adoptBackup } from './storage/backup-files.js';
import { sharedCounters } from './threads/feed.js';
import { LINK_INTERNALS } from './threads/link-tracer.js';
import { EXITED_LOAD } from './threads/mailbox-loads.js';
import { SYSTEM_COUNTERS, type ThreadInput } from './threads/thread-host.js';

const THREAD = new URL('./thread.js', import.meta.url);
/** The router keeps this many names for the application, its endpoints and other servers. */
const SPARE_NAMES = 64;

type InternalOption = 'onSummary' | 'beforeStart' | 'redirectsOutput' | 'isDataTemporary';

const OPTIONS: NamesOf<Omit<SystemOptions, InternalOption>> = {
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
  signal: 0,
};

interface OpenSystem extends HostedSystem {
  readonly definition: SystemDefinition;
  readonly system: ActorSystem;
  readonly backups: Backups;
}

export function start(options: SystemOptions): Promise<RunningSystem> {
  const { onSummary, beforeStart, redirectsOutput, isDataTemporary, ...documented } = options;
  checkOptions('startSystem', documented, OPTIONS);
  return abortableStart('startSystem', signalOf(options), () => open(options));
}

async function open(options: SystemOptions): Promise<RunningSystem> {
  const url = urlOf(options.module);
  const definition = await loadDefinition(url);
  if (options.dataDir !== undefined && !options.isDataTemporary) requirePersist(definition);
  const placements = place(definition, options);
  let monitor: HealthMonitor | undefined;
  let application: Application | undefined;
  const eventObserver = (event: SystemEvent): void => {
    monitor?.onEvent(event);
    const placement = placements.get(event.actor);
    const { reader, input } = placement ?? {};
    // The mailbox has ended with its actor, and must not hold back the families.
    if (event.type === 'exited' && input)
      input.mailboxes.loads[input.mailboxes.index] = EXITED_LOAD;
    // The new thread is reachable only after this call has returned.
    if (event.type === 'spawned') queueMicrotask(() => reader?.open(system.channel(event.actor)));
    if (event.type === 'spawned' && event.incarnation > 1) {
      queueMicrotask(() => application?.onRestart(event.actor));
    }
    if (event.type === 'exited' && placement) reportExit(placement, event);
    const isRestarting = event.type === 'exited' && event.restartInMs !== undefined;
    if (isRestarting && placement && !options.supervision) excusePoison(placement, placements);
  };
  const namesMax = Math.min(SLOTS_MAX, Math.max(NAMES_MAX_DEFAULT, placements.size + SPARE_NAMES));
  if (typeof options.dataDir === 'string') adoptBackup(resolve(options.dataDir));
  const readers = persistentOf(placements);
  let skipped: readonly string[] = [];
  const system = await ActorSystem.start({
    ...Object.fromEntries(Object.entries(options).filter(([name]) => name in SYSTEM_OPTIONS)),
    namesMax,
    eventObserver,
    storesRequests: true,
    untraced: LINK_INTERNALS,
    checkDataDir: (path) => {
      skipped = checkStoredState(path, [...readers.keys()], options);
    },
  });
  try {
    const counters = sharedCounters(SYSTEM_COUNTERS.length);
    const dataDir = options.dataDir === undefined ? undefined : resolve(options.dataDir);
    const names = threadNames(definition, system.addressOf(''));
    monitor = healthMonitorOf(system.network, placements, names);
    const isPeer = (name: string): boolean => [...system.servers.peerNames].includes(name);
    const backups = new Backups({ system, dataDir, readers });
    const opened = { definition, system, names, placements, monitor, backups, counters, isPeer };
    application = applicationOf(opened);
    const running = runningSystem(opened, application);
    await options.beforeStart?.(system);
    warnOfSkippedState(system, skipped);
    await spawnAll(opened, url, options);
    return running;
  } catch (error) {
    await system.close();
    throw error;
  }
}

/**
 * A message that ends its thread soon becomes a dead letter. If those crashes counted, a few such
 * messages would make all actors of the thread fail.
 */
function excusePoison(crashed: Placement, placements: OpenSystem['placements']): void {
  const { sharedThread, supervisor } = crashed;
  const all = sharedThread === undefined ? [crashed] : [...placements.values()];
  const tenants = all.filter((it) => it.sharedThread === sharedThread);
  if (tenants.some(({ input }) => input.links.own[OWN_CELLS.stepNumber] !== 0)) {
    supervisor.forgetLastCrash();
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

/** The readers of the persistent actors and partitions. */
function persistentOf(placements: OpenSystem['placements']): BackupSource['readers'] {
  const persistent = [...placements].filter(([, { persists }]) => persists);
  return new Map(persistent.map(([name, { reader }]) => [name, reader]));
}

function warnOfSkippedState(system: ActorSystem, names: readonly string[]): void {
  if (names.length === 0) return;
  const message = `skipped the stored state of ${listOf(names)}, which the module does not load`;
  system.warn(UNUSED_STATE_EVENT, message, { names });
}

/** All names exist before the first actor boots, so that its first messages are not lost. */
async function spawnAll(opened: OpenSystem, module: string, options: SystemOptions): Promise<void> {
  const { system, placements, counters } = opened;
  const { supervision, limits = {}, redirectsOutput = false, signal } = options;
  const json = Buffer.from(JSON.stringify([...compiledFiles]));
  const compiled = new Uint8Array(new SharedArrayBuffer(json.length));
  compiled.set(json);
  counters[SYSTEM_COUNTERS.loading] = placements.size;
  const server = system.addressOf('');
  const shared = { module, compiled, redirectsOutput, server, supervision, system: counters };
  const spawns = [...placements].map(([name, { input, sharedThread: index }]) => {
    return system.spawn({
      name,
      module: THREAD,
      input: {
        ...shared,
        ...input,
        skipsIncompatible: options.skipIncompatible === true,
      } satisfies ThreadInput,
      supervision: supervision ?? {},
      crashLog: input.crashLog,
      limits,
      sharedThread: index === undefined ? undefined : { index, limits },
      ...(signal && { signal }),
    });
  });
  await Promise.all(spawns);
}

function runningSystem(opened: OpenSystem, { references, calls }: Application): RunningSystem {
  const { system, names } = opened;
  for (const family of names.families) system.network.alias(family, partitionsOf(family));
  return {
    ...calls,
    backup: (destination, options) => opened.backups.take(destination, options),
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
