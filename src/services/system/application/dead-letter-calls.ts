/** The application's access to the dead letters of all actors and families. */
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError, usage } from '../../../runtime/support/errors.js';
import { checkCallOptions, OBJECT, STRING } from '../../../runtime/support/misspelt.js';
import { checkedLimit } from '../families/member-search.js';
import { endsOf, letterId, splitLetterId } from '../links/dead-letters.js';
import { selects } from '../links/letter-index.js';
import { decodeMessage, labelOf } from '../messaging/messages.js';
import type {
  CallOptions,
  DeadLetter,
  DeadLetterCalls,
  DeadLetterFilter,
  DeadLetterRepairs,
} from '../options.js';
import { decodeKept, type Letter } from '../storage/link-rows.js';
import { reportedError } from './inspection.js';
import type { SnapshotReader } from './snapshot-reader.js';

type Action = 'retry' | 'discard';
type Limits = Required<CallOptions>;
type Stores = ReadonlyMap<Address, { readonly reader: SnapshotReader; readonly persists: boolean }>;

/** All letters are ordered by their numbers, which follow the time, and then by their drivers. */
interface FoundLetter {
  readonly driver: Address;
  readonly number: number;
  readonly value: Uint8Array;
}

const FILTER_FIELDS = { receiver: STRING, limit: 0, cursor: STRING };
const LIST_OPTIONS = { ...FILTER_FIELDS, timeoutMs: 0, signal: 0 };
/** A repair by a filter has this many letters in flight, so that they share their writes. */
const REPAIRS_PER_BATCH = 256;

export function deadLetterCalls(
  placements: Stores,
  checked: (method: string, options?: CallOptions) => Limits,
): DeadLetterCalls {
  const stores = new Map([...placements].filter(([, { persists }]) => persists));
  const repair = (action: Action): DeadLetterCalls[Action] => {
    return (async (selection: string | DeadLetterFilter, options?: CallOptions) => {
      const limits = checked(action, options);
      if (typeof selection !== 'string') return repairAll(stores, action, selection, limits);
      const error = await repairOne(stores, action, selection, limits);
      if (error !== undefined) throw error;
      return undefined;
    }) as DeadLetterCalls[Action];
  };
  return {
    list: async (options) => {
      checkCallOptions('list', options, LIST_OPTIONS);
      const { receiver, limit, cursor, ...others } = options ?? {};
      const found = await find(stores, { receiver, limit, cursor }, checked('list', others));
      return found.map(describeLetter);
    },
    retry: repair('retry'),
    discard: repair('discard'),
  };
}

/** A driver that is down, or that runs release 0.10.0, answers with all its letters. */
async function find(
  stores: Stores,
  filter: DeadLetterFilter,
  limits: Limits,
): Promise<FoundLetter[]> {
  const { receiver, cursor } = filter;
  const limit = checkedLimit(filter.limit);
  const last = cursor === undefined ? { driver: '', number: -1 } : splitLetterId(cursor);
  if (cursor !== undefined && !/:\d+$/.test(cursor)) {
    throw usage("the cursor is not valid; pass the 'cursor' of a listed dead letter, or omit it");
  }
  const lists = [...stores].map(async ([driver, { reader }]) => {
    const after = driver > last.driver ? last.number - 1 : last.number;
    const letters = await reader.letters({ receiver, after, limit }, limits);
    return letters.flatMap(([number, value]): FoundLetter | [] => {
      if (number <= after) return [];
      const isSelected = receiver === undefined || selects(receiver, endsOf(decodeKept(value)).to);
      return isSelected ? { driver, number, value } : [];
    });
  });
  const found = (await Promise.all(lists)).flat();
  return found
    .sort((a, b) => a.number - b.number || (a.driver < b.driver ? -1 : 1))
    .slice(0, limit);
}

/** Resolves with the reason why the letter has stayed, if any. */
async function repairOne(
  stores: Stores,
  action: Action,
  id: string,
  limits: Limits,
): Promise<Error | undefined> {
  const { driver, number } = splitLetterId(id);
  const { reader } = stores.get(driver) ?? {};
  const problem = reader
    ? await reader.repair(action, number, limits)
    : new ConclaveError('NOT_FOUND', 'it does not exist; pass an id from list()');
  if (problem === undefined) return undefined;
  const { code, message, cause } = problem as ConclaveError;
  const text = `cannot ${action} the dead letter ${id}: ${message}`;
  return new ConclaveError(code, text, cause ? { cause } : {});
}

/** Selects all letters first, so that it never takes a letter that one of its retries causes. */
async function repairAll(
  stores: Stores,
  action: Action,
  filter: DeadLetterFilter,
  limits: Limits,
): Promise<DeadLetterRepairs> {
  checkFilter(`deadLetters.${action}`, filter);
  const ids = (await find(stores, filter, limits)).map((it) => letterId(it.driver, it.number));
  const failed: { id: string; error: Error }[] = [];
  for (let start = 0; start < ids.length; start += REPAIRS_PER_BATCH) {
    const batch = ids.slice(start, start + REPAIRS_PER_BATCH);
    const errors = await Promise.all(batch.map((id) => repairOne(stores, action, id, limits)));
    for (const [at, error] of errors.entries()) {
      if (error !== undefined) failed.push({ id: batch[at] as string, error });
    }
  }
  return { succeeded: ids.length - failed.length, failed };
}

/** A missing value must not widen the filter to letters that the caller did not mean. */
function checkFilter(method: string, filter: DeadLetterFilter): void {
  const fields = OBJECT.accepts(filter) ? Object.entries(filter) : [];
  if (fields.length === 0) {
    const examples = "{ receiver: 'order' }, or { limit: Infinity } for all letters";
    throw usage(`${method} needs the id of a letter, or a filter such as ${examples}`);
  }
  const [name] = fields.find(([, value]) => value === undefined) ?? [];
  if (name !== undefined) {
    throw usage(`'${name}' in the filter of ${method} is undefined; give it a value, or omit it`);
  }
  checkCallOptions(`the filter of ${method}`, filter, FILTER_FIELDS);
}

function describeLetter({ driver, number, value }: FoundLetter): DeadLetter {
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
    cursor: id,
  };
}
