/** A simulated system: actors and endpoints with a simulated network, disks and clocks. */
import type {
  Address,
  DropReason,
  Envelope,
  Input,
  Micros,
  Outgoing,
} from '../../../actors/ports.js';
import type { ActorBinding } from '../../runtime/host/binding.js';
import type { Prng } from '../../runtime/random/prng.js';
import { type LinkSettings, PLAIN_LINK } from '../../runtime/router/link-settings.js';
import type { Network } from '../../runtime/router/network.js';
import { PendingRequests } from '../../runtime/router/pending-requests.js';
import type { Crc32 } from '../../runtime/storage/log/crc32.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import type { SimDisk } from './disk.js';
import { type Invariant, Kernel, type KernelOptions, type Violation } from './kernel.js';
import type { ProgramFactory } from './program.js';
import { SimActor, type SimHost, SPAWN_OPTIONS, type SpawnOptions } from './sim-actor.js';
import type { Crash } from './simulated-disk.js';
import {
  type Flight,
  type Interceptor,
  type LaneOf,
  type MessageKeeper,
  type Receiver,
  Wire,
  type WireOptions,
} from './wire.js';

/**
 * The options of a `Simulation`. Only `seed` is required.
 *
 * @example
 * const options: SimulationOptions = { seed: 7, hopMicros: 500 };
 * const sim = new Simulation(options);
 */
export interface SimulationOptions extends KernelOptions, WireOptions {
  /** A faster CRC-32 for the logs. It must return the same values as the built-in one. */
  readonly crc?: Crc32 | undefined;
  /** The link settings without faults. Default `PLAIN_LINK`. */
  readonly link?: LinkSettings;
}

const SIMULATION_OPTIONS: NamesOf<SimulationOptions> = {
  seed: 0,
  order: 0,
  recorder: 0,
  watchdogs: 0,
  hopMicros: 0,
  capacity: 0,
  crc: 0,
  link: 0,
};

const DISCARDING: Receiver = { isAlive: true, deliver: () => undefined, lost: () => {} };

/**
 * A network address whose inputs go to a callback instead of an actor. Use it for test clients.
 *
 * @example
 * const sim = new Simulation({ seed: 7 });
 * const client: Endpoint = sim.endpoint('client', (input) => console.log(input.type));
 * client.send({ to: 'server', kind: 'custom', payload: new Uint8Array([1]) });
 */
export interface Endpoint {
  readonly name: Address;
  send(message: Outgoing): void;
  /** Stops receiving inputs and frees the name. */
  close(): void;
  [Symbol.dispose](): void;
}

/**
 * Runs the same actors as worker threads do, but on one thread and in virtual time. The same seed
 * reproduces the same run. Time is in whole microseconds. By default, each message and each disk
 * sync takes 1 ms.
 *
 * @example
 * const sim = new Simulation({ seed: 7 });
 * sim.spawn('server', binding); // your actor's ActorBinding
 * const client = sim.endpoint('client', (input) => console.log(input));
 * client.send({ to: 'server', kind: 'custom', payload: new Uint8Array([1]) });
 * sim.runFor(1_000_000); // one virtual second
 * sim.network.cut('client', 'server'); // one direction only
 * sim.restart('server'); // recovers from its disk
 * console.log(sim.violations, sim.traceHash());
 */
export class Simulation {
  readonly kernel: Kernel;
  readonly #wire: Wire;
  /** The link settings without faults. */
  readonly plainLink: LinkSettings;
  readonly #crc: Crc32 | undefined;
  readonly #actors = new Map<Address, SimActor>();
  readonly #spawnWatchers: ((binding: ActorBinding) => void)[] = [];

  constructor(options: SimulationOptions) {
    checkOptions('Simulation', options, SIMULATION_OPTIONS);
    this.kernel = new Kernel(options);
    this.#wire = new Wire(this.kernel, options);
    this.#crc = options.crc;
    this.plainLink = options.link ?? PLAIN_LINK;
    if (options.link !== undefined) this.network.setAll(options.link);
  }

  get now(): Micros {
    return this.kernel.now;
  }

  get network(): Network {
    return this.#wire.network;
  }

  get violations(): readonly Violation[] {
    return this.kernel.violations;
  }

  /** Creates the named random stream. Each name can be used only once. */
  stream(name: string): Prng {
    return this.kernel.stream(name);
  }

