/** All outgoing links of a driver: their writes, their probes, and the answers of the receivers. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { APPLICATION, ownerOf, serverOf, withoutServer } from '../messaging/addresses.js';
import { type Control, encodeControl, type LinkMessage } from '../messaging/frames.js';
import { type KeptMessage, numberAt, ROW, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import type { LinkDriver } from './link-host.js';
import { OutgoingLink, type OutgoingTotals } from './outgoing-link.js';

export const LINK_TIMER = 'links';
const TICK_MICROS = 50_000;
/** A link without progress gets a probe after 2, 4 and 8 ticks, and then at this interval. */
const PROBE_TICKS_MAX = 16;

export class Senders {
  readonly totals: OutgoingTotals = { messages: 0, bytes: 0 };
  readonly #driver: LinkDriver;
  readonly #onUndeliverable: (message: KeptMessage, error: Error) => void;
  readonly #links = new Map<Address, OutgoingLink>();
  /** The links with messages of this turn, and the functions that send them after the write. */
  #turn: { readonly links: Set<OutgoingLink>; readonly onStored: (() => void)[] } | undefined;
  /** The links that may have packets. */
  readonly #busy = new Set<OutgoingLink>();
  /** The links that may have rows to delete. That is not worth a write of its own at once. */
  readonly #untrimmed = new Set<OutgoingLink>();
  #isTimerSet = false;

  constructor(
    driver: LinkDriver,
    rows: readonly Row[],
    onUndeliverable: (message: KeptMessage, error: Error) => void,
  ) {
    this.#driver = driver;
    this.#onUndeliverable = onUndeliverable;
    const { outgoingTo } = driver.host.memory;
    if (outgoingTo.some((it) => it !== 0)) outgoingTo.fill(0);
    for (const { name, value } of rowsOf(ROW.sent, rows)) {
      this.#link(name).loadLast(numberAt(value));
    }
    for (const { name, value } of rowsOf(ROW.packet, rows)) {
      this.#link(name).loadPacket(value);
      this.#busy.add(this.#link(name));
    }
  }

  get hasTrims(): boolean {
    return this.#untrimmed.size > 0;
  }

  /** Sends the packets of earlier incarnations. */
  start(): void {
    for (const link of this.#busy) {
      if (this.mayExist(link.to)) link.pump();
      else this.#abandon(link);
    }
    this.#setTimer();
  }

  /** Only another server knows whether it has an actor. */
  mayExist(to: Address): boolean {
    const { host, names } = this.#driver;
    const server = serverOf(to);
    return server === '' ? host.drivers.has(to) : names.server !== '' && server !== names.server;
  }

  send(to: Address, message: LinkMessage): void {
    const link = this.#link(to);
    link.open.push(message);
    this.#open(link);
  }

  /** Adds the turn's packets to its write, and the trims if there is a write. */
  seal(): void {
    const turn = this.#turn;
    this.#turn = undefined;
    for (const link of turn?.links ?? []) {
      turn?.onStored.push(link.seal());
      this.#busy.add(link);
      this.#setTimer();
    }
    if (this.hasTrims && this.#driver.outbox.unwritten !== undefined) this.writeTrims();
  }

  writeTrims(): void {
    for (const link of this.#untrimmed) link.writeTrims();
    this.#untrimmed.clear();
  }

  onControl(from: Address, { kind, position, received, name }: Control): void {
    const link = this.#links.get(kind === 'unknown' ? name + serverOf(from) : from);
    if (!link?.hasPackets) return;
    this.#untrimmed.add(link);
    this.#setTimer();
    if (kind === 'unknown') this.#abandon(link);
    else if (kind === 'declined') this.#release(link, position, received);
    else {
      link.declinedAt = undefined;
      link.acknowledge(position);
      if (link.open.length > 0) this.#open(link);
      if (kind === 'gap') link.repairGap(received);
      else if (kind === 'status') link.resendAfter(received);
    }
    link.pump();
  }

  /** Called when a local receiver has restarted, and has lost the packets in its mailbox. */
  onRestart(name: Address): void {
    const link = this.#links.get(name);
    if (link?.hasPackets) link.probe();
  }

  onTimer(): void {
    this.#isTimerSet = false;
    this.writeTrims();
    for (const link of this.#busy) {
      const ticks = ++link.silentTicks;
      const isPowerOfTwo = ticks > 1 && (ticks & (ticks - 1)) === 0;
      if (!link.hasPackets) this.#busy.delete(link);
      else if (isPowerOfTwo || ticks % PROBE_TICKS_MAX === 0) this.#probe(link);
    }
    if (this.#busy.size > 0) this.#setTimer();
  }

  #probe(link: OutgoingLink): void {
    // Messages to a lossy receiver must not pile up while it is down.
    if (link.declinedAt !== undefined) {
      this.#release(link, link.declinedAt, Infinity);
      return;
    }
    link.probe();
    const server = serverOf(link.to);
    if (server === '') return;
    const question = { kind: 'probe', position: 0, received: 0 } as const;
    const name = withoutServer(link.to);
    this.#driver.send(APPLICATION + server, encodeControl({ ...question, name }));
  }

  /** Sends the messages of packets as a lossy link does: at most once. */
  #release(link: OutgoingLink, position: number, last: number): void {
    link.declinedAt = position;
    const messages = link.withdraw(position, last);
    link.writeTrims();
    this.#driver.outbox.whenStored(() => {
      for (const { payload } of messages) this.#driver.send(link.to, payload);
    });
  }

  #abandon(link: OutgoingLink): void {
    const { to } = link;
    const error = unknownReceiver(to);
    for (const message of link.withdraw(0)) {
      this.#onUndeliverable({ ...message, from: this.#driver.name, to }, error);
    }
    link.writeTrims();
  }

  /** The packets leave ahead of the turn's later effects, such as the answer to a call. */
  #open(link: OutgoingLink): void {
    if (this.#turn === undefined) {
      const onStored: (() => void)[] = [];
      this.#turn = { links: new Set(), onStored };
      this.#driver.outbox.holdBack();
      this.#driver.outbox.whenStored(() => {
        for (const send of onStored) send();
      });
    }
    this.#turn.links.add(link);
  }

  #link(to: Address): OutgoingLink {
    return getOrAdd(this.#links, to, () => new OutgoingLink(to, this.#driver, this.totals));
  }

  #setTimer(): void {
    if (this.#isTimerSet || !this.#driver.host.probes) return;
    this.#isTimerSet = true;
    this.#driver.setTimer(LINK_TIMER, TICK_MICROS);
  }
}

/** `to` is the router's name of the receiver. */
export function unknownReceiver(to: Address): ConclaveError {
  const name = ownerOf(withoutServer(to)) + serverOf(to);
  return new ConclaveError('NO_SUCH_ACTOR', `the system has no actor or family '${name}'`);
}
