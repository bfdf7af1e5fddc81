/**
 * `conclave/checker` checks whether a history of concurrent operations is linearizable. It works
 * with histories recorded from any system.
 */

import { checkOptions } from '../../runtime/support/misspelt.js';
import { performance } from '../../runtime/support/timers.js';
import type { Model } from './model.js';
import { type RecordedOperation, sinceFirstCall } from './operation.js';
import { type CheckOptions, type CheckResult, verify } from './verify.js';

export type { Failure, LinearizedStep } from './explain.js';
export { parseHistory } from './history-lines.js';
export { type Model, withMissing } from './model.js';
export { models } from './models/index.js';
export type { Operation, OperationResult, Outcome, RecordedOperation } from './operation.js';
export { HistoryError, outcomeOf } from './operation.js';
export type { CheckOptions, CheckResult, Linearizable, Unknown, Violation } from './verify.js';

/**
 * Checks a history against a model. The operations may be in any order; see `Operation` for their
 * format. If the times are bigints, the times in the result are relative to the first call.
 *
 * There is no time limit by default. If `timeoutMs` passes first, the verdict is `unknown`. Throws
 * a `HistoryError` if an operation is malformed.
 *
 * @example
 * import { checkLinearizable, models } from 'conclave/checker';
 *
 * const history = [
 *   { client: 'a', op: 'put', key: 'k', value: '1', result: { ok: true }, call: 0, return: 10 },
 *   { client: 'b', op: 'get', key: 'k', result: { ok: true, value: null }, call: 20, return: 30 },
 * ];
 * checkLinearizable(history, models.kv).verdict; // 'violation': the read missed the write
 */
export function checkLinearizable<State>(
  history: Iterable<RecordedOperation>,
  model: Model<State>,
  options: CheckOptions = {},
): CheckResult {
  checkOptions('checkLinearizable', options, {
    timeoutMs: 0,
    now: 0,
    steps: 0,
    explain: 0,
  });
  return verify(sinceFirstCall(history), model, { now: () => performance.now(), ...options });
}
