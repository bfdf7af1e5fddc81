/**
 * Splits a history by key and checks each part. Linearizability is local (Herlihy & Wing, §3.3): a
 * history is linearizable if the operations on each key are. The keys take turns with growing step
 * limits, so that one slow key cannot hide a violation on another.
 */
import type { Budget } from './budget.js';
import { GeneralSearch } from './general-search.js';
import type { JitSearch, SearchOutcome } from './jit-search.js';
import { type Model, outcomeIn } from './model.js';
import { HistoryError, malformation, type Operation } from './operation.js';
import { quietOrder } from './quiet-search.js';
import type { Spans } from './timeline.js';
import { areValues, valueOperations } from './value-operations.js';
import { ValueSearch } from './value-search.js';

/** The step limit for a key's first turn. It quadruples in each further round. */
const FIRST_TURN_STEPS = 20_000;

/** The operations on one key, without those that neither change nor observe the state. */
export interface HistoryPart {
  /** The key, or the value that the model's `partition` returned. */
  readonly name: string;
  readonly operations: readonly Operation[];
  readonly spans: Spans;
}

/** A part whose search is paused between turns. */
interface Pending {
  readonly part: HistoryPart;
  readonly search: JitSearch;
}

export interface PartOutcome {
  readonly part: HistoryPart;
  readonly outcome: SearchOutcome;
  /** The linearization as indices into `part.operations`, or empty if none was found. */
  readonly order: readonly number[];
}

/** Splits a history into parts. Throws a `HistoryError` if an operation is malformed. */
export function partsOf<State>(model: Model<State>, history: Iterable<Operation>): HistoryPart[] {
  const byName = new Map<string, Operation[]>();
  let place = 0;
  for (const operation of history) {
    place++;
    const problem = malformation(operation) ?? model.refuse?.(operation);
    if (problem !== undefined) throw new HistoryError(place, problem);
    if (outcomeIn(model, operation) === 'nothing') continue;
    const name = model.partition === undefined ? operation.key : model.partition(operation);
    const others = byName.get(name);
    if (others === undefined) byName.set(name, [operation]);
    else others.push(operation);
  }
  return [...byName].map(([name, operations]) => partOf(model, name, operations));
}

export function partOf<State>(
  model: Model<State>,
  name: string,
  claims: readonly Operation[],
): HistoryPart {
  const operations: Operation[] = [];
  const call = new Float64Array(claims.length);
  const end = new Float64Array(claims.length);
  for (const operation of claims) {
    const isOpen = outcomeIn(model, operation) === 'maybe';
    // A read without a result neither observes nor changes the state.
    if (isOpen && model.isReadOnly?.(operation) === true) continue;
    const at = operations.push(operation) - 1;
    call[at] = operation.call;
    end[at] = isOpen ? Number.POSITIVE_INFINITY : (operation.return as number);
  }
  const { length } = operations;
  return {
    name,
    operations,
    spans: { call: call.subarray(0, length), end: end.subarray(0, length) },
  };
}

export function searchOf<State>(
  model: Model<State>,
  { operations, spans }: HistoryPart,
): JitSearch {
  return areValues(model, operations)
    ? new ValueSearch(valueOperations(operations, spans, model.missing))
    : new GeneralSearch(model, operations, { spans });
}

/** Checks each part within the budget. The outcomes are in the same order as the parts. */
export function decideParts<State>(
  model: Model<State>,
  parts: readonly HistoryPart[],
  budget: Budget,
): PartOutcome[] {
  const outcomes = new Map<HistoryPart, PartOutcome>();
  const crowded: HistoryPart[] = [];
  for (const part of parts) {
    const order = quietOrder(model, part, budget);
    if (order === undefined) crowded.push(part);
    else outcomes.set(part, { part, outcome: 'linearizable', order });
  }
  let pending: Pending[] | undefined;
  for (let steps = FIRST_TURN_STEPS; pending === undefined || pending.length > 0; steps *= 4) {
    const left: Pending[] = [];
    const turns: Iterable<Pending> = pending ?? searches(model, crowded);
    for (const { part, search } of turns) {
      const outcome = search.run(budget.share(steps));
      outcomes.set(part, { part, outcome, order: outcome === 'linearizable' ? search.order : [] });
      if (outcome === 'unknown') left.push({ part, search });
    }
    if (budget.isExhausted) break;
    pending = left;
  }
  return parts.map((part) => outcomes.get(part) as PartOutcome);
}

function* searches<State>(model: Model<State>, parts: readonly HistoryPart[]): Iterable<Pending> {
  for (const part of parts) yield { part, search: searchOf(model, part) };
}
