/**
 * Runs one incarnation of a named actor or a partition on the test's thread. It uses the host of a
 * worker thread, and replaces only its clock, its disk, its channel and its invokes.
 */

import type { MessagePort } from 'node:worker_threads';
import { Actor, type Observation } from '../../../actors/actor.js';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { ActorPorts, Address, Input, Outgoing } from '../../../actors/ports.js';
import type { PortContext, ThreadContext } from '../../runtime/host/binding.js';
import { stream } from '../../runtime/random/prng.js';
import type { MemoryLog } from '../../runtime/storage/log/memory-log.js';
import { TokenSequences } from '../../runtime/storage/log/token-sequences.js';
import { messageOf } from '../../runtime/support/errors.js';
import type { ThreadReader } from '../../services/system/application/thread-reader.js';
import type { SystemActor } from '../../services/system/define.js';
import { StateLoader } from '../../services/system/deploys/state-loader.js';
import { partitionBinding } from '../../services/system/families/partition.js';
import { StoredMembers } from '../../services/system/families/stored-members.js';
import type { PartitionHost } from '../../services/system/host.js';
import type { LinkHost } from '../../services/system/links/link-host.js';
import { machineBinding } from '../../services/system/machine-actor.js';
import type { SystemNames } from '../../services/system/messaging/addresses.js';
import { sharedCounters } from '../../services/system/threads/feed.js';
import { type HostInput, threadHost } from '../../services/system/threads/thread-host.js';
import type { SimPortContext } from '../sim/sim-ports.js';
import { earlyEviction } from '../system-sim/families.js';
import { hasMachineStub } from '../system-sim/stub-call.js';
import { connect } from './channel.js';
import type { Monitor } from './monitor.js';
import type { Scheduler } from './scheduler.js';
import type { TestStubs } from './test-stubs.js';

export interface TestActorParts {
  /** The router's name of the actor or the partition. */
  readonly name: Address;
  readonly incarnation: number;
  readonly spec: SystemActor;
  readonly input: HostInput;
  readonly names: SystemNames;
  readonly drivers: LinkHost['drivers'];
  readonly log: MemoryLog;
  readonly reader: ThreadReader;
  readonly scheduler: Scheduler;
  readonly monitor: Monitor;
  readonly stubs: TestStubs;
  readonly report: ThreadContext['report'];
  send(message: Outgoing): void;
  onCrash(error: Error): void;
}

export class TestActor {
  /** See `ThreadContext.onDrain`. */
  drain = (): boolean => false;
  readonly #parts: TestActorParts;
  #onChannel = (_: MessagePort): void => {};
  readonly #cleanups: (() => void)[] = [];
  // biome-ignore lint/suspicious/noExplicitAny: it runs machines of every type.
  #actor!: Actor<any, ActorPorts, unknown>;
  #cancelAlarm = (): void => {};
  #isAlive = true;

  constructor(parts: TestActorParts) {
    this.#parts = parts;
  }

