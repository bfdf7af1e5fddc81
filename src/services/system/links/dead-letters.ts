/** The messages that their receivers could not handle. They stay until the application decides. */
import type { Address } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { DEAD_LETTER_EVENT } from '../../../runtime/host/control-protocol.js';
import { describeFailure, type Failure } from '../../../runtime/host/failure.js';
import { senderAddress, serverOf } from '../messaging/addresses.js';
import { labelOf, type Route, routeOf } from '../messaging/messages.js';
import {
  decodeKept,
  encodeKept,
  type KeptMessage,
  type Letter,
  ROW,
  ROW_OVERHEAD_BYTES,
  rowKey,
  rowsOf,
} from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';
import { LetterIndex, type LetterQuery } from './letter-index.js';
import type { LinkDriver } from './link-host.js';

/** A letter keeps this much of each text in its error, so that it fits into a record. */
const ERROR_TEXT_LENGTH_MAX = 4096;
const ERROR_FIELDS_MAX = 8;

/** A dead letter as its driver stores it. */
export type StoredLetter = readonly [number: number, value: Uint8Array];

export class DeadLetters {
  bytes = 0;
  readonly #driver: LinkDriver;
  readonly #letters = new Map<number, Uint8Array>();
  /** It starts at the time, so that the id of a discarded letter is not used again. */
  #lastNumber: number;
  /** The index for the receiver of the last query. */
  #index: LetterIndex | undefined;

  constructor(driver: LinkDriver, rows: readonly Row[]) {
    this.#driver = driver;
    this.#lastNumber = Math.floor(driver.unixMs() * 1000);
    for (const [number, value] of lettersIn(rows)) this.#note(number, value);
  }

  get count(): number {
    return this.#letters.size;
  }

  list(query?: LetterQuery): StoredLetter[] {
    if (query === undefined) return [...this.#letters];
    const { receiver, after, limit } = query;
    if (this.#index === undefined || this.#index.receiver !== receiver) {
      this.#index = new LetterIndex(receiver);
      for (const [number, value] of this.#letters) this.#addToIndex(number, value);
    }
    const existing = this.#index.after(after).filter((it) => this.#letters.has(it));
    return Array.from(existing.take(limit), (it) => [it, this.#letters.get(it) as Uint8Array]);
  }

  find(number: number): Letter | undefined {
    const value = this.#letters.get(number);
    return value && decodeKept(value);
  }

  add(message: KeptMessage, error: Error, { mayCreate }: Pick<Letter, 'mayCreate'>): void {
    const { name, host, outbox } = this.#driver;
    const createdMs = this.#driver.unixMs();
    const number = Math.max(this.#lastNumber + 1, Math.floor(createdMs * 1000));
    const failure = shortened(describeFailure(error));
    const value = encodeKept({ ...message, error: failure, createdMs, mayCreate });
    this.#note(number, value);
    this.#driver.setRow(rowKey(ROW.letter, '', number), value);
    const { from: sender, to: receiver } = endsOf(message);
    const id = letterId(name, number);
    const what = `'${labelOf(message.payload)}' from '${sender}' to '${receiver}'`;
    const text = `keeps ${what} as the dead letter ${id}: ${failure.message}`;
    const fields = { id, sender, receiver, ...(failure.cause && { error: failure.cause }) };
    outbox.whenStored(() => host.warn(DEAD_LETTER_EVENT, text, fields));
  }

  remove(number: number): void {
    const value = this.#letters.get(number);
    assert(value !== undefined, 'a dead letter exists until it is removed');
    this.bytes -= value.length + ROW_OVERHEAD_BYTES;
    this.#letters.delete(number);
    if ((this.#index?.numbers.length ?? 0) > 2 * this.count) this.#index = undefined;
    this.#driver.setRow(rowKey(ROW.letter, '', number), undefined);
  }

  #note(number: number, value: Uint8Array): void {
    assert(!this.#letters.has(number), 'a new dead letter replaces no other');
    this.#letters.set(number, value);
    this.#lastNumber = Math.max(this.#lastNumber, number);
    this.bytes += value.length + ROW_OVERHEAD_BYTES;
    this.#addToIndex(number, value);
  }

  #addToIndex(number: number, value: Uint8Array): void {
    this.#index?.add(number, () => endsOf(decodeKept(value)).to);
  }
}

export function lettersIn(rows: Iterable<Row>): StoredLetter[] {
  return rowsOf(ROW.letter, rows).map(({ number, value }) => [number, value]);
}

/** The id names the driver that has the letter. It has no space, so it fits into a URL's path. */
export function letterId(driver: Address, number: number): string {
  return `${driver.replace(' partition ', '@')}:${number}`;
}

export function splitLetterId(id: string): { driver: Address; number: number } {
  const at = id.lastIndexOf(':');
  return { driver: id.slice(0, at).replace('@', ' partition '), number: Number(id.slice(at + 1)) };
}

/** Returns the sender and the receiver as the machines name them. */
export function endsOf(message: KeptMessage): Route {
  const route = routeOf(message.payload);
  const to = route === undefined ? message.to : route.to + serverOf(message.to);
  return { from: senderAddress(message, route), to };
}

function shortened({ cause, fields = {}, ...texts }: Failure): Failure {
  const cut = (object: object) => {
    const entries = Object.entries(object).slice(0, ERROR_FIELDS_MAX);
    const cutText = (it: unknown) =>
      typeof it === 'string' ? it.slice(0, ERROR_TEXT_LENGTH_MAX) : it;
    return Object.fromEntries(entries.map((entry) => entry.map(cutText)));
  };
  return { ...cut(texts), fields: cut(fields), ...(cause && { cause: shortened(cause) }) };
}
