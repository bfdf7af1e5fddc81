/**
 * The reliable links of one driver. A message on such a link is handled exactly once and in order,
 * or is kept as a dead letter, because at each moment it is in one of these places on disk:
 *
 *     the sender's packets ──▶ the receiver's state
 *              │           ├─▶ its held messages ──▶ its state
 *              ▼           │           ▼
 *        dead letters      └─▶ its dead letters
 *
 * Each arrow is one atomic write, together with the step that causes it. The sender repeats a
 * packet until it is acknowledged, and the receiver's stored position reveals the duplicates.
 *
 * A driver always takes packets, because backpressure between actors can deadlock. One limit for
 * the whole system stops new work at its sources instead; see `backpressure.ts`.
 */
import type { AnyEventObject } from 'xstate';
import type { Address, Envelope, Outgoing } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { APPLICATION, serverOf, withoutServer } from '../messaging/addresses.js';
import { controlOf, DELAYED, EXPECTED, packetOf } from '../messaging/frames.js';
import type { KeptMessage } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import { DeadLetters, endsOf } from './dead-letters.js';
import { HeldMessages } from './held-messages.js';
import { type LinkDriver, type LinkMemory, OWN_CELLS, SYSTEM_CELLS } from './link-host.js';
import { MUTEX_TIMER, PoisonGuard } from './poison-guard.js';
import { Receivers } from './receivers.js';
import { LINK_TIMER, Senders, unknownReceiver } from './senders.js';

/** The limit for the waiting messages and dead letters of a system. */
const BACKLOG_BYTES_MAX = limit('links.backlogBytes', 256 * 1024 * 1024, [1, 16 * 1024]);
/** A driver counts its part in this unit, so that it seldom writes to memory that all share. */
const BACKLOG_UNIT_BYTES = 4096;
export const BACKLOG_REMEDY =
  'see health(), repair the receivers, and retry or discard the dead letters';

/** The size of all waiting messages and dead letters of the system. */
export function backlogBytesOf({ system }: LinkMemory): number {
  return (system[SYSTEM_CELLS.backlog] as number) * BACKLOG_UNIT_BYTES;
}

export function backlogLimitOf({ system }: LinkMemory): number {
  return Math.min(BACKLOG_BYTES_MAX(), system[SYSTEM_CELLS.backlogShare] || Infinity);
}

export class Links {
  readonly held: HeldMessages;
  readonly letters: DeadLetters;
  readonly #driver: LinkDriver;
  readonly #isReliable: boolean;
  readonly #guard: PoisonGuard;
  readonly #senders: Senders;
  readonly #receivers: Receivers;
  /** The size of this turn's messages, which the shared count does not include yet. */
  #unsealedBytes = 0;

