/** Finds one page of a driver's dead letters, so that a list in pages reads each letter once. */
import { firstIndex } from '../../../../actors/kv/key-order.js';
import type { Address } from '../../../../actors/ports.js';
import { memberOf, serverOf } from '../messaging/addresses.js';

export interface LetterQuery {
  /** The name of an actor or a family, or the address of a member. */
  readonly receiver: string | undefined;
  /** Only the letters with a higher number are selected. */
  readonly after: number;
  readonly limit: number;
}

/** Whether the `receiver` of a query selects a letter to this address. */
export function selects(receiver: LetterQuery['receiver'], to: Address): boolean {
  if (receiver === undefined || receiver === to) return true;
  const { family } = memberOf(to) ?? {};
  return family !== undefined && receiver === family + serverOf(to);
}

/** The numbers of the letters for one `receiver`, in ascending order. */
export class LetterIndex {
  readonly receiver: LetterQuery['receiver'];
  /** The list still has the numbers of removed letters, so its owner replaces it at times. */
  readonly numbers: number[] = [];

  constructor(receiver: LetterQuery['receiver']) {
    this.receiver = receiver;
  }

  /** `to` is called only if the index has a receiver, because it must decode the letter. */
  add(number: number, to: () => Address): void {
    if (this.receiver === undefined || selects(this.receiver, to())) this.numbers.push(number);
  }

  *after(number: number): Generator<number> {
    const { numbers } = this;
    for (let at = firstIndex(numbers, (it) => it > number); at < numbers.length; at++) {
      yield numbers[at] as number;
    }
  }
}
