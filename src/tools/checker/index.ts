/**
 * The linearizability checker. It is pure, so it runs in Node.js, the simulator and the browser. It
 * has no clock of its own: pass `now` along with `timeoutMs`, or set a step limit. The public
 * `conclave/checker` entry point supplies `now`.
 */
export type { Failure, LinearizedStep } from './explain.js';
export { parseHistory } from './history-lines.js';
export type { Model } from './model.js';
export { withMissing } from './model.js';
export { models } from './models/index.js';
export {
  HistoryError,
  type Operation,
  type OperationResult,
  type Outcome,
  outcomeOf,
  type RecordedOperation,
  sinceFirstCall,
} from './operation.js';
export {
  type CheckOptions,
  type CheckResult,
  type Linearizable,
  type Unknown,
  type Violation,
  verify,
} from './verify.js';
