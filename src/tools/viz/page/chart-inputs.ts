/** Prepares the chart of a run for drawing: its model, and the space that its badges need. */
import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import type { ChartSource, Recording } from '../model/recording.js';
import { badgeAreaFor, layoutOptionsOf } from './badge-layout.js';
import type { Chart } from './chart-drawings.js';

/** A user's chart with at most this many states, including its root, lists its events in them. */
const UNFOLDED_STATES_MAX = 4;

/** Reserves space for as many badges as the machine has actors. */
export function machineChartOf({ text }: ChartSource, recording: Recording): Chart {
  const names = recording.actors.filter((name) => recording.chartOf(name)?.text === text);
  const badges = badgeAreaFor(names.map(recording.nameOf));
  const model: ChartModel = JSON.parse(text ?? '');
  const foldEvents = statesOf(model.root).length > UNFOLDED_STATES_MAX;
  const layoutOptions = (isNarrow: boolean) => ({
    ...layoutOptionsOf('', isNarrow),
    badges,
    foldEvents,
  });
  return { model, layoutOptions };
}

/** Uses the chart's template, if `build/chart-templates.mjs` has made one. */
export function builtInChartOf({ id, text }: ChartSource): Chart {
  const templates = [...document.querySelectorAll<HTMLTemplateElement>('template[data-chart]')];
  const built = templates.find(({ dataset }) => {
    return dataset['chart'] === id && (text ?? dataset['model']) === dataset['model'];
  });
  return {
    model: JSON.parse(text ?? built?.dataset['model'] ?? ''),
    code: built && JSON.parse(built.dataset['code'] ?? ''),
    prebuilt: built?.content.children,
    layoutOptions: (isNarrow) => layoutOptionsOf(id, isNarrow),
  };
}
