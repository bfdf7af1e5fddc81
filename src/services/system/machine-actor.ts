/**
 * Runs a named actor: one machine, whose log needs only its last record. A crash ends the router's
 * actor, which the system's supervisor then restarts.
 */
import type { StepListener } from '../../../actors/define-actor.js';
import type { Address, Input, Micros } from '../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import type { SystemActor } from './define.js';
import { type DriverParts, driverBinding, MachineDriver } from './driver.js';
import type { InstanceReport, LogRecord, MachineHost } from './host.js';
import { type Delivery, MachineInstance, type StepFailure } from './instance.js';
import { decodeRecord } from './storage/records.js';

/** The log may delete older records after this many bytes. Each such request can cost a sync. */
const FORGET_BYTES = 256 * 1024;

/** `load` may replace the stored record at each start. */
export function machineBinding(
  spec: SystemActor,
  hostOf: (context: PortContext) => MachineHost,
  load = (record: Uint8Array): Uint8Array => record,
): ActorBinding {
  return driverBinding(spec, hostOf, (parts) => new MachineActor(parts, load));
}

/** The record from which the actor continues. Undefined if it starts afresh. */
export function lastRecordOf(
  { persist }: SystemActor,
  records: Iterable<Uint8Array>,
): Uint8Array | undefined {
  let last: Uint8Array | undefined;
  // The log may reuse the memory of a record.
  if (persist) for (const record of records) last = new Uint8Array(record);
  return last;
}

class MachineActor extends MachineDriver {
  readonly #instance = new MachineInstance(this.context.name, this);
  /** The deadline of each pending timer. */
  readonly #deadlines = new Map<string, Micros>();
  #hasChanged = false;
  #token = 0;
  /** It starts at the limit, so that the records of earlier incarnations are forgotten at once. */
  #bytesSinceForget = FORGET_BYTES;
  readonly #load: (record: Uint8Array) => Uint8Array;
  readonly #start = { isRetry: this.host.supervisor?.wasReset === true };

  constructor(parts: DriverParts, load: (record: Uint8Array) => Uint8Array) {
    super(parts);
    this.#load = load;
  }

  start(records: Iterable<Uint8Array>, now: Micros): void {
    this.now = now;
    const record = lastRecordOf(this.spec, records);
    const stored = record && decodeRecord(this.#load(record), this.spec.machine);
    const failure = this.#instance.start(stored);
    if (failure !== undefined) throw failure.error;
    if (this.host.onDeployed) this.outbox.whenStored(this.host.onDeployed);
    // A failure of the recovery is an ordinary crash. In the boot, it would refuse the whole start.
    if (this.#instance.stage.name === 'recovering') this.post('recovery', '', () => {});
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
    // The first write precedes the first step's effects, so a simulated crash cannot prevent it.
    if (step[0] === undefined) this.write();
    this.onStep(...step);
  }

  store(): void {
    this.#hasChanged = true;
  }

  headerBytes(): number {
    return 0;
  }

  setTimer(_: MachineInstance, name: string, micros: Micros): void {
    const deadline = this.stepTime() + micros;
    this.#deadlines.set(name, deadline);
    this.ports.timers.set(name, deadline - this.now);
  }

  cancelTimer(_: MachineInstance, name: string): void {
    this.#deadlines.delete(name);
    this.ports.timers.cancel(name);
  }

  survives(_: MachineInstance, error: Error): boolean {
    const { supervisor } = this.host;
    return !supervisor || supervisor.onDeath(this.host.monotonicMs(), error) !== undefined;
  }

  /** The exception waits until the earlier steps are on disk, and their messages have left. */
  crashed(_: MachineInstance, { error, isFinal }: StepFailure): void {
    this.hasCrashed = true;
    if (isFinal) this.host.supervisor?.giveUp();
    this.outbox.whenStored(() => {
      this.post('crash', '', () => {
        throw error;
      });
    });
  }

  protected deadlineOf(_: MachineInstance, timer: string): Micros | undefined {
    return this.#deadlines.get(timer);
  }

  protected liveRecords(): Iterator<LogRecord> {
    const { record } = this.#instance;
    return (record === undefined ? [] : [[record]]).values();
  }

  protected deliver(delivery: Delivery): void {
    this.#instance.receive(delivery);
  }

  protected fireTimer(name: string): void {
    this.#deadlines.delete(name);
    this.#instance.fireTimer(name);
  }

  protected write(): void {
    const { record } = this.#instance;
    if (!this.#hasChanged || record === undefined) return;
    this.#hasChanged = false;
    this.#bytesSinceForget += record.length;
    this.outbox.written(++this.#token);
    this.ports.storage.write(record, this.#token);
  }

  protected synced(upTo: number): void {
    if (this.#bytesSinceForget < FORGET_BYTES) return;
    this.#bytesSinceForget = 0;
    this.ports.storage.forget(upTo);
  }
}
