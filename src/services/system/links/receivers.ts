/**
 * All incoming links of a driver. It handles each sender's messages in the order of their numbers,
 * stores its position in the same write as their steps, and acknowledges them after that write.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { LINK_GAP_EVENT } from '../../../runtime/host/control-protocol.js';
import {
  type Control,
  encodeControl,
  INTERRUPTED,
  type LinkMessage,
  messagesOf,
  numbersOf,
  OLDEST,
  type PacketNumbers,
  RESENT,
} from '../messaging/frames.js';
import {
  encodeNumbers,
  type KeptMessage,
  numberAt,
  ROW,
  rowKey,
  rowsOf,
} from '../storage/link-rows.js';
import type { Row, RowKey } from '../storage/rows.js';
import type { LinkDriver } from './link-host.js';
import { WINDOW_PACKETS_MAX } from './outgoing-link.js';
import type { MessageQueue, PoisonGuard } from './poison-guard.js';

interface ArrivedPacket extends PacketNumbers {
  readonly messages: readonly LinkMessage[];
  readonly isResent: boolean;
}

/** The receiver's end of one link. */
class IncomingLink implements MessageQueue {
  readonly source: Address;
  readonly key: RowKey;
  /** The number of the last message that was handled. */
  position = 0;
  /** The number of the last message in `packets`, or else `position`. */
  received = 0;
  /** The packets whose messages come next, in order. */
  readonly packets: ArrivedPacket[] = [];
  /** The packets that have overtaken an earlier one, by their `previous`. */
  readonly early = new Map<number, ArrivedPacket>();
  /** Whether `position` has changed in this turn. */
  hasMoved = false;
  readonly #receiver: Receivers;

  constructor(source: Address, receiver: Receivers) {
    this.source = source;
    this.key = rowKey(ROW.position, source);
    this.#receiver = receiver;
  }

  peek(): ReturnType<MessageQueue['peek']> {
    const [packet] = this.packets;
    if (packet === undefined) return undefined;
    return { number: Math.max(packet.first, this.position + 1), isRepeated: packet.isResent };
  }

  take(number: number, poison: Error | undefined): boolean {
    const [packet] = this.packets;
    assert(packet !== undefined && number <= packet.last, 'a link has the message that it takes');
    assert(number > this.position, 'a link takes each message once, and in order');
    if (number === packet.last) this.packets.shift();
    this.position = number;
    this.#receiver.handle(this, packet.messages[number - packet.first] as LinkMessage, poison);
    return true;
  }
}

type Handler = (message: KeptMessage, poison: Error | undefined) => void;

export class Receivers {
  readonly #driver: LinkDriver;
  readonly #guard: PoisonGuard;
  readonly #handler: Handler;
  readonly #links = new Map<Address, IncomingLink>();
  /** The answer that each link gets after this turn's write. */
  readonly #answers = new Map<IncomingLink, Control['kind']>();

  constructor(driver: LinkDriver, rows: readonly Row[], guard: PoisonGuard, handler: Handler) {
    this.#driver = driver;
    this.#guard = guard;
    this.#handler = handler;
    for (const { name, value } of rowsOf(ROW.position, rows)) {
      const link = this.#link(name);
      link.position = numberAt(value);
      link.received = link.position;
    }
  }

  onPacket(from: Address, bytes: Uint8Array, flags: number): void {
    const link = this.#link(from);
    const { previous, first, last } = numbersOf(bytes);
    this.#answer(link, 'ack');
    if (last <= link.received) return;
    const isResent = (flags & RESENT) !== 0;
    const packet = { previous, first, last, messages: messagesOf(bytes), isResent };
    // The predecessor of the sender's oldest packet will never come.
    if (previous > Math.max(link.received, INTERRUPTED) && (flags & OLDEST) === 0) {
      if (link.early.size < WINDOW_PACKETS_MAX()) link.early.set(previous, packet);
    } else {
      const isExpected = previous === link.received || previous === INTERRUPTED;
      if (!isExpected && first > link.received) this.#reportGap(link, previous);
      for (let it: ArrivedPacket | undefined = packet; it; it = link.early.get(it.last)) {
        link.early.delete(it.previous);
        link.packets.push(it);
        link.received = it.last;
      }
      this.#guard.run(link);
    }
    if (link.early.size > 0) this.#answer(link, 'gap');
  }

  onProbe(from: Address): void {
    const link = this.#link(from);
    // The sender repeats all packets after `received`.
    link.early.clear();
    this.#answer(link, 'status');
  }

  /** Answers a packet if this driver's links are lossy. Its position is that of earlier code. */
  decline(from: Address, bytes: Uint8Array): void {
    const { position } = this.#link(from);
    const received = numbersOf(bytes).last;
    this.#driver.send(from, encodeControl({ kind: 'declined', position, received }));
  }

  /** The effects of the step must wait for the position, even if the state does not change. */
  handle(link: IncomingLink, { payload, flags }: LinkMessage, poison: Error | undefined): void {
    if (!link.hasMoved) {
      link.hasMoved = true;
      this.#driver.outbox.holdBack();
      this.#answer(link, 'ack');
    }
    this.#driver.host.tracer?.received(link.source, link.position, payload);
    this.#handler({ from: link.source, to: this.#driver.name, payload, flags }, poison);
  }

  /** Adds the positions to this turn's write, and the answers to its effects. */
  seal(): void {
    if (this.#answers.size === 0) return;
    const driver = this.#driver;
    for (const [link, kind] of this.#answers) {
      const { source, position, received } = link;
      assert(position <= received, 'a link acknowledges only messages that it has received');
      if (link.hasMoved) driver.setRow(link.key, encodeNumbers(position));
      link.hasMoved = false;
      const frame = encodeControl({ kind, position, received });
      driver.outbox.whenStored(() => driver.send(source, frame));
    }
    this.#answers.clear();
  }

  /** A status includes the other answers, and a gap includes an acknowledgment. */
  #answer(link: IncomingLink, kind: 'ack' | 'gap' | 'status'): void {
    const earlier = this.#answers.get(link);
    if (earlier === undefined || earlier === 'ack' || kind === 'status') {
      this.#answers.set(link, kind);
    }
  }

  #reportGap({ source, received }: IncomingLink, previous: number): void {
    const { name, host } = this.#driver;
    const [forgetful, effect] =
      previous > received
        ? [name, `the effects of some messages from '${source}' may be lost`]
        : [source, `it may repeat or omit some messages to '${name}'`];
    const cause = `'${forgetful}' has older data than before, as after a restore`;
    const message = `${cause}, so ${effect}. Later messages arrive; compare the two states`;
    host.warn(LINK_GAP_EVENT, message, { sender: source, receiver: name });
  }

  #link(from: Address): IncomingLink {
    return getOrAdd(this.#links, from, () => new IncomingLink(from, this));
  }
}
