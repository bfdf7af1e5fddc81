/** Draws charts on a worker thread, so that Ctrl-C can stop a layout. */
import { Worker } from 'node:worker_threads';
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { checkDrawable } from '../charts/limits.js';

/**
 * ELK gets only small charts and needs about a second for one, but nothing bounds its running time.
 * If a chart takes longer than this, the drawing starts again without ELK.
 */
const ELK_DEADLINE_MS = 5000;

/** The gallery shows all models. Any other view is an SVG drawing of the first model. */
type View = 'gallery' | 'overview' | 'expanded' | 'full';

export interface DrawJob {
  /** The models as JSON. The thread gets one string instead of many small objects. */
  readonly json: string;
  readonly view: View;
  readonly allowsElk: boolean;
}

export type DrawReport = { readonly isElkRunning: boolean } | { readonly text: string };

/** Rejects with the signal's reason as soon as the signal is aborted. */
export async function drawOnThread(
  models: readonly ChartModel[],
  view: View,
  signal: AbortSignal,
  deadlineMs: number = ELK_DEADLINE_MS,
): Promise<string> {
  for (const model of models) checkDrawable(model);
  const json = JSON.stringify(models);
  const attempt = (allowsElk: boolean) => run({ json, view, allowsElk }, signal, deadlineMs);
  return (await attempt(true)) ?? ((await attempt(false)) as string);
}

/** Returns undefined if ELK misses the deadline. */
async function run(
  job: DrawJob,
  signal: AbortSignal,
  deadlineMs: number,
): Promise<string | undefined> {
  signal.throwIfAborted();
  const worker = new Worker(new URL('./draw-worker.js', import.meta.url), { workerData: job });
  const stop = (): void => void worker.terminate();
  let timer: NodeJS.Timeout | undefined;
  let text: string | undefined;
  signal.addEventListener('abort', stop);
  worker.on('message', (report: DrawReport) => {
    clearTimeout(timer);
    if ('text' in report) text = report.text;
    else if (report.isElkRunning) timer = setTimeout(stop, deadlineMs);
  });
  try {
    await new Promise((resolve, reject) => worker.on('exit', resolve).on('error', reject));
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', stop);
  }
  signal.throwIfAborted();
  return text;
}
