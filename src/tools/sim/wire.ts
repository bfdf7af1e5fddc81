/**
 * The simulated network, which replaces the router. `LinkPolicy` decides whether to drop, duplicate
 * or delay a message, and this file schedules the delivery. Once sent, a message is unaffected by
 * what happens to its sender, even a crash.
 */
import { codeOfKind, type MessageKind } from '../../../actors/message-kinds.js';
import type { Address, DropReason, Envelope, Micros, Outgoing } from '../../../actors/ports.js';
import { type Fate, LinkPolicy } from '../../runtime/router/link-policy.js';
import { LinkTable } from '../../runtime/router/link-table.js';
import { type Directory, Network } from '../../runtime/router/network.js';
import { ByteSlab } from './byte-slab.js';
import type { Kernel } from './kernel.js';

/** An actor or an endpoint that receives messages. */
export interface Receiver {
  /** Messages to a dead receiver are dropped. */
  readonly isAlive: boolean;
  /** Puts a message in the mailbox. Returns the reason if it was dropped instead. */
  deliver(envelope: Envelope): DropReason | undefined;
  /** Reports that one of this receiver's requests, or its reply, was lost. */
  lost(correlation: number): void;
}

/**
 * A message in flight, with its send and arrival times.
 *
 * @example
 * const sim = new Simulation({ seed: 1 });
 * sim.watchFlights(({ sentAt, arrivesAt }: Flight) => console.log(arrivesAt - sentAt));
 */
export interface Flight {
  /** The message's id in the trace. */
  readonly message: number;
  readonly envelope: Envelope;
  readonly sentAt: Micros;
  /** The arrival time, unless the link is cut before then. */
  readonly arrivesAt: Micros;
}

/** Returns a message's lane (0, 1, …). Order is preserved only within one link and lane. */
export type LaneOf = (from: Address, to: Address, kind: MessageKind, payload: Uint8Array) => number;

/** Takes over each message at its arrival time. It may call `deliver` later, or several times. */
export type Interceptor = (envelope: Envelope, message: number, deliver: () => void) => void;

/** Holds the messages that the network may delay, but never loses, duplicates or reorders. */
export interface MessageKeeper {
  /**
   * Called for each message that is sent. To keep the message, it returns the function that the
   * network calls at the arrival. `deliver` then puts the message into the receiver's mailbox, as
   * often as the keeper calls it, and returns false if the receiver has refused the message.
   */
  keep(envelope: Envelope, deliver: () => boolean): (() => void) | undefined;
  /** Called after each change of the network, such as the end of a cut. */
  onNetworkChange(): void;
}

/** The last arrival scheduled on a link. It keeps simultaneous arrivals in order. */
interface Arrival {
  at: Micros;
  tie: number;
}

export interface WireOptions {
  /** The base latency of every message, added to its link's delay. Default 1 ms. */
  readonly hopMicros?: Micros;
  /** The maximum number of actors and endpoints. Default 64. */
  readonly capacity?: number;
}

/** @internal */
export class Wire implements Directory {
  readonly network: Network;
  readonly table: LinkTable;
  /** The allocator for copies of messages and records. */
  readonly slab = new ByteSlab();
  interceptor: Interceptor | undefined;
  keeper: MessageKeeper | undefined;
  readonly #kernel: Kernel;
  /** One policy per lane, each with its own ordering. All share the link table and counters. */
  readonly #policies: LinkPolicy[] = [];
  readonly #firstPolicy: LinkPolicy;
  #laneOf: LaneOf | undefined;
  readonly #hopMicros: Micros;
  readonly #ids = new Map<Address, number>();
  readonly #names: Address[] = [];
  readonly #receivers = new Map<Address, Receiver>();
  readonly #arrivals = new Map<number, Arrival>();
  /** For each clogged link, the earliest time at which a new message can arrive. */
  readonly #clogs = new Map<number, Micros>();
  /** Links that are cut permanently. */
  readonly #severed = new Set<number>();
  /** The ids of the messages that `drop` has chosen. */
  readonly #dropped = new Set<number>();
  /** The total time that `delay` has added to a message, by its id. */
  readonly #delays = new Map<number, Micros>();
  /** The copies that `deliverLate` has put in flight. */
  readonly #late = new Set<Envelope>();
  /** The messages of the `keeper`, each with the function to call at its arrival. */
  readonly #kept = new WeakMap<Envelope, () => void>();
  readonly #watchers: ((envelope: Envelope) => void)[] = [];
  readonly #arrivalWatchers: ((envelope: Envelope) => void)[] = [];
  readonly #flightWatchers: ((flight: Flight) => void)[] = [];
  #messageCount = 0;
  #lastArrivalAt: Micros = 0;

