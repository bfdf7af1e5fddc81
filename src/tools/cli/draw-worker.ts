/** The entry point of the thread that `draw-thread.ts` starts. */
import { parentPort, workerData } from 'node:worker_threads';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { drawOverview } from '../charts/draw.js';
import { layoutChart } from '../charts/layout.js';
import { toSvg } from '../charts/svg.js';
import type { DrawJob } from './draw-thread.js';

const { json, view } = workerData as DrawJob;

async function draw(models: readonly [ChartModel, ...ChartModel[]]): Promise<string> {
  if (view === 'full') return toSvg(await layoutChart(models[0]));
  return drawOverview(models[0], view === 'expanded');
}

parentPort?.postMessage(await draw(JSON.parse(json)));
