/** The result of a layout: the positions of the states and edges of a chart. */

import type { StateModel, TransitionModel } from '../../runtime/chart-model/model.js';
import type { Box, Label } from './boxes.js';
import type { Point, Size } from './geometry.js';

export interface PlacedState extends Point, Size {
  readonly state: StateModel;
  readonly box: Box;
}

export interface PlacedEdge {
  /** The path of the source state. Undefined for the arrow to an initial state. */
  readonly from: string | undefined;
  /** For a transition that many states share: all its sources. `from` is the first of them. */
  readonly sources?: readonly string[];
  readonly to: string;
  readonly transitions: readonly TransitionModel[];
  readonly points: readonly Point[];
  readonly label: (Label & Point) | undefined;
}

/**
 * The positions and sizes of everything in a chart, as plain data in pixels. Parents come before
 * their children in `states`.
 *
 * @example
 * const layout: ChartLayout = await layoutChart(model);
 * for (const { state, x, y } of layout.states) console.log(state.path, x, y);
 */
export interface ChartLayout extends Size {
  readonly name: string;
  readonly states: readonly PlacedState[];
  readonly edges: readonly PlacedEdge[];
  /** The dots from which the arrows to initial states start. */
  readonly dots: readonly Point[];
}
