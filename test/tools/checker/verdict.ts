/** Checks a history, for the tests that need only the verdict. */
import {
  checkLinearizable,
  type Model,
  models,
  type Operation,
} from '../../../src/tools/checker/public.js';

export const verdict = (
  history: readonly Operation[],
  model: Model<never> | Model = models.kv as Model,
) => checkLinearizable(history, model as Model).verdict;
