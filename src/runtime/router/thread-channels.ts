/**
 * The channels between one thread and all the others. A channel is a `MessagePort` and, once it has
 * carried enough traffic, a ring in shared memory for each direction (`thread-ring.ts`).
 *
 * Order: a sender uses the ring only while the receiver has received every buffer that the sender
 * posted to the port. The receiver reads the ring before each posted buffer. Frames therefore
 * arrive in the order in which they were sent, whichever way they travel.
 *
 * Wake-ups: after writing to a ring, the sender posts a wake-up message, unless one is already on
 * its way. If the sender is killed in between, its port closes, and the receiver reads the ring
 * then. Each ring has its own wake-up flag, so a killed sender cannot suppress another's wake-up.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import type { Outgoing } from '../../../actors/ports.js';
import { COPIED_BYTES_MAX, CopiedBuffers, type FrameHeader, FramePacker } from './frame.js';
import type { PostCounts } from './thread-posts.js';
import { FrameRing } from './thread-ring.js';

/**
 * A turn that sends more than this to one thread posts several buffers, so that the receiver can
 * start while the rest is still being sent.
 */
const POST_EARLY_BYTES = 64 * 1024;
/** The most buffers received at once, so that turns and timers still run during a flood. */
const BUFFERS_AT_ONCE = 64;
/** Frames for a thread that is not connected yet are buffered up to this size, then dropped. */
const UNCONNECTED_BYTES_MAX = 16 * 1024 * 1024;
/** A sender gets a ring after it has posted this many buffers, so quiet channels have none. */
export const POSTS_BEFORE_RING = 64;
/** The most rings that one thread reads. Further senders keep posting buffers to their ports. */
export const RINGS_MAX = 16;

const WAKE_UP = 0;
/** Packed frames, a wake-up, or a ring that the receiver of this message may write to. */
type PortMessage = Uint8Array | typeof WAKE_UP | { readonly ring: SharedArrayBuffer };

interface Channel {
  readonly port: MessagePort;
  outgoing: FrameRing | undefined;
  incoming: FrameRing | undefined;
  /** The number of buffers posted to the port and received from it, modulo 2^32. */
  postsSent: number;
  postsReceived: number;
}

export interface ThreadChannelsOptions {
  /** This thread's number. */
  readonly thread: number;
  readonly posts: PostCounts;
  /** Called when frames may have arrived. It must call `drain`. */
  readonly onReadable: () => void;
  /** Called by `drain` with each buffer of packed frames. */
  readonly unpack: (packed: Uint8Array) => void;
  /** Called with the frames that are dropped at `UNCONNECTED_BYTES_MAX`. */
  readonly onDropped?: (packed: Uint8Array) => void;
}

export class ThreadChannels {
  readonly #options: ThreadChannelsOptions;
  readonly #channels = new Map<number, Channel>();
  readonly #packers = new Map<number, FramePacker>();
  readonly #copied = new CopiedBuffers();
  /** The rings that this thread reads. */
  #rings: FrameRing[] = [];
  /** Threads are connected in the order of their numbers, which are never reused. */
  #lastConnected = -1;
  /** The threads whose packers have received frames since the last flush. */
  #dirty: number[] = [];
  /** The message of the port event that is being handled, until `drain` takes it. */
  #event: { readonly channel: Channel; readonly message: PortMessage } | undefined;
  /** This thread's post count before all ports were last drained. */
  #drainedPostCount = 0;
  #isOpen = false;

