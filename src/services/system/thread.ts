/** The module that each thread of a system runs. It hosts named actors and partitions. */

import { randomInt } from 'node:crypto';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import {
  MISSING_FIELDS_EVENT,
  MODULE_LOADED_EVENT,
  SKIPPED_MEMBERS_EVENT,
} from '../../runtime/host/control-protocol.js';
import { compiledFiles } from '../../runtime/loader/compiled.js';
import { loadModule } from '../../runtime/loader/load.js';
import { loadPinned } from '../../runtime/loader/pinned.js';
import { redirectOutput } from '../../runtime/loader/thread-output.js';
import { versionIn } from '../../runtime/router/thread-directory.js';
import { usage } from '../../runtime/support/errors.js';
import { sleep, unixMs } from '../../runtime/support/timers.js';
import { clusterHost } from './cluster/driver-host.js';
import { clusterUnixMs } from './cluster/tenure.js';
import { type JoinedDriver, joinServer } from './cluster/thread-link.js';
import type { SystemDefinition } from './define.js';
import { filledFieldsWarning } from './deploys/added-fields.js';
import { StateLoader } from './deploys/state-loader.js';
import { familyCodeOf } from './deploys/version.js';
import { partitionBinding } from './families/partition.js';
import { StoredMembers, skippedWarning, unloadableError } from './families/stored-members.js';
import type { PartitionHost } from './host.js';
import { type LocalDriver, localDriversOf } from './links/link-host.js';
import { requireSystem } from './load.js';
import { machineBinding } from './machine-actor.js';
import { type SystemNames, threadNames } from './messaging/addresses.js';
import { liveRows, recordsOf } from './storage/rows.js';
import { InvokeCrashes } from './threads/invoke-crashes.js';
import { MailboxLoads } from './threads/mailbox-loads.js';
import {
  FAMILY_COUNTERS,
  SYSTEM_COUNTERS,
  type ThreadInput,
  threadHost,
} from './threads/thread-host.js';
import { UnhandledRejections } from './threads/unhandled-rejections.js';

const LOADING_POLL_MS = 2;
/** A new log fills its first file with zeros, and a system may have thousands of named actors. */
const ACTOR_SEGMENT_SIZES = { firstBytes: 16 * 1024, maxBytes: 32 * 1024 * 1024 };

/** What all actors of this thread share. */
interface LoadedSystem {
  readonly system: SystemDefinition;
  readonly names: SystemNames;
  readonly drivers: ReadonlyMap<Address, LocalDriver>;
  readonly concurrency: SystemDefinition['concurrency'];
  readonly loads: MailboxLoads;
  readonly rejections: UnhandledRejections;
  readonly crashes: InvokeCrashes;
  /** Resolves when no actor of the system is loading. */
  allLoaded?: Promise<void>;
  isReported?: true;
}

/** Returns the records of the actor's log, or those of the cluster's table. */
type StateSource = (
  ...given: Parameters<NonNullable<ActorBinding['beforeBoot']>>
) => Promise<Pick<JoinedDriver, 'records'> & Partial<JoinedDriver>>;

interface BootSteps {
  hostOf(context: PortContext): PartitionHost;
  readonly stateOf: StateSource;
  waitForOthers(): Promise<void>;
}

const loaded = new Map<string, Promise<LoadedSystem>>();

export async function actor(input: ThreadInput): Promise<ActorBinding> {
  const { name, partition } = input;
  const shared = await getOrAdd(loaded, input.module, () => load(input));
  const { system } = shared;
  const spec = partition === undefined ? system.actors[name] : system.families?.[name];
  if (spec === undefined) {
    throw usage(`the module has no actor '${name}' in this thread; give the actors fixed names`);
  }
  // A cluster has checked all states against this version, but may not have migrated all.
  const isDeploy = input.isReplicated || Atomics.load(input.deploy.isStored, 0) === 0;
  const cluster = { clusterVersion: () => versionIn(input.versionCell) };
  let joined: JoinedDriver | undefined;
  const loader = new StateLoader(spec, {
    isDeploy,
    server: input.server,
    unixMs: () => (joined ? clusterUnixMs(joined.link.loop, joined.link.cells) : unixMs()),
    cluster,
  });
  const stateOf: StateSource = async (records, takeChannel) => {
    if (!input.isReplicated) return { records };
    joined = await joinServer(await takeChannel());
    return joined;
  };
  const hostOf = (context: PortContext): PartitionHost => {
    warnOfFilledFields(loader, input, context);
    if (!shared.isReported && context.incarnation > 1) {
      context.thread?.report('debug', MODULE_LOADED_EVENT, 'has loaded the module again', {});
    }
    shared.isReported = true;
    const host = threadHost(spec, shared, input, context);
    return joined ? clusterHost(host, spec, { ...joined.link, onStop: context.onStop }) : host;
  };
  // The actors start together, once each has accepted its stored state. Otherwise timeouts would
  // expire while other threads still compile. Also, a refused start could store new states, which
  // the earlier code would then refuse too.
  const waitForOthers = (): Promise<void> => {
    Atomics.sub(input.system, SYSTEM_COUNTERS.loading, 1);
    shared.allLoaded ??= untilZero(input.system, SYSTEM_COUNTERS.loading);
    return shared.allLoaded;
  };
  if (partition !== undefined)
    return partitionOnThread(loader, input, { hostOf, stateOf, waitForOthers });
  return {
    ...machineBinding(spec, hostOf),
    storesNothing: !spec.persist,
    logOwner: 'actor',
    segmentSizes: ACTOR_SEGMENT_SIZES,
    beforeBoot: async (...given) => {
      const { records } = await stateOf(...given);
      const rows = liveRows(name, spec.persist ? records : []);
      const state = rows.get(name);
      if (state !== undefined) rows.set(name, loader.loadActor(name, state));
      await waitForOthers();
      return Array.from(recordsOf(name, rows), (parts) => Buffer.concat(parts));
    },
  };
}

