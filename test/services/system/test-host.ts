/** Runs one machine in the real actor loop, with a manual disk, timers and promises. */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { Actor } from '../../../actors/actor.js';
import type { Envelope, Input, Outgoing } from '../../../actors/ports.js';
import type { SystemActor } from '../../../src/services/system/define.js';
import { machineBinding, type Outcome } from '../../../src/services/system/machine-actor.js';
import { decodeMessage, encodeMessage } from '../../../src/services/system/messages.js';

export function message(event: AnyEventObject, more: Partial<Envelope> = {}): Input {
  const payload = encodeMessage('event', event);
  const header = { from: 'other', to: 'me', correlation: 0, incarnation: 1 };
  return {
    type: 'message',
    envelope: { ...header, kind: 'custom', rpc: 'none', payload, ...more },
  };
}

export class TestHost {
  readonly records: Uint8Array[];
  readonly sent: unknown[] = [];
  readonly emitted: unknown[] = [];
  readonly published: unknown[] = [];
  /** The running promises, by their input. */
  readonly promises = new Map<unknown, (outcome: Outcome) => void>();
  /** The deadline of each pending timer. */
  readonly timers = new Map<string, number>();
  readonly inbox: Input[] = [];
  // biome-ignore lint/suspicious/noExplicitAny: it runs machines of every type.
  readonly actor: Actor<any, any, any>;
  forgotten = 0;
  now = 0;
  #written = 0;

  constructor(spec: SystemActor, records: readonly Uint8Array[] = []) {
    this.records = [...records];
    const binding = machineBinding(spec, () => ({
      server: '',
      actors: ['me', 'other'],
      input: spec.input,
      log: (value) => this.emitted.push(value),
      run: (step) => step(),
      invoke: ({ input }, settle) => {
        this.promises.set(input, settle);
        return () => this.promises.delete(input);
      },
      publish: (state) => this.published.push(state),
      emit: (payload) => this.emitted.push(decodeMessage(payload)?.event),
    }));
    const boot = { name: 'me', incarnation: 1, input: undefined };
    const complete = (port: string) => this.inbox.push({ type: 'completed', port, event: 0 });
    const send = (it: Outgoing) => this.sent.push(decodeMessage(it.payload as Uint8Array)?.event);
    const write = (record: Uint8Array, token: number) => {
      this.records.push(record);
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
    this.actor.turn([...events.map((it) => message(it)), ...this.inbox.splice(0)]);
    return this;
  }

  sync(): this {
    this.actor.durable(this.#written);
    return this;
  }
}