  constructor(options: ThreadChannelsOptions) {
    this.#options = options;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Starts receiving. Earlier messages wait in the ports. */
  open(): void {
    this.#isOpen = true;
    for (const channel of this.#channels.values()) this.#listen(channel);
  }

  connect(thread: number, port: MessagePort): void {
    const channel: Channel = {
      port,
      outgoing: undefined,
      incoming: undefined,
      postsSent: 0,
      postsReceived: 0,
    };
    this.#channels.set(thread, channel);
    this.#lastConnected = thread;
    if (this.#isOpen) this.#listen(channel);
    port.on('close', () => this.#closed(thread, channel));
    this.#send(thread);
  }

  /** Whether the channel to a thread is open or has not been connected yet. */
  mayBeOpen(thread: number): boolean {
    return thread > this.#lastConnected || this.#channels.has(thread);
  }

  /** Closes the ports. Frames that were not flushed are lost. */
  close(): void {
    this.#isOpen = false;
    for (const { port } of this.#channels.values()) port.close();
  }

  /** Queues a frame for `flush`. */
  add(thread: number, header: FrameHeader, payload: Outgoing['payload']): void {
    let packer = this.#packers.get(thread);
    if (packer === undefined) {
      packer = new FramePacker(this.#copied);
      this.#packers.set(thread, packer);
    }
    if (packer.sizeBytes === 0) this.#dirty.push(thread);
    packer.add(header, payload);
    if (packer.sizeBytes >= POST_EARLY_BYTES) this.#send(thread);
  }

  /** Sends the queued frames. */
  flush(): void {
    if (this.#dirty.length === 0) return;
    const threads = this.#dirty;
    this.#dirty = [];
    for (const thread of threads) this.#send(thread);
  }

  /** Unpacks the frames that have arrived on all channels. */
  drain(): void {
    const event = this.#event;
    this.#event = undefined;
    if (event !== undefined) this.#handle(event.channel, event.message);
    // Asking a port for a message is slow even if it has none, so ask only after a post.
    const postCount = this.#options.posts.countOf(this.#options.thread);
    if (postCount !== this.#drainedPostCount) {
      this.#drainedPostCount = postCount;
      this.#drainPorts();
    }
    for (const ring of this.#rings) this.#drainRing(ring);
  }

  #send(thread: number): void {
    const packer = this.#packers.get(thread);
    if (packer === undefined || packer.sizeBytes === 0) return;
    const channel = this.#channels.get(thread);
    if (channel === undefined) {
      if (packer.sizeBytes <= UNCONNECTED_BYTES_MAX) return;
      const dropped = packer.take();
      this.#options.onDropped?.(dropped);
      return;
    }
    const { port, outgoing } = channel;
    // Frames in the ring must not overtake a posted buffer that the receiver has yet to take.
    if (outgoing?.postsReceived === channel.postsSent && packer.moveTo(outgoing)) {
      if (outgoing.beginWakeUp()) port.postMessage(WAKE_UP);
      return;
    }
    const packed = packer.take();
    if (packed.byteLength <= COPIED_BYTES_MAX) port.postMessage(packed);
    else port.postMessage(packed, [packed.buffer]);
    channel.postsSent = (channel.postsSent + 1) | 0;
    this.#options.posts.add(thread);
  }

  #listen(channel: Channel): void {
    channel.port.on('message', (message: PortMessage) => this.#onEvent(channel, message));
  }

  #onEvent(channel: Channel, message: PortMessage): void {
    // Clear the flag first. If `onReadable` throws before it drains, the next frame must still post
    // a wake-up message.
    if (message === WAKE_UP) channel.incoming?.endWakeUp();
    this.#event = { channel, message };
    this.#options.onReadable();
  }

  #closed(thread: number, channel: Channel): void {
    const { incoming } = channel;
    this.#channels.delete(thread);
    this.#packers.delete(thread);
    if (incoming === undefined) return;
    this.#rings = this.#rings.filter((ring) => ring !== incoming);
    // The sender may have been killed before it could post the wake-up message.
    if (this.#isOpen && !incoming.isEmpty) this.#onEvent(channel, WAKE_UP);
  }

  /** Buffers beyond `BUFFERS_AT_ONCE` stay in their ports, which emit them as events. */
  #drainPorts(): void {
    let left = BUFFERS_AT_ONCE;
    for (const channel of this.#channels.values()) {
      for (; left > 0; left--) {
        const received = receiveMessageOnPort(channel.port);
        if (received === undefined) break;
        this.#handle(channel, received.message as PortMessage);
      }
    }
  }

  #drainRing(ring: FrameRing): void {
    const packed = ring.read();
    if (packed !== undefined) this.#options.unpack(packed);
  }

  #handle(channel: Channel, message: PortMessage): void {
    if (message === WAKE_UP) this.#handleWakeUp(channel.incoming as FrameRing);
    else if ('ring' in message) channel.outgoing = new FrameRing(message.ring);
    else this.#handlePosted(channel, message);
  }

  #handleWakeUp(ring: FrameRing): void {
    ring.endWakeUp();
    this.#drainRing(ring);
  }

  #handlePosted(channel: Channel, packed: Uint8Array): void {
    const earlier = channel.incoming?.read();
    channel.postsReceived = (channel.postsReceived + 1) | 0;
    if (channel.incoming !== undefined) channel.incoming.postsReceived = channel.postsReceived;
    else if (channel.postsReceived >= POSTS_BEFORE_RING) this.#offerRing(channel);
    if (earlier !== undefined) this.#options.unpack(earlier);
    this.#options.unpack(packed);
  }

  #offerRing(channel: Channel): void {
    if (this.#rings.length >= RINGS_MAX) return;
    const ring = new FrameRing();
    ring.postsReceived = channel.postsReceived;
    channel.incoming = ring;
    this.#rings.push(ring);
    channel.port.postMessage({ ring: ring.buffer });
  }
}
