/** Stands in for the `ActorSystem`: it routes messages, and starts, kills and supervises actors. */
import { concatenate } from '../../../actors/codec/bytes.js';
import type { Address, Envelope, Outgoing } from '../../../actors/ports.js';
import type { ThreadDeath } from '../../runtime/host/actor-thread.js';
import {
  DEAD_LETTER_EVENT,
  IGNORED_MESSAGE_EVENT,
  OVERFLOW_EVENT,
} from '../../runtime/host/control-protocol.js';
import { Endpoint } from '../../runtime/host/endpoint.js';
import { describeOverflow, MAILBOX_INPUTS_MAX } from '../../runtime/router/overflow.js';
import { MemoryLog } from '../../runtime/storage/log/memory-log.js';
import { type Abortable, abortableCall } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import {
  type Application,
  applicationOf,
  type HostedSystem,
  healthMonitorOf,
  reportExit,
  type SystemHost,
} from '../../services/system/application/application.js';
import { type Placement, place } from '../../services/system/application/placement.js';
import type { SystemActor, SystemDefinition } from '../../services/system/define.js';
import { type LocalDriver, localDriversOf } from '../../services/system/links/link-host.js';
import { threadNames } from '../../services/system/messaging/addresses.js';
import type { SystemOptions } from '../../services/system/options.js';
import { liveRows } from '../../services/system/storage/rows.js';
import { sharedCounters } from '../../services/system/threads/feed.js';
import { overflowRefusal, SYSTEM_COUNTERS } from '../../services/system/threads/thread-host.js';
import { specsOf } from '../system-sim/families.js';
import { Monitor } from './monitor.js';
import { Scheduler } from './scheduler.js';
import { TestActor } from './test-actor.js';
import { TestStubs } from './test-stubs.js';

const NO_TRAFFIC = { sent: 0, duplicated: 0, dropped: 0, refused: 0, delivered: 0 };
/** The reports that a test prints. Exceptions reach the test as rejections instead. */
const PRINTED_EVENTS = [OVERFLOW_EVENT, DEAD_LETTER_EVENT, IGNORED_MESSAGE_EVENT];

export type HostOptions = Pick<SystemOptions, 'supervision' | 'onSnapshot' | 'onEmit' | 'onStep'>;

/** A named actor or a partition, across its incarnations. */
interface Slot extends Placement {
  readonly name: Address;
  readonly spec: SystemActor;
  log: MemoryLog;
  incarnation: number;
  /** The number of messages that were sent to it, other than on reliable links. */
  sent: number;
  /** The number of messages in its mailbox, and of those that a full mailbox has dropped. */
  queued: number;
  refused: number;
  /** Undefined while the actor is down. */
  actor?: TestActor | undefined;
  /** The error of the crash, while the actor is down because of one. */
  crash?: Error | undefined;
  cancelRestart?: () => void;
}

