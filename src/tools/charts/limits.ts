/** The size limit of drawings. Exports need no layout, so they have no limit. */
import { type ChartModel, statesOf } from '../../runtime/chart-model/model.js';
import { ConclaveError } from '../../runtime/support/errors.js';

/** Nested states and regions count, and the root does not. */
const STATES_MAX = 500;

/** Throws `INPUT` if a chart has too many states to draw. */
export function checkDrawable({ name, root }: ChartModel): void {
  checkStateCount(name, statesOf(root).length - 1);
}

export function checkStateCount(name: string, count: number): void {
  if (count <= STATES_MAX) return;
  throw new ConclaveError(
    'INPUT',
    `cannot draw '${name}': the machine has ${count.toLocaleString('en-US')} states, and the ` +
      `limit is ${STATES_MAX}; split the machine, or export it as dot, mermaid, scxml or json`,
  );
}
