/** The entry point of the thread that `draw-thread.ts` starts. */
import { parentPort, workerData } from 'node:worker_threads';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { drawOverview } from '../charts/draw.js';
import { toGallery } from '../charts/gallery.js';
import { layoutChart, layoutChartInRows, suitsElk } from '../charts/layout.js';
import type { ChartLayout } from '../charts/placed.js';
import { toSvg } from '../charts/svg.js';
import type { DrawJob, DrawReport } from './draw-thread.js';

const { json, view, allowsElk } = workerData as DrawJob;

function report(message: DrawReport): void {
  parentPort?.postMessage(message);
}

async function layoutFull(model: ChartModel): Promise<ChartLayout> {
  if (!allowsElk || !suitsElk(model.root)) return layoutChartInRows(model);
  report({ isElkRunning: true });
  const layout = await layoutChart(model);
  report({ isElkRunning: false });
  return layout;
}

async function draw(models: readonly [ChartModel, ...ChartModel[]]): Promise<string> {
  if (view === 'gallery') return toGallery(models);
  if (view === 'full') return toSvg(await layoutFull(models[0]));
  return drawOverview(models[0], view === 'expanded');
}

report({ text: await draw(JSON.parse(json)) });
