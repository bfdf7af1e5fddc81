/** Builds the JSON data that the script of the HTML report reads. */
import type { Budget } from '../budget.js';
import type { PartOutcome } from '../check.js';
import { clip, describeOperation } from '../describe.js';
import { explain, replay } from '../explain.js';
import type { SearchOutcome } from '../jit-search.js';
import { describeState, type Model, outcomeIn } from '../model.js';
import type { Operation } from '../operation.js';
import { byCall } from '../timeline.js';
import type { Examination } from '../verify.js';
import { visibleText } from '../visible-text.js';

/** Limits the operations in a report so that it opens quickly. Failing keys are included first. */
const OPERATIONS_MAX = 60_000;
/** At most this many failing keys get an explanation. */
const EXPLAINED_MAX = 12;

/** An operation in compact form. `client` is an index into `PageKey.clients`. */
type PageOperation = readonly [
  client: number,
  call: number,
  end: number | null,
  words: string,
  kind: 'read' | 'write' | 'remove',
  isInCore: 0 | 1,
];

/** A linearization of all operations, or of a prefix if the key fails. */
interface PageOrder {
  readonly name: string;
  /** Each operation's index and the state after it. */
  readonly steps: readonly (readonly [op: number, state: string])[];
}

export interface PageKey {
  readonly name: string;
  readonly outcome: SearchOutcome;
  readonly clients: readonly string[];
  readonly operations: readonly PageOperation[];
  readonly orders: readonly PageOrder[];
  readonly initial: string;
  /** The index of the operation that cannot be linearized, if any. */
  readonly failing: number | null;
}

export interface PageData {
  readonly title: string;
  readonly model: string;
  readonly operationCount: number;
  readonly keyCount: number;
  readonly failingCount: number;
  readonly undecidedCount: number;
  /** Failing keys first (smallest first), then undecided and linearizable keys (largest first). */
  readonly keys: readonly PageKey[];
}

export interface PageSource<State> {
  readonly title: string;
  readonly model: Model<State>;
  readonly examination: Examination;
  /** The budget for explaining further failing keys. */
  readonly budget: Budget;
}

const RANK = { violation: 0, unknown: 1, linearizable: 2 } as const;

export function pageData<State>(source: PageSource<State>): PageData {
  const { model } = source;
  const { outcomes } = source.examination;
  const sorted = [...outcomes].sort(
    (a, b) =>
      RANK[a.outcome] - RANK[b.outcome] ||
      (a.outcome === 'violation' ? 1 : -1) * (a.part.operations.length - b.part.operations.length),
  );
  const keys: PageKey[] = [];
  let remaining = OPERATIONS_MAX;
  for (const outcome of sorted) {
    remaining -= outcome.part.operations.length;
    if (remaining < 0 && keys.length > 0) break;
    keys.push(keyOf(source, outcome, keys.length));
  }
  const count = (wanted: SearchOutcome) =>
    outcomes.filter(({ outcome }) => outcome === wanted).length;
  return {
    title: source.title,
    model: model.name,
    operationCount: source.examination.result.operations,
    keyCount: outcomes.length,
    failingCount: count('violation'),
    undecidedCount: count('unknown'),
    keys,
  };
}

function keyOf<State>(
  source: PageSource<State>,
  { part, outcome, order }: PartOutcome,
  position: number,
): PageKey {
  const { model, examination, budget } = source;
  const isExplained = outcome === 'violation' && position < EXPLAINED_MAX;
  // `examine` sorts failing keys the same way and has already explained the first.
  const known = position === 0 ? examination.explanation : undefined;
  const reasons = isExplained ? (known ?? explain(model, part, budget)) : undefined;
  const sorted = [...byCall(part.spans)];
  const placeOf = new Map(sorted.map((op, place) => [op, place]));
  const core = new Set(reasons?.core);
  const clients = [...new Set(part.operations.map(({ client }) => client))].sort(byName);
  const named = (name: string, order: readonly number[]): PageOrder => ({
    name,
    steps: replay(model, part, order).map(({ state }, n) => [
      placeOf.get(order[n] as number) as number,
      clip(visibleText(state)),
    ]),
  });
  return {
    name: visibleText(part.name),
    outcome,
    clients: clients.map(visibleText),
    operations: sorted.map((op) =>
      operationOf(model, part.operations[op] as Operation, { clients, isInCore: core.has(op) }),
    ),
    orders: [
      ...(outcome === 'linearizable' ? [named('a linearization', order)] : []),
      ...(reasons ? [named('the longest linearizable prefix', reasons.longestPrefix)] : []),
      ...(reasons?.corePrefixes ?? []).map((prefix, n) =>
        named(`smallest part, order ${n + 1}`, prefix),
      ),
    ],
    initial: clip(visibleText(describeState(model, model.init()))),
    failing: reasons === undefined ? null : (placeOf.get(reasons.failing) as number),
  };
}

function operationOf<State>(
  model: Model<State>,
  operation: Operation,
  { clients, isInCore }: { readonly clients: readonly string[]; readonly isInCore: boolean },
): PageOperation {
  const isRead = model.isReadOnly?.(operation) ?? operation.op === 'get';
  const isRemoval = operation.op === 'delete' || operation.op === 'release';
  return [
    clients.indexOf(operation.client),
    operation.call,
    outcomeIn(model, operation) === 'maybe' ? null : operation.return,
    describeOperation(operation),
    isRead ? 'read' : isRemoval ? 'remove' : 'write',
    isInCore ? 1 : 0,
  ];
}

/** Compares names with numeric suffixes, so that `c2` sorts before `c10`. */
function byName(a: string, b: string): number {
  const numberOf = (name: string) => Number(/\d+$/.exec(name)?.[0] ?? -1);
  const stemOf = (name: string) => name.replace(/\d+$/, '');
  if (stemOf(a) !== stemOf(b)) return stemOf(a) < stemOf(b) ? -1 : 1;
  return numberOf(a) - numberOf(b);
}
