/** Runs the linearizability checker on the client histories of a run. */
import { type Model, models, type Operation, verify } from '../../checker/index.js';
import type { Histories } from '../../sim/index.js';
import { operationKey } from '../live/operation-log.js';

/** The checker's step budget, which keeps the browser responsive. */
const STEPS_MAX = 2_000_000;

export interface Verdict {
  readonly text: string;
  readonly isGood: boolean;
  /** The keys (see `operationKey`) of the operations that together form a violation. */
  readonly failing: ReadonlySet<string>;
  /** The first operation that could not be linearized. */
  readonly first: Operation | undefined;
}

export function checkHistories(histories: Histories): Verdict {
  const words: string[] = [];
  const failing = new Set<string>();
  let first: Operation | undefined;
  let isGood = true;
  for (const [name, history] of Object.entries(histories)) {
    const model = models[name as keyof typeof models] as Model<unknown> | undefined;
    if (model === undefined) continue;
    const result = verify(history, model, { steps: STEPS_MAX, explain: true });
    const outcome = result.verdict === 'unknown' ? 'the check did not finish' : result.verdict;
    words.push(`${name}: ${history.length} operations, ${outcome}`);
    if (result.verdict !== 'linearizable') isGood = false;
    if (result.verdict !== 'violation' || result.failure === undefined) continue;
    first ??= result.failure.failing;
    for (const operation of result.failure.core) failing.add(operationKey(operation));
  }
  return { text: words.join(' · '), isGood, failing, first };
}
