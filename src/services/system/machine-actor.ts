/**
 * Runs a named actor: one machine, whose state is one row of its log. A crash ends the router's
 * actor, which the system's supervisor then restarts.
 */
import type { StepListener } from '../../../actors/define-actor.js';
import type { Address, Input, Micros } from '../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import type { SystemActor } from './define.js';
import { type DriverParts, driverBinding, MachineDriver } from './driver.js';
import { MemberTimers } from './families/member-timers.js';
import type { InstanceReport, MachineHost } from './host.js';
import { MachineInstance, type StepFailure } from './instance.js';
import type { Delivery } from './messaging/delivery.js';
import type { Rejection } from './messaging/messages.js';
import { decodeRecord } from './storage/records.js';
import { RowLog } from './storage/row-log.js';

/** `load` may replace the stored record at each start. */
export function machineBinding(
  spec: SystemActor,
  hostOf: (context: PortContext) => MachineHost,
  load = (record: Uint8Array): Uint8Array => record,
): ActorBinding {
  return driverBinding(spec, hostOf, (parts) => new MachineActor(parts, load));
}

class MachineActor extends MachineDriver {
  readonly #instance = new MachineInstance(this.context.name, this);
  /** The deadline of each pending timer. */
  readonly #deadlines = new MemberTimers<MachineInstance>();
  readonly #load: (record: Uint8Array) => Uint8Array;
  readonly #start = { isRetry: this.host.supervisor?.wasReset === true };

  constructor(parts: DriverParts, load: (record: Uint8Array) => Uint8Array) {
    super(parts);
    this.#load = load;
  }

  start(records: Iterable<Uint8Array>, now: Micros): void {
    this.now = now;
    const { name } = this.context;
    const { replica } = this.host.table ?? {};
    this.open(new RowLog(name, 'actor', this.spec.persist ? records : [], { replica }));
    const record = this.log.eagerValue(name);
    const stored = record && decodeRecord(this.#load(record), this.spec.machine);
    const failure = this.#instance.start(stored);
    if (failure !== undefined) throw failure.error;
    if (this.host.onDeployed) this.outbox.whenStored(this.host.onDeployed);
    // A failure of the recovery is an ordinary crash. In the boot, it would refuse the whole start.
    if (this.#instance.stage.name === 'recovering') this.post('recovery', '', () => {});
    this.write();
  }

  override receive(inputs: readonly Input[], now: Micros): number {
    this.now = now;
    this.#instance.recover(this.#start);
    return super.receive(inputs, now);
  }

  inspect(_: Address, answer: (report: InstanceReport) => void): void {
    this.post('inspect', '', () => {
      if (this.hasCrashed) return;
      const report = this.reportOf(this.#instance);
      this.outbox.whenStored(() => answer(report));
    });
  }

  observe(_: MachineInstance, ...step: Parameters<StepListener>): void {
    // In a user's simulation, the first write precedes the first step's effects, so that no crash
    // can prevent it. With links, the step's messages must be a part of that write.
    if (step[0] === undefined && this.links === undefined) this.write();
    this.onStep(...step);
  }

  updated(): void {}

  store({ name, record }: MachineInstance): void {
    this.log.set(name, record);
  }

  headerBytes(): number {
    return 0;
  }

  setTimer(_: MachineInstance, name: string, micros: Micros): void {
    const deadline = this.stepTime() + micros;
    this.#deadlines.set(this.#instance, name, deadline);
    this.ports.timers.set(name, deadline - this.now);
  }

  cancelTimer(_: MachineInstance, name: string): void {
    this.#deadlines.cancel(this.#instance, name);
    this.ports.timers.cancel(name);
  }

  survives(_: MachineInstance, error: Error): boolean {
    const { supervisor } = this.host;
    return !supervisor || supervisor.onDeath(this.host.monotonicMs(), error) !== undefined;
  }

  /** The exception waits until the earlier steps are on disk, and their messages have left. */
  crashed(_: MachineInstance, { error, isFinal, invokeWork }: StepFailure): void {
    this.hasCrashed = true;
    if (isFinal) this.host.supervisor?.giveUp();
    this.outbox.whenStored(() => {
      this.post('crash', '', () => {
        // The next incarnation has a new instance, and learns of the invoke's crash only this way.
        if (invokeWork !== undefined) this.fatalWork?.mark(invokeWork);
        throw error;
      });
    });
  }

  protected deadlineOf(_: MachineInstance, timer: string): Micros | undefined {
    return this.#deadlines.deadlineOf(this.#instance, timer);
  }

  protected timesOf(): undefined {}

  protected exists(): boolean {
    return true;
  }

  protected deliver(delivery: Delivery): Rejection | undefined {
    return this.#instance.receive(delivery);
  }

  protected fireTimer(name: string): void {
    // A step may have cancelled the timer while it waited.
    const dueAt = this.#deadlines.deadlineOf(this.#instance, name);
    if (dueAt === undefined || this.backpressure.holdsTimer(name, dueAt)) return;
    this.#deadlines.cancel(this.#instance, name);
    this.#instance.fireTimer(name);
  }

  /** The log has few rows, so a compaction needs no turns of its own. */
  protected override write(): void {
    const hasChanges = this.outbox.unwritten !== undefined;
    super.write();
    this.publishDueTime(this.#deadlines.next() ?? Infinity);
    if (hasChanges) this.log.compact(this.ports.storage);
  }
}
