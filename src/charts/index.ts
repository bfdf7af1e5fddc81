/**
 * `conclave/charts` exports Conclave's statecharts as SVG, Mermaid, DOT, SCXML and JSON. Every
 * format is generated from the XState machines that actually run.
 */
export { toDot } from './dot.js';
export { chartModel } from './extract.js';
export { toConfig, toJson } from './json.js';
export { type ChartLayout, layoutChart } from './layout.js';
export { toMermaid } from './mermaid.js';
export {
  type ChartModel,
  type StateModel,
  statesOf,
  type TransitionModel,
} from './model.js';
export { layoutOutline } from './outline.js';
export { type Overview, overviewOf } from './overview.js';
export { layoutOverview } from './overview-layout.js';
export { overviewSvg } from './overview-svg.js';
export { scxmlIds, toScxml } from './scxml.js';
export { toSvg } from './svg.js';
