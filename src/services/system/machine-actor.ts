/**
 * Connects a user's machine to the actor loop. It turns inputs into events, stores the steps of a
 * persistent actor, and holds back each step's effects until that step is on disk. Threads and the
 * simulator run this same code, each with its own `MachineHost`.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import type { AnyActorDefinition } from '../../../actors/define-actor.js';
import type { ActorPorts, Address, Envelope, Input } from '../../../actors/ports.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import { warnOnce } from '../../runtime/support/misspelt.js';
import type { SystemActor } from './define.js';
import { decodeMessage, encodeMessage, outgoing, replyAddress } from './messages.js';
import { hideSender, withSender } from './peers.js';
import { decodeRecord, encodeRecord, type Invoke } from './records.js';
import { type Effect, MachineStepper, type Step, type StepperOptions } from './stepper.js';

/** The log may delete older records after this many bytes. Each such request can cost a sync. */
const FORGET_BYTES = 256 * 1024;
/** Once the records of a batch are this large, subscribers skip to its last one. */
const BATCH_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Messages leave at the end of a turn, so short turns let their receivers work in parallel. A
 * persistent actor keeps long turns, because each one costs a sync.
 */
const VOLATILE_TURN_INPUTS_MAX = 64;

/** How an invoked promise has settled. */
export type Outcome = { readonly output: unknown } | { readonly error: unknown };

/** The services that differ between a thread and the simulator. Each incarnation has its own. */
export interface MachineHost extends Pick<StepperOptions, 'server' | 'actors' | 'log'> {
  /** The machine's input. */
  readonly input: unknown;
  /** Calls the user's code. `event` is undefined at the start. */
  run(step: () => Step, event: AnyEventObject | undefined): Step;
  /** Starts a promise, and returns a function that aborts it. */
  invoke(invoke: Invoke, settle: (outcome: Outcome) => void): () => void;
  /** Receives the state after a step. For a persistent actor, that is a record which is on disk. */
  publish(state: AnyMachineSnapshot | Uint8Array): void;
  /** Receives the payload of an emitted event. */
  emit(payload: Uint8Array): void;
}

interface Ports extends ActorPorts {
  readonly actor: MachineActor;
}

const EFFECTS = ['send', 'emit', 'setTimer', 'cancelTimer', 'invoke', 'stopInvoke', 'microstep'];

