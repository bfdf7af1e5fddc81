/** Opens the actor system on whose threads the drivers of a module run, and spawns them. */

import { UNUSED_STATE_EVENT } from '../../runtime/host/control-protocol.js';
import type { ActorSystemOptions, SystemEvent } from '../../runtime/host/system-options.js';
import { compiledFiles } from '../../runtime/loader/compiled.js';
import type { PinnedCode } from '../../runtime/loader/pinned.js';
import { SLOTS_MAX } from '../../runtime/router/address-id.js';
import { NAMES_MAX_DEFAULT } from '../../runtime/router/thread-directory.js';
import { listOf } from '../../runtime/support/list-of.js';
import { queueMicrotask } from '../../runtime/support/timers.js';
import { ActorSystem } from '../../runtime/system/actor-system.js';
import {
  type Application,
  applicationOf,
  type HostedSystem,
  healthMonitorOf,
  reportExit,
} from './application/application.js';
import type { HealthMonitor } from './application/health.js';
import type { Placement } from './application/placement.js';
import type { SystemDefinition } from './define.js';
import { hasDiedInWork } from './fatal-work.js';
import { partitionsOf, threadNames } from './messaging/addresses.js';
import type { SystemOptions } from './options.js';
import { sharedCounters } from './threads/feed.js';
import { LINK_INTERNALS } from './threads/link-tracer.js';
import { EXITED_LOAD } from './threads/mailbox-loads.js';
import { SYSTEM_COUNTERS, type ThreadInput } from './threads/thread-host.js';

const THREAD = new URL('./thread.js', import.meta.url);
/** The router keeps this many names for the application, its endpoints and other servers. */
const SPARE_NAMES = 64;

export interface ThreadParts
  extends Pick<HostedSystem, 'placements' | 'backups' | 'remoteCallers'> {
  readonly definition: SystemDefinition;
  readonly options: SystemOptions;
  /** Its `eventObserver` gets each event first. */
  readonly systemOptions: ActorSystemOptions;
}

export interface OpenSystem extends HostedSystem {
  readonly system: ActorSystem;
  readonly application: Application;
}

/** The system has no actors yet. */
export async function openThreads(parts: ThreadParts): Promise<OpenSystem> {
  const { definition, placements, backups, remoteCallers, options, systemOptions } = parts;
  let monitor: HealthMonitor | undefined;
  let application: Application | undefined;
  const eventObserver = (event: SystemEvent): void => {
    systemOptions.eventObserver?.(event);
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
    if (isRestarting && placement && !options.supervision) excuseFatalWork(placement, placements);
  };
  const namesMax = Math.min(SLOTS_MAX, Math.max(NAMES_MAX_DEFAULT, placements.size + SPARE_NAMES));
  const system = await ActorSystem.start({
    ...systemOptions,
    memory: systemOptions.dataDir === undefined,
    namesMax,
    eventObserver,
    untraced: LINK_INTERNALS,
  });
  const counters = sharedCounters(SYSTEM_COUNTERS.length);
  counters[SYSTEM_COUNTERS.loading] = placements.size;
  const names = threadNames(definition, system.addressOf(''));
  monitor = healthMonitorOf(system.network, placements, names);
  const isPeer = (name: string): boolean => [...system.servers.peerNames].includes(name);
  const hosted = {
    system,
    names,
    placements,
    monitor,
    counters,
    isPeer,
    ...(backups && { backups }),
    ...(remoteCallers && { remoteCallers }),
  };
  application = applicationOf(hosted);
  for (const family of names.families) system.network.alias(family, partitionsOf(family));
  return { ...hosted, application };
}

/**
 * Work that ends its thread soon stops running; see `fatal-work.ts`. If those crashes counted, a
 * few bad messages or members would make all actors of the thread fail.
 */
function excuseFatalWork(crashed: Placement, placements: OpenSystem['placements']): void {
  const { sharedThread, supervisor } = crashed;
  const all = sharedThread === undefined ? [crashed] : [...placements.values()];
  const tenants = all.filter((it) => it.sharedThread === sharedThread);
  if (tenants.some(({ persists, input }) => persists && hasDiedInWork(input.workMarks))) {
    supervisor.forgetLastCrash();
  }
}

/** All names exist before the first actor boots, so that its first messages are not lost. */
export async function spawnAll(
  opened: OpenSystem,
  { url: module, version, pinned }: { url: string; version: string; pinned?: PinnedCode },
  options: SystemOptions,
): Promise<void> {
  const { system, placements, counters } = opened;
  const { supervision, limits = {}, redirectsOutput = false, signal } = options;
  const json = Buffer.from(JSON.stringify([...compiledFiles]));
  const compiled = new Uint8Array(new SharedArrayBuffer(json.length));
  compiled.set(json);
  const server = system.addressOf('');
  const shared = { module, compiled, redirectsOutput, server, supervision, system: counters };
  const spawns = [...placements].map(([name, { input, sharedThread: index }]) => {
    return system.spawn({
      name,
      module: THREAD,
      input: {
        ...shared,
        ...input,
        version,
        pinned,
        skipsIncompatible: options.skipIncompatible === true,
        isReplicated: options.join !== undefined,
        versionCell: system.versionCell,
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

export function warnOfSkippedState(system: ActorSystem, names: readonly string[]): void {
  if (names.length === 0) return;
  const message = `skipped the stored state of ${listOf(names)}, which the module does not load`;
  system.warn(UNUSED_STATE_EVENT, message, { names });
}
