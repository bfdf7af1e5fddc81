/** Predicts which of the messages in a backup would become dead letters after a deploy. */
import type { Address } from '../../../../actors/ports.js';
import { innerTypeOf } from '../child-table.js';
import type { LocalDriver } from '../links/link-host.js';
import { ownerOf, serverOf } from '../messaging/addresses.js';
import { EXPECTED, type LinkMessage, messagesOf } from '../messaging/frames.js';
import { decodeMessage } from '../messaging/messages.js';
import { decodeKept, type KeptMessage, ROW, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';

export class PendingMessages {
  readonly #drivers: ReadonlyMap<Address, LocalDriver>;
  /** The number of messages, by the words that describe them. */
  readonly #counts = new Map<string, number>();

  /** `drivers` are those of the new module. */
  constructor(drivers: ReadonlyMap<Address, LocalDriver>) {
    this.#drivers = drivers;
  }

  /** `rows` are those of one log. */
  add(rows: Iterable<Row>): void {
    for (const { name, value } of rowsOf(ROW.packet, rows)) {
      for (const message of serverOf(name) === '' ? messagesOf(value) : [])
        this.#add(name, message);
    }
    for (const { value } of rowsOf(ROW.held, rows)) {
      const message = decodeKept<KeptMessage>(value);
      this.#add(message.to, message);
    }
  }

  /** A backup may have packets whose receiver has already handled them. */
  warnings(): string[] {
    return [...this.#counts].map(([what, count]) => {
      return `up to ${count} pending ${what}, so they become dead letters`;
    });
  }

  #add(to: Address, { payload, flags }: LinkMessage): void {
    const driver = this.#drivers.get(to);
    const event = decodeMessage(payload)?.event ?? { type: '' };
    if (driver !== undefined && ((flags & EXPECTED) === 0 || driver.handles(event))) return;
    const problem = driver === undefined ? 'is not in the module' : 'no longer handles them';
    const what = `'${innerTypeOf(event)}' messages go to '${ownerOf(to)}', which ${problem}`;
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }
}