async function load(input: ThreadInput): Promise<LoadedSystem> {
  if (input.redirectsOutput) redirectOutput();
  for (const [key, file] of JSON.parse(Buffer.from(input.compiled).toString())) {
    compiledFiles.set(key, file);
  }
  const rejections = new UnhandledRejections();
  const crashes = new InvokeCrashes();
  const { module, pinned } = input;
  const system = requireSystem(await (pinned ? loadPinned(module, pinned) : loadModule(module)));
  const names = threadNames(system, input.server);
  const loads = new MailboxLoads(input.mailboxes.loads, names);
  const drivers = localDriversOf(system, names);
  return { system, names, drivers, concurrency: system.concurrency, rejections, crashes, loads };
}

function partitionOnThread(
  loader: StateLoader,
  { name, partition, skipsIncompatible, version, versionCell }: ThreadInput,
  { hostOf, stateOf, waitForOthers }: BootSteps,
): ActorBinding {
  const { spec } = loader;
  const counters = partition?.family as Int32Array;
  /** The partition takes its members from here, so that their first states can be collected. */
  const stored: StoredMembers[] = [];
  let warning: string | undefined;
  const warnedHostOf = (context: PortContext): PartitionHost => {
    if (warning !== undefined) context.thread?.report('warn', SKIPPED_MEMBERS_EVENT, warning, {});
    return hostOf(context);
  };
  return {
    ...partitionBinding(spec, warnedHostOf, () => stored.pop() as StoredMembers),
    storesNothing: !spec.persist,
    logOwner: 'partition',
    beforeBoot: async (...given) => {
      const { records, changes, link } = await stateOf(...given);
      const members = new StoredMembers(name, loader, records, {
        code: familyCodeOf(version, spec),
        cluster: { clusterVersion: () => versionIn(versionCell) },
        replica: link?.replica,
        seed: randomInt(2 ** 31),
      });
      const { misfits } = changes ? members.convertLater(changes) : members.convertAll();
      const unloadable = misfits.count;
      const isFirstToFind = Atomics.add(counters, FAMILY_COUNTERS.unloadable, unloadable) === 0;
      const isFirstStart = Atomics.sub(counters, FAMILY_COUNTERS.loading, 1) > 0;
      if (unloadable > 0 && (isFirstToFind || !skipsIncompatible)) {
        // The message counts the members of all partitions. Only the first start waits for all.
        await untilZero(counters, FAMILY_COUNTERS.loading);
        const total = Atomics.load(counters, FAMILY_COUNTERS.unloadable);
        const count = isFirstStart ? total : unloadable;
        if (!skipsIncompatible) throw unloadableError(name, misfits, count);
        warning = skippedWarning(name, misfits, count);
      }
      await waitForOthers();
      stored.push(members);
      return [];
    },
  };
}

/** The partitions of a family share the bits, so that only the first one reports a field. */
function warnOfFilledFields(
  { filledFields }: StateLoader,
  { name, deploy }: ThreadInput,
  { thread }: PortContext,
): void {
  const bits = [...filledFields.values()].reduce((all, at) => all | (1 << at), 0);
  if ((bits & ~Atomics.or(deploy.warned, 0, bits)) === 0) return;
  const fields = [...filledFields.keys()];
  thread?.report('warn', MISSING_FIELDS_EVENT, filledFieldsWarning(name, fields), { fields });
}

async function untilZero(counters: Int32Array, index: number): Promise<void> {
  do await sleep(LOADING_POLL_MS);
  while (Atomics.load(counters, index) > 0);
}
