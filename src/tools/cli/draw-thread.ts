/** Draws charts on a worker thread, so that Ctrl-C can stop a layout. */
import { Worker } from 'node:worker_threads';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { checkDrawable } from '../charts/limits.js';

/** Each view is an SVG drawing of the first model. */
type View = 'overview' | 'expanded' | 'full';

export interface DrawJob {
  /** The models as JSON. The thread gets one string instead of many small objects. */
  readonly json: string;
  readonly view: View;
}

/** Rejects with the signal's reason as soon as the signal is aborted. */
export async function drawOnThread(
  models: readonly ChartModel[],
  view: View,
  signal: AbortSignal,
): Promise<string> {
  for (const model of models) checkDrawable(model);
  const job: DrawJob = { json: JSON.stringify(models), view };
  signal.throwIfAborted();
  const worker = new Worker(new URL('./draw-worker.js', import.meta.url), { workerData: job });
  const stop = (): void => void worker.terminate();
  let text = '';
  signal.addEventListener('abort', stop);
  worker.on('message', (drawing: string) => {
    text = drawing;
  });
  try {
    await new Promise((resolve, reject) => worker.on('exit', resolve).on('error', reject));
  } finally {
    signal.removeEventListener('abort', stop);
  }
  signal.throwIfAborted();
  return text;
}
