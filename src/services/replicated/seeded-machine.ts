/**
 * Applies each operation with its `EntryValues`. From cluster version 7, an operation carries the
 * seed of the server that submitted it. The log thus shares and stores the seed, no operation can
 * precede it, and a snapshot need not contain it.
 */
import type { ApplyContext } from '../../../actors/rsm/state-machine.js';
import { withSource } from '../../runtime/globals/sources.js';
import { STRUCTURED } from '../../runtime/structured/structured-format.js';
import { EntryValues, SEED_BYTES } from './entry-values.js';
import { OLD_RESULTS, PlainMachine } from './plain-machine.js';

/** Precedes the seed, after a cluster's code tag. No encoded value begins with these bytes. */
export const SEEDED = Uint8Array.of(STRUCTURED, 0xfe);
/** Replaces `SEEDED` from cluster version 8. The operation's result is then kept or refused. */
export const SEEDED_8 = Uint8Array.of(STRUCTURED, 0xfd);

export class SeededMachine extends PlainMachine {
  /** The index of the last operation, and its position in that entry. */
  #index = 0;
  #position = 0;

  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    this.#position = context.index === this.#index ? this.#position + 1 : 0;
    this.#index = context.index;
    const isVersion8 = SEEDED_8.every((byte, at) => command[at] === byte);
    const isSeeded = isVersion8 || SEEDED.every((byte, at) => command[at] === byte);
    const seedEnd = isSeeded ? SEEDED.length + SEED_BYTES : 0;
    const seed = isSeeded ? command.subarray(SEEDED.length, seedEnd) : undefined;
    const values = new EntryValues(seed, context, this.#position);
    const results = isVersion8 ? undefined : OLD_RESULTS;
    return withSource(values, () => super.apply(command.subarray(seedEnd), context, results));
  }
}
