/**
 * One incarnation of a simulated actor: the state that is lost when it crashes. It hosts the same
 * `Actor` class as a worker thread, and schedules its turns, timers, request timeouts and disk
 * syncs as simulator events.
 */

import { Actor, type ActorHost, type Observation } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type {
  ActorPorts,
  Address,
  DropReason,
  Envelope,
  Input,
  Micros,
  Outgoing,
} from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import { LateCalls } from '../../runtime/host/late-calls.js';
import type { Prng } from '../../runtime/random/prng.js';
import { describeOverflow, isReported, MAILBOX_INPUTS_MAX } from '../../runtime/router/overflow.js';
import { PendingRequests } from '../../runtime/router/pending-requests.js';
import { RequestNumbers } from '../../runtime/router/request-numbers.js';
import type { LogFiles } from '../../runtime/storage/log/log-files.js';
import type { SaveState } from '../../runtime/storage/log/new-files.js';
import { TokenSequences } from '../../runtime/storage/log/token-sequences.js';
import { messageOf } from '../../runtime/support/errors.js';
import { warnOnce } from '../../runtime/support/misspelt.js';
import {
  type ActorRecorder,
  type ActorRecording,
  recordActor,
} from '../../runtime/trace/actor-recording.js';
import type { StateValue } from '../../runtime/trace/record.js';
import type { SimClock } from './clock.js';
import type { SimDisk } from './disk.js';
import { IncarnationArchive } from './incarnation-archive.js';
import type { Kernel, ScheduledEvent } from './kernel.js';
import type { Program, ProgramFactory } from './program.js';
import type { SimPortContext, SimPorts } from './sim-ports.js';
import type { Wire } from './wire.js';

export interface IncarnationOptions {
  /** Plain data for the machine. Every incarnation gets the same input. */
  readonly input?: unknown;
  /** Replaces the binding's ports. */
  readonly ports?: SimPorts;
  /** The mailbox drops messages beyond this many. Default 65,536. */
  readonly mailboxCapacity?: number;
  /** The maximum number of inputs per turn. Default 1,024. */
  readonly turnInputsMax?: number;
  /** Called for every step of the machine. One turn can have several steps. */
  readonly observe?: (observation: Observation) => void;
  /** Wraps the log's file operations. Scenarios use it to inject storage bugs. */
  readonly files?: (right: LogFiles) => LogFiles;
  /** Records each incarnation's inputs for `replay()`. */
  readonly isRecorded?: boolean;
  /** Numbers each incarnation's requests. By default, all incarnations share one process. */
  readonly requestNumbers?: () => RequestNumbers;
}

/** Limits that fault injection can change while the actor runs. */
export interface IncarnationLimits {
  mailboxCapacity: number;
  turnInputsMax: number;
  /** The maximum delay with which timers fire. */
  latenessMicrosMax: Micros;
}

/** The environment of one incarnation. */
export interface IncarnationContext {
  readonly name: Address;
  readonly incarnation: number;
  readonly kernel: Kernel;
  readonly wire: Wire;
  readonly clock: SimClock;
  readonly disk: SimDisk;
  readonly binding: ActorBinding | ProgramFactory;
  readonly options: IncarnationOptions;
  /** The records recovered from disk. */
  readonly records: readonly Uint8Array[];
  readonly limits: Readonly<IncarnationLimits>;
  /** The random stream for timer delays. */
  readonly lateness: Prng;
  /** Called when the actor throws `error`, or with undefined when its failpoint triggers. */
  died(error: unknown): void;
}

/** Thrown through the actor's code to crash it between two effects. */
const FAILPOINT = { message: 'failpoint' };

