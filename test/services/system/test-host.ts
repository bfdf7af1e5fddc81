/** Runs an actor or a family in the real actor loop, with a manual disk, timers and invokes. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { Actor } from '../../../actors/actor.js';
import { concatenate } from '../../../actors/codec/bytes.js';
import type { Envelope, Input, Outgoing } from '../../../actors/ports.js';
import { Supervisor } from '../../../src/runtime/host/supervision.js';
import type { SystemFamily } from '../../../src/services/system/define.js';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { partitionBinding } from '../../../src/services/system/families/partition.js';
import { StoredMembers } from '../../../src/services/system/families/stored-members.js';
import type {
  InvokeListener,
  MemberQueries,
  PartitionHost,
} from '../../../src/services/system/host.js';
import { machineBinding } from '../../../src/services/system/machine-actor.js';
import { threadNames } from '../../../src/services/system/messaging/addresses.js';
import { decodeMessage, encodeMessage } from '../../../src/services/system/messaging/messages.js';
import type { Outcome } from '../../../src/services/system/storage/records.js';

export function message(event: AnyEventObject, more: Partial<Envelope> = {}): Input {
  const payload = more.payload ?? encodeMessage('event', event);
  const header = { from: 'other', to: 'me', correlation: 0, incarnation: 1 };
  return {
    type: 'message',
    envelope: { ...header, kind: 'custom', rpc: 'none', payload, ...more },
  };
}

interface Options extends Partial<PartitionHost> {
  /** Runs the machine as the family `me`. */
  readonly isFamily?: boolean;
  /** The Unix time in milliseconds at which the incarnation starts. */
  readonly startMs?: number;
  /** Gives the host `now`, as on a thread. */
  readonly hasClock?: boolean;
  load?(records: Iterable<Uint8Array>, loader: StateLoader): StoredMembers;
}

export class TestHost {
  readonly records: Uint8Array[];
  readonly sent: unknown[] = [];
  /** The payloads of all messages, including the frames of links. */
  readonly payloads: Uint8Array[] = [];
  readonly emitted: unknown[] = [];
  readonly published: unknown[] = [];
  /** The exceptions that did not end the actor. */
  readonly exceptions: Error[] = [];
  /** The running promises, by their input. */
  readonly promises = new Map<unknown, (outcome: Outcome) => void>();
  /** Every invoke that has started, with the events that it has received. */
  readonly invokes: (InvokeListener & { input: unknown; received: unknown[] })[] = [];
  /** The deadline of each pending timer. */
  readonly timers = new Map<string, number>();
  readonly inbox: Input[] = [];
  // biome-ignore lint/suspicious/noExplicitAny: it runs machines of every type.
  readonly actor: Actor<any, any, any>;
  queries!: MemberQueries;
  forgotten = 0;
  now = 0;
  #written = 0;

  constructor(spec: SystemFamily, records: readonly Uint8Array[] = [], options: Options = {}) {
    this.records = [...records];
    const hostOf = () => this.#host(options);
    const unixMs = options.unixMs ?? (() => (options.startMs ?? 0) + this.now / 1000);
    const loader = new StateLoader(spec, { isDeploy: true, unixMs });
    const load = (stored: Iterable<Uint8Array>) =>
      options.load?.(stored, loader) ?? new StoredMembers('me', loader, stored).convertAll();
    const binding = options.isFamily
      ? partitionBinding(spec, hostOf, load)
      : machineBinding(spec, hostOf);
    const boot = { name: 'me', incarnation: 1, input: undefined };
    const complete = (port: string) => this.inbox.push({ type: 'completed', port, event: 0 });
    const send = ({ payload }: Outgoing) => {
      const bytes = concatenate([payload].flat());
      this.payloads.push(bytes);
      this.sent.push(decodeMessage(bytes)?.event);
    };
    const write = (record: Uint8Array | Uint8Array[], token: number) => {
      this.records.push(Array.isArray(record) ? Buffer.concat(record) : Buffer.from(record));
      this.#written = token;
    };
    const storage = { write, forget: (token: number) => (this.forgotten = token) };
    this.actor = new Actor(binding.definition, {
      ports: { ...binding.ports?.({ ...boot, complete, onStop() {} }), router: { send }, storage },
      clock: { now: () => this.now },
      random: { uint32: () => 0 },
      commit: () => false,
      wakeAt() {},
      watchTimer: (name, at) => (at ? this.timers.set(name, at) : this.timers.delete(name)),
      record: (_, [input]) => input?.type === 'timer' && this.timers.delete(input.timer),
    });
    this.actor.start({ ...boot, records });
  }

  get snapshot(): AnyMachineSnapshot {
    return this.actor.state;
  }

  /** Runs a turn with these events, followed by the results of promises. */
  turn(...events: AnyEventObject[]): this {
    return this.receive(...events.map((it) => message(it)));
  }

  receive(...inputs: Input[]): this {
    this.actor.turn([...inputs, ...this.inbox.splice(0)]);
    return this;
  }

  sync(): this {
    this.actor.durable(this.#written);
    return this;
  }

  /** Syncs and takes turns until the actor has nothing left to do now. */
  settle(): this {
    while (this.sync().inbox.length > 0) this.turn();
    return this;
  }

  #host({ isFamily, hasClock, startMs = 0, ...more }: Options): PartitionHost {
    const names = isFamily
      ? { actors: { other: {} }, families: { me: {} } }
      : { actors: { me: {}, other: {} } };
    return {
      names: { ...threadNames(names, ''), partitionOf: (family) => family },
      supervisor: new Supervisor(),
      newSupervisor: () => new Supervisor(),
      countsEveryException: false,
      monotonicMs: () => this.now / 1000,
      unixMs: () => startMs + this.now / 1000,
      isClosing: () => false,
      log: (_, value) => this.emitted.push(value),
      run: (_, step) => step(),
      invoke: (_, { input }, listener) => {
        const received: unknown[] = [];
        this.invokes.push({ ...listener, input, received });
        this.promises.set(input, listener.settle);
        const stop = () => this.promises.delete(input);
        return { isPromise: true, send: (event) => received.push(event), stop };
      },
      checkLateSend() {},
      publish: (_, state) => this.published.push(state),
      publishFailure: (_, error) => this.published.push(error),
      emit: (_, payload) => this.emitted.push(decodeMessage(payload)?.event),
      reportException: (_name, _message, error) => this.exceptions.push(error as Error),
      reportDrop: (text) => this.exceptions.push(new Error(text)),
      open: (_, queries) => (this.queries = queries),
      addMember: () => true,
      removeMember() {},
      ...(hasClock && { now: () => this.now }),
      ...more,
    };
  }
}
