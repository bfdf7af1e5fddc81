/**
 * The reliable links of a simulated system. Each pair of actors or members has an ideal queue, so a
 * run has no packets and no acknowledgments. A message is stored together with its sender's step,
 * and removed together with its receiver's step (`queue-end.ts`).
 *
 * The message crosses the simulated network once, which can only delay it. If the link is cut at
 * its arrival, or the receiver is down or crashes before it stores the step, the queue stalls. As
 * on threads, the sender holds the stored copy, so the queue resumes only when both ends are up.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import type { Prng } from '../../runtime/random/prng.js';
import { innerTypeOf } from '../../services/system/child-table.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { eventTestOf } from '../../services/system/links/link-host.js';
import { outgoing, type SystemNames } from '../../services/system/messaging/addresses.js';
import { decodeMessage, type SystemMessage } from '../../services/system/messaging/messages.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import type { Simulation } from '../sim/simulation.js';
import type { MessageKeeper } from '../sim/wire.js';
import { actorOf, endsOf, simulatedNames, specsOf } from './families.js';
import { QueueEnd, type Queues } from './queue-end.js';
import type { SystemRun } from './system-run.js';
import { messageText } from './words.js';

/** A queue that has stalled resumes after the latency of one message. */
const RESUME_MICROS = { min: 1000, max: 3000 };

interface QueuedMessage {
  readonly envelope: Envelope;
  readonly queue: Queue;
  /** The module that was running when the step sent the message. */
  readonly system: SystemDefinition;
  /** Puts the message into the receiver's mailbox. Returns false if that is full. */
  readonly deliver: () => boolean;
  hasArrived: boolean;
}

interface Queue {
  /** The named actors or families at the two ends. */
  readonly from: Address;
  readonly to: Address;
  /** The messages that have left the sender, and whose steps are not stored, oldest first. */
  readonly messages: QueuedMessage[];
  /** The number of those that the receiver's current incarnation has received. */
  delivered: number;
  state: 'flowing' | 'stalled' | 'resuming';
}

export class ReliableQueues implements Queues, MessageKeeper {
  /** The number of dead letters so far, by the name of their receiving actor or family. */
  readonly deadLetters = new Map<Address, number>();
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #ends = new Map<Address, QueueEnd>();
  /** The queues that have messages, by their sender and receiver. */
  readonly #queues = new Map<string, Queue>();
  readonly #messages = new WeakMap<Envelope, QueuedMessage>();
  #run: SystemRun;
  #names: SystemNames;

  constructor(run: SystemRun) {
    this.#sim = run.sim;
    this.#random = run.sim.stream('queues');
    this.#run = run;
    this.#names = simulatedNames(run.system);
    run.sim.keepMessages(this);
  }

  /** Whether any message is still in a queue. */
  get hasMessages(): boolean {
    return this.#queues.size > 0;
  }

  /** Continues with the module of a deploy. The stored messages stay reliable. */
  continueIn(run: SystemRun): this {
    this.#run = run;
    this.#names = simulatedNames(run.system);
    return this;
  }

