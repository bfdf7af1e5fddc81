/** Reads from the chart of a user's machine which events it handles. No guard is evaluated. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { type ChartModel, type StateModel, statesOf } from '../../../runtime/chart-model/model.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { RESTORED } from '../../../services/system/messaging/messages.js';

/** Identifies a chart. Two sources of the same chart are the same object. */
export interface ChartSource {
  /** The id of the machine. */
  readonly id: string;
  /** The `ChartModel` as JSON text. Undefined for the built-in chart with this id. */
  readonly text: string | undefined;
}

const STATES = new WeakMap<ChartSource, readonly StateModel[]>();

/** Returns the root and its descendants, or nothing if the chart is missing or malformed. */
export function statesOfChart(chart: ChartSource | undefined): readonly StateModel[] {
  if (chart?.text === undefined) return [];
  return getOrAdd(STATES, chart, () => {
    try {
      return statesOf((JSON.parse(chart.text ?? '') as ChartModel).root);
    } catch {
      // A trace file may have a malformed chart, which the chart pane reports.
      return [];
    }
  });
}

/** False for `always`, and for the events of timers, invokes and restarts. */
export function isSendable(type: string | undefined): type is string {
  return type !== undefined && !type.startsWith('xstate.') && type !== RESTORED;
}

/** `descriptor` is the event of a transition, which may be a wildcard such as `order.*`. */
export function matchesEvent(descriptor: string | undefined, type: string): boolean {
  if (descriptor === type || descriptor === '*') return true;
  return descriptor?.endsWith('.*') === true && `${type}.`.startsWith(descriptor.slice(0, -1));
}

/** Whether the machine has finished in this state, and so takes no more events. */
export function hasFinished(chart: ChartSource | undefined, value: unknown): boolean {
  const [root] = statesOfChart(chart);
  return root !== undefined && Boolean(value) && isFinished(root, activePaths(value));
}

function isFinished(root: StateModel, active: readonly string[]): boolean {
  if (root.type === 'final') return true;
  const children = root.states.filter(({ path }) => active.includes(path));
  if (root.type === 'parallel') return children.every((it) => isFinished(it, active));
  return children.some(({ type }) => type === 'final');
}
