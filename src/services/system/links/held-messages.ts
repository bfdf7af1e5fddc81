/**
 * The messages for members that are down, have failed or are incompatible. The partition takes them
 * from their links and stores them here, so that they block no message to another member.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { DELAYED } from '../messaging/frames.js';
import {
  decodeKept,
  encodeKept,
  type KeptMessage,
  ROW,
  ROW_OVERHEAD_BYTES,
  rowKey,
  rowsOf,
} from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import type { LinkDriver } from './link-host.js';
import type { MessageQueue, PoisonGuard } from './poison-guard.js';

interface HeldMessage {
  readonly number: number;
  readonly value: Uint8Array;
  next: HeldMessage | undefined;
}

/** The messages of one member, as a list. */
interface Mailbox extends MessageQueue {
  oldest: HeldMessage | undefined;
  newest: HeldMessage | undefined;
  /** The callbacks of `whenIdle`. Undefined unless the messages are being handled. */
  waiters: (() => void)[] | undefined;
}

/** Returns false if the member is down. */
type Handler = (message: KeptMessage, poison: Error | undefined) => boolean;

export class HeldMessages {
  count = 0;
  bytes = 0;
  readonly #driver: LinkDriver;
  readonly #guard: PoisonGuard;
  readonly #handler: Handler;
  readonly #mailboxes = new Map<Address, Mailbox>();
  /** It starts at the time, so that a message never inherits the suspicion of an earlier one. */
  #lastNumber: number;

  constructor(driver: LinkDriver, rows: readonly Row[], guard: PoisonGuard, handler: Handler) {
    this.#driver = driver;
    this.#guard = guard;
    this.#handler = handler;
    this.#lastNumber = Math.floor(driver.unixMs() * 1000);
    for (const { name, number, value } of rowsOf(ROW.held, rows)) this.#append(name, number, value);
  }

  members(): Iterable<Address> {
    return this.#mailboxes.keys();
  }

  has(member: Address): boolean {
    return this.count > 0 && this.#mailboxes.has(member);
  }

  hold(member: Address, message: KeptMessage): void {
    assert(this.#driver.exists(member), 'a message is held only for a member that exists');
    const value = encodeKept({ ...message, flags: message.flags | DELAYED });
    const number = this.#lastNumber + 1;
    this.#append(member, number, value);
    this.#driver.setRow(rowKey(ROW.held, member, number), value);
  }

  /** Called when a member runs again. It gets its messages in later turns. */
  release(member: Address): void {
    const mailbox = this.#mailboxes.get(member);
    if (mailbox === undefined || mailbox.waiters !== undefined) return;
    mailbox.waiters = [];
    this.#driver.post(() => this.#guard.run(mailbox));
  }

  /** Calls back once the member has handled its released messages, or is down again. */
  whenIdle(member: Address, callback: () => void): void {
    const { waiters } = this.#mailboxes.get(member) ?? {};
    if (waiters === undefined) callback();
    else waiters.push(callback);
  }

  /** Removes all messages of a member, and returns them. */
  takeAll(member: Address): KeptMessage[] {
    const mailbox = this.#mailboxes.get(member);
    const messages: KeptMessage[] = [];
    while (mailbox?.oldest !== undefined) messages.push(decodeKept(this.#shift(mailbox).value));
    if (mailbox !== undefined) this.#guard.forget(member);
    return messages;
  }

  #newMailbox(member: Address): Mailbox {
    const mailbox: Mailbox = {
      source: member,
      oldest: undefined,
      newest: undefined,
      waiters: undefined,
      peek: () => mailbox.oldest && { number: mailbox.oldest.number, isRepeated: true },
      take: (_, poison) => {
        // The message leaves first, because an overdue timer may remove the member with the rest.
        const held = this.#shift(mailbox);
        const isTaken = this.#handler(decodeKept(held.value), poison);
        if (!isTaken) this.#putBack(mailbox, held);
        return isTaken;
      },
      onIdle: () => {
        const { waiters = [] } = mailbox;
        mailbox.waiters = undefined;
        for (const callback of waiters) callback();
      },
    };
    return mailbox;
  }

  #append(member: Address, number: number, value: Uint8Array): void {
    const mailbox = getOrAdd(this.#mailboxes, member, () => this.#newMailbox(member));
    const held = { number, value, next: undefined };
    if (mailbox.newest !== undefined) mailbox.newest.next = held;
    mailbox.newest = held;
    mailbox.oldest ??= held;
    this.#lastNumber = Math.max(this.#lastNumber, number);
    this.count++;
    this.bytes += value.length + ROW_OVERHEAD_BYTES;
  }

  #shift(mailbox: Mailbox): HeldMessage {
    const held = mailbox.oldest;
    assert(held !== undefined, 'a member has the held message that it takes');
    mailbox.oldest = held.next;
    if (held.next === undefined) this.#mailboxes.delete(mailbox.source);
    this.#driver.setRow(rowKey(ROW.held, mailbox.source, held.number), undefined);
    this.count--;
    this.bytes -= held.value.length + ROW_OVERHEAD_BYTES;
    return held;
  }

  #putBack(mailbox: Mailbox, held: HeldMessage): void {
    assert(mailbox.oldest === held.next, 'a held message returns to its place in the order');
    mailbox.oldest = held;
    this.#mailboxes.set(mailbox.source, mailbox);
    this.#driver.setRow(rowKey(ROW.held, mailbox.source, held.number), held.value);
    this.count++;
    this.bytes += held.value.length + ROW_OVERHEAD_BYTES;
  }
}
