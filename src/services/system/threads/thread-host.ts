/** The `MachineHost` of a worker thread. */

import { randomUUID } from 'node:crypto';
import type { Address, Envelope, Outgoing } from '../../../../actors/ports.js';
import type { MailboxWatcher, PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import { processClock } from '../../../runtime/host/clock.js';
import {
  ATTEMPT_FAILED_EVENT,
  IGNORED_MESSAGE_EVENT,
  OVERFLOW_EVENT,
  STEP_FAILED_EVENT,
} from '../../../runtime/host/control-protocol.js';
import { describeFailure } from '../../../runtime/host/failure.js';
import { type SupervisionPolicy, Supervisor } from '../../../runtime/host/supervision.js';
import type { PinnedCode } from '../../../runtime/loader/pinned.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { clearTimeout, setTimeout, unixMs } from '../../../runtime/support/timers.js';
import type { SystemActor } from '../define.js';
import { ACTOR_COUNTERS, type MachineHost, type PartitionHost } from '../host.js';
import type { LinkHost, LinkMemory, LocalDriver } from '../links/link-host.js';
import type { SystemNames } from '../messaging/addresses.js';
import { CallerTable } from '../messaging/caller-table.js';
import { refusalOf } from '../messaging/messages.js';
import { type Concurrency, nameIn } from '../promise-options.js';
import { detailsOf } from '../step-details.js';
import type { InvokeSlots } from '../stepping/stepper.js';
import { indexOfInvoke } from '../supported.js';
import type { FeedCounters } from './feed.js';
import type { InvokeCrashes } from './invoke-crashes.js';
import { linkTracerOf } from './link-tracer.js';
import type { MailboxLoads } from './mailbox-loads.js';
import { MemoryGuard, type PackedMemory } from './memory-guard.js';
import { Reporter } from './reporter.js';
import { startInvoke } from './thread-invokes.js';
import type { UnhandledRejections } from './unhandled-rejections.js';

/** An actor or a partition reports this many problems in each interval, and counts the rest. */
const REPORTS = { count: 10, intervalMs: 10_000 };

/** The input of a router's actor that runs a named actor or a partition. */
export interface ThreadInput {
  /** The URL of the user's module. */
  readonly module: string;
  /** The entries of `compiledFiles` as JSON, in shared memory because every tenant gets them. */
  readonly compiled: Uint8Array;
  /** See `deploys/version.ts`. It is empty for a system without a data directory. */
  readonly version: string;
  /** In a cluster, a server keeps running the code with which it started. */
  readonly pinned?: PinnedCode | undefined;
  readonly redirectsOutput: boolean;
  /** See `SystemNames.server`. */
  readonly server: string;
  readonly supervision: Partial<SupervisionPolicy> | undefined;
  /** The system's counters; see `SYSTEM_COUNTERS`. */
  readonly system: Int32Array;
  /** The memory of `MailboxLoads`, and the position of this actor or partition in it. */
  readonly mailboxes: { readonly loads: Int32Array; readonly index: number };
  /** The name of the actor or the family. */
  readonly name: string;
  readonly feed: FeedCounters;
  /** The application has `onStep`. */
  readonly reportsSteps: boolean;
  /** See `ACTOR_COUNTERS`. */
  readonly counts: Float64Array;
  readonly links: LinkMemory;
  /** The memory of the system's `CallerTable`. */
  readonly callers: Float64Array;
  readonly memory: PackedMemory | undefined;
  /** See `fatal-work.ts`. */
  readonly workMarks: Float64Array;
  /** For each invoke of the machine, 1 once any thread has reported that it dropped an event. */
  readonly reportedInvokes: Int32Array;
  /** See `ThreadOptions.crashLog`. */
  readonly crashLog: SharedArrayBuffer;
  readonly skipsIncompatible: boolean;
  /** The system has `join`; see `cluster/thread-link.ts`. */
  readonly isReplicated: boolean;
  /** See `Directory.versionCell`. The stored states load before the actor has a thread context. */
  readonly versionCell: Int32Array;
  readonly deploy: {
    /** 1 once the migrated states are on disk. Until then, a restart migrates again. */
    readonly isStored: Int32Array;
    /** A bit for each field of the context that a partition of the family has reported missing. */
    readonly warned: Int32Array;
  };
  /** Only for a partition: its index, and the family's counters (`FAMILY_COUNTERS`). */
  readonly partition?: { readonly index: number; readonly family: Int32Array };
}

/** The part of the input that remains once the module has loaded. */
export type HostInput = Omit<
  ThreadInput,
  | 'module'
  | 'compiled'
  | 'version'
  | 'redirectsOutput'
  | 'server'
  | 'skipsIncompatible'
  | 'isReplicated'
  | 'versionCell'
>;

export const SYSTEM_COUNTERS = {
  /** The number of actors and partitions that have yet to load the module and their state. */
  loading: 0,
  /** 1 once the application has called `close`. */
  closing: 1,
  /** 1 unless `close` has `finishPromises: false`. */
  finishesPromises: 2,
  /** An actor sets this to 1 while `close` waits for one of its promises. */
  waitsForPromise: 3,
  length: 4,
} as const;

export const FAMILY_COUNTERS = {
  /** The number of partitions that have yet to read their logs. */
  loading: 0,
  /** The number of stored members that do not fit the machine. */
  unloadable: 1,
  members: 2,
  /** The number of members of each partition follows, so that its restart can correct the total. */
  partitions: 3,
} as const;

/** What the actors of a thread share. `testSystem` has no loads, rejections or crashes. */
interface ThreadParts {
  readonly names: SystemNames;
  readonly drivers: ReadonlyMap<Address, LocalDriver>;
  readonly concurrency: Concurrency | undefined;
  readonly loads?: MailboxLoads;
  readonly rejections?: UnhandledRejections;
  readonly crashes?: InvokeCrashes;
}

const RANDOM_KEYS = {
  newInvokeKey: () => randomUUID(),
  // These are 48 random bits. A key need only differ from earlier ones for the same number.
  newChildKey: () => randomUUID().slice(-12),
};

/** Returns the host of one incarnation. A named actor uses only its `MachineHost` part. */
export function threadHost(
  spec: SystemActor,
  { names, drivers, concurrency, loads, rejections, crashes }: ThreadParts,
  input: HostInput,
  context: PortContext,
): MachineHost & PartitionHost {
  const thread = context.thread as ThreadContext;
  const { supervision, system, reportedInvokes, counts } = input;
  const reporter = new Reporter(thread, input.feed);
  const isClosing = (): boolean => Atomics.load(system, SYSTEM_COUNTERS.closing) === 1;
  context.onStop(() => reporter.stop({ isLast: isClosing() }));
  const report = boundedReports(context);
  if (rejections !== undefined) context.onStop(rejections.addReporter(report));
  const { addCount, setCount } = countersOf(counts);
  const reportException: MachineHost['reportException'] = (name, problem, error, fate) => {
    addCount(ACTOR_COUNTERS.exceptions, 1);
    const message = `${name === context.name ? '' : `${name}: `}${problem}: ${messageOf(error)}`;
    report('error', STEP_FAILED_EVENT, message, {
      name,
      error: describeFailure(error),
      ...(fate?.isDeadLetter && fate),
    });
  };
  if (loads !== undefined) thread.watchMailbox(mailboxWatcher(input, loads, context));
  const isReliable = names.reliable.has(input.name);
  // The visualizer recognizes a user's system by this mark.
  thread.onShow(() => ({ type: 'system', members: reporter.queries.count?.(), isReliable }));
  thread.describeSteps(detailsOf);
  return {
    ...memberCounter(input, reporter),
    ...applicationPorts(input, reporter),
    addCount,
    setCount,
    observe: (name, before, event, after, effects) => {
      if (thread.isObserved()) thread.shownChanged(name, { before, event, after, effects });
    },
    names,
    cluster: thread,
    links: linkHostOf(drivers, input, context),
    ...sharedMemoryOf(input),
    ...RANDOM_KEYS,
    ...(concurrency && { slots: slotsOf(spec, concurrency, reporter) }),
    supervisor: new Supervisor(supervision, input.crashLog),
    newSupervisor: () => new Supervisor(supervision),
    countsEveryException: supervision !== undefined,
    monotonicMs: () => processClock.now() / 1000,
    unixMs,
    now: thread.now,
    isClosing,
    onDeployed: () => Atomics.store(input.deploy.isStored, 0, 1),
    finishesPromises: () => {
      const waits = Atomics.load(system, SYSTEM_COUNTERS.finishesPromises);
      return Atomics.store(system, SYSTEM_COUNTERS.waitsForPromise, waits) === 1;
    },
    ...(loads && { loads }),
    log: (_, ...values) => console.log(...values),
    run: (_, step) => step(),
    invoke: (name, invoke, listener) => {
      const report = (problem: string, error: unknown) => reportException(name, problem, error);
      return startInvoke(spec.machine, invoke, listener, { report, crashes });
    },
    checkLateSend: () => {},
    publish: (name, state) => {
      if (state === undefined) thread.shownChanged();
      reporter.publish(name, state);
    },
    publishFailure: (name, error) => {
      addCount(ACTOR_COUNTERS.exceptions, 1);
      const fields = { name, error: describeFailure(error.cause), isFinal: true };
      report('error', STEP_FAILED_EVENT, error.message, fields);
      thread.shownChanged();
      reporter.publish(name, error);
    },
    reportException,
    reportRejection: (name, action, error) => {
      reportException(name, `the promise of the action '${action}' was rejected`, error);
    },
    isFirstDrop: (invoke) => isFirstReport(reportedInvokes, indexOfInvoke(spec.machine, invoke)),
    reportDrop: (message) => report('warn', OVERFLOW_EVENT, message, { count: 1 }),
    reportIgnored: ignoredReporter(context, addCount),
    reportRetry: retryReporter(context),
    keepsErrors: true,
  };
}

function applicationPorts(
  { reportsSteps }: HostInput,
  reporter: Reporter,
): Pick<MachineHost, 'serve' | 'emit' | 'reportStep'> {
  return {
    serve: (queries) => {
      reporter.actor = queries;
    },
    emit: (name, payload) => reporter.post({ type: 'emitted', name, payload }),
    reportStep: reportsSteps ? (step) => reporter.post({ type: 'stepped', step }) : undefined,
  };
}

function countersOf(counts: Float64Array): Required<Pick<MachineHost, 'addCount' | 'setCount'>> {
  const setCount = (counter: number, count: number): void => {
    counts[counter] = count;
  };
  return {
    setCount,
    addCount: (counter, count) => setCount(counter, (counts[counter] as number) + count),
  };
}

/** The position may be too high, because a restart may have loaded an edited machine. */
function isFirstReport(reported: Int32Array, at: number): boolean {
  return at < reported.length && Atomics.exchange(reported, at, 1) === 0;
}

function sharedMemoryOf(input: HostInput): Pick<MachineHost, 'callers' | 'memory' | 'workMarks'> {
  return {
    callers: new CallerTable(input.callers, () => processClock.now() / 1000),
    memory: new MemoryGuard(input.memory),
    workMarks: input.workMarks,
  };
}

function ignoredReporter(
  context: PortContext,
  addCount: Required<MachineHost>['addCount'],
): Required<MachineHost>['reportIgnored'] {
  // These have a limit of their own, so that they cannot hide an exception.
  const report = boundedReports(context);
  return ({ from: sender, to: receiver, event: { type } }) => {
    addCount(ACTOR_COUNTERS.ignored, 1);
    const message = `ignored '${type}' from '${sender}', because '${receiver}' is in a final state`;
    report('warn', IGNORED_MESSAGE_EVENT, message, { sender, receiver, type, count: 1 });
  };
}

function retryReporter(context: PortContext): Required<MachineHost>['reportRetry'] {
  // These have a limit of their own, so that a provider's outage cannot hide an exception.
  const report = boundedReports(context);
  return (name, { invoke: { id, src }, error, ...numbers }, path) => {
    const { attempt, maxAttempts, delayMs } = numbers;
    const failed = `attempt ${attempt} of ${maxAttempts} of '${path}' in '${name}' failed`;
    const message = `${failed}, and the next starts in ${delayMs} ms: ${messageOf(error)}`;
    const fields = { name, id, src, ...numbers, error: describeFailure(error), count: 1 };
    report('warn', ATTEMPT_FAILED_EVENT, message, fields);
  };
}

function slotsOf({ machine }: SystemActor, limits: Concurrency, reporter: Reporter): InvokeSlots {
  return {
    limitOf: (invoke) => nameIn(limits, machine, invoke),
    acquire: (...request) => reporter.acquireSlot(...request),
  };
}

function linkHostOf(
  drivers: LinkHost['drivers'],
  input: HostInput,
  context: PortContext,
): LinkHost {
  // These have a limit of their own, so that the exceptions of the same steps cannot hide them.
  const report = boundedReports(context);
  return {
    drivers,
    memory: input.links,
    tracer: linkTracerOf(context),
    probes: true,
    warn: (...line) => report('warn', ...line),
  };
}

function mailboxWatcher(
  { mailboxes: { index }, name }: HostInput,
  loads: MailboxLoads,
  context: PortContext,
): MailboxWatcher {
  loads.open(index);
  context.onStop(() => loads.close(index));
  return {
    onLength: (length) => loads.setLength(index, length),
    answerOverflow: (envelope) => overflowRefusal(name, envelope),
  };
}

/** Returns the answer to a call that the full mailbox of this actor or family has dropped. */
export function overflowRefusal(name: string, envelope: Envelope): Outgoing | undefined {
  if (envelope.rpc !== 'request') return undefined;
  const message = `a mailbox of '${name}' is full, so the event was dropped; send it again later`;
  return refusalOf(envelope, { name: 'ConclaveError', code: 'LIMIT', message }, 'full');
}

function memberCounter(
  { partition }: HostInput,
  reporter: Reporter,
): Pick<PartitionHost, 'open' | 'addMember' | 'removeMember'> {
  const { family, index } = partition ?? { family: new Int32Array(), index: 0 };
  const own = FAMILY_COUNTERS.partitions + index;
  /** Returns the total before the change. */
  const add = (count: number): number => {
    Atomics.add(family, own, count);
    return Atomics.add(family, FAMILY_COUNTERS.members, count);
  };
  return {
    open: (count, queries) => {
      add(count - Atomics.load(family, own));
      reporter.queries = queries;
    },
    addMember: (membersMax) => {
      if (add(1) < membersMax) return true;
      add(-1);
      return false;
    },
    removeMember: () => add(-1),
  };
}

/** Like `ThreadContext.report`, within the limit `REPORTS`. */
function boundedReports(context: PortContext): ThreadContext['report'] {
  const thread = context.thread as ThreadContext;
  let count = 0;
  let last: Parameters<ThreadContext['report']> | undefined;
  let timer: NodeJS.Timeout | undefined;
  const endInterval = (): void => {
    const omitted = count - REPORTS.count;
    clearTimeout(timer);
    count = 0;
    if (last === undefined || omitted <= 0) return;
    const [level, event, message, fields] = last;
    thread.report(level, event, `${omitted} more, the last: ${message}`, {
      ...fields,
      count: omitted,
    });
  };
  context.onStop(endInterval);
  return (...line) => {
    last = line;
    if (count++ === 0) timer = setTimeout(endInterval, REPORTS.intervalMs).unref();
    if (count <= REPORTS.count) thread.report(...line);
  };
}