  /** `rows` are those of the driver's log. */
  constructor(driver: LinkDriver, rows: readonly Row[]) {
    this.#driver = driver;
    this.#isReliable = driver.host.drivers.get(driver.name)?.isReliable === true;
    this.#guard = new PoisonGuard(driver, rows);
    this.letters = new DeadLetters(driver, rows);
    this.held = new HeldMessages(driver, rows, this.#guard, (message, poison) => {
      return this.#handle(message, poison, { mayCreate: false });
    });
    this.#senders = new Senders(driver, rows, (message, error) => {
      this.letters.add(message, error, { mayCreate: true });
    });
    this.#receivers = new Receivers(driver, rows, this.#guard, (message, poison) => {
      if (this.#handle(message, poison, { mayCreate: true })) return;
      this.held.hold(endsOf(message).to, message);
    });
    this.#publishCounts();
    if (this.#senders.totals.messages > 0) driver.post(() => this.#senders.start());
  }

  get isFull(): boolean {
    const { memory } = this.#driver.host;
    const unsealedUnits = Math.floor(this.#unsealedBytes / BACKLOG_UNIT_BYTES);
    return backlogBytesOf(memory) + unsealedUnits * BACKLOG_UNIT_BYTES > backlogLimitOf(memory);
  }

  /** Returns the refusal of a call, if the backlog is full. */
  backlogError(): ConclaveError | undefined {
    if (!this.isFull) return undefined;
    const mebibytes = Number((backlogLimitOf(this.#driver.host.memory) / 2 ** 20).toFixed(2));
    const problem = `its waiting messages and dead letters exceed ${mebibytes} MiB`;
    const message = `the system takes no calls, because ${problem}; ${BACKLOG_REMEDY}`;
    return new ConclaveError('LIMIT', message);
  }

  /** Returns false if the message does not take a reliable link. */
  send(message: Outgoing, event: AnyEventObject): boolean {
    const name = this.receiverOf(message);
    if (name === undefined) return false;
    const flags = this.#driver.host.drivers.get(name)?.handles(event) ? EXPECTED : 0;
    this.#senders.send(name, { payload: message.payload as Uint8Array, flags });
    this.#unsealedBytes += message.payload.length;
    return true;
  }

  /** The other end of the message's reliable link, or undefined if its link is lossy. */
  receiverOf({ to, rpc }: Outgoing): Address | undefined {
    if (!this.#isReliable || rpc !== undefined) return undefined;
    const { host, names } = this.#driver;
    const name = serverOf(to) === names.server ? withoutServer(to) : to;
    // An actor on another server says itself whether it is reliable; see `Receivers.decline`.
    const isRemoteActor = name.includes('@') && withoutServer(name) !== APPLICATION;
    return (host.drivers.get(name)?.isReliable ?? isRemoteActor) ? name : undefined;
  }

  /** Whether all traffic from this sender consists of frames. */
  isLinkedTo(from: Address): boolean {
    return this.#isReliable && this.#driver.host.drivers.get(from)?.isReliable === true;
  }

  onFrame({ from, payload }: Envelope): void {
    const { packet, flags = 0 } = packetOf(payload) ?? {};
    const control = controlOf(payload);
    if (control?.kind === 'probe') this.#receivers.onProbe(from);
    else if (control !== undefined) this.#senders.onControl(from, control);
    else if (packet === undefined) return;
    else if (this.#isReliable) this.#receivers.onPacket(from, packet, flags);
    else this.#receivers.decline(from, packet);
  }

  /** Returns false if the timer is not one of the links. */
  onTimer(name: string): boolean {
    if (name === LINK_TIMER) this.#senders.onTimer();
    else if (name === MUTEX_TIMER) this.#guard.onTimer();
    else return false;
    return true;
  }

  onRestart(name: Address): void {
    this.#senders.onRestart(name);
  }

  onRemoval(member: Address): void {
    for (const message of this.held.takeAll(member)) {
      const error = new ConclaveError('NOT_FOUND', `'${member}' was removed before it could run`);
      this.letters.add(message, error, { mayCreate: false });
    }
  }

  /** Adds the links' rows to the turn's write. */
  seal(): void {
    this.#receivers.seal();
    this.#senders.seal();
    this.#unsealedBytes = 0;
    this.#publishCounts();
  }

  /**
   * Returns true while `close` should wait. Acknowledged packets must be gone from the log, or a
   * deploy that removes their receiver would turn them into dead letters.
   */
  drain(): boolean {
    if (!this.#senders.hasTrims) return this.#guard.isWaiting;
    this.#driver.post(() => this.#senders.writeTrims());
    return true;
  }

  /** Passes a dead letter to its receiver again, or discards it. Returns why that has failed. */
  repair(action: 'retry' | 'discard', number: number): Error | undefined {
    const letter = this.letters.find(number);
    if (letter === undefined) {
      return new ConclaveError(
        'NOT_FOUND',
        'it does not exist, or was already retried or discarded',
      );
    }
    const { from, to, payload, mayCreate } = letter;
    const message = { from, to, payload, flags: letter.flags | DELAYED };
    const error = action === 'retry' ? this.#retry(message, { mayCreate }) : undefined;
    if (error === undefined) this.letters.remove(number);
    return error;
  }

  #retry(message: KeptMessage, options: { readonly mayCreate: boolean }): Error | undefined {
    const driver = this.#driver;
    const { to } = message;
    if (to === driver.name) {
      // The effects of the step must wait for the letter's removal.
      driver.outbox.holdBack();
      return driver.deliver(message, options)?.error;
    }
    if (!this.#senders.mayExist(to)) return unknownReceiver(to);
    this.#senders.send(to, message);
    return undefined;
  }

  /** Returns false if the message must wait for its member. */
  #handle(
    message: KeptMessage,
    poison: Error | undefined,
    options: { readonly mayCreate: boolean },
  ): boolean {
    const driver = this.#driver;
    const { reason, error = poison } =
      (poison ? undefined : driver.deliver(message, options)) ?? {};
    if (reason === 'down') return false;
    if (error === undefined) return true;
    const mayCreate = options.mayCreate && !driver.exists(endsOf(message).to);
    this.letters.add(message, error, { mayCreate });
    return true;
  }

  #publishCounts(): void {
    const { own, system } = this.#driver.host.memory;
    const { totals } = this.#senders;
    own[OWN_CELLS.outgoing] = totals.messages;
    own[OWN_CELLS.held] = this.held.count;
    own[OWN_CELLS.deadLetters] = this.letters.count;
    const bytes = totals.bytes + this.held.bytes + this.letters.bytes;
    assert(totals.messages >= 0 && bytes >= 0, 'the counts of a backlog are not negative');
    const change = Math.floor(bytes / BACKLOG_UNIT_BYTES) - (own[OWN_CELLS.backlog] as number);
    if (change === 0) return;
    (own[OWN_CELLS.backlog] as number) += change;
    Atomics.add(system, SYSTEM_CELLS.backlog, change);
  }
}
