/**
 * A simulated actor. It holds what survives a restart: the name, the disk and the clock. An
 * incarnation can be killed between two events or, with a failpoint, between two effects of a turn.
 */

import type { Address, DropReason, Envelope, Micros } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import type { Prng } from '../../runtime/random/prng.js';
import { MAILBOX_INPUTS_MAX } from '../../runtime/router/overflow.js';
import { isCorruption } from '../../runtime/storage/corruption.js';
import type { Crc32 } from '../../runtime/storage/log/crc32.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import type { ActorRecording } from '../../runtime/trace/actor-recording.js';
import type { ExitReason } from '../../runtime/trace/record.js';
import { SimClock } from './clock.js';
import { type DiskOwner, SimDisk, type SimDiskOptions } from './disk.js';
import { Incarnation, type IncarnationLimits, type IncarnationOptions } from './incarnation.js';
import type { Kernel } from './kernel.js';
import type { ProgramFactory } from './program.js';
import type { Crash } from './simulated-disk.js';
import type { Receiver, Wire } from './wire.js';

/**
 * The options of `Simulation.spawn`.
 *
 * @example
 * const options: SpawnOptions = { mailboxCapacity: 16, restartMicros: 100_000 };
 * new Simulation({ seed: 1 }).spawn('a', binding, options);
 */
export interface SpawnOptions extends IncarnationOptions, Pick<SimDiskOptions, 'meter' | 'thread'> {
  /** @internal See `SimDiskOptions.repairsFiles`. */
  readonly repairsFiles?: boolean;
  /** Restarts the actor this long after an exception or a disk failure. Default: never. */
  readonly restartMicros?: Micros;
  /** If set, an exception in the actor is not a violation. A disk failure is never a violation. */
  readonly mayThrow?: boolean;
}

export const SPAWN_OPTIONS: NamesOf<SpawnOptions> = {
  input: 0,
  ports: 0,
  mailboxCapacity: 0,
  turnInputsMax: 0,
  observe: 0,
  files: 0,
  isRecorded: 0,
  requestNumbers: 0,
  meter: 0,
  thread: 0,
  repairsFiles: 0,
  restartMicros: 0,
  mayThrow: 0,
};

/** The simulator services that an actor needs. */
export interface SimHost {
  readonly kernel: Kernel;
  readonly wire: Wire;
  readonly crc?: Crc32 | undefined;
}

/**
 * A handle to a simulated actor, for inspecting it and injecting faults.
 *
 * @example
 * const actor: SimActor = new Simulation({ seed: 1 }).spawn('a', binding);
 * actor.kill('process');
 * actor.start();
 * console.log(actor.incarnation); // 2
 */
export class SimActor implements Receiver, DiskOwner {
  readonly name: Address;
  readonly clock: SimClock;
  readonly disk: SimDisk;
  /** With `isRecorded`, the recordings of past incarnations, except those ended by a failpoint. */
  readonly recordings: ActorRecording[] = [];
  readonly #kernel: Kernel;
  readonly #wire: Wire;
  #binding: ActorBinding | ProgramFactory;
  #options: SpawnOptions;
  readonly #limits: IncarnationLimits;
  readonly #lateness: Prng;
  #incarnation = 0;
  #current: Incarnation | undefined;
  #isPaused = false;
  #isRefused = false;
  #lastError: Error | undefined;
  #failpointCrash: Crash = 'power';

  constructor(
    name: Address,
    host: SimHost,
    binding: ActorBinding | ProgramFactory,
    options: SpawnOptions,
  ) {
    const { kernel, wire, crc } = host;
    this.name = name;
    this.clock = new SimClock(() => kernel.now);
    const { files, meter, thread, repairsFiles } = options;
    this.disk = new SimDisk(name, kernel, { crc, files, meter, thread, repairsFiles });
    this.#kernel = kernel;
    this.#wire = wire;
    this.#binding = binding;
    this.#options = options;
    const { mailboxCapacity = MAILBOX_INPUTS_MAX, turnInputsMax = 1024 } = options;
    this.#limits = { mailboxCapacity, turnInputsMax, latenessMicrosMax: 0 };
    this.#lateness = kernel.stream(`lateness.${name}`);
  }

