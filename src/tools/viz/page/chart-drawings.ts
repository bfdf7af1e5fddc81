/**
 * Provides the drawings of statecharts. The build lays out the built-in charts (`build/page.mjs`).
 * The browser lays out a user's charts, a chart that was just edited, and any chart in which the
 * user opens a collapsed state.
 */

import type { ChartModel } from '../../../runtime/chart-model/model.js';
import { layoutChart } from '../../charts/layout.js';
import { checkDrawable } from '../../charts/limits.js';
import { type Overview, overviewOf } from '../../charts/overview.js';
import { layoutOverview } from '../../charts/overview-layout.js';
import { overviewSvg } from '../../charts/overview-svg.js';
import { toSvg } from '../../charts/svg.js';
import { CodeIndex } from '../model/chart-code.js';
import type { ChartSource } from '../model/recording.js';
import { layoutOptionsOf } from './badge-layout.js';

/** The full view, or the overview with these collapsed states opened. */
export type Detail = 'full' | readonly string[];

export interface Drawing {
  readonly svg: SVGSVGElement;
  /** The states and arrows. For the full view, all states are open. */
  readonly overview: Overview;
  readonly code: CodeIndex;
}

/** Rejects if the chart is too large, or malformed, which is possible in a trace file. */
export async function drawingOf(
  source: ChartSource,
  detail: Detail,
  isNarrow: boolean,
): Promise<Drawing> {
  const templates = [...document.querySelectorAll<HTMLTemplateElement>('template[data-chart]')];
  const built = templates.find(({ dataset }) => {
    return dataset['chart'] === source.id && (source.text ?? dataset['model']) === dataset['model'];
  });
  const model = JSON.parse(source.text ?? built?.dataset['model'] ?? '') as ChartModel;
  checkDrawable(model);
  const code = new CodeIndex(model, built && JSON.parse(built.dataset['code'] ?? ''));
  const isFull = detail === 'full';
  const overview = overviewOf(model, { expand: isFull || detail });
  const [full, wide, narrow] = built?.content.children ?? [];
  const prebuilt = isNarrow ? narrow : wide;
  const ready = isFull ? full : detail.length === 0 ? prebuilt : undefined;
  if (ready !== undefined) return { svg: ready.cloneNode(true) as SVGSVGElement, overview, code };
  // A layout blocks the thread, so let the browser paint first.
  await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  const options = layoutOptionsOf(source.id, isNarrow);
  const text = isFull
    ? toSvg(await layoutChart(model))
    : overviewSvg(await layoutOverview(overview, options), { embedded: true });
  const holder = document.createElement('template');
  holder.innerHTML = text;
  const svg = holder.content.firstElementChild as SVGSVGElement;
  for (const unused of svg.querySelectorAll(':scope > :is(style, title, desc)')) unused.remove();
  return { svg, overview, code };
}
