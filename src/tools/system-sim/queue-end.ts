/**
 * Connects one named actor or family to the queues of `reliable-queues.ts`. It wraps the driver,
 * and watches the disk. Each turn of the driver is a transaction, which commits when all records up
 * to that turn are durable. The commit removes the turn's message from its queue, and stores the
 * messages that the turn has sent. A crash discards the turns that have not committed.
 */
import type { AnyEventObject } from 'xstate';
import type { AnyActorDefinition, Driver, StepListener } from '../../../actors/define-actor.js';
import type {
  ActorPorts,
  Address,
  Envelope,
  Input,
  Outgoing,
  RouterPort,
} from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { senderIfAny } from '../../services/system/messaging/peers.js';
import type { SimDisk } from '../sim/disk.js';
import { endsOf } from './families.js';

/** A reliable message that has not left its sender yet. */
interface UnsentMessage {
  readonly message: Outgoing;
  /** The module that was running when the step sent the message. */
  readonly system: SystemDefinition;
}

/** The queues, as one of their ends uses them. */
export interface Queues {
  isReliable(envelope: Envelope): boolean;
  /** Called before the driver gets a reliable message. Returns false for a dead letter. */
  admits(envelope: Envelope): boolean;
  /** Called when the step for a reliable message is stored. */
  remove(envelope: Envelope): void;
  /** Called when an incarnation starts. */
  onStart(name: Address): void;
}

interface Turn {
  /** The turn commits when this many records are durable. */
  readonly records: number;
  readonly handled: Envelope | undefined;
  readonly sent: readonly UnsentMessage[];
}

export class QueueEnd {
  /** The reliable message of the current turn. */
  current: Envelope | undefined;
  readonly #name: Address;
  readonly #queues: Queues;
  #disk: SimDisk | undefined;
  /** These count records across all incarnations. */
  #written = 0;
  #durable = 0;
  /** The turns that have handled or sent a reliable message, and have not committed. */
  #turns: Turn[] = [];
  /** The reliable messages of the current turn's steps. */
  #sent: UnsentMessage[] = [];
  /** The committed messages that have not left. They outlast a crash. */
  readonly #unsent: UnsentMessage[] = [];
  /** All messages that the driver has sent. Each waits until the turns before it have committed. */
  #leaving: { readonly message: Outgoing; records?: number }[] = [];
  /** The actor, or the members, that an exception has stopped in this incarnation. */
  readonly #failed = new Set<Address>();
  #hasStepped = false;

  constructor(name: Address, queues: Queues) {
    this.#name = name;
    this.#queues = queues;
  }

  wrap(binding: ActorBinding, diskOf: () => SimDisk): ActorBinding {
    const create = binding.definition.driver as (ports: ActorPorts, onStep: StepListener) => Driver;
    const driver = (ports: ActorPorts, onStep: StepListener): Driver => {
      this.#beginIncarnation(diskOf());
      const real = create({ ...ports, ...this.#portsOver(ports) }, onStep);
      return {
        start: (records, now) => {
          real.start(records, now);
          this.#endTurn(undefined, ports.router);
        },
        receive: (inputs, now) => {
          for (const input of inputs) {
            const handled = this.#handle(input, () => real.receive([input], now));
            this.#endTurn(handled, ports.router);
          }
          return 0;
        },
      };
    };
    return { ...binding, definition: { ...binding.definition, driver } as AnyActorDefinition };
  }

  /** Call this after each step of the actor or a member, with the step's reliable messages. */
  noteStep(instance: Address, event: AnyEventObject | undefined, sent: UnsentMessage[]): void {
    this.#hasStepped ||= this.#isCurrent(instance, event);
    this.#sent.push(...sent);
  }

  /**
   * Call this if a step throws. The run continues only in the module before a deploy. Returns true
   * if the current message becomes a dead letter.
   */
  noteException(instance: Address, event: AnyEventObject | undefined): boolean {
    const isCreation = event === undefined && this.current !== undefined;
    if (isCreation || this.#isCurrent(instance, event)) {
      this.#hasStepped = true;
      return true;
    }
    // The exception of a timer, an invoke or a restart stops the machine.
    if (event && (senderIfAny(event) ?? instance) === instance) this.#failed.add(instance);
    return false;
  }

  /** Returns the stored message that this envelope carries. Undefined if its link is lossy. */
  takeUnsent({ to, rpc }: Envelope): UnsentMessage | undefined {
    return rpc === 'none' && this.#unsent[0]?.message.to === to ? this.#unsent.shift() : undefined;
  }

  /** The disk has already reported the records that survived the crash. */
  #beginIncarnation(disk: SimDisk): void {
    if (this.#disk === undefined) {
      disk.watch(() => {
        this.#durable++;
        this.#commit();
      });
    }
    this.#disk = disk;
    this.#written = this.#durable;
    this.#turns = [];
    this.#sent = [];
    this.#leaving = this.#unsent.map(({ message }) => ({ message, records: 0 }));
    this.#failed.clear();
    this.#queues.onStart(this.#name);
  }

  #portsOver({ storage }: ActorPorts): Pick<ActorPorts, 'router' | 'storage'> {
    return {
      router: { send: (message) => void this.#leaving.push({ message }) },
      storage: {
        ...storage,
        write: (record, token) => {
          storage.write(record, token);
          this.#written++;
        },
      },
    };
  }

  /** Returns the reliable message that the turn has used up, if any. */
  #handle(input: Input, receive: () => void): Envelope | undefined {
    if (input.type !== 'message' || !this.#queues.isReliable(input.envelope)) {
      receive();
      return undefined;
    }
    const { envelope } = input;
    const { to } = endsOf(envelope);
    // The message stays in its queue until the next incarnation.
    if (this.#failed.has(to)) return undefined;
    if (!this.#queues.admits(envelope)) return envelope;
    this.current = envelope;
    this.#hasStepped = false;
    try {
      receive();
    } finally {
      this.current = undefined;
    }
    // The start of a stored member comes before the message, and may have failed.
    return this.#failed.has(to) && !this.#hasStepped ? undefined : envelope;
  }

  #isCurrent(instance: Address, event: AnyEventObject | undefined): boolean {
    if (this.current === undefined || event === undefined) return false;
    const { from, to } = endsOf(this.current);
    return to === instance && from === senderIfAny(event);
  }

  #endTurn(handled: Envelope | undefined, router: RouterPort): void {
    if (handled !== undefined || this.#sent.length > 0) {
      this.#turns.push({ records: this.#written, handled, sent: this.#sent.splice(0) });
      this.#commit();
    }
    const leaving = this.#leaving;
    for (const entry of leaving) entry.records ??= this.#turns.at(-1)?.records ?? 0;
    for (let [next] = leaving; next && (next.records ?? 0) <= this.#durable; [next] = leaving) {
      leaving.shift();
      router.send(next.message);
    }
  }

  #commit(): void {
    const turns = this.#turns;
    for (let [turn] = turns; turn && turn.records <= this.#durable; [turn] = turns) {
      turns.shift();
      if (turn.handled !== undefined) this.#queues.remove(turn.handled);
      this.#unsent.push(...turn.sent);
    }
  }
}
