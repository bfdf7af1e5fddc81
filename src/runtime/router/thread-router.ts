/**
 * The router of one thread. A message for another thread is framed into that thread's buffer and
 * sent at `flush`. A message for this thread also waits for `flush`, so a send never runs its
 * receiver inline. The sender decides a message's fate. The receiver's router holds it for its
 * delay, and checks again at delivery that the link is up.
 */
import type { MessagePort } from 'node:worker_threads';
import { briefBytes } from '../../../actors/codec/bytes.js';
import type { Address, DropReason, Envelope, Micros, Outgoing } from '../../../actors/ports.js';
import { type FrameHeader, unpackFrames } from './frame.js';
import { type Frame, HeldFrames } from './held-frames.js';
import type { LinkPolicy } from './link-policy.js';
import type { OverflowLimit, OverflowListener } from './overflow.js';
import { copyPayload, payloadBytes } from './payload.js';
import { fullAddresses, isServerAddress, splitAddress } from './server-address.js';
import { ThreadChannels } from './thread-channels.js';
import { type Directory, NOWHERE } from './thread-directory.js';

/** A mailbox on this thread. The router calls it between turns. */
export interface Mailbox {
  /** Accepts a message, or returns the reason for dropping it. */
  deliver(envelope: Envelope): DropReason | undefined;
  /** Reports that a request or its reply was lost. Only the labs' networks do this. */
  lost(correlation: number): void;
}

/** The mailbox for the messages to other servers. */
export interface GatewayMailbox extends Mailbox {
  /** Writes the delivered messages to their connections. */
  flush(): void;
  /** See `RelayBlocking`. */
  keepAlive(): void;
}

/** The most messages that wait for an actor of this thread to boot. Further ones are dropped. */
const EARLY_FRAMES_MAX = 4_096;

type Payload = Outgoing['payload'];

/** Observes each message, for tracing. */
export interface MessageObserver {
  /** Returns a number for the next message that is unique in the system. */
  numberOfNext(): number;
  sent(header: FrameHeader, payload: Payload): void;
  delivered(header: FrameHeader, payload: Payload): void;
  /** `isSender` is true if the message was lost at the sender. */
  dropped(header: FrameHeader, payload: Payload, reason: DropReason, isSender: boolean): void;
}

export interface ThreadRouterOptions {
  /** This thread's number in the directory. */
  readonly thread: number;
  readonly directory: Directory;
  readonly policy: LinkPolicy;
  readonly now: () => Micros;
  /** Called when messages have arrived from other threads, so that a turn can run immediately. */
  readonly arrived: () => void;
  /** Called when `deliverDue` has work, now or later, so that the loop reschedules. */
  readonly wake: () => void;
  /** Actors are added while the router is open, so it keeps the messages that precede them. */
  readonly hasTenants?: boolean;
  /** Default `HELD_FRAMES_MAX`. */
  readonly heldMax?: number;
  /** Called for each message that the router drops because one of its own queues is full. */
  readonly onOverflow?: OverflowListener;
}

/** @internal */
export class ThreadRouter {
  /** Undefined unless the system is being traced. */
  observer: MessageObserver | undefined;
  /** Receives the messages for other servers. Set only on the gateway's thread. */
  gateway: GatewayMailbox | undefined;
  readonly #options: ThreadRouterOptions;
  readonly #thread: number;
  readonly #directory: Directory;
  readonly #policy: LinkPolicy;
  readonly #mailboxes = new Map<number, Mailbox>();
  readonly #channels: ThreadChannels;
  #local: Frame[] = [];
  /** The messages from this thread to the gateway on this thread. */
  #outbound: Frame[] = [];
  /** The messages for the actors that are still booting. */
  readonly #early = new Map<number, Frame[]>();
  /** The last incarnation of each tenant that has ended on this thread. */
  readonly #ended = new Map<number, number>();
  readonly #held: HeldFrames;
  /** The arrival time of the frames that are being processed. */
  #now: Micros = 0;
  #unknownCount = 0;
  #isReceiving = false;