export function machineBinding(
  spec: SystemActor,
  hostOf: (context: PortContext) => MachineHost,
): ActorBinding {
  const { machine } = spec;
  const perform = (effect: object, { actor }: Ports): void => actor.perform(effect as Effect);
  const definition: AnyActorDefinition = {
    machine,
    stepper: ({ actor }: Ports) => ({
      machine,
      initial: () => actor.start(),
      step: (_, event) => actor.step(event),
    }),
    boot: ({ records }, ports: Ports) => ports.actor.boot(records, ports),
    // The loop only iterates over the events, so a generator can stand in for the array.
    receive: (inputs, _, { actor }: Ports) => actor.receive(inputs) as never,
    perform: Object.fromEntries(EFFECTS.map((type) => [type, perform])),
  };
  return {
    definition,
    ports: (context) => ({ actor: new MachineActor(spec, context, hostOf(context)) }),
    outlivesMachine: true,
    ...(!spec.persist && { turnInputsMax: VOLATILE_TURN_INPUTS_MAX }),
  };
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

class MachineActor {
  readonly #spec: SystemActor;
  readonly #context: PortContext;
  readonly #host: MachineHost;
  readonly #stepper: MachineStepper;
  #ports!: ActorPorts;
  /** The last record of the previous incarnation. */
  #stored: Uint8Array | undefined;
  /** The record of the latest step. */
  #record: Uint8Array | undefined;
  /** The records since the last write. Only the last one is written, but all are published. */
  #batch: Uint8Array[] = [];
  /** The tokens of the latest record, of the last one written, and of the last one on disk. */
  readonly #tokens = { latest: 0, written: 0, synced: 0 };
  /** It starts at the limit, so that the records of earlier incarnations are forgotten at once. */
  #bytesSinceForget = FORGET_BYTES;
  /** The effects that wait for a record, oldest first. */
  #held: { readonly token: number; readonly release: () => void }[] = [];
  /** Aborts each running promise. */
  readonly #aborts = new Map<Invoke, () => void>();
  /** The settled promises, in the order of their `completed` inputs. */
  readonly #settled: { readonly invoke: Invoke; readonly outcome: Outcome }[] = [];

  constructor(spec: SystemActor, context: PortContext, host: MachineHost) {
    this.#spec = spec;
    this.#context = context;
    this.#host = host;
    const { server, actors, log } = host;
    const { name } = context;
    this.#stepper = new MachineStepper({ machine: spec.machine, name, server, actors, log });
    context.onStop(() => {
      for (const abort of this.#aborts.values()) abort();
    });
  }

  boot(records: Iterable<Uint8Array>, ports: ActorPorts): void {
    this.#ports = ports;
    this.#stored = lastRecordOf(this.#spec, records);
  }

  start(): Step {
    const stored = this.#stored && decodeRecord(this.#stored, this.#spec.machine);
    this.#stored = undefined;
    const step = this.#take(undefined, () =>
      stored ? this.#stepper.restore(stored) : this.#stepper.initial(this.#host.input),
    );
    this.#write();
    return step;
  }

  step(event: AnyEventObject): Step {
    return this.#take(event, () => this.#stepper.step(event));
  }

  /**
   * Yields one event at a time, because a step can finish the machine, or stop an invoke whose
   * result is later in the same batch. The batch ends with a single write.
   */
  *receive(inputs: readonly Input[]): Generator<AnyEventObject> {
    for (const input of inputs) {
      if (input.type === 'message') yield* this.#receiveMessage(input.envelope);
      else if (input.type === 'timer') yield* this.#fireTimer(input.timer);
      else if (input.type === 'completed') yield* this.#settleInvoke();
      else if (input.type === 'persisted') this.#synced(input.upTo);
    }
    this.#write();
  }

  perform(effect: Effect): void {
    const { timers } = this.#ports;
    if (effect.type === 'send') this.#send(effect.to, effect.payload);
    else if (effect.type === 'setTimer') timers.set(effect.name, effect.timer.delayMicros);
    else if (effect.type === 'cancelTimer') timers.cancel(effect.name);
    else if (effect.type === 'emit') this.#whenStored(() => this.#host.emit(effect.payload));
    else if (effect.type === 'invoke') {
      // As in XState, a promise does not start if the same step has already left its state.
      const { invoke } = effect;
      if (this.#stepper.isPending(invoke)) this.#whenStored(() => this.#invoke(invoke));
    } else if (effect.type === 'stopInvoke') this.#whenStored(() => this.#abort(effect.invoke));
  }

  #take(event: AnyEventObject | undefined, advance: () => Step): Step {
    const step = this.#host.run(() => {
      const taken = advance();
      this.#store();
      return taken;
    }, event);
    if (!this.#spec.persist) this.#host.publish(step[0]);
    else if (event !== undefined) hideSender(event);
    return step;
  }

  get #isActive(): boolean {
    return this.#stepper.snapshot.status === 'active';
  }

  *#receiveMessage(envelope: Envelope): Generator<AnyEventObject> {
    const message = decodeMessage(envelope.payload);
    const { from, rpc } = envelope;
    if (message === undefined) {
      const problem = `'${this.#context.name}' drops the messages from '${from}'`;
      warnOnce('CONCLAVE_MESSAGE', `${problem}, because they are not events of a system`);
      return;
    }
    const caller = rpc === 'request' ? replyAddress(envelope, this.#host.server) : undefined;
    if (!this.#isActive) this.#answer(caller, 'finished');
    else if (message.kind === 'awaited') {
      yield withSender(message.event, from);
      this.#answer(caller, 'handled');
    } else yield withSender(message.event, caller ?? from);
  }

  #answer(caller: Address | undefined, type: 'handled' | 'finished'): void {
    if (caller !== undefined) this.#send(caller, encodeMessage(type, { type }));
  }

  *#fireTimer(name: string): Generator<AnyEventObject> {
    const { event, to } = this.#stepper.takeTimer(name);
    if (to === undefined) yield event;
    else if (to === this.#context.name) yield withSender({ ...event }, to);
    else {
      // Without a record, a restart would send the event again.
      this.#store();
      this.#send(to, encodeMessage('event', event));
    }
  }

  *#settleInvoke(): Generator<AnyEventObject> {
    const settled = this.#settled.shift();
    if (!settled || !this.#stepper.takeInvoke(settled.invoke) || !this.#isActive) return;
    const { invoke, outcome } = settled;
    const type = `xstate.${'error' in outcome ? 'error' : 'done'}.actor.${invoke.id}`;
    yield { type, ...outcome, actorId: invoke.id };
  }

  #invoke(invoke: Invoke): void {
    // The promise may consume its input, but a restart needs all of it.
    const abort = this.#host.invoke(this.#spec.persist ? copyData(invoke) : invoke, (outcome) => {
      this.#aborts.delete(invoke);
      this.#settled.push({ invoke, outcome });
      this.#context.complete('invoke', invoke.id);
    });
    this.#aborts.set(invoke, abort);
  }

  #abort(invoke: Invoke): void {
    this.#aborts.get(invoke)?.();
    this.#aborts.delete(invoke);
  }

  #send(to: Address, payload: Uint8Array): void {
    this.#whenStored(() => this.#ports.router.send(outgoing(to, payload)));
  }

  /** Makes the record of a step. It compares bytes, because an action may change data in place. */
  #store(): void {
    if (!this.#spec.persist) return;
    const record = encodeRecord(this.#stepper.state);
    const last = this.#record;
    if (last?.length === record.length && last.every((byte, at) => byte === record[at])) return;
    this.#record = record;
    this.#tokens.latest = this.#tokens.written + 1;
    const batch = this.#batch;
    // The whole batch is published before its effects leave, so a caller can read its own write.
    if (batch.length === 0) {
      this.#whenStored(() => {
        for (const each of batch) this.#host.publish(each);
      });
    }
    if (batch.length * record.length > BATCH_BYTES_MAX) batch.pop();
    batch.push(record);
  }

  #write(): void {
    const { latest, written } = this.#tokens;
    if (this.#record === undefined || latest === written) return;
    this.#tokens.written = latest;
    this.#batch = [];
    this.#bytesSinceForget += this.#record.length;
    this.#ports.storage.write(this.#record, latest);
  }

  #whenStored(release: () => void): void {
    const { latest, synced } = this.#tokens;
    if (latest === synced) release();
    else this.#held.push({ token: latest, release });
  }

  #synced(upTo: number): void {
    this.#tokens.synced = upTo;
    const ready = this.#held.filter(({ token }) => token <= upTo);
    this.#held = this.#held.slice(ready.length);
    for (const { release } of ready) release();
    if (this.#bytesSinceForget < FORGET_BYTES) return;
    this.#bytesSinceForget = 0;
    this.#ports.storage.forget(upTo);
  }
}
