/** Draws a machine in any format with one call. */

import type { AnyStateMachine } from 'xstate';
import { chartModel } from '../../runtime/chart-model/extract.js';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { usage } from '../../runtime/support/errors.js';
import { checkCallOptions, STRING } from '../../runtime/support/misspelt.js';
import { toDot } from './dot.js';
import { toGallery } from './gallery.js';
import { toJson } from './json.js';
import { layoutChart } from './layout.js';
import { checkDrawable } from './limits.js';
import { toMermaid } from './mermaid.js';
import { overviewOf } from './overview.js';
import { layoutOverview } from './overview-layout.js';
import { overviewSvg } from './overview-svg.js';
import { firstOverviewOf } from './plain-overview.js';
import { toScxml } from './scxml.js';
import { toSvg } from './svg.js';

/**
 * The options of `drawMachine`.
 *
 * @example
 * const options: DrawOptions = { format: 'svg', view: 'full' };
 */
export interface DrawOptions {
  /** The default is `svg`. `html` is a page with all views. */
  readonly format?: 'svg' | 'html' | 'mermaid' | 'scxml' | 'json' | 'dot';
  /** The view for `svg`. The default is `overview`. `expanded` collapses and folds nothing. */
  readonly view?: 'overview' | 'expanded' | 'full';
  /** The title. The default is the machine's id. */
  readonly name?: string;
}

type Drawer = (model: ChartModel) => string | Promise<string>;

export async function drawOverview(model: ChartModel, expand: boolean): Promise<string> {
  checkDrawable(model);
  const overview = expand ? overviewOf(model, { expand, unfold: true }) : firstOverviewOf(model);
  return overviewSvg(await layoutOverview(overview));
}

const VIEWS: Readonly<Record<string, Drawer>> = {
  overview: (model) => drawOverview(model, false),
  expanded: (model) => drawOverview(model, true),
  full: async (model) => toSvg(await layoutChart(model)),
};

/**
 * Draws any XState 5 machine, without starting it. The text ends with a newline. Rejects with a
 * `TypeError` if the value is not such a machine, and with `USAGE` for an unknown or invalid
 * option. The formats `svg` and `html` reject with `INPUT` if the machine has more than 500 states.
 *
 * @example
 * const machine = createMachine({ initial: 'a', states: { a: { after: { 2000: 'b' } }, b: {} } });
 * console.log(await drawMachine(machine, { format: 'mermaid' }));
 */
export async function drawMachine(
  machine: AnyStateMachine,
  options: DrawOptions = {},
): Promise<string> {
  checkCallOptions('drawMachine', options, { format: 0, view: 0, name: STRING });
  const { format = 'svg', view = 'overview', name } = options;
  return drawModel(chartModel(name === undefined ? machine : { name, machine }), { format, view });
}

export async function drawModel(
  model: ChartModel,
  { format = 'svg', view = 'overview' }: Omit<DrawOptions, 'name'>,
): Promise<string> {
  const formats: Readonly<Record<string, Drawer>> = {
    svg: chosen('view', view, VIEWS),
    html: (it) => toGallery([it]),
    mermaid: toMermaid,
    scxml: toScxml,
    json: toJson,
    dot: toDot,
  };
  return chosen('format', format, formats)(model);
}

function chosen(option: string, value: string, drawers: Readonly<Record<string, Drawer>>): Drawer {
  if (Object.hasOwn(drawers, value)) return drawers[value] as Drawer;
  throw usage(`there is no ${option} '${value}'; use ${Object.keys(drawers).join(', ')}`);
}
