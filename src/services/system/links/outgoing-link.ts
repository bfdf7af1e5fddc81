/**
 * The sender's end of one reliable link. It keeps each packet until the receiver has acknowledged
 * it, and sends packets only once they are on disk.
 */

import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import {
  encodeControl,
  encodePacket,
  INTERRUPTED,
  type LinkMessage,
  messagesOf,
  numbersOf,
  OLDEST,
  packetFrame,
  RESENT,
} from '../messaging/frames.js';
import { encodeNumbers, numberAt, ROW, ROW_OVERHEAD_BYTES, rowKey } from '../storage/link-rows.js';
import type { RowKey } from '../storage/rows.js';
import type { LinkDriver } from './link-host.js';

/** A packet ends at one of these limits, or before a message that would exceed the second. */
const PACKET_MESSAGES_MAX = limit('links.packetMessages', 256, [1, 4]);
const PACKET_BYTES_MAX = limit('links.packetBytes', 256 * 1024, [1, 256]);
/** While this much is in flight, further packets wait at the sender. */
export const WINDOW_PACKETS_MAX = limit('links.windowPackets', 64, [1, 4]);
const WINDOW_BYTES_MAX = limit('links.windowBytes', 4 * 1024 * 1024, [1, 512]);

const PROBE = encodeControl({ kind: 'probe', position: 0, received: 0 });

interface Packet {
  readonly key: RowKey;
  readonly bytes: Uint8Array;
  readonly first: number;
  readonly last: number;
  /** `loaded` means that an earlier incarnation has stored it, and may have sent it. */
  stage: 'unstored' | 'stored' | 'sent' | 'loaded';
  next: Packet | undefined;
}

/** The sums over all links of a driver. */
export interface OutgoingTotals {
  messages: number;
  bytes: number;
}

export class OutgoingLink {
  readonly to: Address;
  /** The messages of this turn. */
  open: LinkMessage[] = [];
  /** The ticks of the link timer since the last progress. */
  silentTicks = 0;
  /** The receiver has last answered that its links are lossy. */
  isDeclined = false;
  readonly #driver: LinkDriver;
  readonly #totals: OutgoingTotals;
  /** The position of a local receiver in `LinkMemory.outgoingTo`. */
  readonly #index: number | undefined;
  /** The packets are a list, in which those before `#unsent` are in flight. */
  #oldest: Packet | undefined;
  #unsent: Packet | undefined;
  #newest: Packet | undefined;
  readonly #inFlight = { packets: 0, bytes: 0 };
  /** The rows of the packets that have left the list. */
  #trimmed: RowKey[] = [];
  /** The number of the last message, which the next packet names as its predecessor. */
  #last = 0;
  /**
   * The lowest number for a new message. It starts at the Unix time in microseconds, so that a
   * sender with an old or a deleted log does not reuse numbers that its receiver has seen.
   */
  #floor: number;
  /** The receiver has not taken the last message, so the next packet names no predecessor. */
  #isInterrupted = false;
  /** The `received` of the last gap that was repaired. */
  #repaired = -1;

  constructor(to: Address, driver: LinkDriver, totals: OutgoingTotals) {
    this.to = to;
    this.#driver = driver;
    this.#totals = totals;
    this.#index = driver.host.drivers.get(to)?.index;
    this.#floor = Math.floor(driver.unixMs() * 1000);
  }

  get hasPackets(): boolean {
    return this.#oldest !== undefined;
  }

  /** Reads the row `sent`. Call this before `loadPacket`. */
  loadLast(row: Uint8Array): void {
    assert(!this.hasPackets, 'a link loads its last number before its packets');
    this.#last = numberAt(row);
    this.#isInterrupted = numberAt(row, 1) === 1;
  }

  /** Call this in the order of the packets' numbers. */
  loadPacket(bytes: Uint8Array): void {
    this.#last = Math.max(this.#last, this.#append(bytes, 'loaded').last);
    this.#isInterrupted = false;
    this.#driver.host.tracer?.loaded(this.to, bytes);
  }

