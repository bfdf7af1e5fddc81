/**
 * Splits a history by key and checks each part. Linearizability is local (Herlihy & Wing, §3.3): a
 * history is linearizable if the operations on each key are. The keys take turns with growing step
 * limits, so that one slow key cannot hide a violation on another.
 */
import type { Budget } from './budget.js';
import { GeneralSearch } from './general-search.js';
import type { Allowance, JitSearch, SearchOutcome } from './jit-search.js';
import { type Model, outcomeIn, stateKey } from './model.js';
import { HistoryError, malformation, type Operation } from './operation.js';
import { byCall, type Spans } from './timeline.js';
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

function partOf<State>(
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
  const outcomes = parts.map((part): PartOutcome => {
    const order = quietOrder(model, part, budget);
    return { part, outcome: order === undefined ? 'unknown' : 'linearizable', order: order ?? [] };
  });
  const paused = new Map<HistoryPart, JitSearch>();
  for (let steps = FIRST_TURN_STEPS; ; steps *= 4) {
    for (const [at, { part, outcome: before }] of outcomes.entries()) {
      if (before !== 'unknown') continue;
      const search = paused.get(part) ?? searchOf(model, part);
      const outcome = search.run(budget.share(steps));
      outcomes[at] = { part, outcome, order: outcome === 'linearizable' ? search.order : [] };
      if (outcome === 'unknown') paused.set(part, search);
      else paused.delete(part);
    }
    if (paused.size === 0 || budget.isExhausted) return outcomes;
  }
}

// A fast path for keys whose operations rarely overlap, which is most keys of a large store. The
// history splits into small groups at the quiet moments when nothing is in flight. Trying every
// order of a group from every possible state gives the possible states after it. This is exact and
// avoids the setup cost of the full search, which handles all other keys.

/** The limits of the fast path: operations per group, and possible states between groups. */
const GROUP_MAX = 5;
const STATES_MAX = 8;

/** A possible state, with a linked list of the operations that led to it. */
interface Reached<State> {
  readonly state: State;
  readonly op: number;
  readonly before: Reached<State> | undefined;
}

/**
 * Returns a linearization as indices into the part's operations. Returns undefined if there is no
 * linearization, if a limit is exceeded, or if an operation has no result. The caller must then run
 * the full search.
 */
export function quietOrder<State>(
  model: Model<State>,
  { operations, spans }: HistoryPart,
  allowance: Allowance,
): readonly number[] | undefined {
  const { call, end } = spans;
  const ops = byCall(spans);
  let reached: readonly Reached<State>[] = [{ state: model.init(), op: -1, before: undefined }];
  for (let from = 0; from < ops.length;) {
    let last = end[ops[from] as number] as number;
    let to = from + 1;
    for (; to < ops.length && (call[ops[to] as number] as number) <= last; to++) {
      last = Math.max(last, end[ops[to] as number] as number);
    }
    const isMuch = to - from > GROUP_MAX || last === Number.POSITIVE_INFINITY;
    if (isMuch || !allowance.spend()) return undefined;
    const group = ops.subarray(from, to);
    reached =
      group.length === 1
        ? after(model, operations, reached, group[0] as number)
        : afterAll(model, { operations, spans }, reached, group);
    if (reached.length === 0 || reached.length > STATES_MAX) return undefined;
    from = to;
  }
  const order = new Array<number>(ops.length);
  let at = reached[0];
  for (let place = ops.length - 1; at !== undefined && place >= 0; place--) {
    order[place] = at.op;
    at = at.before;
  }
  return order;
}

/** Applies one operation to each state and keeps the results that the model accepts. */
function after<State>(
  model: Model<State>,
  operations: HistoryPart['operations'],
  reached: readonly Reached<State>[],
  op: number,
): Reached<State>[] {
  const next: Reached<State>[] = [];
  for (const before of reached) {
    const [isOk, state] = model.step(before.state, operations[op] as HistoryPart['operations'][0]);
    if (isOk) next.push({ state, op, before });
  }
  return next.length < 2 ? next : distinct(model, next);
}

function distinct<State>(model: Model<State>, reached: Reached<State>[]): Reached<State>[] {
  const byKey = new Map<string | number, Reached<State>>();
  for (const it of reached) {
    const key = stateKey(model, it.state);
    if (!byKey.has(key)) byKey.set(key, it);
  }
  return [...byKey.values()];
}

/**
 * Returns the states after all operations of a group, in any order that respects real time. It uses
 * dynamic programming over the subsets of the group, which are represented as bitmasks.
 */
function afterAll<State>(
  model: Model<State>,
  { operations, spans: { call, end } }: Pick<HistoryPart, 'operations' | 'spans'>,
  reached: readonly Reached<State>[],
  group: Int32Array,
): readonly Reached<State>[] {
  const full = (1 << group.length) - 1;
  const bySet: Reached<State>[][] = [[...reached]];
  for (let set = 1; set <= full; set++) {
    const states: Reached<State>[] = [];
    for (let at = 0; at < group.length; at++) {
      const others = bySet[set & ~(1 << at)] as Reached<State>[];
      if ((set & (1 << at)) === 0 || others.length === 0) continue;
      const op = group[at] as number;
      // Every operation that returned before this call must already be in the set.
      const isEarly = group.some((other, place) => {
        return (set & (1 << place)) === 0 && (end[other] as number) < (call[op] as number);
      });
      if (!isEarly) states.push(...after(model, operations, others, op));
    }
    bySet.push(states.length < 2 ? states : distinct(model, states));
  }
  return bySet[full] as Reached<State>[];
}
