/**
 * Shrinks a failing history to a small subset that still fails, called its core. It removes only
 * operations whose removal cannot create a violation: reads and, in the `kv` model, writes that no
 * remaining read could have seen. The core therefore shows a real violation of the full history.
 */
import type { Budget } from './budget.js';
import { type HistoryPart, searchOf } from './check.js';
import type { Model } from './model.js';
import { observedStates, UNOBSERVED } from './observed-states.js';
import type { Operation } from './operation.js';
import { areValues, valueOperations } from './value-operations.js';

/** The step limit for checking one candidate subset. */
const STEPS = 20_000;

/**
 * Returns the indices of the core, including `failing`. If the budget runs out, the core may be
 * larger than necessary.
 */
export function failingCore<State>(
  model: Model<State>,
  part: HistoryPart,
  failing: number,
  budget: Budget,
): number[] {
  let kept = part.operations.map((_, op) => op);
  let size = kept.length;
  while (size >= 1 && budget.checkClock()) {
    const before = kept.length;
    for (let end = kept.length; end > 0 && budget.checkClock(); end -= size) {
      const chunk = new Set(kept.slice(Math.max(0, end - size), end));
      chunk.delete(failing);
      const rest = without(model, part, kept, chunk);
      if (rest.length === kept.length) continue;
      const outcome = searchOf(model, subset(part, rest)).run(budget.share(STEPS));
      if (outcome === 'violation') kept = rest;
    }
    // Repeat with single operations until nothing more can be removed.
    if (size === 1 && kept.length === before) break;
    size = size > 1 ? size >> 1 : 1;
  }
  return kept;
}

/** Returns `kept` without those operations of the chunk that are safe to remove. */
function without<State>(
  model: Model<State>,
  part: HistoryPart,
  kept: readonly number[],
  chunk: ReadonlySet<number>,
): number[] {
  const isRead = (op: number) => model.isReadOnly?.(part.operations[op] as Operation) === true;
  const readsGone = kept.filter((op) => !chunk.has(op) || !isRead(op));
  if (!areValues(model, part.operations)) return readsGone;
  const isSeen = seenWrites(subset(part, readsGone).operations, model.missing);
  return readsGone.filter((op, index) => !chunk.has(op) || isSeen(index));
}

/**
 * Returns a predicate for the writes that a read may have seen, judging by values and ignoring
 * time. This keeps the write of a stale value in the report, where the user expects to find it.
 */
function seenWrites(
  operations: readonly Operation[],
  missing: string | undefined,
): (index: number) => boolean {
  const call = new Float64Array(operations.length);
  const end = call.map(() => Number.POSITIVE_INFINITY);
  const { target, transitions } = observedStates(
    valueOperations(operations, { call, end }, missing),
  );
  return (index) => target[index] !== UNOBSERVED || (transitions[index]?.length ?? 0) > 0;
}

export function subset(part: HistoryPart, indices: readonly number[]): HistoryPart {
  return {
    name: part.name,
    operations: indices.map((op) => part.operations[op] as Operation),
    spans: {
      call: Float64Array.from(indices, (op) => part.spans.call[op] as number),
      end: Float64Array.from(indices, (op) => part.spans.end[op] as number),
    },
  };
}
