/** Decides which actors of the router run a system, and on which threads. */
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import type { AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { crashLogBytes, Supervisor } from '../../../runtime/host/supervision.js';
import { actorPath } from '../../../runtime/storage/directory/actor-path.js';
import { usage } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import { defaultMaxBytes, machineBytes } from '../../../store/replicas/memory-space.js';
import type { SystemActor, SystemDefinition } from '../define.js';
import { FATAL_WORK_CELLS } from '../fatal-work.js';
import { ACTOR_COUNTERS } from '../host.js';
import { OWN_CELLS, SYSTEM_CELLS } from '../links/link-host.js';
import { PARTITIONS, partitionName } from '../messaging/addresses.js';
import { CALLER_CELLS } from '../messaging/caller-table.js';
import type { SystemOptions } from '../options.js';
import { liveRowsIn } from '../storage/stored-records.js';
import { invokesOf } from '../supported.js';
import { sharedCounters, sharedNumbers } from '../threads/feed.js';
import type { PackedMemory } from '../threads/memory-guard.js';
import { FAMILY_COUNTERS, type ThreadInput } from '../threads/thread-host.js';
import { PromiseSlots } from './promise-slots.js';
import { REAL_CLOCK } from './snapshot-reader.js';
import { type ReaderHost, ThreadReader } from './thread-reader.js';

const DEFAULT_THREADS_MAX = 8;
/** The router has 4,096 names. The others are for the application and for other servers. */
const PLACEMENTS_MAX = 4000;

/** One actor of the router: a named actor, or a partition of a family. */
export interface Placement {
  readonly reader: ThreadReader;
  /** Shares its count with the thread, and with the system's own supervisor. */
  readonly supervisor: Supervisor;
  readonly persists: boolean;
  /** The index of its shared thread, or undefined if it has a thread of its own. */
  readonly sharedThread: number | undefined;
  readonly input: Pick<
    ThreadInput,
    | 'name'
    | 'feed'
    | 'reportsSteps'
    | 'counts'
    | 'links'
    | 'callers'
    | 'memory'
    | 'workMarks'
    | 'mailboxes'
    | 'reportedInvokes'
    | 'crashLog'
    | 'deploy'
    | 'partition'
  >;
}

/** Returns the placements by their names in the router. Throws `USAGE` for a bad option or size. */
export function place(
  system: SystemDefinition,
  options: Omit<SystemOptions, 'module'>,
  readerHostOf?: (placed: Address) => ReaderHost,
): Map<Address, Placement> {
  const { supervision, shareThreads = false, dataDir, maxMemory = 0 } = options;
  const { onSnapshot, onEmit, onStep } = options;
  if (onStep !== undefined && typeof onStep !== 'function')
    throw usage('onStep must be a function');
  const half = Math.floor(availableParallelism() / 2);
  const { threads = Math.max(1, Math.min(half, DEFAULT_THREADS_MAX)) } = options;
  if (!Number.isInteger(threads) || threads < 1) {
    throw usage(`threads must be a whole number from 1, not ${String(threads)}`);
  }
  const loads = sharedCounters(countPlacements(system));
  const linkCells = sharedCounters(SYSTEM_CELLS.length);
  // A cell has 32 bits, and a larger share would not lower the backlog's limit anyway.
  linkCells[SYSTEM_CELLS.backlogShare] = Math.min(Math.ceil(maxMemory / 2), 2 ** 31 - 1);
  const callers = sharedNumbers(CALLER_CELLS);
  const packed = options.join === undefined ? packedMemoryOf(options, threads) : undefined;
  const slots = new PromiseSlots(system.concurrency);
  const placements = new Map<Address, Placement>();
  const reported = new Map<AnyStateMachine, Int32Array>();
  const warned = new Map<string, Int32Array>();
  let tenants = 0;
  const add = (name: string, spec: SystemActor, partition?: ThreadInput['partition']): void => {
    if (spec.persist && dataDir === undefined) {
      const kind = partition === undefined ? 'actor' : 'family';
      throw usage(`the ${kind} '${name}' has 'persist', so startSystem needs a dataDir`);
    }
    const onSummary = options.onSummary?.bind(undefined, name);
    const placed = partition === undefined ? name : partitionName(name, partition.index);
    const directory = spec.persist ? actorPath(resolve(dataDir as string), placed) : undefined;
    const readStored = () => (directory === undefined ? new Map() : liveRowsIn(directory, name));
    const host = readerHostOf?.(placed) ?? { ...REAL_CLOCK, readStored };
    const listeners = { onSnapshot, onEmit, onStep, onSummary, slots };
    const reader = new ThreadReader(spec.machine, listeners, host);
    const crashLog = new SharedArrayBuffer(crashLogBytes(supervision));
    const sharesThread = shareThreads || partition !== undefined;
    placements.set(placed, {
      reader,
      supervisor: new Supervisor(supervision, crashLog),
      persists: spec.persist === true,
      sharedThread: sharesThread ? tenants++ % threads : undefined,
      input: {
        name,
        feed: reader.counters,
        reportsSteps: onStep !== undefined,
        counts: sharedNumbers(ACTOR_COUNTERS.length),
        links: {
          system: linkCells,
          own: sharedNumbers(OWN_CELLS.length),
          outgoingTo: sharedCounters(spec.persist ? loads.length : 0),
        },
        callers,
        memory: packed && { ...packed, own: sharedCounters() },
        workMarks: sharedNumbers(FATAL_WORK_CELLS),
        mailboxes: { loads, index: placements.size },
        reportedInvokes: getOrAdd(reported, spec.machine, () =>
          sharedCounters(invokesOf(spec.machine).length + 1),
        ),
        crashLog,
        deploy: {
          isStored: sharedCounters(1),
          warned: getOrAdd(warned, name, () => sharedCounters(1)),
        },
        ...(partition && { partition }),
      },
    });
  };
  for (const [name, spec] of Object.entries(system.actors)) add(name, spec);
  for (const [name, spec] of Object.entries(system.families ?? {})) {
    const family = sharedCounters(FAMILY_COUNTERS.partitions + PARTITIONS);
    family[FAMILY_COUNTERS.loading] = PARTITIONS;
    for (let index = 0; index < PARTITIONS; index++) add(name, spec, { index, family });
  }
  return placements;
}

/** Throws `USAGE` for a bad `maxMemory`. */
function packedMemoryOf(
  { maxMemory }: Pick<SystemOptions, 'maxMemory'>,
  threads: number,
): Omit<PackedMemory, 'own'> {
  const maxBytes = maxMemory ?? defaultMaxBytes(machineBytes(), threads);
  if (typeof maxBytes === 'number' && maxBytes > 0) return { maxBytes, total: sharedCounters() };
  throw usage(`maxMemory must be a positive number of bytes, not ${String(maxMemory)}`);
}

/** For a system with a data directory, whose user may expect that everything is stored. */
export function requirePersist({ actors, families }: SystemDefinition): void {
  const specs = Object.entries({ ...actors, ...families });
  const names = specs.filter(([, { persist }]) => persist === undefined).map(([name]) => name);
  if (names.length === 0) return;
  throw usage(
    `the system has a data directory, but 'persist' is missing for ${listOf(names)}; add ` +
      "'persist: true' to store the state, or 'persist: false' to lose it at each restart",
  );
}

/** Throws `USAGE` if there are too many. */
function countPlacements({ actors, families = {} }: SystemDefinition): number {
  const count = Object.keys(actors).length + PARTITIONS * Object.keys(families).length;
  if (count <= PLACEMENTS_MAX) return count;
  const problem = `the system has ${count} named actors and partitions (${PARTITIONS} per family)`;
  throw usage(`${problem}, and the limit is ${PLACEMENTS_MAX}; make similar actors one family`);
}