export class Incarnation {
  readonly #context: IncarnationContext;
  readonly #actor: Program;
  readonly #recorder: ActorRecorder | undefined;
  #mailbox: Input[] = [];
  readonly #requests = new PendingRequests();
  readonly #numbers: RequestNumbers;
  readonly #cleanups: (() => void)[] = [];
  #writes: Uint8Array[] = [];
  readonly #writeTokens: number[] = [];
  readonly #tokens = new TokenSequences();
  /** Its `position` is the sequence number of the next record, counted across restarts. */
  readonly #archive: IncarnationArchive;
  #turn: ScheduledEvent | undefined;
  #alarm: ScheduledEvent | undefined;
  #deadline: Micros | undefined;
  #timeout: ScheduledEvent | undefined;
  /** A completed sync that is not yet reported because the actor is paused or busy. */
  #syncedUpTo: number | undefined;
  /** The number of sends and writes left before the failpoint crashes the actor. */
  #effectsLeft = Number.POSITIVE_INFINITY;
  #isPaused = false;
  #hasEnded = false;
  #isRunning = false;

  constructor(context: IncarnationContext) {
    this.#context = context;
    this.#numbers =
      context.options.requestNumbers?.() ?? new RequestNumbers(0, context.incarnation);
    this.#archive = new IncarnationArchive(context.disk);
    const host = this.#host();
    this.#recorder = context.options.isRecorded === true ? recordActor(host) : undefined;
    const { binding } = context;
    this.#actor =
      typeof binding === 'function'
        ? binding({ ...host, failpoint: () => this.#countEffect(), post: (it) => this.#put(it) })
        : new Actor(binding.definition as never, (this.#recorder?.host ?? host) as never);
  }

  get state(): unknown {
    return this.#actor.state;
  }

  /** When the actor's next timer is due, on its own clock. */
  get deadline(): Micros | undefined {
    return this.#deadline;
  }

  /** Whether a message or the report of a sync is waiting for the actor. */
  get hasInputs(): boolean {
    return this.#mailbox.length > 0 || this.#syncedUpTo !== undefined;
  }

  get heldCount(): number {
    return this.#actor.heldCount ?? 0;
  }

  /** Returns this incarnation's inputs so far. `thrown` is the error that ended it, if any. */
  recording(thrown?: unknown): ActorRecording | undefined {
    return this.#recorder?.finish(this.#actor.state, thrown);
  }

  start(): void {
    const { name, incarnation, options, records } = this.#context;
    const boot = { name, incarnation, input: options.input, records };
    this.#recorder?.booted(boot);
    this.#run(() => this.#actor.start({ ...boot, records: this.#archive.given(records) }));
  }

  /** Ends the incarnation and cancels its scheduled events. */
  end(): void {
    this.#hasEnded = true;
    for (const event of [this.#turn, this.#alarm, this.#timeout]) {
      if (event !== undefined) event.run = undefined;
    }
  }

  /** See `ActorBehaviour.save`. */
  readonly save: SaveState = (files) => {
    if (this.#actor instanceof Actor) this.#actor.save(files);
  };

  /** Runs the ports' cleanup callbacks. Only a clean stop calls this. */
  cleanUp(): void {
    this.#isRunning = true;
    for (const cleanup of this.#cleanups) cleanup();
    this.#isRunning = false;
  }

  setFailpoint(effects: number): void {
    this.#effectsLeft = effects;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliverPending();
  }

  /** Whether the actor cannot run now. This is a method because private getters are slow in V8. */
  #isHeld(): boolean {
    return this.#isPaused || this.#hasEnded;
  }

  /** Delivers what was held back: completed syncs, queued messages and overdue timers. */
  #deliverPending(): void {
    if (this.#isHeld()) return;
    if (this.#syncedUpTo !== undefined) {
      this.#context.kernel.after(0, () => this.#reportSync());
    }
    this.#wake();
    this.rearm();
  }

  /** Reschedules the next timer after the clock changed or the actor resumed. */
  rearm(): void {
    this.#setAlarm(this.#deadline);
  }

  deliver(received: Envelope): DropReason | undefined {
    if (this.#mailbox.length >= this.#context.limits.mailboxCapacity) {
      this.#context.kernel.sometimes('mailbox: overflow');
      // Any other capacity is a fault that the scenario has asked for.
      if (this.#context.limits.mailboxCapacity === MAILBOX_INPUTS_MAX && isReported(received)) {
        warnOnce('CONCLAVE_OVERFLOW', describeOverflow('mailbox', received));
      }
      return 'overflow';
    }
    const envelope = this.#numbers.incoming(received);
    if (envelope.rpc === 'reply' && !this.#requests.close(envelope.correlation)) return 'stray';
    this.#put({ type: 'message', envelope });
    return undefined;
  }

  lost(correlation: number): void {
    if (this.#actor.ignoresLoss) return;
    const input = this.#requests.lose(this.#numbers.fromWire(correlation));
    if (input !== undefined) this.#put(input);
  }

  synced(upTo: number): void {
    this.#syncedUpTo = upTo;
    this.#reportSync();
  }

  #reportSync(): void {
    const upTo = this.#syncedUpTo;
    if (upTo === undefined || this.#isHeld()) return;
    this.#syncedUpTo = undefined;
    this.#context.kernel.record(this.#context.name, { type: 'persisted', upTo });
    this.#run(() => this.#actor.durable?.(upTo));
  }

  #put(input: Input): void {
    if (this.#hasEnded) return;
    this.#mailbox.push(input);
    this.#wake();
  }

  /** Schedules a turn as a separate event, so that simultaneous inputs can share that turn. */
  #wake(): void {
    if (this.#turn !== undefined || this.#isHeld() || this.#mailbox.length === 0) return;
    this.#turn = this.#context.kernel.after(0, () => {
      this.#turn = undefined;
      this.#takeTurn();
    });
  }

  #takeTurn(): void {
    if (this.#isHeld()) return;
    const { turnInputsMax } = this.#context.limits;
    let inputs = this.#mailbox;
    if (inputs.length > turnInputsMax) inputs = inputs.splice(0, turnInputsMax);
    else this.#mailbox = [];
    this.#run(() => this.#actor.turn(inputs));
    this.#wake();
  }

  /** Runs actor code. An exception ends the incarnation. */
  #run(part: () => void): void {
    this.#isRunning = true;
    try {
      part();
    } catch (error) {
      if (error !== FAILPOINT && !(error instanceof Error)) {
        throw new Error(`an actor threw a value that is not an Error: ${messageOf(error)}`);
      }
      this.#context.died(error === FAILPOINT ? undefined : error);
    } finally {
      this.#isRunning = false;
    }
  }

  #host(): ActorHost<ActorPorts> {
    const { kernel, name, incarnation, clock, disk, binding, options } = this.#context;
    const makePorts: SimPorts | undefined =
      options.ports ?? ('ports' in binding ? binding.ports : undefined);
    const ports = {
      ...makePorts?.(this.#portContext()),
      router: { send: (message: Outgoing) => this.#send(message) },
      storage: {
        write: (record: Uint8Array | readonly Uint8Array[], token: number) => {
          this.#write(record, token);
        },
        forget: (before: number) => {
          const sequence = this.#tokens.takeFrom(before);
          if (sequence !== undefined) disk.truncateBefore(sequence);
        },
      },
      logger: this.#logger(),
    };
    return {
      ports,
      clock,
      random: kernel.stream(`actor.${name}.${incarnation}`),
      commit: (upTo) => this.#commit(upTo),
      syncMicros: () => disk.syncMicros,
      wakeAt: (deadline) => this.#setAlarm(deadline),
      record: (_, inputs) => this.#note(inputs),
      lateCalls: new LateCalls({
        isExpected: () => this.#isRunning,
        warn: (message) => warnOnce('CONCLAVE_LATE_CALL', `actor '${name}': ${message}`),
      }),
      ...this.#observers(),
    };
  }

  #observers(): Pick<ActorHost<ActorPorts>, 'observe' | 'watchTimer'> {
    const { kernel, name, options } = this.#context;
    const { observe } = options;
    if (kernel.recorder === undefined) return observe === undefined ? {} : { observe };
    return {
      observe: (observation) => {
        kernel.narrator?.step(name, observation);
        observe?.(observation);
        const { before, event, after } = observation;
        const from = before === undefined ? null : stateValue(before);
        const to = stateValue(after);
        kernel.record(name, { type: 'transition', event: event.type, from, to });
      },
      watchTimer: (timer, deadline) => {
        if (deadline === undefined) kernel.record(name, { type: 'timerCancelled', timer });
        else kernel.record(name, { type: 'timerSet', timer, deadline });
      },
    };
  }

  #logger(): ActorPorts['logger'] {
    const { kernel, name } = this.#context;
    return {
      log: (level, message, fields) => {
        if (kernel.recorder === undefined) return;
        const more = fields === undefined ? {} : { fields: copyData(fields) };
        kernel.record(name, { type: 'log', level, message, ...more });
      },
    };
  }

  #portContext(): SimPortContext {
    const { kernel, name, incarnation, options, disk } = this.#context;
    return {
      name,
      incarnation,
      input: options.input,
      kernel,
      archive: this.#archive,
      openSnapshots: (blockBytes) => disk.openSnapshots(blockBytes),
      complete: (port, event) => this.#put({ type: 'completed', port, event }),
      onStop: (cleanup) => {
        this.#cleanups.push(cleanup as () => void);
      },
      stream: (purpose) => kernel.stream(`port.${name}.${incarnation}.${purpose}`),
      after: (delayMicros, run) => {
        const event = kernel.after(delayMicros, () => {
          if (!this.#hasEnded) this.#run(run);
        });
        return () => {
          event.run = undefined;
        };
      },
    };
  }

  #send(message: Outgoing): void {
    this.#countEffect();
    const { kernel, wire, name, incarnation } = this.#context;
    if (message.rpc === 'request') {
      const deadline = kernel.now + (message.timeoutMicros ?? Number.POSITIVE_INFINITY);
      const { to, kind, correlation = 0 } = message;
      this.#requests.open({ to, kind, correlation, deadline });
      this.#setTimeout();
    }
    wire.send(name, incarnation, this.#numbers.outgoing(message));
  }

  #write(record: Uint8Array | readonly Uint8Array[], token: number): void {
    this.#countEffect();
    const { kernel, name, wire } = this.#context;
    const bytes = wire.slab.copy(record);
    this.#writes.push(bytes);
    this.#writeTokens.push(token);
    this.#tokens.note(token, this.#archive.position++);
    kernel.record(name, { type: 'write', token, sizeBytes: bytes.length });
  }

  #commit(upTo: number): boolean {
    if (this.#writes.length === 0) return true;
    this.#context.disk.write(this.#writes, upTo, this.#writeTokens.splice(0));
    this.#writes = [];
    return false;
  }

  #countEffect(): void {
    if (this.#effectsLeft-- <= 0) throw FAILPOINT;
  }

  #setAlarm(deadline: Micros | undefined): void {
    const { kernel, clock, limits, lateness } = this.#context;
    this.#deadline = deadline;
    if (this.#alarm !== undefined) this.#alarm.run = undefined;
    this.#alarm = undefined;
    if (deadline === undefined || this.#isHeld()) return;
    const { latenessMicrosMax } = limits;
    const late = latenessMicrosMax > 0 ? lateness.uniform(0, latenessMicrosMax) : 0;
    this.#alarm = kernel.at(clock.whenAt(deadline) + late, () => {
      this.#alarm = undefined;
      this.#takeTurn();
    });
  }

  #setTimeout(): void {
    const { kernel } = this.#context;
    const deadline = this.#requests.nextDeadline();
    if (deadline === undefined || this.#timeout?.at === deadline) return;
    if (this.#timeout !== undefined) this.#timeout.run = undefined;
    this.#timeout = kernel.at(Math.max(deadline, kernel.now), () => {
      this.#timeout = undefined;
      for (const input of this.#requests.expire(kernel.now)) this.#put(input);
      this.#setTimeout();
    });
  }

  /** Adds a turn's inputs to the trace hash. Messages were already added on arrival. */
  #note(inputs: readonly Input[]): void {
    const { kernel, wire, name } = this.#context;
    const { hash } = kernel;
    for (const input of inputs) {
      if (input.type === 'message') continue;
      hash.fold(wire.idOf(name));
      hash.foldInteger(kernel.now);
      hash.foldValue(input);
      if (input.type === 'timer') kernel.record(name, { type: 'timerFired', timer: input.timer });
    }
  }
}

function stateValue(state: unknown): StateValue {
  return (state as { value: StateValue }).value;
}