  /** Starts an actor under a new name, now. */
  spawn(name: Address, binding: ActorBinding, options: SpawnOptions = {}): SimActor {
    checkOptions('spawn', options, SPAWN_OPTIONS);
    this.#claim(name);
    for (const watcher of this.#spawnWatchers) watcher(binding);
    return this.#start(name, binding, options);
  }

  /**
   * Like `spawn`, for code that does not use the actor loop.
   * @internal
   */
  spawnProgram(name: Address, create: ProgramFactory): SimActor {
    this.#claim(name);
    return this.#start(name, create, {});
  }

  #start(name: Address, binding: ActorBinding | ProgramFactory, options: SpawnOptions): SimActor {
    const actor = new SimActor(name, this.#host(), binding, options);
    this.#actors.set(name, actor);
    this.#wire.attach(name, actor);
    actor.start();
    return actor;
  }

  /** Returns the named actor, alive or dead. Throws if it was never spawned. */
  actor(name: Address): SimActor {
    const actor = this.#actors.get(name);
    if (actor === undefined) throw new RangeError(`no actor '${name}' was spawned`);
    return actor;
  }

  /** Returns the names of all actors, alive or dead, in spawn order. */
  actorNames(): readonly Address[] {
    return [...this.#actors.keys()];
  }

  /** Returns the names of all past and present actors and endpoints. */
  names(): readonly Address[] {
    return this.#wire.names();
  }

  /** Returns the actor's machine snapshot, or undefined if the actor is dead. */
  state<S>(name: Address): S | undefined {
    return this.actor(name).state as S | undefined;
  }

  disk(name: Address): SimDisk {
    return this.actor(name).disk;
  }

  /** Kills the actor now. Messages that it has sent still arrive. See `SimActor.kill`. */
  kill(name: Address, crash?: Crash): void {
    this.actor(name).kill(crash);
  }

  /** Restarts the actor from its disk, killing it first if it is alive. */
  restart(name: Address): void {
    const actor = this.actor(name);
    if (actor.isAlive) actor.kill();
    actor.start();
  }

  stop(name: Address): void {
    this.actor(name).stop();
  }

  pause(name: Address): void {
    this.actor(name).pause();
  }

  resume(name: Address): void {
    this.actor(name).resume();
  }

  /** Delays new messages from `from` to `to` until the time `until`, without losing any. */
  clog(from: Address, to: Address, until: Micros): void {
    this.#wire.clog(from, to, until);
  }

  /** Removes all clogs. Messages that are already delayed keep their arrival time. */
  unclog(): void {
    this.#wire.unclog();
  }

  /** Assigns messages to lanes that can overtake each other, like separate TCP connections. */
  splitLinks(laneOf: LaneOf): void {
    this.#wire.split(laneOf);
  }

  /** Cuts one direction of a link permanently. Healing the network does not restore it. */
  sever(from: Address, to: Address): void {
    this.#wire.sever(from, to);
  }

  /** Delivers a message seen through `watchFlights` again, after a delay. */
  repeat(flight: Flight, delayMicros: Micros): void {
    this.#wire.repeat(flight, delayMicros);
  }

  /**
   * Delivers a copy of an earlier message after one hop, even if the original was lost or its link
   * is cut. `message` is its id in the trace.
   * @internal
   */
  deliverLate(message: number, envelope: Envelope): void {
    this.#wire.deliverLate(message, envelope);
  }

  /**
   * Puts a message into its receiver's mailbox at once. From then on, `from` is a name that accepts
   * and discards each message, unless an endpoint has that name or takes it later.
   * @internal
   */
  deliverNow(from: Address, message: Outgoing): Envelope {
    if (this.#wire.receiver(from) === undefined) this.#wire.attach(from, DISCARDING);
    return this.#wire.deliverNow(from, message);
  }

  /**
   * Sends a copy of an earlier message as a new one, which can be dropped or delayed on its own.
   *
   * @internal
   */
  resend(envelope: Envelope): void {
    this.#wire.send(envelope.from, envelope.incarnation, envelope);
  }

  /** Loses the message with this id in the trace, unless it has already arrived. */
  dropMessage(message: number): void {
    this.#wire.drop(message);
  }

  /** Postpones the message with this id in the trace, unless it has already arrived. */
  delayMessage(message: number, micros: Micros): void {
    this.#wire.delay(message, micros);
  }

  /**
   * Lets a scenario decide on the faults of each message when that message is about to arrive.
   * @internal
   */
  interceptArrivals(interceptor: Interceptor): void {
    this.#wire.interceptor = interceptor;
  }

  /**
   * Lets a scenario make some messages reliable, so that the network only delays them.
   * @internal
   */
  keepMessages(keeper: MessageKeeper): void {
    this.#wire.keeper = keeper;
  }

  /**
   * Whether the keeper of `keepMessages` has taken this message.
   * @internal
   */
  isReliable(envelope: Envelope): boolean {
    return this.#wire.isKept(envelope);
  }

  /** The number of messages sent so far. Their ids count from 0. */
  get messageCount(): number {
    return this.#wire.messageCount;
  }

  /** The time by which all messages now in flight will have arrived. */
  get lastArrivalAt(): Micros {
    return Math.max(this.now, this.#wire.lastArrivalAt);
  }

  /** Creates an endpoint under a new name. `onInput` runs in a separate event for each input. */
  endpoint(name: Address, onInput: (input: Input) => void): Endpoint {
    this.#claim(name);
    const requests = new PendingRequests();
    const { kernel } = this;
    const inbox: Input[] = [];
    const put = (input: Input | undefined): void => {
      if (input === undefined) return;
      inbox.push(input);
      // Simultaneous events run in random order, so use a queue to keep the arrival order.
      kernel.after(0, () => {
        const first = inbox.shift() as Input;
        if (this.#wire.receiver(name) === receiver) onInput(first);
      });
    };
    const receiver = {
      isAlive: true,
      deliver: (envelope: Parameters<SimActor['deliver']>[0]): DropReason | undefined => {
        const isStray = envelope.rpc === 'reply' && !requests.close(envelope.correlation);
        if (isStray) return 'stray';
        put({ type: 'message', envelope });
        return undefined;
      },
      lost: (correlation: number) => put(requests.lose(correlation)),
    };
    this.#wire.attach(name, receiver);
    return {
      name,
      send: (message) => {
        if (message.rpc === 'request') {
          const deadline = kernel.now + (message.timeoutMicros ?? Number.POSITIVE_INFINITY);
          const { to, kind, correlation = 0 } = message;
          requests.open({ to, kind, correlation, deadline });
          if (message.timeoutMicros !== undefined) {
            kernel.at(deadline, () => {
              for (const input of requests.expire(kernel.now)) put(input);
            });
          }
        }
        this.#wire.send(name, 1, message);
      },
      close: () => this.#wire.detach(name),
      [Symbol.dispose]: () => this.#wire.detach(name),
    };
  }

  /** Registers a check that runs after every event. Failures are reported under `name`. */
  invariant(name: string, check: Invariant): void {
    this.kernel.invariant(name, check);
  }

  /** Calls `watcher` with each actor's binding before the actor first starts. */
  watchSpawns(watcher: (binding: ActorBinding) => void): void {
    this.#spawnWatchers.push(watcher);
  }

  /** Calls `watcher` for every message that is sent, even if the network then drops it. */
  watchSends(watcher: (envelope: Envelope) => void): void {
    this.#wire.watch(watcher);
  }

  /** Calls `watcher` for every message that reaches a mailbox, before the receiver handles it. */
  watchArrivals(watcher: (envelope: Envelope) => void): void {
    this.#wire.watchArrivals(watcher);
  }

  /** Calls `watcher` for every message that is scheduled for delivery, with its arrival time. */
  watchFlights(watcher: (flight: Flight) => void): void {
    this.#wire.watchFlights(watcher);
  }

  /** Reports a violation directly, without a registered invariant. */
  violate(invariant: string, detail: string): void {
    this.kernel.violate(invariant, detail);
  }

  /** Counts an occurrence of a rare state that a large batch of seeds should reach. */
  sometimes(what: string): void {
    this.kernel.sometimes(what);
  }

  /**
   * Call this before injecting a fault, and skip the fault if it returns false. That happens only
   * in a shrunk run. `source` names the kind of fault in `--keep`, and `text` appears in the story.
   * Generate the fault's random values first, so that skipping it does not change later values.
   */
  allowsFault(source: string, actor: Address, text: string): boolean {
    return this.kernel.choices.allows('fault', source, actor, text);
  }

  /** Like `allowsFault`, for a request of a client or an operator. */
  allowsOperation(source: string, client: Address, text: string): boolean {
    return this.kernel.choices.allows('operation', source, client, text);
  }

  /** Adds a line to the story of a failure, such as the reply that a client received. */
  narrate(actor: Address, text: string): void {
    this.kernel.narrator?.say(actor, text);
  }

  /** Adds an annotation to the trace. */
  mark(text: string): void {
    this.kernel.record('', { type: 'mark', text });
  }

  /** Schedules `run` after a delay in virtual time. */
  after(delayMicros: Micros, run: () => void): void {
    this.kernel.after(delayMicros, run);
  }

  /** Runs for `micros` of virtual time. Returns false if an invariant has failed. */
  runFor(micros: Micros): boolean {
    return this.kernel.runUntil(this.kernel.now + micros);
  }

  /** Runs until `condition` holds, for at most `limitMicros`. Returns whether it holds. */
  runUntil(condition: () => boolean, limitMicros: Micros): boolean {
    const limit = this.kernel.now + limitMicros;
    while (!condition()) {
      const at = this.kernel.nextAt();
      if (at === undefined || at > limit || !this.kernel.step()) return condition();
    }
    return true;
  }

  /** Returns 16 hexadecimal digits that identify the run so far. */
  traceHash(): string {
    return this.kernel.hash.digest();
  }

  #host(): SimHost {
    return { kernel: this.kernel, wire: this.#wire, crc: this.#crc };
  }

  #claim(name: Address): void {
    if (this.#actors.has(name) || (this.#wire.receiver(name) ?? DISCARDING) !== DISCARDING) {
      throw new RangeError(`the name '${name}' is in use`);
    }
  }
}