  /** Returns the binding itself if the actor or family has never had a reliable link. */
  wrap(name: Address, binding: ActorBinding): ActorBinding {
    if (this.#names.reliable.has(name)) getOrAdd(this.#ends, name, () => new QueueEnd(name, this));
    return this.#ends.get(name)?.wrap(binding, () => this.#sim.disk(name)) ?? binding;
  }

  /** Must see each step that succeeds. `event` is undefined at a start. */
  noteStep(from: Address, event: AnyEventObject | undefined, effects: readonly Effect[]): void {
    const names = this.#names;
    const owner = actorOf(from);
    const end = this.#ends.get(owner);
    if (end === undefined) return;
    const sent = effects.flatMap((effect) => {
      if (effect.type !== 'send' || !names.reliable.has(owner)) return [];
      const message = outgoing(names, { from, to: effect.to }, effect.payload);
      return names.reliable.has(message.to) ? { message, system: this.#run.system } : [];
    });
    end.noteStep(from, event, sent);
  }

  /** Must see each step that throws. */
  noteException(instance: Address, event: AnyEventObject | undefined): void {
    const isDeadLetter = this.#ends.get(actorOf(instance))?.noteException(instance, event);
    // In the checked module, the exception ends the run.
    if (isDeadLetter && !this.#run.isChecked) this.noteDeadLetter(instance, 'its step has thrown');
  }

  /** Whether the current turn of the actor or family handles a reliable message. */
  isHandling(name: Address): boolean {
    return this.#ends.get(name)?.current !== undefined;
  }

  /** Adds a row to the story, if the current turn of the receiver handles a reliable message. */
  noteDeadLetter(receiver: Address, reason: string): void {
    const { current } = this.#ends.get(actorOf(receiver)) ?? {};
    if (current !== undefined) this.#addDeadLetter(current, reason);
  }

  keep(envelope: Envelope, deliver: () => boolean): (() => void) | undefined {
    const unsent = this.#ends.get(envelope.from)?.takeUnsent(envelope);
    if (unsent === undefined) return undefined;
    const queue = getOrAdd(this.#queues, keyOfQueue(envelope), (): Queue => {
      const { from, to } = envelope;
      return { from, to, messages: [], delivered: 0, state: 'flowing' };
    });
    const message = { envelope, queue, system: unsent.system, deliver, hasArrived: false };
    queue.messages.push(message);
    this.#messages.set(envelope, message);
    return () => {
      message.hasArrived = true;
      if (queue.state === 'flowing') this.#deliver(queue);
      if (queue.state === 'stalled') this.#narrateWait(envelope);
    };
  }

  onNetworkChange(): void {
    for (const queue of this.#queues.values()) this.#resume(queue);
  }

  isReliable(envelope: Envelope): boolean {
    return this.#sim.isReliable(envelope);
  }

  admits(envelope: Envelope): boolean {
    const { system: earlier } = this.#messages.get(envelope) as QueuedMessage;
    const { system, coverage } = this.#run;
    if (earlier === system) return true;
    const { event } = decodeMessage(envelope.payload) as SystemMessage;
    const { to } = envelope;
    if (!handles(earlier, to, event) || handles(system, to, event)) return true;
    const reason = `the new machine of '${to}' does not handle '${innerTypeOf(event)}'`;
    coverage.note('deployWarning', `a pending message became a dead letter, because ${reason}`);
    this.#addDeadLetter(envelope, reason);
    return false;
  }

  remove(envelope: Envelope): void {
    const { queue } = this.#messages.get(envelope) as QueuedMessage;
    queue.messages.shift();
    queue.delivered--;
    if (queue.messages.length === 0) this.#queues.delete(keyOfQueue(envelope));
  }

  onStart(name: Address): void {
    for (const queue of this.#queues.values()) {
      if (queue.to !== name || queue.delivered === 0) continue;
      queue.delivered = 0;
      if (queue.state === 'flowing') queue.state = 'stalled';
    }
    // The actor counts as alive only once its driver exists.
    if (this.hasMessages) this.#sim.after(0, () => this.onNetworkChange());
  }

  #deliver(queue: Queue): void {
    const { from, to, messages } = queue;
    for (let next = messages[queue.delivered]; next?.hasArrived; next = messages[queue.delivered]) {
      if (!this.#sim.actor(to).isAlive || !this.#sim.network.isUp(from, to) || !next.deliver()) {
        queue.state = 'stalled';
        this.#resume(queue);
        return;
      }
      queue.delivered++;
      this.#narrateIgnored(next.envelope);
    }
  }

  #resume(queue: Queue): void {
    if (queue.state !== 'stalled' || !this.#isConnected(queue)) return;
    queue.state = 'resuming';
    this.#sim.after(this.#random.uniform(RESUME_MICROS.min, RESUME_MICROS.max), () => {
      queue.state = 'flowing';
      this.#deliver(queue);
    });
  }

  #isConnected({ from, to }: Queue): boolean {
    const sim = this.#sim;
    return sim.actor(from).isAlive && sim.actor(to).isAlive && sim.network.isUp(from, to);
  }

  #narrateWait(envelope: Envelope): void {
    const sim = this.#sim;
    if (sim.kernel.narrator === undefined) return;
    const { from, to } = endsOf(envelope);
    const text = `${messageText(envelope.payload)} from ${from}`;
    if (!sim.actor(envelope.to).isAlive) {
      sim.kernel.narrator.say(to, `is down, so ${text} waits`, from);
    } else if (!sim.network.isUp(envelope.from, envelope.to)) {
      sim.narrate('', `the network partition delays ${text} to ${to}`);
    }
  }

  #narrateIgnored(envelope: Envelope): void {
    const { narrator } = this.#sim.kernel;
    if (!narrator || this.#sim.state<AnyMachineSnapshot>(envelope.to)?.status === 'active') return;
    const { from, to } = endsOf(envelope);
    const text = `is in a final state, and ignores ${messageText(envelope.payload)} from ${from}`;
    narrator.say(to, text, from);
  }

  #addDeadLetter(envelope: Envelope, reason: string): void {
    this.deadLetters.set(envelope.to, (this.deadLetters.get(envelope.to) ?? 0) + 1);
    const { from, to } = endsOf(envelope);
    const text = `${messageText(envelope.payload)} from ${from} to ${to}`;
    this.#sim.narrate(envelope.to, `keeps ${text} as a dead letter, because ${reason}`);
  }
}

function keyOfQueue(envelope: Envelope): string {
  const { from, to } = endsOf(envelope);
  return `${from}\n${to}`;
}

/** Whether any state of the machine of an actor or a family has a transition for the event. */
function handles(system: SystemDefinition, name: Address, event: AnyEventObject): boolean {
  const spec = specsOf(system).get(name);
  return spec !== undefined && eventTestOf(spec.machine)(event);
}