export class TestHost implements SystemHost {
  readonly scheduler = new Scheduler(() => this.#stopEndlessWork());
  readonly monitor: Monitor;
  readonly hosted: HostedSystem;
  readonly application: Application;
  readonly #stubs: TestStubs;
  readonly #options: HostOptions;
  readonly #slots = new Map<Address, Slot>();
  readonly #drivers: ReadonlyMap<Address, LocalDriver>;
  #endpoint!: Endpoint;

  constructor(definition: SystemDefinition, options: HostOptions) {
    const { scheduler } = this;
    this.#options = options;
    this.monitor = new Monitor(scheduler.sim, definition);
    this.#stubs = new TestStubs(this.monitor);
    const placing = { ...options, shareThreads: true, dataDir: '' };
    const placements = place(definition, placing, (placed) => ({
      readStored: () => {
        const { input, log } = this.#slot(placed);
        return liveRows(input.name, log.survivors().records);
      },
      unixMs: scheduler.unixMs,
      setTimer: (ms, expire) => scheduler.after(ms * 1000, expire),
    }));
    const specs = specsOf(definition);
    for (const [name, placement] of placements) {
      const spec = specs.get(placement.input.name) as SystemActor;
      const log = new MemoryLog();
      this.#slots.set(name, {
        ...placement,
        name,
        spec,
        log,
        incarnation: 0,
        sent: 0,
        queued: 0,
        refused: 0,
      });
    }
    const names = threadNames(definition, '');
    this.#drivers = localDriversOf(definition, names);
    const totalsExcept = (_: unknown, to: Address) => ({
      ...NO_TRAFFIC,
      sent: this.#slot(to).sent,
      refused: this.#slot(to).refused,
    });
    const monitor = healthMonitorOf(
      { counters: () => NO_TRAFFIC, totalsExcept },
      placements,
      names,
    );
    const counters = sharedCounters(SYSTEM_COUNTERS.length);
    this.hosted = { system: this, names, placements, monitor, counters };
    this.application = applicationOf(this.hosted);
  }

  /** Throws `ACTOR_FAILED` if the first step of an actor throws. */
  start(): void {
    try {
      for (const slot of this.#slots.values()) this.#bootForCaller(slot);
    } catch (error) {
      this.#stopAll();
      throw error;
    }
    this.monitor.isChecking = true;
    this.monitor.check();
  }

  endpoint(name: Address): Endpoint {
    const { now, after } = this.scheduler;
    const send = (_id: number, _incarnation: number, it: Outgoing): void => {
      this.scheduler.whenSettled(this.#deliveryOf(name, it));
    };
    this.#endpoint = new Endpoint({
      name,
      id: 0,
      incarnation: 1,
      router: { send, flush: () => {}, isReceiving: true },
      now,
      alarm: (deadline) => after(deadline - now(), () => this.#endpoint.turn(now())),
      onClose: () => {},
      crashOf: (actor) => this.#slots.get(actor)?.crash,
    });
    return this.#endpoint;
  }

  async kill(name: Address, options?: Abortable): Promise<void> {
    await abortableCall('kill', options, async () => this.#kill(this.#slot(name)));
  }

  async restart(name: Address, options?: Abortable): Promise<void> {
    const slot = this.#slot(name);
    await abortableCall('restart', options, async () => {
      this.#kill(slot);
      slot.supervisor.reset();
      this.#bootForCaller(slot);
    });
  }

  /** Work takes no time, so only a stub's promise that is still pending can keep an actor busy. */
  async drain(): Promise<void> {
    for (const { actor } of this.#slots.values()) actor?.drain();
    await this.scheduler.run();
  }

  async close(): Promise<void> {
    this.#stopAll();
    this.#endpoint.close();
  }

  #slot(name: Address): Slot {
    const slot = this.#slots.get(name);
    if (slot === undefined) throw new ConclaveError('NO_SUCH_ACTOR', `there is no actor '${name}'`);
    return slot;
  }

  /** Counts a message as sent, and returns the task that delivers it. */
  #deliveryOf(from: Address, { rpc = 'none', correlation = 0, ...message }: Outgoing): () => void {
    const payload =
      message.payload instanceof Uint8Array ? message.payload : concatenate(message.payload);
    const envelope = { ...message, payload, from, rpc, correlation, incarnation: 1 } as Envelope;
    const slot = this.#slots.get(envelope.to);
    if (slot === undefined) return () => this.#endpoint.deliver(envelope);
    if (![from, slot.name].every((it) => this.#drivers.get(it)?.isReliable)) slot.sent++;
    if (slot.queued >= MAILBOX_INPUTS_MAX) return () => this.#overflow(slot, envelope);
    slot.queued++;
    return () => {
      slot.queued--;
      slot.actor?.turn([{ type: 'message', envelope }]);
    };
  }

  #overflow(slot: Slot, envelope: Envelope): void {
    slot.refused++;
    const refusal = overflowRefusal(slot.input.name, envelope);
    if (refusal !== undefined) this.#deliveryOf(slot.name, refusal)();
    else if (slot.refused === 1)
      console.error(`conclave: ${describeOverflow('mailbox', envelope)}`);
  }

  #boot(slot: Slot): void {
    const { name, spec, input } = slot;
    const { scheduler } = this;
    const { names, counters, monitor } = this.hosted;
    slot.log = new MemoryLog(slot.log.survivors());
    slot.crash = undefined;
    slot.actor = new TestActor({
      name,
      spec,
      names,
      drivers: this.#drivers,
      incarnation: ++slot.incarnation,
      input: { ...input, system: counters, supervision: this.#options.supervision },
      log: slot.log,
      reader: slot.reader,
      scheduler,
      monitor: this.monitor,
      stubs: this.#stubs,
      send: (message) => scheduler.soon(this.#deliveryOf(name, message)),
      report: (level, event, message, fields) => {
        const at = scheduler.now();
        monitor.onEvent({ type: 'log', actor: name, at, level, event, message, fields });
        if (PRINTED_EVENTS.includes(event)) console.error(`conclave: actor '${name}': ${message}`);
      },
      onCrash: (error) => this.#crashed(slot, error),
    });
    monitor.onEvent({ type: 'spawned', actor: name, incarnation: slot.incarnation });
    slot.actor.start();
    if (slot.incarnation > 1) this.application.onRestart(name);
  }

  #bootForCaller(slot: Slot): void {
    try {
      this.#boot(slot);
    } catch (cause) {
      this.#stop(slot, { cause: 'failed', error: cause as Error });
      const message = `actor '${slot.name}': ${messageOf(cause)}`;
      throw new ConclaveError('ACTOR_FAILED', message, { cause });
    }
  }

  #crashed(slot: Slot, error: Error): void {
    const { name, supervisor } = slot;
    const backoffMs = supervisor.onDeath(this.scheduler.now() / 1000, error);
    this.monitor.note(name, () => 'crashes');
    this.#stop(slot, { cause: 'failed', error }, backoffMs);
    slot.crash = error;
    this.#endpoint.actorCrashed(name, error, backoffMs);
    if (backoffMs === undefined) return;
    slot.cancelRestart = this.scheduler.after(backoffMs * 1000, () => this.#recover(slot));
  }

  #recover(slot: Slot): void {
    try {
      this.#boot(slot);
    } catch (error) {
      this.#crashed(slot, error as Error);
    }
  }

  #kill(slot: Slot): void {
    const { name, partition } = slot.input;
    if (slot.actor !== undefined && !partition?.index) this.monitor.note(name, () => 'is killed');
    this.#stop(slot);
  }

  #stop(slot: Slot, death: ThreadDeath = { cause: 'killed' }, restartInMs?: number): void {
    const { name, actor, incarnation } = slot;
    slot.cancelRestart?.();
    if (actor === undefined) return;
    slot.actor = undefined;
    actor.stop();
    const event = { type: 'exited', actor: name, incarnation, death, restartInMs } as const;
    this.hosted.monitor.onEvent(event);
    reportExit(slot, event);
  }

  #stopEndlessWork(): void {
    const problem = 'the actors keep working while no time passes, so all of them were killed';
    this.monitor.fail('LIMIT', `${problem}; end the cycle, or give it a delay with 'after'`);
    this.#stopAll();
  }

  #stopAll(): void {
    for (const slot of this.#slots.values()) this.#stop(slot);
  }
}