  constructor(options: ThreadRouterOptions) {
    this.#options = options;
    this.#thread = options.thread;
    this.#directory = options.directory;
    this.#policy = options.policy;
    this.#held = new HeldFrames(options.heldMax);
    this.#channels = new ThreadChannels({
      thread: options.thread,
      posts: options.directory.posts,
      onReadable: () => this.#receive(),
      unpack: (packed) => this.#unpack(packed),
      onDropped: (packed) => unpackFrames(packed, (it) => this.#reportOverflow('starting', it)),
    });
  }

  /**
   * Starts receiving. Call it once all mailboxes are attached. Earlier messages wait in the ports,
   * so an actor that is about to boot loses none.
   */
  open(): void {
    this.#channels.open();
  }

  /** Adds the port to another thread. The router takes ownership of the port. */
  connect(thread: number, port: MessagePort): void {
    this.#channels.connect(thread, port);
  }

  attach(id: number, mailbox: Mailbox): void {
    this.#mailboxes.set(id, mailbox);
    const early = this.#early.get(id) ?? [];
    this.#early.delete(id);
    if (early.length === 0) return;
    this.#local = early.concat(this.#local);
    this.#options.wake();
  }

  detach(id: number): void {
    this.#mailboxes.delete(id);
    this.#early.delete(id);
    if (this.#options.hasTenants) this.#ended.set(id, this.#directory.incarnationOf(id));
  }

  /** Closes the ports. Messages that were not flushed are lost. */
  close(): void {
    this.#channels.close();
  }

  /** The number of messages dropped because their sender, receiver or kind is unknown. */
  get unknownCount(): number {
    return this.#unknownCount;
  }

  /** True while messages are being received. Anything sent then is flushed automatically. */
  get isReceiving(): boolean {
    return this.#isReceiving;
  }

  /** Whether messages from this thread to itself are waiting for `deliverDue`. */
  get hasLocal(): boolean {
    return this.#local.length > 0;
  }

  /** Decides a message's fate and queues it for `flush`. */
  send(from: number, incarnation: number, message: Outgoing): void {
    const to = this.#directory.idOf(message.to);
    if (to !== undefined) this.#send(from, to, incarnation, message, '');
    else this.#sendRemote(from, incarnation, message);
  }

  /**
   * Delivers a message from another server, whose directory entry is `server`. The sender's and
   * receiver's names have no server part.
   */
  forward(server: Address, message: Envelope): void {
    const from = this.#directory.idOf(server);
    const to = this.#directory.idAtHome(message.to);
    if (from === undefined || to === undefined) this.#unknownCount++;
    else this.#send(from, to, message.incarnation, message, message.from);
  }

  /** Sends to an address with a server part, which may be another server or this one. */
  #sendRemote(from: number, incarnation: number, message: Outgoing): void {
    const address = splitAddress(message.to);
    const server = address && this.#directory.idOf(address.server);
    if (address === undefined || server === undefined) {
      this.#unknownCount++;
      return;
    }
    const isLocal = server === this.#directory.home;
    const to = isLocal ? this.#directory.idAtHome(address.name) : server;
    if (to === undefined) this.#unknownCount++;
    else this.#send(from, to, incarnation, message, isLocal ? '' : address.name);
  }

  #send(
    from: number,
    to: number,
    incarnation: number,
    message: Outgoing,
    elsewhere: Address,
  ): void {
    const rpc = message.rpc ?? 'none';
    const size = payloadBytes(message.payload);
    const thread = this.#directory.threadOf(to);
    const receiverExists = thread === this.#thread || this.#isAlive(thread);
    const fate =
      (receiverExists ? this.#policy.plainFate(from, to, size, rpc) : undefined) ??
      this.#policy.fate(from, to, size, rpc, this.#options.now(), receiverExists, message.kind);
    const header = {
      from,
      to,
      kind: message.kind,
      rpc,
      lost: false,
      inOrder: fate.inOrder,
      incarnation,
      correlation: rpc === 'none' ? 0 : (message.correlation ?? 0),
      delayMicros: fate.delayMicros,
      message: this.observer === undefined ? 0 : this.observer.numberOfNext(),
      elsewhere,
    };
    if (this.observer !== undefined) {
      this.observer.sent(header, message.payload);
      if (fate.copies === 0) this.#observeLoss(header, message.payload, receiverExists);
    }
    if (fate.copies > 0) this.#enqueue(header, message.payload, thread);
    else if (fate.reported) this.#reportLoss(header);
    if (fate.copies > 1) {
      const copy = { ...header, delayMicros: fate.duplicateDelayMicros, inOrder: false };
      this.#enqueue(copy, message.payload);
    }
  }

  #observeLoss(header: FrameHeader, payload: Payload, receiverExists: boolean): void {
    const isUp = this.#policy.isUp(header.from, header.to);
    this.observer?.dropped(
      header,
      payload,
      receiverExists ? (isUp ? 'loss' : 'cut') : 'gone',
      true,
    );
  }

  /** Sends everything that was queued since the last flush. */
  flush(): void {
    this.#channels.flush();
    if (this.#outbound.length > 0) this.#flushOutbound();
    if (this.#local.length > 0) this.#options.wake();
  }

  /** Other servers get their messages at once, because the sender may now block on its disk. */
  #flushOutbound(): void {
    const frames = this.#outbound;
    this.#outbound = [];
    for (const { header, payload } of frames) this.#deliver(header, payload);
    this.gateway?.flush();
  }

  /** Receives the messages that have arrived, without waiting for the events of their ports. */
  receiveNow(): void {
    if (this.#channels.isOpen) this.#receive();
  }

  /** The time at which the next delayed message is due, if any. */
  nextDeadline(): Micros | undefined {
    return this.#held.nextDeadline();
  }

  /** Delivers the delayed messages that are due, and the messages from this thread to itself. */
  deliverDue(now: Micros): void {
    this.#release(now);
    if (this.#local.length > 0) {
      const frames = this.#local;
      this.#local = [];
      for (const frame of frames) this.#arrive(frame.header, frame.payload);
    }
    this.flush();
  }

  /** Delivers the frames that are due. Runs before new frames are admitted, to keep their order. */
  #release(now: Micros): void {
    this.#now = now;
    while (this.#held.dueAt <= now) {
      const frame = this.#held.takeDue(now) as Frame;
      this.#deliver(frame.header, frame.payload);
    }
  }

  /**
   * Sends a loss notice to the requester, which is the sender of a lost request or the receiver of
   * a lost reply. The notice has the delay of the lost message.
   */
  #reportLoss(header: FrameHeader): void {
    const notice = { ...header, lost: true, inOrder: false };
    if (header.rpc === 'request') {
      this.#enqueue({ ...notice, from: header.to, to: header.from }, EMPTY);
    } else if (header.rpc === 'reply') {
      this.#enqueue(notice, EMPTY);
    }
  }

  #enqueue(
    header: FrameHeader,
    payload: Payload,
    thread = this.#directory.threadOf(header.to),
  ): void {
    if (thread === this.#thread) {
      const isOutbound = header.elsewhere !== '' && !this.#mailboxes.has(header.to);
      const isPrompt = isOutbound && header.delayMicros === 0 && this.#held.isEmpty;
      // The sender may reuse its buffers.
      const copy = briefBytes(payloadBytes(payload));
      copyPayload(payload, copy, 0);
      (isPrompt ? this.#outbound : this.#local).push({ header, payload: copy });
      return;
    }
    if (this.#isAlive(thread)) this.#channels.add(thread, header, payload);
  }

  /**
   * Whether another thread is alive, as far as this thread knows. A thread that is not connected
   * yet counts as alive.
   */
  #isAlive(thread: number): boolean {
    return thread !== NOWHERE && this.#channels.mayBeOpen(thread);
  }

  /** Drains all channels, so that the next turn sees all messages that arrived during the last. */
  #receive(): void {
    this.#isReceiving = true;
    try {
      this.#release(this.#options.now());
      this.#channels.drain();
    } finally {
      // Flush even if a handler threw, because earlier sends rely on this flush.
      this.#isReceiving = false;
      this.flush();
    }
    this.#options.arrived();
  }

  #unpack(packed: Uint8Array): void {
    const unknown = unpackFrames(packed, this.#arrive);
    this.#unknownCount += unknown;
  }

  readonly #arrive = (header: FrameHeader, payload: Uint8Array): void => {
    const admission = this.#held.admit(header, payload, this.#now);
    if (admission === 'now') this.#deliver(header, payload);
    else if (admission === 'held') this.#options.wake();
    else {
      this.#overflowed(header, payload);
    }
  };

  /**
   * Counts a frame dropped because too many are held. If an id is stale, its link's counters
   * already belong to other names.
   */
  #overflowed(header: FrameHeader, payload: Uint8Array): void {
    const { from, to } = header;
    const isCurrent = this.#directory.isCurrent(to) && this.#directory.isCurrent(from);
    if (isCurrent) this.#policy.refused(from, to);
    else this.#unknownCount++;
    this.observer?.dropped(header, payload, isCurrent ? 'overflow' : 'gone', false);
    this.#reportOverflow('delayed', header);
  }

  #reportOverflow(limit: OverflowLimit, header: FrameHeader): void {
    const from = this.#directory.nameOf(header.from);
    const to = this.#directory.nameOf(header.to);
    if (header.lost || from === undefined || to === undefined) return;
    const names = fullAddresses(from, to, header.elsewhere);
    this.#options.onOverflow?.(limit, { ...names, kind: header.kind });
  }

  #deliver(header: FrameHeader, payload: Uint8Array): void {
    const { from, to, rpc, elsewhere } = header;
    const mailbox = this.#mailboxes.get(to) ?? this.#gatewayFor(header);
    if (mailbox === undefined && this.#keepEarly(header, payload)) return;
    if (header.lost) {
      mailbox?.lost(header.correlation);
      return;
    }
    // Look each name up only once, because the main thread may reassign a slot at any time.
    const fromName = this.#directory.nameOf(from);
    const toName = this.#directory.nameOf(to);
    if (fromName === undefined || toName === undefined) {
      // A slot has been released, so the link's counters may already belong to other names.
      this.#unknownCount++;
      this.observer?.dropped(header, payload, 'gone', false);
      return;
    }
    const names = fullAddresses(fromName, toName, elsewhere);
    const reason = this.#offer(mailbox, header, names, payload);
    if (reason === undefined) {
      this.#policy.delivered(from, to, payload.byteLength, rpc);
      this.observer?.delivered(header, payload);
      return;
    }
    this.observer?.dropped(header, payload, reason, false);
    // `admits` has already counted a cut.
    if (reason !== 'cut') this.#policy.refused(from, to);
    // The request of a stray reply has already ended, so there is nothing to report.
    if (reason !== 'stray' && this.#policy.reportsLoss(from, to)) {
      this.#reportLoss({ ...header, delayMicros: 0 });
    }
  }

  /** A message from another server has `elsewhere` too, but its receiver is not a server. */
  #gatewayFor({ to, elsewhere }: FrameHeader): Mailbox | undefined {
    const isOutbound = elsewhere !== '' && isServerAddress(this.#directory.nameOf(to) ?? '');
    return isOutbound ? this.gateway : undefined;
  }

  /** Keeps a message if the directory lists an incarnation on this thread that is yet to boot. */
  #keepEarly(header: FrameHeader, payload: Uint8Array): boolean {
    const { to } = header;
    if (!this.#options.hasTenants || this.#directory.threadOf(to) !== this.#thread) return false;
    if (isServerAddress(this.#directory.nameOf(to) ?? '')) return false;
    if (this.#directory.incarnationOf(to) <= (this.#ended.get(to) ?? 0)) return false;
    const early = this.#early.get(to) ?? [];
    if (early.length >= EARLY_FRAMES_MAX) {
      this.#reportOverflow('starting', header);
      return false;
    }
    early.push({ header: { ...header, delayMicros: 0 }, payload });
    this.#early.set(to, early);
    return true;
  }

  #offer(
    mailbox: Mailbox | undefined,
    header: FrameHeader,
    names: Pick<Envelope, 'from' | 'to'>,
    payload: Uint8Array,
  ): DropReason | undefined {
    if (mailbox === undefined) return 'gone';
    if (!this.#policy.admits(header.from, header.to)) return 'cut';
    return mailbox.deliver({
      from: names.from,
      to: names.to,
      kind: header.kind,
      rpc: header.rpc,
      correlation: header.correlation,
      incarnation: header.incarnation,
      payload,
    });
  }
}

const EMPTY = new Uint8Array(0);
