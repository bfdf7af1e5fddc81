/** The application's access to the dead letters of all actors and families. */
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { endsOf, letterId, type StoredLetter, splitLetterId } from '../links/dead-letters.js';
import { decodeMessage, labelOf } from '../messaging/messages.js';
import type { CallOptions, DeadLetter, DeadLetterCalls } from '../options.js';
import { decodeKept, type Letter } from '../storage/link-rows.js';
import { reportedError } from './inspection.js';
import type { SnapshotReader } from './snapshot-reader.js';

type CheckOptions = (method: string, options?: CallOptions) => Required<CallOptions>;

export function deadLetterCalls(
  placements: ReadonlyMap<Address, { readonly reader: SnapshotReader; readonly persists: boolean }>,
  checked: CheckOptions,
): DeadLetterCalls {
  const stores = new Map([...placements].filter(([, { persists }]) => persists));
  const repair = (action: 'retry' | 'discard'): DeadLetterCalls['retry'] => {
    return async (id, options) => {
      if (typeof id !== 'string') throw usage(`deadLetters.${action} needs the id of a letter`);
      const limits = checked(action, options);
      const { driver, number } = splitLetterId(id);
      const { reader } = stores.get(driver) ?? {};
      const problem = reader
        ? await reader.repair(action, number, limits)
        : new ConclaveError('NOT_FOUND', 'it does not exist; pass an id from list()');
      if (problem === undefined) return;
      const { code, message, cause } = problem as ConclaveError;
      const text = `cannot ${action} the dead letter ${id}: ${message}`;
      throw new ConclaveError(code, text, cause ? { cause } : {});
    };
  };
  return {
    list: async (options) => {
      const limits = checked('list', options);
      const lists = [...stores].map(async ([name, { reader }]) => {
        return (await reader.letters(limits)).map((it) => describeLetter(name, it));
      });
      const letters = (await Promise.all(lists)).flat();
      return letters.sort((a, b) => a.createdAt.getTime() - b.createdAt.getTime());
    },
    retry: repair('retry'),
    discard: repair('discard'),
  };
}

function describeLetter(driver: Address, [number, value]: StoredLetter): DeadLetter {
  const letter = decodeKept<Letter>(value);
  const { payload, error, createdMs } = letter;
  const { from: sender, to: receiver } = endsOf(letter);
  const { event = { type: labelOf(payload) ?? '' }, input } = decodeMessage(payload) ?? {};
  const id = letterId(driver, number);
  return {
    id,
    sender,
    receiver,
    event,
    ...(input !== undefined && { input }),
    error: reportedError(error),
    createdAt: new Date(createdMs),
  };
}
