/** Prepares the chart of a run for drawing: its model, and the space that its badges need. */

import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import type { ChartSource } from '../model/chart-events.js';
import { isSendable, statesOfChart } from '../model/chart-events.js';
import { countLabel } from '../model/chart-scene.js';
import { initialPaths } from '../model/receivers.js';
import type { Recording } from '../model/recording.js';
import { badgeAreaFor, badgeAreaOf, layoutOptionsOf } from './badge-layout.js';
import type { Chart } from './chart-drawings.js';

/** A user's chart with at most this many states, including its root, lists its events in them. */
const UNFOLDED_STATES_MAX = 4;

const WIDEST_COUNT = 100_000;

/** The count includes the root. */
const SMALL_CHART_STATES_MAX = 8;

/** Whether the chart of a user's machine needs more space than the usual pane has. */
export function isLargeChart(source: ChartSource | undefined): boolean {
  return statesOfChart(source).length > SMALL_CHART_STATES_MAX;
}

/** Reserves space for as many badges as the machine has actors, and aims at the frame's size. */
export function machineChartOf(source: ChartSource, recording: Recording, frame: Element): Chart {
  const { text } = source;
  const names = recording.actors.filter((name) => recording.chartOf(name)?.text === text);
  const labels = names.map((name) => {
    const isFamily = recording.stateOf(name, recording.length).members !== undefined;
    return isFamily ? countLabel(recording.nameOf(name), WIDEST_COUNT) : recording.nameOf(name);
  });
  // No actor runs the chart of a child, and the number of children changes.
  const badges = names.length === 0 ? badgeAreaOf('') : badgeAreaFor(labels);
  const model: ChartModel = JSON.parse(text ?? '');
  const foldEvents = statesOf(model.root).length > UNFOLDED_STATES_MAX;
  const layoutOptions = (isNarrow: boolean) => ({
    ...layoutOptionsOf('', isNarrow),
    ...(frame.clientWidth > 0 && {
      size: { width: frame.clientWidth, height: frame.clientHeight },
    }),
    badges,
    foldEvents,
    keepEvents: statesWithFirstEvent(model),
  });
  return { model, layoutOptions, isLarge: isLargeChart(source) };
}

/** Returns the initial states, and also the root if only the root handles a user's event there. */
function statesWithFirstEvent({ root }: ChartModel): string[] {
  const paths = initialPaths(root);
  const inner = statesOf(root).filter((it) => it !== root && paths.includes(it.path));
  const hasEvent = inner.some((it) => it.transitions.some(({ event }) => isSendable(event)));
  return hasEvent ? inner.map(({ path }) => path) : paths;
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
