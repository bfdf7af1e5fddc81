/**
 * `conclave/charts` draws XState 5 machines as SVG or HTML, and exports them as Mermaid, DOT, SCXML
 * and JSON. Conclave's own statecharts are drawn from the machines that actually run.
 */

export { chartModel } from '../../runtime/chart-model/extract.js';
export {
  type ChartModel,
  type StateModel,
  statesOf,
  type TransitionModel,
} from '../../runtime/chart-model/model.js';
export { toDot } from './dot.js';
export { type DrawOptions, drawMachine } from './draw.js';
export { toGallery } from './gallery.js';
export { toConfig, toJson } from './json.js';
export { layoutChart } from './layout.js';
export { toMermaid } from './mermaid.js';
export { exportNotes } from './notes.js';
export { layoutOutline } from './outline.js';
export { type Overview, overviewOf } from './overview.js';
export { layoutOverview, type OverviewLayout } from './overview-layout.js';
export { overviewSvg } from './overview-svg.js';
export type { ChartLayout } from './placed.js';
export { scxmlIds, toScxml } from './scxml.js';
export { toSvg } from './svg.js';
