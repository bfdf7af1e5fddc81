/**
 * `conclave/checker`: is a history of concurrent operations linearizable? It is for histories of
 * any system that can write them down.
 *
 *     const result = checkLinearizable(history, models.kv, { timeoutMs: 10_000 });
 *     if (result.verdict === 'violation') console.log(result.failure);
 */

import { type CheckOptions, type CheckResult, sinceFirstCall, verify } from './checker/index.js';
import type { Model } from './checker/model.js';
import type { RecordedOperation } from './checker/operation.js';
import { performance } from './timers.js';

export {
  type CheckOptions,
  type CheckResult,
  type Failure,
  HistoryError,
  type Linearizable,
  type LinearizedStep,
  type Model,
  models,
  type Operation,
  type OperationResult,
  type Outcome,
  outcomeOf,
  parseHistory,
  type RecordedOperation,
  type Unknown,
  type Violation,
  withMissing,
} from './checker/index.js';

/**
 * Checks the history against the model. `timeoutMs` is real time, without limit by default; when it
 * has passed, the verdict is `unknown`. Operations come in any order; see `Operation` for their
 * form. Where times are bigints, those of the result count from the first call. Throws a
 * `HistoryError` when one is malformed.
 */
export function checkLinearizable<State>(
  history: Iterable<RecordedOperation>,
  model: Model<State>,
  options: CheckOptions = {},
): CheckResult {
  return verify(sinceFirstCall(history), model, { now: () => performance.now(), ...options });
}
