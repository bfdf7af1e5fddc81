/**
 * Prefixes of a part of a history. A prefix is what an observer knows at one instant: operations
 * that have not returned are open, and open reads are dropped. Every prefix of a linearizable
 * history is linearizable, so binary search finds the longest linearizable one.
 */
import type { Budget } from './budget.js';
import { type HistoryPart, searchOf } from './check.js';
import type { Model } from './model.js';
import type { Operation } from './operation.js';
import { timelineOf } from './timeline.js';

/** The step limit for checking one prefix. */
const STEPS = 200_000;

/** A prefix, with each operation's index in the whole part. */
export interface Prefix extends HistoryPart {
  readonly indices: readonly number[];
}

/** Returns the prefix that consists of the `known` calls and returns. */
function prefixOf<State>(model: Model<State>, part: HistoryPart, known: Int32Array): Prefix {
  const returned = new Set(known.filter((event) => event < 0).map((event) => ~event));
  const indices = [...known.filter((event) => event >= 0)].filter(
    (op) => returned.has(op) || !model.isReadOnly?.(part.operations[op] as Operation),
  );
  const operations = indices.map((op) => {
    const operation = part.operations[op] as Operation;
    return returned.has(op) ? operation : { ...operation, return: null, result: null };
  });
  const call = Float64Array.from(indices, (op) => part.spans.call[op] as number);
  const end = Float64Array.from(indices, (op) =>
    returned.has(op) ? (part.spans.end[op] as number) : Number.POSITIVE_INFINITY,
  );
  return { name: part.name, operations, spans: { call, end }, indices };
}

export interface LongestPrefix {
  /** The linearization of the longest linearizable prefix, as indices into the whole part. */
  readonly order: readonly number[];
  /** The operation whose return comes next and cannot be linearized. */
  readonly failing: number;
  /** The prefix that includes that return. */
  readonly shortestFailing: Prefix;
}

/**
 * Finds the longest linearizable prefix of `part`, which itself must not be linearizable. A prefix
 * counts as linearizable if the budget runs out before it is decided.
 */
export function longestPrefix<State>(
  model: Model<State>,
  part: HistoryPart,
  budget: Budget,
): LongestPrefix {
  const { events } = timelineOf(part.spans);
  const begin = (eventCount: number) => prefixOf(model, part, events.subarray(0, eventCount));
  // Invariant: the first `low` events are linearizable, and the first `high` events are not.
  let [low, high] = [0, events.length];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    const outcome = searchOf(model, begin(middle)).run(budget.share(STEPS));
    if (outcome === 'violation') high = middle;
    else low = middle;
  }
  const longest = begin(low);
  const search = searchOf(model, longest);
  search.run(budget.share(STEPS));
  return {
    order: search.order.map((op) => longest.indices[op] as number),
    failing: ~(events[low] as number),
    shortestFailing: begin(high),
  };
}