  get isAlive(): boolean {
    return this.#current !== undefined;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** True if the actor cannot start because its disk is corrupt. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /** The last exception that the actor's code threw, with its stack. */
  get lastError(): Error | undefined {
    return this.#lastError;
  }

  /** The number of times that the actor has been started. */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** The machine's snapshot, or undefined when dead. */
  get state(): unknown {
    return this.#current?.state;
  }

  /** The number of outgoing messages that wait for a disk sync. */
  get heldCount(): number {
    return this.#current?.heldCount ?? 0;
  }

  /**
   * Whether a crash now would lose no input and no write.
   *
   * @internal
   */
  get isSettled(): boolean {
    return this.#current === undefined || (!this.#current.hasInputs && !this.disk.hasUnsynced);
  }

  /**
   * Starts a new incarnation from the disk. If recovery fails, the incarnation exits as `failed`.
   */
  start(): void {
    if (this.#current !== undefined) throw new Error(`'${this.name}' is alive`);
    const incarnation = ++this.#incarnation;
    const type = incarnation === 1 ? 'spawn' : 'restart';
    this.#fold(type);
    this.#kernel.record(this.name, { type, incarnation });
    const records = this.#open();
    if (records === undefined) return;
    const current: Incarnation = new Incarnation({
      name: this.name,
      incarnation,
      kernel: this.#kernel,
      wire: this.#wire,
      clock: this.clock,
      disk: this.disk,
      binding: this.#binding,
      options: this.#options,
      records,
      limits: this.#limits,
      lateness: this.#lateness,
      died: (error) => this.#died(current, error),
    });
    this.#current = current;
    current.start();
  }

  /**
   * Starts the dead actor with other code, on the same disk.
   *
   * @internal
   */
  startWith(binding: ActorBinding, options: SpawnOptions): SimActor {
    checkOptions('startWith', options, SPAWN_OPTIONS);
    this.#binding = binding;
    this.#options = options;
    this.start();
    return this;
  }

  #open(): readonly Uint8Array[] | undefined {
    try {
      return this.disk.open(this);
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      this.#isRefused = error.code !== 'STORAGE';
      this.#ended('failed', messageOf(error));
      return undefined;
    }
  }

  /**
   * Kills the actor now, discarding its memory, timers and mailbox. A power failure also loses a
   * random part of the unsynced writes, including those left by an earlier process crash.
   */
  kill(crash: Crash = 'power'): void {
    this.#keep(this.#current?.recording());
    if (this.#current === undefined) this.disk.crash(crash);
    else this.#end('killed', { crash });
  }

  /** Sets a failpoint that kills the actor mid-turn, after `count` more sends and writes. */
  killAfterEffects(count: number, crash: Crash = 'power'): void {
    this.#failpointCrash = crash;
    this.#current?.setFailpoint(count);
  }

  /** Changes the given limits for this and later incarnations. */
  setLimits(limits: Partial<IncarnationLimits>): void {
    Object.assign(this.#limits, limits);
    this.#current?.rearm();
  }

  /** Restores the limits that the actor was spawned with. */
  resetLimits(): void {
    const { mailboxCapacity = MAILBOX_INPUTS_MAX, turnInputsMax = 1024 } = this.#options;
    this.setLimits({ mailboxCapacity, turnInputsMax, latenessMicrosMax: 0 });
  }

  /** Stops the actor cleanly and syncs its writes. */
  stop(): void {
    this.#keep(this.#current?.recording());
    this.#current?.cleanUp();
    this.#end('stopped');
  }

  /** Suspends the actor until `resume()`. Messages queue up, and timers and syncs are delayed. */
  pause(): void {
    if (this.#current === undefined || this.#isPaused) return;
    this.#isPaused = true;
    this.#current.pause();
    this.disk.timer.pause(this.#kernel.now);
    this.#kernel.record(this.name, { type: 'pause' });
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#kernel.record(this.name, { type: 'resume' });
    this.disk.timer.resume(this.#kernel.now);
    this.#current?.resume();
  }

  /** Sets the clock drift, in microseconds gained per second, and reschedules the timers. */
  setClockRate(ratePpm: number): void {
    this.clock.setRate(ratePpm);
    this.#current?.rearm();
  }

  jumpClock(micros: Micros): void {
    this.clock.jump(micros);
    this.#current?.rearm();
  }

  /**
   * The time until the actor's next timer, on its own clock. Undefined if it has no timer.
   *
   * @internal
   */
  get nextTimerMicros(): Micros | undefined {
    const deadline = this.#current?.deadline;
    return deadline === undefined ? undefined : Math.max(0, deadline - this.clock.now());
  }

  /** Returns the recording of the current incarnation, if `isRecorded` is set. */
  recording(): ActorRecording | undefined {
    return this.#current?.recording();
  }

  deliver(envelope: Envelope): DropReason | undefined {
    return this.#current === undefined ? 'gone' : this.#current.deliver(envelope);
  }

  lost(correlation: number): void {
    this.#current?.lost(correlation);
  }

  synced(upTo: number): void {
    this.#current?.synced(upTo);
  }

  failed(reason: string, error?: Error): void {
    this.#repair(this.#current, error);
    this.#keep(this.#current?.recording());
    this.#end('failed', { error: `the disk failed: ${reason}` });
  }

  #died(current: Incarnation, error: unknown): void {
    if (error === undefined) {
      this.#kernel.sometimes('actor: killed between two effects');
      this.#end('killed', { crash: this.#failpointCrash });
      return;
    }
    const isRepairable = this.#options.repairsFiles && isCorruption(error);
    if (error instanceof ConclaveError && (error.code === 'STORAGE' || isRepairable)) {
      this.failed(error.message, error);
      return;
    }
    this.#lastError = error as Error;
    this.#keep(current.recording(error));
    this.#end('failed', { error: messageOf(error) });
    if (this.#options.mayThrow !== true) {
      this.#kernel.violate('S28', `'${this.name}': ${messageOf(error)}`);
    }
  }

  #repair(ended: Incarnation | undefined, error: unknown): void {
    const outcome = ended && this.disk.repair(error, ended.save);
    if (outcome === undefined) return;
    this.#kernel.sometimes(`disk: corrupt files ${outcome}`);
    this.#isRefused = outcome === 'lost';
  }

  #end(reason: ExitReason, how: { readonly crash?: Crash; readonly error?: string } = {}): void {
    const current = this.#current;
    if (current === undefined) return;
    current.end();
    this.#current = undefined;
    this.#isPaused = false;
    if (reason === 'stopped') this.disk.close((error) => this.#repair(current, error));
    else this.disk.crash(how.crash ?? 'process');
    this.#ended(reason, how.error);
  }

  #ended(reason: ExitReason, error?: string): void {
    this.#fold('exit');
    const incarnation = this.#incarnation;
    const why = error === undefined ? {} : { error };
    this.#kernel.record(this.name, { type: 'exit', incarnation, reason, ...why });
    const { restartMicros } = this.#options;
    if (reason !== 'failed' || restartMicros === undefined) return;
    this.#kernel.after(restartMicros, () => {
      if (this.#current === undefined) this.start();
    });
  }

  #keep(recording: ActorRecording | undefined): void {
    if (recording !== undefined) this.recordings.push(recording);
  }

  #fold(what: string): void {
    const { hash, now } = this.#kernel;
    hash.foldString(what);
    hash.foldString(this.name);
    hash.foldInteger(now);
  }
}