  /** Turns the messages of this turn into rows. Returns a function to call once they are stored. */
  seal(): () => void {
    const packets: Packet[] = [];
    for (const messages of inPackets(this.open)) {
      const first = Math.max(this.#last + 1, this.#floor);
      const previous = this.#isInterrupted ? INTERRUPTED : this.#last;
      this.#isInterrupted = false;
      const packet = this.#append(encodePacket(previous, first, messages), 'unstored');
      this.#last = packet.last;
      this.#driver.setRow(packet.key, packet.bytes);
      packets.push(packet);
    }
    this.open = [];
    return () => {
      for (const packet of packets) {
        packet.stage = 'stored';
        // A lossy receiver gets these messages without a packet, and the router traces those.
        if (!this.isDeclined) this.#driver.host.tracer?.sent(this.to, packet.bytes);
      }
      this.pump();
    };
  }

  /** Sends the stored packets that fit into the window. */
  pump(): void {
    const inFlight = this.#inFlight;
    for (let it = this.#unsent; it !== undefined && it.stage !== 'unstored'; it = this.#unsent) {
      if (inFlight.packets >= WINDOW_PACKETS_MAX() || inFlight.bytes >= WINDOW_BYTES_MAX()) return;
      this.#transmit(it);
      this.#unsent = it.next;
      inFlight.packets++;
      inFlight.bytes += it.bytes.length;
    }
  }

  probe(): void {
    this.#driver.send(this.to, PROBE);
  }

  acknowledge(position: number): void {
    if (position > this.#last) this.#continueAfter(position);
    while (this.#oldest !== undefined && this.#oldest.last <= position) this.#shift();
  }

  /** Sends the packet after `received` again, once. A probe finds it if that copy is lost too. */
  repairGap(received: number): void {
    if (received === this.#repaired) return;
    this.#repaired = received;
    const missing = this.#inFlightAfter(received).next().value;
    if (missing !== undefined) this.#transmit(missing);
  }

  resendAfter(received: number): void {
    for (const packet of this.#inFlightAfter(received)) this.#transmit(packet);
  }

  /**
   * Gives up the packets up to the message `last`, and returns their messages after `position`. The
   * caller must store their removal with `writeTrims`.
   */
  giveUp(position: number, last = Infinity): LinkMessage[] {
    const messages = this.#withdraw(position, last);
    if (!this.hasPackets) this.#isInterrupted = true;
    return messages;
  }

  #withdraw(position: number, last = Infinity): LinkMessage[] {
    const withdrawn: LinkMessage[] = [];
    while (this.#oldest !== undefined && this.#oldest.last <= last) {
      const { bytes, first } = this.#shift();
      withdrawn.push(...messagesOf(bytes).filter((_, at) => first + at > position));
    }
    return withdrawn;
  }

  /** Deletes the rows of the packets that have left the list. */
  writeTrims(): void {
    if (this.#trimmed.length === 0) return;
    for (const key of this.#trimmed) this.#driver.setRow(key, undefined);
    this.#trimmed = [];
    if (!this.hasPackets)
      this.#driver.setRow(
        rowKey(ROW.sent, this.to),
        encodeNumbers(this.#last, Number(this.#isInterrupted)),
      );
  }

  /**
   * The receiver has seen numbers that this sender has not used, so the sender's data was restored
   * or lost. If its clock is behind too, the receiver has taken its new messages for duplicates.
   */
  #continueAfter(position: number): void {
    while (this.#oldest?.stage === 'loaded') this.#shift();
    this.open = this.#withdraw(0).concat(this.open);
    this.#floor = Math.max(this.#floor, position + 1);
  }

  *#inFlightAfter(received: number): Generator<Packet, undefined> {
    for (let it = this.#oldest; it !== undefined && it !== this.#unsent; it = it.next) {
      if (it.last > received) yield it;
    }
  }

  #transmit(packet: Packet): void {
    assert(packet.stage !== 'unstored', 'a packet is on disk before it is sent');
    const flags = (packet === this.#oldest ? OLDEST : 0) | (packet.stage === 'stored' ? 0 : RESENT);
    if (packet.stage === 'stored') packet.stage = 'sent';
    this.#driver.send(this.to, packetFrame(packet.bytes, flags));
  }

  #append(bytes: Uint8Array, stage: Packet['stage']): Packet {
    const { first, last } = numbersOf(bytes);
    assert(first > (this.#newest?.last ?? 0), 'the numbers of the packets of a link increase');
    const key = rowKey(ROW.packet, this.to, first);
    const packet: Packet = { key, bytes, first, last, stage, next: undefined };
    if (this.#newest !== undefined) this.#newest.next = packet;
    this.#newest = packet;
    this.#oldest ??= packet;
    this.#unsent ??= packet;
    this.#count(packet, 1);
    return packet;
  }

  #shift(): Packet {
    const packet = this.#oldest;
    assert(packet !== undefined, 'a link has the packet that it removes');
    this.#oldest = packet.next;
    if (packet === this.#newest) this.#newest = undefined;
    if (packet === this.#unsent) this.#unsent = packet.next;
    else {
      assert(this.#inFlight.packets > 0, 'a packet that was sent counts as in flight');
      this.#inFlight.packets--;
      this.#inFlight.bytes -= packet.bytes.length;
    }
    this.#trimmed.push(packet.key);
    this.#count(packet, -1);
    this.silentTicks = 0;
    return packet;
  }

  #count({ first, last, bytes }: Packet, sign: 1 | -1): void {
    const messages = sign * (last - first + 1);
    this.#totals.messages += messages;
    this.#totals.bytes += sign * (bytes.length + ROW_OVERHEAD_BYTES);
    const { outgoingTo } = this.#driver.host.memory;
    if (this.#index !== undefined) (outgoingTo[this.#index] as number) += messages;
  }
}

function inPackets(messages: readonly LinkMessage[]): LinkMessage[][] {
  const packets: LinkMessage[][] = [];
  let packet: LinkMessage[] = [];
  let bytes = Infinity;
  const bytesMax = PACKET_BYTES_MAX();
  const messagesMax = PACKET_MESSAGES_MAX();
  for (const message of messages) {
    bytes += message.payload.length;
    if (bytes > bytesMax || packet.length === messagesMax) {
      packet = [];
      packets.push(packet);
      bytes = message.payload.length;
    }
    packet.push(message);
  }
  return packets;
}