  constructor(kernel: Kernel, options: WireOptions = {}) {
    const capacity = options.capacity ?? 64;
    this.#kernel = kernel;
    this.#hopMicros = options.hopMicros ?? 1000;
    this.table = new LinkTable(new ArrayBuffer(LinkTable.bytes(capacity)), capacity);
    this.network = new Network(this.table, this, () => this.keeper?.onNetworkChange());
    this.#firstPolicy = this.#policyOf(0);
  }

  /** Assigns messages to lanes that can overtake each other, like separate TCP connections. */
  split(laneOf: LaneOf): void {
    this.#laneOf = laneOf;
  }

  #policyOf(lane: number): LinkPolicy {
    let policy = this.#policies[lane];
    if (policy === undefined) {
      policy = new LinkPolicy({
        table: this.table,
        seed: this.#kernel.seed,
        nameOf: (id) => this.#names[id] as Address,
        tap: this.#kernel.tap('net'),
      });
      this.#policies[lane] = policy;
    }
    return policy;
  }

  idOf(name: Address): number {
    let id = this.#ids.get(name);
    if (id === undefined) {
      id = this.#names.length;
      if (id >= this.table.capacity)
        throw new RangeError(
          `the simulation has more than ${id} actors and endpoints; raise its capacity`,
        );
      this.#names.push(name);
      this.#ids.set(name, id);
      this.network.added(name);
    }
    return id;
  }

  find(name: Address): number | undefined {
    return this.#ids.get(name);
  }

  names(): readonly Address[] {
    return this.#names;
  }

  /** Delivers future messages for `name` to `receiver`. */
  attach(name: Address, receiver: Receiver): void {
    this.idOf(name);
    this.#receivers.set(name, receiver);
  }

  detach(name: Address): void {
    this.#receivers.delete(name);
  }

  receiver(name: Address): Receiver | undefined {
    return this.#receivers.get(name);
  }

  /** Delays new messages on the link until `until`. An existing longer clog is kept. */
  clog(from: Address, to: Address, until: Micros): void {
    const link = this.idOf(from) * this.table.capacity + this.idOf(to);
    this.#clogs.set(link, Math.max(until, this.#clogs.get(link) ?? 0));
  }

  unclog(): void {
    this.#clogs.clear();
  }

  /** Drops all messages from `from` to `to` from now on, even after the network heals. */
  sever(from: Address, to: Address): void {
    this.#severed.add(this.idOf(from) * this.table.capacity + this.idOf(to));
  }

  /** Delivers an earlier message again. */
  repeat({ message, envelope }: Flight, delayMicros: Micros): void {
    if (!this.#allows('redelivery', envelope, 'will be delivered again')) return;
    this.#kernel.sometimes('net: old message again');
    const { from, to } = envelope;
    this.#carry(delayMicros, this.idOf(from), this.idOf(to), message, envelope, undefined);
  }

  /** The copy has been in the network since it was sent, so a cut link does not stop it. */
  deliverLate(message: number, envelope: Envelope): void {
    const copy = { ...envelope };
    this.#late.add(copy);
    this.#carry(0, this.idOf(copy.from), this.idOf(copy.to), message, copy, 0);
  }

  /** Loses every copy of the message that is still in flight, at the time of its arrival. */
  drop(message: number): void {
    this.#dropped.add(message);
  }

  /** Postpones every copy of the message that is still in flight. Later messages overtake it. */
  delay(message: number, micros: Micros): void {
    this.#delays.set(message, (this.#delays.get(message) ?? 0) + micros);
  }

  /** The number of messages sent so far, which is also the id of the next message. */
  get messageCount(): number {
    return this.#messageCount;
  }

  /** The latest arrival time scheduled so far. */
  get lastArrivalAt(): Micros {
    return this.#lastArrivalAt;
  }

  /** Calls `watcher` for every message that is sent, even if the network then drops it. */
  watch(watcher: (envelope: Envelope) => void): void {
    this.#watchers.push(watcher);
  }

  /** Calls `watcher` for every message that reaches a mailbox. */
  watchArrivals(watcher: (envelope: Envelope) => void): void {
    this.#arrivalWatchers.push(watcher);
  }

  /** Calls `watcher` for every scheduled delivery, including duplicates. */
  watchFlights(watcher: (flight: Flight) => void): void {
    this.#flightWatchers.push(watcher);
  }

  /** Delivers a message at once, past the link's settings and the interceptor. */
  deliverNow(from: Address, message: Outgoing): Envelope {
    const envelope = this.#seal(from, 1, message);
    const id = this.#messageCount++;
    this.#record('send', from, id, envelope);
    this.#arrive(this.idOf(from), this.idOf(message.to), id, envelope);
    return envelope;
  }

  /** Builds the envelope of a new message, and shows it to the watchers. */
  #seal(from: Address, incarnation: number, message: Outgoing): Envelope {
    const rpc = message.rpc ?? 'none';
    const envelope: Envelope = {
      from,
      to: message.to,
      kind: message.kind,
      rpc,
      correlation: rpc === 'none' ? 0 : (message.correlation ?? 0),
      incarnation,
      // Copy the payload, because the sender may reuse its buffer.
      payload: this.slab.copy(message.payload),
    };
    for (const watcher of this.#watchers) watcher(envelope);
    return envelope;
  }

  send(from: Address, incarnation: number, message: Outgoing): void {
    const envelope = this.#seal(from, incarnation, message);
    const { rpc } = envelope;
    const fromId = this.idOf(from);
    const toId = this.idOf(message.to);
    const size = envelope.payload.length;
    const { now } = this.#kernel;
    const lane = this.#laneOf?.(from, message.to, message.kind, envelope.payload) ?? 0;
    const fate = this.#policyOf(lane).fate(fromId, toId, size, rpc, now, true, message.kind);
    const id = this.#messageCount++;
    this.#record('send', from, id, envelope);
    if (this.keeper !== undefined && this.#offer(this.keeper, id, envelope)) {
      this.#carry(fate.delayMicros, fromId, toId, id, envelope, lane);
      return;
    }
    const isLost =
      fate.copies === 0 &&
      (!this.table.isUp(fromId, toId) || this.#allows('loss', envelope, 'is lost'));
    if (isLost) {
      this.#lose(fate, fromId, toId, id, envelope);
      return;
    }
    this.#carry(fate.delayMicros, fromId, toId, id, envelope, lane);
    if (fate.copies === 2 && this.#allows('duplicate', envelope, 'is duplicated')) {
      this.#kernel.sometimes('net: duplicate');
      this.#carry(fate.duplicateDelayMicros, fromId, toId, id, envelope, undefined);
    }
  }

  /** Whether the `keeper` has taken the message. */
  isKept(envelope: Envelope): boolean {
    return this.#kept.has(envelope);
  }

  /** Returns true if the keeper takes the message. */
  #offer(keeper: MessageKeeper, id: number, envelope: Envelope): boolean {
    let deliveries = 0;
    const onArrival = keeper.keep(envelope, () => {
      const { now } = this.#kernel;
      // The first delivery has ended the message's flight.
      for (const watcher of deliveries++ > 0 ? this.#flightWatchers : []) {
        watcher({ message: id, envelope, sentAt: now, arrivesAt: now });
      }
      const fromId = this.idOf(envelope.from);
      const toId = this.idOf(envelope.to);
      const reason = this.#admit(fromId, toId, envelope);
      this.#noteArrival(fromId, toId, id, envelope, reason);
      return reason === undefined;
    });
    if (onArrival !== undefined) this.#kept.set(envelope, onArrival);
    return onArrival !== undefined;
  }

  #allows(source: string, { from, to, kind }: Envelope, outcome: string): boolean {
    const text = `a ${kind} message from ${from} to ${to} ${outcome}`;
    return this.#kernel.choices.allows('fault', source, '', text);
  }

  #lose(fate: Fate, fromId: number, toId: number, id: number, envelope: Envelope): void {
    const reason = this.table.isUp(fromId, toId) ? 'loss' : 'cut';
    this.#kernel.sometimes(`net: ${reason}`);
    this.#record('drop', envelope.from, id, envelope, reason);
    if (fate.reported) this.#report(fate.delayMicros, envelope);
  }

  /** Notifies the caller that its request will get no reply. */
  #report(delayMicros: Micros, { from, to, rpc, correlation }: Envelope): void {
    if (rpc === 'none') return;
    const caller = rpc === 'request' ? from : to;
    this.#kernel.after(this.#hopMicros + delayMicros, () => {
      this.#receivers.get(caller)?.lost(correlation);
    });
  }

  #carry(
    delayMicros: Micros,
    fromId: number,
    toId: number,
    id: number,
    envelope: Envelope,
    /** Undefined for duplicates, which are not ordered. */
    lane: number | undefined,
  ): void {
    const link = fromId * this.table.capacity + toId;
    const free = this.#kernel.now + this.#hopMicros + delayMicros;
    const at = Math.max(free, this.#clogs.size === 0 ? 0 : (this.#clogs.get(link) ?? 0));
    if (at > free) this.#kernel.sometimes('net: clogged');
    if (at > this.#lastArrivalAt) this.#lastArrivalAt = at;
    for (const watcher of this.#flightWatchers) {
      watcher({ message: id, envelope, sentAt: this.#kernel.now, arrivesAt: at });
    }
    const tie = this.#tie(link, at, lane);
    const arrive = (): void => this.#arrive(fromId, toId, id, envelope);
    const { interceptor } = this;
    this.#kernel.at(at, interceptor ? () => interceptor(envelope, id, arrive) : arrive, tie);
  }

  /**
   * Returns the key that orders simultaneous events, so that messages on the same link and lane are
   * delivered in the order in which they were sent.
   */
  #tie(link: number, at: Micros, lane: number | undefined): number {
    if (lane === undefined) return this.#kernel.drawTie();
    const key = lane * this.table.capacity ** 2 + link;
    const last = this.#arrivals.get(key);
    const tie = last?.at === at ? last.tie : this.#kernel.drawTie();
    if (last === undefined) this.#arrivals.set(key, { at, tie });
    else {
      last.at = at;
      last.tie = tie;
    }
    return tie;
  }

  /** `waited` is the part of the message's added delay that has already passed. */
  #arrive(fromId: number, toId: number, id: number, envelope: Envelope, waited: Micros = 0): void {
    const delay = this.#delays.size === 0 ? 0 : (this.#delays.get(id) ?? 0);
    if (delay > waited) {
      const at = this.#kernel.now + delay - waited;
      this.#lastArrivalAt = Math.max(this.#lastArrivalAt, at);
      this.#kernel.at(at, () => this.#arrive(fromId, toId, id, envelope, delay));
      return;
    }
    const onArrival = this.keeper && this.#kept.get(envelope);
    if (onArrival !== undefined) {
      onArrival();
      return;
    }
    const isDropped = this.#dropped.size > 0 && this.#dropped.has(id);
    const reason = isDropped ? 'loss' : this.#admit(fromId, toId, envelope);
    this.#noteArrival(fromId, toId, id, envelope, reason);
  }

  /** `reason` says why the message has not reached the mailbox. */
  #noteArrival(
    fromId: number,
    toId: number,
    id: number,
    envelope: Envelope,
    reason: DropReason | undefined,
  ): void {
    const { hash } = this.#kernel;
    hash.fold(reason === undefined ? 1 : 2);
    hash.foldInteger(this.#kernel.now);
    hash.fold(fromId);
    hash.fold(toId);
    hash.fold(codeOfKind(envelope.kind));
    hash.foldInteger(envelope.correlation);
    hash.foldBytes(envelope.payload);
    if (reason === undefined) {
      this.#firstPolicy.delivered(fromId, toId, envelope.payload.length, envelope.rpc);
      this.#record('deliver', envelope.to, id, envelope);
      for (const watcher of this.#arrivalWatchers) watcher(envelope);
      return;
    }
    this.#kernel.sometimes(`net: ${reason} at delivery`);
    this.#record('drop', envelope.to, id, envelope, reason);
    // A stray reply belongs to a request that has already completed.
    if (reason !== 'stray' && this.table.reportsLoss(fromId, toId)) this.#report(0, envelope);
  }

  #admit(fromId: number, toId: number, envelope: Envelope): DropReason | undefined {
    const isLate = this.#late.size > 0 && this.#late.delete(envelope);
    if (!isLate && !this.#firstPolicy.admits(fromId, toId)) return 'cut';
    if (this.#severed.size > 0 && this.#severed.has(fromId * this.table.capacity + toId)) {
      return 'cut';
    }
    const receiver = this.#receivers.get(envelope.to);
    const reason = receiver?.isAlive === true ? receiver.deliver(envelope) : 'gone';
    if (reason !== undefined) this.table.countRefused(fromId, toId);
    return reason;
  }

  #record(
    type: 'send' | 'deliver' | 'drop',
    actor: Address,
    message: number,
    envelope: Envelope,
    reason?: DropReason,
  ): void {
    if (this.#kernel.recorder === undefined) return;
    const { from, to, kind, rpc, correlation, payload } = envelope;
    const fields = { message, from, to, kind, rpc, correlation, sizeBytes: payload.length };
    if (type === 'drop')
      this.#kernel.record(actor, { type, reason: reason as DropReason, ...fields });
    else this.#kernel.record(actor, { type, ...fields });
  }
}