  /** Throws the exception of the first step. */
  start(): void {
    const { name, incarnation, spec, input, log, scheduler, monitor, send } = this.#parts;
    const hostOf = (context: PortContext): PartitionHost => this.#hostOf(context);
    const load = (records: Iterable<Uint8Array>): StoredMembers => {
      const { unixMs } = scheduler;
      const loader = new StateLoader(spec, { isDeploy: false, isSameCode: true, unixMs });
      // An idle member takes no step at a restart, and a crash may have lost its last one.
      return new StoredMembers(input.name, loader, records).convertAll((member) => {
        monitor.recovering.delete(member.row[0]);
        if ('state' in member) monitor.checks.show(member.row[0], member.state.snapshot);
      });
    };
    const binding = input.partition
      ? partitionBinding(spec, hostOf, load)
      : machineBinding(spec, hostOf);
    if (!input.partition && log.sizeBytes > 0) monitor.recovering.add(name);
    if (!spec.persist) monitor.checks.forgetMembers(input.name);
    monitor.down.delete(input.name);
    const tokens = new TokenSequences();
    const storage: ActorPorts['storage'] = {
      write: (record, token) => tokens.note(token, log.append(record, token)),
      forget: (before) => log.truncateBefore(tokens.takeFrom(before) ?? 0),
    };
    const router = { send: (message: Outgoing) => this.#isAlive && send(message) };
    this.#actor = new Actor(binding.definition, {
      ports: { ...binding.ports?.(this.#context()), router, storage, logger: { log: () => {} } },
      clock: scheduler,
      random: stream(incarnation, name),
      commit: () => {
        log.sync();
        monitor.showCreations();
        return true;
      },
      wakeAt: (at = Infinity) => {
        this.#cancelAlarm();
        this.#cancelAlarm = scheduler.after(at - scheduler.now(), () => this.turn([]));
      },
      observe: input.partition ? undefined : (step) => this.#stepped(name, step),
    });
    this.#actor.start({ name, incarnation, input: undefined, records: log.records() });
    const onError = (error: unknown): void => {
      monitor.fail('APP', `onSnapshot, onEmit or onStep threw: ${messageOf(error)}`, error);
    };
    this.#cleanups.push(connect(this.#parts.reader, this.#onChannel, onError));
  }

  turn(inputs: readonly Input[]): void {
    try {
      if (this.#isAlive) this.#actor.turn(inputs);
    } catch (error) {
      if (this.#isAlive) this.#parts.onCrash(error as Error);
    }
  }

  stop(): void {
    this.#isAlive = false;
    this.#parts.monitor.down.add(this.#parts.input.name);
    this.#cancelAlarm();
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }

  #stepped(name: Address, step: Omit<Observation, 'now'>): void {
    // The text of a first step says "restarts" if the time is not 0.
    this.#parts.monitor.stepped(name, { ...step, now: this.#parts.incarnation - 1 });
  }

  #context(): PortContext {
    const { name, incarnation, scheduler } = this.#parts;
    const thread: Partial<ThreadContext> = {
      now: scheduler.now,
      clusterVersion: () => CLUSTER_VERSION,
      onChannel: (listener) => {
        this.#onChannel = listener;
      },
      onDrain: (isBusy) => {
        this.drain = isBusy;
      },
      report: this.#parts.report,
      onShow: () => {},
      shownChanged: () => {},
      describeSteps: () => {},
      isObserved: () => false,
    };
    return {
      name,
      incarnation,
      input: undefined,
      complete: (port, event) => {
        scheduler.soon(() => this.turn([{ type: 'completed', port, event }]));
      },
      onStop: (cleanup) => this.#cleanups.push(cleanup),
      thread: thread as ThreadContext,
    };
  }

  #hostOf(context: PortContext): PartitionHost {
    const { spec, input, names, drivers, scheduler, monitor, stubs } = this.#parts;
    // With a counter that never changes, the reporter does not poll the port.
    const feed = { ...input.feed, requested: sharedCounters() };
    const { concurrency } = monitor.system;
    const host = threadHost(spec, { names, drivers, concurrency }, { ...input, feed }, context);
    const random = stream(context.incarnation, `machine ${context.name}`);
    const withGlobals = monitor.globalsOf(context.name, random);
    const timers = { ...context, after: scheduler.after } as SimPortContext;
    /** The exception of the last step, which the monitor has already got. */
    let stepErrors: unknown[] = [];
    const reportException: PartitionHost['reportException'] = (name, problem, error) => {
      host.reportException(name, problem, error);
      if (stepErrors.includes(error)) return;
      monitor.fail('APP', `${problem} in '${name}': ${messageOf(error)}`, error);
    };
    return {
      ...host,
      reportException,
      links: { ...(host.links as LinkHost), probes: false },
      monotonicMs: () => scheduler.now() / 1000,
      unixMs: scheduler.unixMs,
      hasStub: (child) => hasMachineStub(monitor.system, child),
      evictsEarly: earlyEviction(stream(context.incarnation, `evictions ${context.name}`)),
      open: (count, queries, restarting) => {
        for (const member of restarting) monitor.recovering.add(member);
        host.open(count, queries, restarting);
      },
      run: (name, step, event) => {
        stepErrors = [];
        try {
          return withGlobals(() => monitor.step(name, step));
        } catch (error) {
          stepErrors = [error];
          monitor.threw(name, event, error);
          throw error;
        }
      },
      invoke: (name, invoke, listener) => {
        const onCleanupError = (error: unknown): void => {
          reportException(name, `the cleanup of '${invoke.id}' threw`, error);
        };
        const start = { name, spec, context: timers, invoke, listener, random, onCleanupError };
        return stubs.start(start);
      },
      observe: (name, before, event, after, effects) => {
        this.#stepped(name, { before, event, after, effects });
      },
      publish: (name, state) => {
        if (state === undefined) monitor.checks.forgetMember(name);
        if (monitor.recovering.delete(name) || state === undefined) monitor.check();
        host.publish(name, state);
      },
      reportRejection: (name, action, error) => {
        host.reportRejection?.(name, action, error);
        const problem = `the promise of the action '${action}' of '${name}' was rejected`;
        monitor.fail('APP', `${problem}: ${messageOf(error)}`, error);
      },
    };
  }
}
