/** All outgoing links of a driver: their writes, their probes, and the answers of the receivers. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { APPLICATION, ownerOf, serverOf, withoutServer } from '../messaging/addresses.js';
import { type Control, encodeControl, type LinkMessage } from '../messaging/frames.js';
import { type KeptMessage, ROW, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import type { LinkDriver } from './link-host.js';
import { OutgoingLink, type OutgoingTotals } from './outgoing-link.js';

export const LINK_TIMER = 'links';
const TICK_MICROS = 50_000;
/** A link without progress gets a probe after 2, 4 and 8 ticks, and then at this interval. */
const PROBE_TICKS_MAX = 16;

/**
 * After the first time, the messages to a receiver that was last lossy are dropped, so that they do
 * not pile up while it is down. After the second, those to a server that is not among the peers
 * become dead letters. The application may add a peer after the start.
 */
const SILENCE_MICROS = { lossyReceiver: 3_000_000, unknownServer: 60_000_000 };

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
      this.#link(name).loadLast(value);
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
    assert(!turn || this.#driver.outbox.unwritten !== undefined, 'new packets wait for a write');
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
      link.isDeclined = false;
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
    const silentMicros = link.silentTicks * TICK_MICROS;
    if (link.isDeclined && silentMicros >= SILENCE_MICROS.lossyReceiver) {
      link.giveUp(0);
      link.writeTrims();
      return;
    }
    link.probe();
    const server = serverOf(link.to);
    if (server === '') return;
    const question = { kind: 'probe', position: 0, received: 0 } as const;
    const ask = (to: Address, name: Address): void => {
      this.#driver.send(to, encodeControl({ ...question, name }));
    };
    ask(APPLICATION + server, withoutServer(link.to));
    if (silentMicros >= SILENCE_MICROS.unknownServer) ask(APPLICATION, link.to);
  }

  /** Sends the messages of packets as a lossy link does: at most once. */
  #release(link: OutgoingLink, position: number, last: number): void {
    link.isDeclined = true;
    const messages = link.giveUp(position, last);
    link.writeTrims();
    this.#driver.outbox.whenStored(() => {
      for (const { payload } of messages) this.#driver.send(link.to, payload);
    });
  }

  #abandon(link: OutgoingLink): void {
    const { to } = link;
    const error = unknownReceiver(to);
    for (const message of link.giveUp(0)) {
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
  const remedy = 'put it back and retry the message, unless it was handled before a crash';
  return new ConclaveError('NO_SUCH_ACTOR', `there is no actor or family '${name}'; ${remedy}`);
}
